/* Converts a YAML value into the setting of one flag. */
#ifndef CHORAD_CONFIG_YAML_VALUE_H
#define CHORAD_CONFIG_YAML_VALUE_H

#include "flags.h"
#include "yaml_tree.h"

/* The type of a node under the rules of YAML 1.1. */
enum node_kind {
    KIND_NULL,
    KIND_BOOL,
    KIND_NUMBER, /* a whole number in any notation, such as 8e9 */
    KIND_FRACTION,
    KIND_STRING,
    KIND_BINARY,
    KIND_LIST,
    KIND_MAP,
};

enum node_kind setting_kind(const struct tree_node *node);

/* Returns ERR_INVALID with a message that `key` must be of kind `wanted`. */
int setting_wrong_kind(const char *key, const struct tree_node *node,
                       enum node_kind wanted, struct errmsg *msg);

/* Sets the flag's field and marks the flag as set. A null value keeps the
 * default. ERR_INVALID names the line and the key. */
int setting_read(const struct flag *flag, const struct tree_node *node,
                 struct config *config, struct errmsg *msg);

#endif
