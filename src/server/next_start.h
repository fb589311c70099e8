/* Checks a member's settings file as its next startup would read it. A running member checks
 * its own file, "chorad doctor" that of its host, and "chorad cluster set" the edited one.
 * The functions block on disk I/O. */
#ifndef CHORAD_SERVER_NEXT_START_H
#define CHORAD_SERVER_NEXT_START_H

#include "chorad/base/env_file.h"
#include "chorad/config.h"

/* Returns the file of variables that belongs to a managed host's cluster directory. The caller
 * frees the path. */
char *next_start_settings_file(const char *cluster_dir);

/* Adds the variables that a member gets from the text of its settings file. ERR_INVALID: it gets
 * none, because systemd ignores the whole file. `variables` then has what the file means. */
int next_start_read(struct bytes text, bool is_for_systemd,
                    struct env_list *variables, struct errmsg *msg);

/* Reads the variables as the server reads its environment. Close `config` in either case. The
 * messages of this and the next three functions can quote a value. */
int next_start_parse(const struct env_list *variables, struct config *config,
                     struct errmsg *msg);
/* Fails if the files, keys or addresses that the settings name would stop a member. */
int next_start_check(const struct config *config, struct errmsg *msg);
/* The part of that which needs no cluster directory: the keys of tokens and of the backup. */
int next_start_check_keys(const struct config *config, struct errmsg *msg);
/* Calls next_start_parse, and then next_start_check. */
int next_start_load(const struct env_list *variables, struct config *config,
                    struct errmsg *msg);

/* Returns the first URL to listen on whose bind fails with `errnum`, or NULL. */
const struct url *next_start_find_bind_error(const struct config *config,
                                             int errnum);

/* Describes the first setting in a file that is ignored, or probably not read as intended, and
 * returns whether there is one. `text` is a file of variables, or empty for a YAML file.
 * `config` has been loaded from it. The description quotes no value. */
bool next_start_find_mistake(struct bytes text, bool is_for_systemd,
                             const struct config *config,
                             struct errmsg *mistake);

#endif
