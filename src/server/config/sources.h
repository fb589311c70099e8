/* Reads settings from the command line, the environment and the container image. */
#ifndef CHORAD_CONFIG_SOURCES_H
#define CHORAD_CONFIG_SOURCES_H

#include "chorad/config.h"
#include "flags.h"

/* Parses the command line as Go's flag package does, and returns the next action.
 * `msg` is set if the arguments are invalid. */
enum config_action args_read(int argc, char *const argv[],
                             struct config *config, struct errmsg *msg);

/* Sets every flag whose variable ("ETCD_DATA_DIR") is set and not empty, except
 * ETCD_VERSION and those that env_ignored_because excludes. Fails if the flag
 * was also given on the command line, even if the variable is empty. Fails for
 * an invalid value, unless env_tolerates_invalid. Queues log lines for used,
 * ignored and unknown variables. */
int env_read(char *const env[], struct config *config, struct errmsg *msg);

/* Returns whether env_ignored_because needs the other settings for this flag. */
bool env_depends_on_others(const struct flag *flag);
/* Returns why the flag's variable is ignored, as a sentence, or NULL if it applies. */
const char *env_ignored_because(const struct flag *flag, const char *value,
                                const struct config *config);
/* Returns whether an invalid value of the flag's variable is only a warning. */
bool env_tolerates_invalid(const struct flag *flag);

/* In the container image, sets the defaults for the settings that were not given.
 * ERR_INVALID for a setting or a volume of another image that would be ignored. */
int image_apply_defaults(char *const env[], struct config *config,
                         struct errmsg *msg);

#define BITNAMI_DATA "/bitnami/etcd/data"

/* The part of image_apply_defaults that sets the data and WAL directories. */
int image_find_data(struct config *config, struct errmsg *msg);

/* Returns "ETCD_DATA_DIR" for --data-dir. The caller frees it. */
char *env_name(const struct flag *flag);

/* Returns the variable's value, or NULL if it is not set. */
const char *env_value(char *const env[], const char *name);

#endif
