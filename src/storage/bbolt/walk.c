/* Visits the buckets and records of a bbolt file. It validates each page, and checks
 * its keys against the range that the parent pages specify. */
#include "source.h"

#include "chorad/base/check.h"
#include <stdlib.h>

/* Each branch has at least two children, so a deeper tree would not fit on any
 * disk. */
#define DEPTH_MAX 48

/* The elements, keys and values of a page or of an inline bucket. */
struct node {
    uint64_t id; /* the containing page, for messages */
    uint16_t count;
    const uint8_t *data; /* starts at the page header */
    size_t len;
};

struct element {
    struct bytes key;
    struct bytes value; /* of a leaf */
    uint64_t child;     /* of a branch */
    uint32_t flags;
};

/* The walk of one tree: the root bucket, or a bucket in it. */
struct walk {
    struct image *image;
    const struct bbolt_visitor *visitor;
    bool is_root;
};

/* Keys must be >= min and < max. NULL data means unbounded. */
struct bounds {
    struct bytes min;
    struct bytes max;
};

/* ---- elements ---------------------------------------------------------- */

static int check_count(const struct image *image, const struct node *node)
{
    if (node->count > (node->len - PAGE_HEAD) / ELEMENT)
        return page_damaged(image, node->id,
                            "%u elements do not fit on the page", node->count);
    return 0;
}

/* Decodes element i. Checks that its key and value are after the element array
 * and within the node. */
static int get_element(const struct image *image, const struct node *node,
                       uint16_t i, bool leaf, struct element *out)
{
    size_t at = PAGE_HEAD + (size_t)i * ELEMENT;
    const uint8_t *in = node->data + at;
    const uint8_t *pos = leaf ? in + 4 : in;
    uint64_t begin = at + le_get_u32(pos);
    uint64_t ksize = le_get_u32(pos + 4);
    uint64_t vsize = leaf ? le_get_u32(pos + 8) : 0;

    /* The sum of three 32-bit lengths cannot overflow in 64 bits. */
    if (begin < PAGE_HEAD + (size_t)node->count * ELEMENT ||
        begin + ksize + vsize > node->len)
        return page_damaged(image, node->id,
                            "element %u extends outside the page", i);
    if (ksize == 0)
        return page_damaged(image, node->id, "element %u has no key", i);
    out->flags = leaf ? le_get_u32(in) : 0;
    out->child = leaf ? 0 : le_get_u64(in + 8);
    out->key = bytes_of(node->data + begin, ksize);
    out->value = bytes_of(out->key.data + ksize, vsize);
    return 0;
}

static int check_order(const struct image *image, const struct node *node,
                       uint16_t i, struct bytes key, struct bytes last,
                       const struct bounds *bounds)
{
    if (last.data != NULL && bytes_cmp(last, key) >= 0)
        return page_damaged(image, node->id,
                            "the key of element %u is out of order", i);
    if ((bounds->min.data != NULL && bytes_cmp(key, bounds->min) < 0) ||
        (bounds->max.data != NULL && bytes_cmp(key, bounds->max) >= 0))
        return page_damaged(image, node->id,
                            "the key of element %u is outside the parent "
                            "page's key range",
                            i);
    return 0;
}

/* ---- trees ------------------------------------------------------------- */

static int visit_bucket(struct walk *walk, const struct node *node,
                        const struct element *element);

static int visit_element(struct walk *walk, const struct node *node, uint16_t i,
                         const struct element *element)
{
    struct image *image = walk->image;

    if (element->flags > LEAF_IS_BUCKET)
        return page_damaged(image, node->id, "element %u has invalid flags %#x",
                            i, element->flags);
    /* In etcd's databases the root bucket holds only buckets, and no bucket is
     * nested in those. */
    if (walk->is_root) {
        if (element->flags != LEAF_IS_BUCKET)
            return page_damaged(image, node->id,
                                "element %u of the root is not a bucket", i);
        return visit_bucket(walk, node, element);
    }
    if (element->flags == LEAF_IS_BUCKET)
        return err_set(image->msg, ERR_UNSUPPORTED,
                       "page %llu: element %u is a nested bucket, which "
                       "etcd does not use",
                       (unsigned long long)node->id, i);
    return walk->visitor->record(walk->visitor->arg, element->key,
                                 element->value);
}

static int visit_leaf(struct walk *walk, const struct node *node,
                      const struct bounds *bounds)
{
    struct bytes last = {0};
    int err = check_count(walk->image, node);

    for (uint16_t i = 0; i < node->count && err == 0; i++) {
        struct element element = {0};

        err = get_element(walk->image, node, i, true, &element);
        if (err == 0)
            err = check_order(walk->image, node, i, element.key, last, bounds);
        if (err == 0)
            err = visit_element(walk, node, i, &element);
        last = element.key;
    }
    return err;
}

static int visit_page(struct walk *walk, uint64_t id,
                      const struct bounds *bounds, unsigned depth);

