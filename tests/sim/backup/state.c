/* Reads all keys of a store, and compares them with the expected ones. */
#include "backup.h"

#include "chorad/base/check.h"

static int add_key(void *arg, const struct mvcc_kv *kv)
{
    struct keyspace *keys = arg;

    keys->kvs = message_make_room(keys->kvs, keys->n);
    keys->kvs[keys->n++] =
        message_unpack(&mvccpb__key_value__descriptor, kv->record);
    return 0;
}

struct keyspace state_read(struct mvcc *mvcc, uint64_t revision)
{
    const struct mvcc_range all = {.key = bytes_of("", 1),
                                   .end = bytes_of("", 1),
                                   .rev = (int64_t)revision,
                                   .want = MVCC_RECORDS};
    struct mvcc_range_result result;
    struct mvcc_reader *reader;
    struct keyspace keys = {0};

    CHECK(mvcc_reader_open(mvcc, &reader) == 0);
    CHECK(mvcc_range(reader, &all, add_key, &keys, &result) == 0);
    mvcc_reader_close(reader);
    return keys;
}

void state_compare(struct keyspace got, struct keyspace want, uint64_t revision)
{
    for (size_t i = 0; i < got.n && i < want.n; i++)
        SIM_RULE(message_equal(got.kvs[i], want.kvs[i]),
                 "key \"%.*s\" differs from the cluster's after a restore to "
                 "revision %" PRIu64,
                 (int)want.kvs[i]->key.len, (const char *)want.kvs[i]->key.data,
                 revision);
    SIM_RULE(got.n == want.n,
             "a restore to revision %" PRIu64 " has %zu keys instead of %zu",
             revision, got.n, want.n);
}

struct keyspace state_recorded(uint64_t revision)
{
    SIM_RULE(revision <= (uint64_t)changelog_revision(),
             "a restore has revision %" PRIu64 ", which no member has reached",
             revision);
    return changelog_at((int64_t)revision)->keys;
}
