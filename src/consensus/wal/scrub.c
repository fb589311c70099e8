/* Verifies the checksums of a WAL that its member is appending to and purging. */
#include "chorad/wal.h"

#include "chorad/base/file.h"
#include "dir.h"
#include "reader.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ALIGNMENT ((size_t)4096)
#define PIECE_BYTES ((size_t)256 << 10)

struct scrubbed_segment {
    struct wal_source source;
    const struct wal_scrub *scrub;
    uint8_t *piece; /* aligned */
};

/* Reads past the page cache. That checks the disk itself, and leaves no cached page that
 * the writer's direct writes could make stale. */
static int read_from_disk(const struct wal_source *source, uint64_t offset,
                          void *out, size_t len, struct errmsg *msg)
{
    const struct scrubbed_segment *segment =
        container_of(source, const struct scrubbed_segment, source);
    uint8_t *to = out;
    int err = 0;

    while (len > 0 && err == 0) {
        size_t skip = offset % ALIGNMENT;
        ssize_t got = pread(source->fd, segment->piece, PIECE_BYTES,
                            (off_t)(offset - skip));
        size_t n;

        if (got < 0)
            return err_errno(msg, errno, "read %s", source->name);
        if ((size_t)got <= skip)
            return err_set(msg, ERR_IO, "%s has become shorter", source->name);
        n = (size_t)got - skip < len ? (size_t)got - skip : len;
        memcpy(to, segment->piece + skip, n);
        to += n;
        offset += n;
        len -= n;
        err = segment->scrub->pause(segment->scrub->arg, (uint64_t)got);
    }
    return err;
}

/* *end is the offset after the last valid record. */
static int scrub_records(const struct wal_scrub *scrub, const char *path,
                         bool last, uint64_t *end, struct errmsg *msg)
{
    struct scrubbed_segment segment = {.scrub = scrub};
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    struct wal_reader reader;
    struct wal_record record;
    uint8_t *memory;
    int err;

    if (fd < 0)
        return err_errno(msg, errno, "open %s", path);
    (void)wal_fd_set_direct(fd, true);
    memory = mem_alloc(PIECE_BYTES + ALIGNMENT);
    segment.piece = memory + ALIGNMENT - (uintptr_t)memory % ALIGNMENT;
    err = wal_source_file(&segment.source, path, fd, msg);
    segment.source.read = read_from_disk;
    wal_reader_init(&reader, &segment.source, last);
    while (err == 0 && !reader.ended)
        err = wal_reader_next(&reader, &record, msg);
    *end = reader.offset;
    wal_reader_close(&reader);
    free(memory);
    (void)close(fd);
    return err;
}

/* A concurrent append, the end of the segment or its removal can make one read fail.
 * Only damage fails twice at the same offset. */
static int scrub_segment(const struct wal_scrub *scrub, struct wal_name name,
                         bool last, struct errmsg *msg)
{
    char text[WAL_NAME_SIZE];
    uint64_t first_end = 0;
    uint64_t second_end = 0;
    char *path;
    int err;

    wal_name_print(text, name);
    path = mem_printf("%s/%s", scrub->dir, text);
    err = scrub_records(scrub, path, last, &first_end, msg);
    if (err < 0 && err != ERR_CANCELED)
        err = scrub_records(scrub, path, last, &second_end, msg);
    if (err != ERR_CANCELED && (first_end != second_end || !file_exists(path)))
        err = 0;
    free(path);
    return err;
}

int wal_scrub(const struct wal_scrub *scrub, struct errmsg *msg)
{
    struct wal_name *names = NULL;
    size_t n = 0;
    int err = wal_dir_list(scrub->dir, &names, &n, msg);

    for (size_t i = 0; i < n && err == 0; i++)
        if (i + 1 == n || names[i + 1].index > scrub->snapshot_index)
            err = scrub_segment(scrub, names[i], i + 1 == n, msg);
    free(names);
    return err;
}
