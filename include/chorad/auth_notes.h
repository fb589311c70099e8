/* Keeps what one member has observed about access, for "chorad doctor": the clients that it has
 * refused, and the deleted roles that stored restrictions. None of it is replicated, and none of
 * it affects a request. Any thread. */
#ifndef CHORAD_AUTH_NOTES_H
#define CHORAD_AUTH_NOTES_H

#include "chorad/auth.h"
#include "chorad/refusals.h"

/* A name that the client has only claimed may be a password, so it is kept only if the cluster
 * has a user, a revocation or the record of a certificate with that name. */
void auth_note_refusal(struct auth *auth, struct client_refusal refusal,
                       uint64_t now_s);
/* `visit` must not call into this module. */
void auth_visit_refusals(struct auth *auth, uint64_t now_s, refusal_cb visit,
                         void *arg);

/* Remembers the role until another one replaces it, or until a waiver (chorad/restriction.h).
 * Ignores other kinds of roles, and those that exceed the list's 1 MiB. auth_role_delete calls
 * this itself. */
void auth_note_deleted_role(struct auth *auth, struct bytes role);
/* Appends those roles to a list as in chorad/credentials.h. */
void auth_list_deleted_roles(struct auth *auth, struct buf *list);
void auth_forget_deleted_roles(struct auth *auth, const struct buf *list);

#endif
