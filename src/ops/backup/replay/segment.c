/* Reads one segment, and decrypts, decompresses and checks its entries. */
#include "internal.h"

void loaded_segment_close(struct loaded_segment *segment)
{
    buf_close(&segment->stored);
    buf_close(&segment->entries);
    *segment = (struct loaded_segment){0};
}

int loaded_segment_unpack(const struct replay *replay,
                          struct loaded_segment *segment, struct errmsg *msg)
{
    const struct backup_envelope *envelope = &segment->envelope;
    struct buf *entries = &segment->entries;
    bool encrypted = envelope->object.encrypted;
    struct byte_source *source = byte_source_from_bytes(envelope->body);
    int err = replay_add_filters(replay, encrypted, &source, msg);

    entries->len = 0;
    if (err == 0)
        err = byte_source_read_all(source, envelope->plain_size, entries, msg);
    byte_source_close(source);
    if (err < 0)
        return replay_blame_key(err, encrypted, msg);
    err = backup_check_entries(envelope, bytes_of(entries->data, entries->len),
                               msg);
    segment->is_unpacked = err == 0;
    return err;
}

int loaded_segment_finish(const struct replay *replay,
                          const struct backup_object *object,
                          struct loaded_segment *segment, struct errmsg *msg)
{
    int err = 0;

    if (!segment->is_read)
        err = backup_get(replay->config.objects, object, &segment->stored,
                         &segment->envelope, msg);
    if (err < 0 || segment->is_unpacked)
        return err;
    err = loaded_segment_unpack(replay, segment, msg);
    return err < 0 ? err_wrap(msg, err, "%s", backup_name_of(object).text) : 0;
}
