/* Declares what the files of the admin module share. */
#ifndef CHORAD_ADMIN_INTERNAL_H
#define CHORAD_ADMIN_INTERNAL_H

#include "chorad/admin.h"

struct admin {
    struct admin_config config;
    struct admin_connection *connection;
    struct arena arena; /* holds the responses and the connections */
};

/* As client_call_batch, with the timeout and the arena of `admin`. */
int admin_call_batch(struct admin *admin, struct client_batch batch,
                     struct errmsg *msg);

/* Makes a change. `repeated_err` is the error of a second execution, and counts as success. */
int admin_change(struct admin *admin, const char *method,
                 const ProtobufCMessage *request, int repeated_err,
                 struct errmsg *msg);

/* ---- removal_plan.c ---- */

struct removal_member {
    bool is_leaving;
    bool is_voter;
    bool is_healthy; /* never set for a learner */
    bool is_leader;
    uint64_t applied_index;
};

struct removal_plan {
    size_t target;
    bool hands_over; /* the target is the leader, and healthy */
    /* For a leader that cannot choose: the healthy, staying voter that has applied most. */
    size_t successor;
};

/* At least one member must be leaving. The plan has indexes into `members`.
 * ERR_INVALID: no voter would stay. ERR_UNHEALTHY: those that stay have no quorum. */
int removal_plan(const struct removal_member *members, size_t count,
                 struct removal_plan *out, struct errmsg *msg);

#endif
