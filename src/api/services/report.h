/* Logs a unary call as etcd does: as a warning if it was slow, and otherwise at the debug
 * level. The line has the request's keys, but no value, password or token. */
#ifndef CHORAD_SERVICES_REPORT_H
#define CHORAD_SERVICES_REPORT_H

#include "services/call.h"

/* Logs the call now, unless call_report_begin has taken that over. For `on_status`; `error` is
 * NULL after a success. */
void call_report(struct rpc_call *call, const char *error);

/* The facts about a call whose response is encoded while it is sent. They outlive the call. */
struct call_report;

/* `head` is the start of the response, and `rest` follows it. */
struct call_report *call_report_begin(struct rpc_call *call, struct bytes head,
                                      const struct query_remainder *rest);
/* Adds time that was spent on reading the remainder. */
void call_report_add_read(struct call_report *report, uint64_t took_ns);
/* Logs the call if it has turned out slow, and frees the report. */
void call_report_end(struct call_report *report, const char *error);

#endif
