/* Changes a host's files while the CAs of a managed cluster are replaced.
 *
 * The client CA and the peer CA each go through these stages, which follow from their files
 * alone. A new CA has the name of the old one, and starts later.
 *
 *   NAME.pem    NAME.key    reached by
 *   old         old         cancel
 *   old, new    old, new    start or accept: the host trusts both CAs
 *   new, old    new         switch: the new CA signs the host's certificates
 *   new         new         finish
 *
 * NAME.pem decides the stage. A key is there before its certificate is, and while that signs,
 * and pki_read accepts the keys in either order. So an interruption leaves each CA usable, and
 * every step can be repeated. Further CAs in NAME.pem, with other names, are kept.
 *
 * The member reloads the files and renews its certificates, as it does at any time. A host
 * issues no token between start and switch. Later, a joining host gets both files whole.
 *
 * The functions block on disk I/O. The caller excludes other commands. */
#ifndef CHORAD_MANAGED_ROTATION_H
#define CHORAD_MANAGED_ROTATION_H

#include "chorad/managed.h"

enum rotation_ca { ROTATION_CLIENT, ROTATION_PEER, ROTATION_CAS };

/* The CAs of one host. */
struct rotation_state {
    struct tls_ca_ids cas[ROTATION_CAS];
};

/* Returns the newest of the CAs. */
static inline uint32_t rotation_newest(const struct tls_ca_ids *cas)
{
    return cas->next != 0 ? cas->next : cas->signer;
}

int rotation_read(const char *dir, struct rotation_state *out,
                  struct errmsg *msg);

/* Creates each new CA that the host lacks. Like rotation_accept, it first revokes the host's
 * invitations, with which their holders could get the new keys. */
int rotation_start(const char *dir, struct errmsg *msg);
/* Appends the new CAs and their keys as one line. */
int rotation_export(const char *dir, struct buf *line, struct errmsg *msg);
/* Adds the CAs of such a line, which is untrusted. No message quotes it. */
int rotation_accept(const char *dir, struct bytes line, struct errmsg *msg);

enum rotation_step { ROTATION_SWITCH, ROTATION_FINISH, ROTATION_CANCEL };

/* Takes the step for each CA that is at the stage before it. */
int rotation_apply(const char *dir, enum rotation_step step,
                   struct errmsg *msg);

#endif
