/* Reads the consistent index, term and versions of a bbolt snapshot. */
#include "internal.h"

#include "chorad/base/be.h"

static bool is_named(struct bytes key, const char *name)
{
    return bytes_cmp(key, bytes_of(name, strlen(name))) == 0;
}

static void take_version(char *version, struct bytes value)
{
    if (value.len > SNAPSHOT_VERSION_MAX)
        return;
    memset(version, 0, SNAPSHOT_VERSION_MAX + 1);
    memcpy(version, value.data, value.len);
}

/* A record with an unexpected length counts as missing. */
void info_take(struct snapshot_info *info, struct bytes key, struct bytes value)
{
    if (is_named(key, "consistent_index") && value.len == 8) {
        info->index = be_get_u64(value.data);
    } else if (is_named(key, "term") && value.len == 8) {
        info->term = be_get_u64(value.data);
    } else if (is_named(key, "storageVersion")) {
        take_version(info->version, value);
    }
}

static int only_metadata(void *arg, struct bytes name)
{
    (void)arg;
    return is_named(name, "meta") || is_named(name, "cluster") ? 0 : BBOLT_SKIP;
}

/* The two buckets have no key in common. */
static int take_meta_record(void *arg, struct bytes key, struct bytes value)
{
    static const char enabled[] = "\"enabled\":true";
    struct snapshot_info *info = arg;

    if (is_named(key, "clusterVersion"))
        take_version(info->cluster_version, value);
    else if (is_named(key, "downgrade"))
        info->is_downgrading =
            memmem(value.data, value.len, enabled, strlen(enabled)) != NULL;
    else
        info_take(info, key, value);
    return 0;
}

/* Skips all buckets but meta and cluster, so that it is fast for an image of any size. */
int snapshot_info_read(const struct snapshot_file *file,
                       struct snapshot_info *info, struct errmsg *msg)
{
    struct bbolt_visitor visitor = {only_metadata, take_meta_record, info};
    struct source source;
    struct bbolt_info image;
    int err = snapshot_source_open(&source, file, msg);

    if (err < 0)
        return err;
    *info = (struct snapshot_info){0};
    err = bbolt_info_read(&source.image, &image, msg);
    if (err == 0)
        err = bbolt_walk(&source.image, &visitor, msg);
    if (err < 0)
        return err_wrap(msg, err, "%s", file->name);
    info->bytes = image.pages * image.page_bytes;
    info->txid = image.txid;
    return 0;
}

#define FOUND_RECORD 2

static int all_but_meta(void *arg, struct bytes name)
{
    (void)arg;
    return is_named(name, "meta") ? BBOLT_SKIP : 0;
}

static int stop_at_record(void *arg, struct bytes key, struct bytes value)
{
    (void)arg;
    (void)key;
    (void)value;
    return FOUND_RECORD;
}

int snapshot_is_empty(const struct snapshot_file *file, bool *empty,
                      struct errmsg *msg)
{
    struct bbolt_visitor visitor = {all_but_meta, stop_at_record, NULL};
    struct snapshot_info info;
    struct source source;
    int err = snapshot_info_read(file, &info, msg);

    *empty = false;
    /* A database that has applied an entry does not count as empty. */
    if (err < 0 || info.index != 0)
        return err;
    err = snapshot_source_open(&source, file, msg);
    if (err == 0)
        err = bbolt_walk(&source.image, &visitor, msg);
    if (err == FOUND_RECORD)
        return 0;
    *empty = err == 0;
    return err < 0 ? err_wrap(msg, err, "%s", file->name) : 0;
}
