/* Defines what the services pass to a member's audit log (chorad/audit.h), and their
 * search of all members' logs. The functions are in chorad/node.h. */
#ifndef CHORAD_NODE_AUDIT_CALLS_H
#define CHORAD_NODE_AUDIT_CALLS_H

#include "chorad/audit.h"

/* The origin of a request. The strings are printable, and may be empty. */
struct node_caller {
    const char *user;
    const char *address;
    const char *method;
};

/* The caller owns the memory, and keeps it until `done`, which is called on the loop exactly
 * once, after a few seconds at the latest. */
struct node_audit_search {
    const Chorad__AuditQuery *query;
    /* Called for each member with its encoded AuditMember, which is borrowed. If `error` is
     * not NULL, it says why there is none. */
    void (*on_member)(struct node_audit_search *search, uint64_t id,
                      const char *error, struct bytes result);
    void (*done)(struct node_audit_search *search);
};

#endif
