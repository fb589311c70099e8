/* Replays records in order. A later entry with the same index replaces the
 * earlier one and all that follow it, as in Raft (dissertation, 3.5). */
#include "replay.h"

#include <inttypes.h>
#include <stdlib.h>

/* Maximum term of an entry. No cluster holds this many elections, and almost
 * every member id is larger; see decode_entry_record. */
#define TERM_MAX (UINT64_C(1) << 40)

void wal_replay_run_init(struct wal_replay_run *run, struct wal_replay *replay,
                         struct wal_contents *contents)
{
    *run = (struct wal_replay_run){.replay = replay, .contents = contents};
}

void wal_replay_run_close(struct wal_replay_run *run)
{
    wal_run_skip_freed(run);
    wal_reader_close(&run->reader);
}

/* Decodes an entry, and rejects a hard state whose record type was corrupted.
 * The checksum does not cover the type. A hard state's vote, which is a member
 * id or 0, would decode as the entry's term. */
static int decode_entry_record(const struct wal_reader *r, struct bytes data,
                               struct raft_entry *entry, struct errmsg *msg)
{
    if (raftpb_entry_get(entry, data, NULL) < 0 || entry->term == 0 ||
        entry->term > TERM_MAX ||
        (entry->type == RAFT_ENTRY_CONF_CHANGE && entry->len == 0))
        return wal_reader_damaged(r, msg, "malformed entry record");
    return 0;
}

/* Decodes a hard state, and rejects an entry whose record type was corrupted.
 * An entry with a payload is too long for a hard state. The type of an empty
 * normal entry is 0, and would decode as the term. */
static int decode_state_record(const struct wal_reader *r, struct bytes data,
                               struct raft_hard_state *hs, struct errmsg *msg)
{
    uint8_t canonical[RAFTPB_HARD_STATE_MAX];

    if (raftpb_hard_state_get(hs, data) < 0 || hs->term == 0 ||
        data.len > (size_t)(raftpb_hard_state_put(canonical, hs) - canonical))
        return wal_reader_damaged(r, msg, "malformed hard state record");
    return 0;
}

int wal_check_record_type(const struct wal_reader *r,
                          const struct wal_record *record, struct errmsg *msg)
{
    struct raft_hard_state hs;
    struct raft_entry entry;

    switch (record->type) {
    case WAL_ENTRY:
        return decode_entry_record(r, record->data, &entry, msg);
    case WAL_STATE:
        return decode_state_record(r, record->data, &hs, msg);
    case WAL_METADATA:
    case WAL_SNAPSHOT:
    case WAL_CRC:
        return 0;
    default:
        return wal_reader_damaged(r, msg, "record of unknown type %" PRIu64,
                                  record->type);
    }
}

static int take_entry(struct wal_replay_run *run, struct bytes data,
                      uint32_t crc, struct errmsg *msg)
{
    struct wal_contents *c = run->contents;
    struct raft_entry entry;
    int err = decode_entry_record(&run->reader, data, &entry, msg);

    if (err < 0)
        return err;
    uint64_t base = c->snapshot.index;
    uint64_t next = wal_contents_last(c) + 1;
    /* Only uncommitted entries are ever overwritten. */
    if (entry.index <= c->hard_state.commit)
        return wal_reader_damaged(&run->reader, msg,
                                  "entry %" PRIu64 " written after %" PRIu64
                                  " was committed",
                                  entry.index, c->hard_state.commit);
    if (entry.index > next)
        return wal_reader_damaged(&run->reader, msg,
                                  "found entry %" PRIu64
                                  ", expected entry %" PRIu64,
                                  entry.index, next);
    run->replay->last_index = entry.index;
    /* A rewritten entry discards all later ones, even if its own index is at or
     * before the snapshot. */
    wal_run_truncate(run, entry.index > base ? entry.index - 1 : base);
    if (entry.index > base)
        wal_run_add_entry(run, entry, crc);
    return 0;
}

static int take_state(struct wal_replay_run *run, struct bytes data,
                      struct errmsg *msg)
{
    struct raft_hard_state hs;
    int err = decode_state_record(&run->reader, data, &hs, msg);

    if (err == 0)
        run->contents->hard_state = hs;
    return err;
}

static int take_metadata(struct wal_replay_run *run, struct bytes data,
                         struct errmsg *msg)
{
    struct buf *metadata = &run->replay->metadata;

