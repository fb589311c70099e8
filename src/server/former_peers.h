/* Keeps a restored managed cluster from running beside another cluster on the same hosts.
 *
 * The rule: a host is restored only while no former peer's port accepts a connection. The
 * command checks this, and the member checks it again at its first startup. The member
 * listens before it checks, so of two that start together, at least one finds the other.
 *
 * The cluster directory has two files for this:
 *
 *   former-peers     a copy of `peers`, which a restore empties; removed when a host joins
 *   restore-check    empty until the member has checked; then removed, or filled with the
 *                    reason why the member must not start
 *
 * All functions block. */
#ifndef CHORAD_SERVER_FORMER_PEERS_H
#define CHORAD_SERVER_FORMER_PEERS_H

#include "chorad/managed.h"

#define FORMER_PEERS_FILE "former-peers"
#define FORMER_PEERS_CHECK "restore-check"
/* The member's exit status after a failed check. The systemd unit does not restart it. */
#define RESTORE_REFUSED_STATUS 78

/* Copies `peers` to `former-peers`, unless it is empty. */
int former_peers_save(const char *dir, struct errmsg *msg);

/* Probes the hosts in `peers`, or in `former-peers` if that is empty. ERR_BUSY, with the
 * next commands in `msg`, if any runs. Appends the others to `stopped`, separated by commas. */
int former_peers_check(const char *dir, const struct managed_host *host,
                       struct buf *stopped, struct errmsg *msg);

/* ERR_BUSY, with the reason, if the member has failed its check. */
int former_peers_read_refusal(const char *dir, struct errmsg *msg);
/* Runs the member's check if that is due, and records the result. Call it while the member
 * listens on its peer port, and before it serves a client. */
int former_peers_check_founder(const char *dir, const struct managed_host *host,
                               struct errmsg *msg);

#endif