static int visit_branch(struct walk *walk, const struct node *node,
                        const struct bounds *bounds, unsigned depth)
{
    struct image *image = walk->image;
    struct element next = {0};
    int err = check_count(image, node);

    if (err == 0 && node->count == 0)
        return page_damaged(image, node->id, "the branch page has no children");
    if (err == 0)
        err = get_element(image, node, 0, false, &next);
    if (err == 0)
        err = check_order(image, node, 0, next.key, (struct bytes){0}, bounds);
    for (uint16_t i = 0; i < node->count && err == 0; i++) {
        struct element element = next;
        struct bounds below = {element.key, bounds->max};

        /* The next child's key is this child's upper bound. A lookup would not
         * find a key at or above it in this child. */
        if (i + 1u < node->count) {
            uint16_t j = (uint16_t)(i + 1);

            err = get_element(image, node, j, false, &next);
            if (err == 0)
                err =
                    check_order(image, node, j, next.key, element.key, bounds);
            below.max = next.key;
        }
        if (err == 0)
            err = visit_page(walk, element.child, &below, depth + 1);
    }
    return err;
}

static int visit_page(struct walk *walk, uint64_t id,
                      const struct bounds *bounds, unsigned depth)
{
    struct page page;
    int err;

    if (depth > DEPTH_MAX)
        return page_damaged(walk->image, id, "the tree is too deep");
    err = page_open(walk->image, id, &page);
    if (err == 0) {
        struct node node = {id, page.head.count, page.data, page.len};

        if (page.head.flags == PAGE_LEAF)
            err = visit_leaf(walk, &node, bounds);
        else if (page.head.flags == PAGE_BRANCH)
            err = visit_branch(walk, &node, bounds, depth);
        else
            err = page_damaged(walk->image, id,
                               "neither branch nor leaf: flags %#x",
                               page.head.flags);
    }
    /* Close the page only now, because the bounds of its children point into
     * it. */
    page_close(&page);
    return err;
}

/* ---- buckets ----------------------------------------------------------- */

/* Visits an inline bucket: bbolt stores a small bucket's leaf in the bucket's
 * value, with a root page number of 0. */
static int walk_inline(struct walk *walk, const struct node *node,
                       struct bytes value)
{
    const struct bounds all = {0};
    struct page_head head;
    struct node inside = {node->id, 0, value.data + BUCKET_BYTES,
                          value.len - BUCKET_BYTES};

    if (inside.len < PAGE_HEAD)
        return page_damaged(walk->image, node->id,
                            "an inline bucket has an invalid size of %zu "
                            "bytes",
                            value.len);
    head = format_get_head(inside.data);
    if (head.flags != PAGE_LEAF || head.overflow != 0)
        return page_damaged(walk->image, node->id,
                            "an inline bucket has an invalid header: flags "
                            "%#x, overflow %u",
                            head.flags, head.overflow);
    inside.count = head.count;
    return visit_leaf(walk, &inside, &all);
}

static int visit_bucket(struct walk *walk, const struct node *node,
                        const struct element *element)
{
    const struct bounds all = {0};
    struct walk below = {walk->image, walk->visitor, false};
    uint64_t root;
    int err = 0;

    if (element->value.len < BUCKET_BYTES)
        return page_damaged(walk->image, node->id,
                            "a bucket header has an invalid size of %zu bytes",
                            element->value.len);
    if (walk->visitor->bucket != NULL)
        err = walk->visitor->bucket(walk->visitor->arg, element->key);
    if (err != 0)
        return err == BBOLT_SKIP ? 0 : err;
    root = le_get_u64(element->value.data);
    return root == 0 ? walk_inline(&below, node, element->value)
                     : visit_page(&below, root, &all, 0);
}

static bool has_seen_all_pages(const struct image *image)
{
    for (uint64_t id = 2; id < image->info.pages; id++)
        if (!(image->seen[id / 8] >> id % 8 & 1))
            return false;
    return true;
}

int bbolt_walk(const struct bbolt_source *source,
               const struct bbolt_visitor *visitor, struct errmsg *msg)
{
    return bbolt_walk_packed(source, visitor, NULL, msg);
}

int bbolt_walk_packed(const struct bbolt_source *source,
                      const struct bbolt_visitor *visitor, bool *is_packed,
                      struct errmsg *msg)
{
    const struct bounds all = {0};
    struct image image = {.source = source, .msg = msg};
    struct walk walk = {&image, visitor, true};
    int err = bbolt_info_read(source, &image.info, msg);
    size_t seen_bytes;

    if (err < 0)
        return err;
    seen_bytes = (size_t)(image.info.pages / 8) + 1;
    /* The page count comes from the file, so a failed allocation must not abort
     * the process. */
    image.seen = mem_try_zalloc(seen_bytes);
    if (image.seen == NULL)
        return err_set(msg, ERR_NOMEM, "cannot allocate %zu bytes", seen_bytes);
    /* Read the free list first, so that the walk detects a page that is both
     * free and in use. */
    err = free_list_read(&image);
    if (err == 0)
        err = visit_page(&walk, image.info.root, &all, 0);
    if (is_packed != NULL)
        *is_packed = err == 0 && image.info.free_list == UINT64_MAX &&
                     has_seen_all_pages(&image);
    free(image.seen);
    return err;
}