    if (!run->has_metadata) {
        if (wal_metadata_get(&run->contents->metadata, data) < 0)
            return wal_reader_damaged(&run->reader, msg,
                                      "malformed metadata record");
        metadata->len = 0;
        if (data.len > 0)
            buf_append(metadata, data.data, data.len);
        run->has_metadata = true;
    } else if (bytes_cmp(data, bytes_of(metadata->data, metadata->len)) != 0) {
        /* Every segment repeats the same metadata. A difference means that
         * another member's segment was copied here. */
        return wal_reader_damaged(&run->reader, msg,
                                  "metadata belongs to another member");
    }
    run->segment_has_metadata = true;
    return 0;
}

/* Drops the entries that a snapshot from the leader has superseded. Raft
 * discarded the entries of older terms after the snapshot's index, but they
 * stay in the WAL until they are overwritten. With `whole`, the contents also
 * restart after a snapshot that matches no entry. */
static void take_place(struct wal_replay_run *run, const struct wal_snapshot *s)
{
    struct wal_contents *c = run->contents;
    uint64_t base = c->snapshot.index;

    if (s->index == base && wal_contents_term(c, base + 1) < s->term)
        wal_run_truncate(run, base);
    if (!run->replay->whole || s->index <= base ||
        (s->index <= wal_contents_last(c) &&
         wal_contents_term(c, s->index) == s->term))
        return;
    wal_run_truncate(run, base);
    c->snapshot.index = s->index;
    c->snapshot.term = s->term;
}

static int take_snapshot(struct wal_replay_run *run, struct bytes data,
                         struct errmsg *msg)
{
    struct wal_contents *c = run->contents;
    struct wal_snapshot snapshot;

    if (wal_snapshot_get(&snapshot, data) < 0)
        return wal_reader_damaged(&run->reader, msg,
                                  "malformed snapshot record");
    if (snapshot.index == c->snapshot.index && c->snapshot.term != 0 &&
        snapshot.term != c->snapshot.term) {
        raft_conf_state_close(&snapshot.conf_state);
        return wal_reader_damaged(
            &run->reader, msg,
            "snapshot records at the same index have different terms");
    }
    take_place(run, &snapshot);
    if (run->replay->last_index < snapshot.index)
        run->replay->last_index = snapshot.index;
    c->snapshots = mem_realloc(c->snapshots, (c->snapshot_count + 1) *
                                                 sizeof(c->snapshots[0]));
    c->snapshots[c->snapshot_count++] = snapshot;
    return 0;
}

static int replay_record(struct wal_replay_run *run,
                         const struct wal_record *record, uint32_t crc,
                         struct errmsg *msg)
{
    switch (record->type) {
    case WAL_ENTRY:
        return take_entry(run, record->data, crc, msg);
    case WAL_STATE:
        return take_state(run, record->data, msg);
    case WAL_METADATA:
        return take_metadata(run, record->data, msg);
    case WAL_SNAPSHOT:
        return take_snapshot(run, record->data, msg);
    default:
        return wal_check_record_type(&run->reader, record, msg);
    }
}

int wal_replay_run_segment(struct wal_replay_run *run,
                           const struct wal_source *source, bool last,
                           struct errmsg *msg)
{
    struct wal_reader *r = &run->reader;
    struct wal_record record;
    int err;

    if (r->source != NULL)
        wal_reader_next_segment(r, source, last);
    else
        wal_reader_init(r, source, last);
    r->find_holes = true;
    run->segment_has_metadata = false;
    for (uint32_t crc = r->crc;
         (err = wal_reader_next(r, &record, msg)) == 0 && !r->ended;
         crc = r->crc) {
        run->contents->has_mark |= r->marked;
        err = replay_record(run, &record, crc, msg);
        if (err < 0)
            return err;
    }
    if (err < 0)
        return err;
    /* A segment is renamed only after its leading records are synced, so a
     * crash cannot leave it without metadata. */
    if (!run->segment_has_metadata)
        return wal_reader_damaged(r, msg, "segment has no metadata record");
    run->replay->offset = r->offset;
    run->replay->size = source->size;
    run->replay->crc = r->crc;
    run->replay->salt = r->salt;
    run->replay->torn = r->torn;
    run->contents->ends_in_mark = r->marked;
    return 0;
}
