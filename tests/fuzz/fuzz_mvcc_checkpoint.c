/* Payloads of a checkpoint from a damaged disk: what decodes is an index, in
 * order, and encodes to the same again. */
#include "chorad/base/check.h"
#include "storage/mvcc/checkpoint.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void put_item(struct buf *out, struct bytes last, struct bytes key,
                     const struct item *item)
{
    uint32_t count = item_count(item, INT64_MAX);
    struct item_rev before;
    struct item_rev rev;

    checkpoint_put_key(out, last, key, item_lease(item), count);
    for (uint32_t i = 0; i < count; i++) {
        item_get(item, i, &rev);
        checkpoint_put_rev(out, &rev, i > 0 ? &before : NULL);
        before = rev;
    }
}

/* Into the tree as at a start, and all of it out again; 0 if it was sound. */
static int copy_keys(struct bytes payload, struct buf *out)
{
    struct checkpoint_keys keys = {.revision = INT64_C(1) << 40};
    struct index_build build = {0};
    struct buf last = {0};
    struct item item;
    uint8_t kind = CHECKPOINT_KEYS;
    int err = checkpoint_keys_begin(&keys, payload);

    buf_append(out, &kind, 1);
    while (err == 0 && checkpoint_keys_left(&keys)) {
        struct bytes key;

        err = checkpoint_keys_next(&keys, &item);
        if (err < 0)
            break;
        key = bytes_of(keys.last.data, keys.last.len);
        put_item(out, bytes_of(last.data, last.len), key, &item);
        last.len = 0;
        buf_append(&last, key.data, key.len);
        index_build_add(&build, key, &item);
    }
    index_build_drop(&build);
    buf_close(&last);
    buf_close(&keys.last);
    return err;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct checkpoint_head head;
    struct checkpoint_end end;
    struct buf once = {0};
    struct buf twice = {0};

    (void)checkpoint_get_head(bytes_of(data, size), &head);
    (void)checkpoint_get_end(bytes_of(data, size), &end);
    if (copy_keys(bytes_of(data, size), &once) == 0) {
        CHECK(copy_keys(bytes_of(once.data, once.len), &twice) == 0);
        CHECK(once.len == twice.len &&
              memcmp(once.data, twice.data, once.len) == 0);
    }
    buf_close(&once);
    buf_close(&twice);
    return 0;
}
