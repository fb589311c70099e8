/* Builds the pages of one bucket at a time from sorted records.
 *
 *            level 1   [ k0 k3 k6 . . . ]      entries of the open branch
 *            level 0   [ k7=v k8=v . . ]       the open leaf
 *
 * A full leaf is written and becomes an entry of level 1; a full branch becomes an
 * entry of the level above. Each page therefore follows its children in the file, and
 * no lookahead is needed. The counting pass does the same without writing. */
#ifndef CHORAD_BBOLT_TREE_H
#define CHORAD_BBOLT_TREE_H

#include "format.h"

#define TREE_ROOM (BBOLT_PAGE_BYTES - PAGE_HEAD)
/* A branch holds at least three entries, so this depth is never reached. */
#define TREE_LEVELS 40

struct tree_entry {
    uint64_t page;
    uint32_t at; /* offset of the key in `keys` */
    uint32_t len;
};

/* An open branch. It may hold two entries more than fit on a page. */
struct tree_level {
    uint32_t n;
    uint32_t key_bytes;
    struct tree_entry entries[TREE_ROOM / ELEMENT + 2];
    uint8_t keys[BBOLT_PAGE_BYTES + 2 * BBOLT_KEY_MAX];
};

struct tree_leaf {
    uint32_t n;
    uint32_t data_bytes;
    struct {
        uint32_t flags;
        uint32_t ksize;
        uint32_t vsize;
    } elements[TREE_ROOM / ELEMENT];
    uint8_t data[BBOLT_PAGE_BYTES];
};

struct tree {
    bbolt_write_cb write; /* NULL: this pass only counts */
    void *write_arg;
    uint64_t next_page;
    /* Length of the bucket's last key; 0: the bucket is empty. */
    uint32_t last_len;
    uint8_t last_key[BBOLT_KEY_MAX];
    struct tree_leaf leaf;
    struct tree_level *levels[TREE_LEVELS]; /* allocated on demand */
};

void tree_open(struct tree *tree);
void tree_close(struct tree *tree);
/* Restarts the page numbering for the second pass, whose pages go to `write`. */
void tree_restart(struct tree *tree, bbolt_write_cb write, void *arg);

int tree_put(struct tree *tree, struct bytes key, struct bytes value,
             uint32_t flags);
/* Ends the bucket, and sets *root to its root page. */
int tree_end(struct tree *tree, uint64_t *root);

#endif
