/* Searches old segments for the snapshot record of a restore or a recovery. */
#include "replay.h"

#include "chorad/wal_breaks.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

struct break_search {
    uint64_t after;
    struct wal_breaks *found;
    /* A snapshot record with one voter that no entry has followed yet. */
    struct wal_position alone;
};

static int search_snapshot(struct break_search *s, struct bytes data)
{
    struct wal_snapshot record;

    if (wal_snapshot_get(&record, data) < 0)
        return ERR_CORRUPT;
    if (record.index > 0 && record.term == WAL_RESTORE_TERM &&
        s->found->restore == 0)
        s->found->restore = record.index;
    if (record.index > s->after && record.conf_state.voters.count == 1 &&
        record.conf_state.learners.count == 0)
        s->alone = (struct wal_position){record.index, record.term};
    raft_conf_state_close(&record.conf_state);
    return 0;
}

static int search_entry(struct break_search *s, struct bytes data,
                        struct shared *window)
{
    struct raft_entry entry;

    if (raftpb_entry_get(&entry, data, window) < 0)
        return ERR_CORRUPT;
    if (s->alone.index != 0 && entry.index == s->alone.index + 1 &&
        entry.term > s->alone.term && s->found->recovery == 0)
        s->found->recovery = s->alone.index;
    s->alone.index = 0;
    s->found->last_read = entry.index;
    raft_entry_unref(&entry);
    return 0;
}

static int search_records(struct break_search *s,
                          const struct wal_source *source)
{
    struct wal_reader reader = {0};
    struct wal_record record;
    int err = 0;

    wal_reader_init(&reader, source, false);
    while (err == 0 && (err = wal_reader_next(&reader, &record, NULL)) == 0 &&
           !reader.ended) {
        if (record.type == WAL_SNAPSHOT)
            err = search_snapshot(s, record.data);
        else if (record.type == WAL_ENTRY)
            err = search_entry(s, record.data, reader.window);
    }
    wal_reader_close(&reader);
    return err;
}

static int search_segment(struct break_search *s, const char *dir,
                          struct wal_name name)
{
    char *path = wal_segment_path(dir, name);
    struct wal_source source;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    int err = fd < 0 ? ERR_IO : wal_source_file(&source, path, fd, NULL);

    if (err == 0)
        err = search_records(s, &source);
    if (fd >= 0)
        (void)close(fd);
    free(path);
    return err;
}

struct wal_breaks wal_find_breaks(const char *dir, uint64_t after)
{
    struct wal_breaks found = {0};
    struct break_search search = {after, &found};
    struct wal_name *names = NULL;
    size_t count = 0;
    size_t i = 0;
    int err = wal_dir_list(dir, &names, &count, NULL);

    while (i + 1 < count && names[i + 1].index <= after)
        i++;
    while (err == 0 && i < count)
        err = search_segment(&search, dir, names[i++]);
    free(names);
    return found;
}
