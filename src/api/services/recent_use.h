/* Counts lease grants and large transactions by user and by address, in fixed memory, so that
 * "chorad doctor" can name a faulty client. Other requests cost nothing. Any thread. */
#ifndef CHORAD_SERVICES_RECENT_USE_H
#define CHORAD_SERVICES_RECENT_USE_H

#include "chorad/base/top_list.h"
#include "chorad/grpc.h"

/* proto/chorad_clients.proto describes these, and the time that each covers. */
enum recent_measure {
    RECENT_GRANTS,
    RECENT_LONG_GRANTS,
    RECENT_LARGE_TXN_BYTES,
    RECENT_FAILED_TXN_BYTES,
    RECENT_MEASURES
};

struct recent_use *recent_use_open(void);
void recent_use_close(struct recent_use *use);

/* Call these on the call's shard. */
void recent_use_add_grant(struct rpc_call *call, int64_t ttl_s);
void recent_use_add_txn(struct rpc_call *call, bool has_changed_keys);

/* Returns the entries, among which a name can repeat. A name's kind is an enum holder_kind, and
 * its amount is in TOP_BYTES. The caller closes the report. */
struct top_report recent_use_report(struct recent_use *use,
                                    enum recent_measure measure);

#endif
