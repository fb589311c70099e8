/* Verifies the checksums of a WAL that its member is appending to and purging. */
#include "chorad/wal.h"

#include "chorad/base/file.h"
#include "dir.h"
#include "direct_source.h"

#include <stdlib.h>

/* *end is the offset after the last valid record. */
static int scrub_records(const struct wal_scrub *scrub, const char *path,
                         bool last, uint64_t *end, struct errmsg *msg)
{
    struct wal_direct_source segment;
    struct wal_reader reader;
    struct wal_record record;
    int err = wal_direct_open(&segment, path, msg);

    segment.pause = scrub->pause;
    segment.arg = scrub->arg;
    wal_reader_init(&reader, &segment.source, last);
    while (err == 0 && !reader.ended)
        err = wal_reader_next(&reader, &record, msg);
    *end = reader.offset;
    wal_reader_close(&reader);
    wal_direct_close(&segment);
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
