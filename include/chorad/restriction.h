/* Recognizes the roles whose deletion lifts a restriction: revocations (chorad/credentials.h,
 * chorad/auth.h) and limits (chorad/space.h). Pure. */
#ifndef CHORAD_RESTRICTION_H
#define CHORAD_RESTRICTION_H

#include "chorad/base/mem.h"

enum restriction_kind {
    RESTRICTION_CLIENT,
    RESTRICTION_PEER,
    RESTRICTION_LIMIT,
    RESTRICTION_KINDS
};

/* The texts point into the role's name. */
struct restriction {
    enum restriction_kind kind;
    struct bytes subject; /* a user, a common name or an escaped prefix */
    struct bytes stem;    /* the start of each role that can replace this one */
    uint64_t number;      /* of a client's revocation */
    bool is_each_folder;
};

/* Returns false for any other role. */
bool restriction_parse_role(struct bytes role, struct restriction *out);
/* Returns whether a cluster that has `role` does not need `old`. A later revocation replaces an
 * earlier one, and any limit replaces another of its prefix and scope. */
bool restriction_is_replaced_by(const struct restriction *old,
                                struct bytes role);

/* A waiver shows that a limit has been removed on purpose. It is a request to delete the role
 * "space-limit:PREFIX=none[:each]", which does not exist. So it changes nothing, but it passes
 * through any proxy, and every member applies it.
 *
 * Returns that name for the role of a limit, whose size does not matter. The caller frees it. */
char *restriction_waiver(const char *limit_role);
/* Returns false for any other name. `out` describes the limits that it covers. */
bool restriction_parse_waiver(struct bytes name, struct restriction *out);

#endif
