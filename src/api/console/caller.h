/* Identifies the user of a request and the key ranges that user may read.
 * Thread-safe. */
#ifndef CHORAD_CONSOLE_CALLER_H
#define CHORAD_CONSOLE_CALLER_H

#include "chorad/auth.h"
#include "spans.h"

struct caller {
    struct auth *auth;
    struct bytes token; /* "authorization"; data NULL: none */
    struct auth_who who;
    struct spans readable;
};

/* Refreshes `who` and `readable`; tokens can expire and permissions can be revoked
 * at any time. Fails like auth_identify and auth_ranges, and nothing is readable
 * then. */
int caller_identify(struct caller *caller);
void caller_close(struct caller *caller);

#endif
