/* Parses YAML into a tree of bounded size, with aliases and merge keys
 * resolved. */
#ifndef CHORAD_CONFIG_YAML_TREE_H
#define CHORAD_CONFIG_YAML_TREE_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"

#include <stdbool.h>
#include <stddef.h>

#define TREE_MAX_DEPTH 64
#define TREE_MAX_ANCHORS 256
#define TREE_MAX_TAG_DIRECTIVES 16
/* An alias counts as a copy of the node that it refers to. */
#define TREE_MAX_VALUES 100000
#define TREE_MAX_TEXT_MIB 4

enum tree_type { TREE_SCALAR, TREE_LIST, TREE_MAP };

struct tree_entry {
    const struct tree_node *key; /* NULL in a list */
    const struct tree_node *value;
    bool merged; /* copied from another map by "<<" */
    struct tree_entry *next;
};

struct tree_node {
    enum tree_type type;
    size_t line;      /* starts at 1 */
    const char *text; /* empty unless it is a scalar */
    const char *tag;  /* NULL unless the file gives one */
    bool plain;       /* an unquoted scalar */
    /* In file order. A key may repeat, and its last entry wins. */
    struct tree_entry *entries;
};

struct tree {
    struct arena arena;           /* owns all nodes */
    const struct tree_node *root; /* NULL if the text has no document */
    size_t extra_line;            /* where a second document starts, or 0 */
};

/* Parses the first document. ERR_INVALID names the line and the cause. The
 * caller closes tree->arena, even after an error. */
int tree_parse(struct tree *tree, struct bytes text, struct errmsg *msg);

#endif
