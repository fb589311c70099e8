/* Gives a command the values that its flags leave out, from the settings of the member in whose
 * environment it runs, and announces them in one line.
 *
 * A command gets this by having one of these shared lists among its flags:
 *
 *   DATA_DIR_FLAGS          the data directory and the WAL directory
 *   CONNECTION_FLAGS        the endpoint and the TLS files
 *   BACKUP_LOCATION_FLAGS   the backup location
 *
 * A command that needs other values sets `take_defaults`, which then replaces that choice. The
 * restores set `skips_member_defaults`: they get no defaults. Those with DATA_DIR_FLAGS still get
 * invocation.member, and read it themselves. */
#ifndef CHORAD_CMD_MEMBER_DEFAULTS_H
#define CHORAD_CMD_MEMBER_DEFAULTS_H

#include "cmd/connection.h"
#include "cmd/member_settings.h"

struct member_defaults {
    const struct member_settings *member;
    struct arena *arena;
    struct buf taken; /* describes each value, after ", " */
};

/* Returns the command's member, to be freed with member_settings_free. It is NULL if there is
 * none, or if the command has no use for it. */
struct member_settings *member_defaults_find(const struct command *command,
                                             void *options);

/* Completes call->options from call->member. The texts belong to the member or to `arena`. It
 * fails only if the command needs a data directory from invalid settings. */
int member_defaults_apply(const struct command *command,
                          const struct invocation *call, struct arena *arena,
                          struct errmsg *msg);

/* ---- for a command's take_defaults ---- */

/* These two take nothing from invalid settings. */
void member_defaults_take_connection(struct member_defaults *defaults,
                                     struct connection_options *options);
/* Returns whether it has set *ca_dir, to the directory of the CA that signs for clients. */
bool member_defaults_take_ca_dir(struct member_defaults *defaults,
                                 const char **ca_dir);
/* Takes only the member's own location, and never that of the host's settings file. Returns
 * whether it has. */
bool member_defaults_take_backup(struct member_defaults *defaults,
                                 struct backup_options *options);

#endif
