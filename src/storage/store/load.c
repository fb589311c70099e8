/* Reads from a store through a temporary reader, or a temporary opening. */
#include "chorad/store.h"

int store_load(struct store *store, enum store_bucket bucket,
               store_visit_cb visit, void *arg)
{
    struct store_reader *reader;
    int err = store_reader_open(store, &reader);

    if (err < 0)
        return err;
    err = store_read_begin(reader);
    if (err == 0) {
        err = store_scan_once(reader, bucket, bytes_of("", 0), visit, arg);
        store_read_end(reader);
    }
    store_reader_close(reader);
    return err;
}

int store_peek_index(const char *dir, uint64_t *index, struct errmsg *msg)
{
    struct store_config config = {.dir = dir, .check_later = 1};
    struct store *store;
    uint64_t term;
    int err = store_open(&config, &store, msg);

    if (err < 0)
        return err;
    store_consistent_index(store, index, &term);
    store_close(store);
    return 0;
}
