/* Connects a member to its audit log (chorad/audit.h): it records the writes that the member
 * has received, and searches the logs of all members.
 *
 * Invariants
 *
 *   1. Only the member that proposed a request records it, so each revision has one line in
 *      the cluster at most.
 *   2. The loop never waits for the audit thread. It polls the searches on each tick, and
 *      ends those that take too long. */
#ifndef CHORAD_NODE_AUDIT_H
#define CHORAD_NODE_AUDIT_H

#include "chorad/node_audit.h"
#include "node/members.h"

#define AUDIT_SEARCH_PATH "/chorad/audit"

struct auditor {
    struct members *members;
    struct audit *log; /* NULL without --audit-log */
    _Atomic uint64_t timeline;
    struct audit_series series;
    size_t removed_members; /* at the last tick */
    struct arena scratch;   /* of one record */
    struct list searches;   /* of this member's log */
};

/* ---- record.c ---- */

void auditor_init(struct auditor *auditor, struct members *members);
/* Call it once the member has its id and its data directory. */
int auditor_open(struct auditor *auditor, struct errmsg *msg);
void auditor_close(struct auditor *auditor);
/* Call it on every tick, and after engine_stop, which ends all searches. */
void auditor_check(struct auditor *auditor, uint64_t now_ns);

/* See node_audit_write and node_audit_record. */
void auditor_record_write(struct auditor *auditor,
                          const struct node_caller *caller,
                          const struct node_request *request);
void auditor_record(struct auditor *auditor, Chorad__AuditRecord *record);
/* Records the revocation of an expired lease from its `done`, if there is a log. */
void auditor_record_expiry(struct auditor *auditor,
                           const struct node_request *request);

/* ---- search.c ---- */

void auditor_search_all(struct auditor *auditor,
                        struct node_audit_search *search);
/* Serves POST /chorad/audit. */
void auditor_serve_search(struct auditor *auditor,
                          struct peers_request *request, struct bytes body);
void auditor_check_searches(struct auditor *auditor, uint64_t now_ns);

#endif
