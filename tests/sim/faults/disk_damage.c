/* Damages the synced contents of WAL segments and stores. */
#include "checks/keys.h"
#include "consensus/wal/mark.h"
#include "system/disk.h"

#include <stdio.h>
#include <string.h>

#define TRIES 200
/* A key and the revisions after it, which tell one record from another. */
#define RECORD_BYTES 12

static struct file *file_in(const char *dir, const char *name)
{
    char path[256];

    (void)snprintf(path, sizeof(path), "%s/%s", dir, name);
    return disk_find(path);
}

/* Returns the last segment, or any one if `any` is set; NULL if there is none. */
static struct file *pick_segment(const char *dir, bool any)
{
    struct file *picked = NULL;
    const char *name;
    unsigned seen = 0;

    for (size_t i = 0; (name = disk_list(dir, i)) != NULL; i++)
        if (disk_is_segment(name) && (!any || sim_below(++seen) == 0))
            picked = file_in(dir, name);
    return picked;
}

/* Returns the byte, or NULL if its page is empty or has unsynced changes. */
static uint8_t *synced_byte(const struct file *file, uint64_t offset)
{
    size_t i = (size_t)(offset / DISK_PAGE);

    if (i >= file->page_count || file->stable[i] == NULL ||
        file->stable[i] != file->pages[i])
        return NULL;
    return file->stable[i] + offset % DISK_PAGE;
}

/* Returns the offset after the last synced byte that is not zero. */
static uint64_t end_of_data(const struct file *file)
{
    for (size_t i = file->page_count; i-- > 0;)
        for (size_t at = DISK_PAGE; file->stable[i] != NULL && at-- > 0;)
            if (file->stable[i][at] != 0)
                return i * DISK_PAGE + at + 1;
    return 0;
}

static bool flip(struct file *file, uint64_t offset)
{
    uint8_t *byte = synced_byte(file, offset);
    uint8_t bit = (uint8_t)(1U << sim_below(8));

    /* Zeros are padding, or the beginning of a torn write. */
    if (byte == NULL || *byte == 0 || *byte == bit)
        return false;
    *byte ^= bit;
    disk_note_damage(file, offset);
    return true;
}

bool disk_flip_wal(const char *dir, bool *in_last_mark)
{
    struct file *file = pick_segment(dir, true);
    uint64_t end = file != NULL ? end_of_data(file) : 0;
    uint64_t from = sim_chance(500) && end > 300 ? end - 300 : 0;

    for (unsigned i = 0; i < TRIES && end > 0; i++) {
        uint64_t offset = sim_between(from, end - 1);

        *in_last_mark = end - offset <= WAL_MARK_BYTES;
        if (flip(file, offset))
            return true;
    }
    return false;
}

static void zero(struct file *file, uint64_t from, uint64_t to)
{
    for (uint64_t at = from; at < to; at += DISK_SECTOR) {
        uint8_t *sector = synced_byte(file, at);

        if (sector == NULL)
            continue;
        memset(sector, 0, DISK_SECTOR);
        disk_note_damage(file, at);
    }
}

/* The zeros end before the last synced write. Without a later write, the WAL cannot tell
 * them from a torn one. */
bool disk_zero_wal(const char *dir)
{
    struct file *file = pick_segment(dir, sim_chance(300));
    uint64_t sectors =
        file != NULL ? file->end_before_last_sync / DISK_SECTOR : 0;
    uint64_t first;
    uint64_t count;

    if (sectors == 0)
        return false;
    first = sim_chance(500) ? sectors - 1 : sim_below(sectors);
    count = sim_between(1, DISK_PAGE / DISK_SECTOR);
    if (count > sectors - first)
        count = sectors - first;
    zero(file, first * DISK_SECTOR, (first + count) * DISK_SECTOR);
    return file->damaged;
}

bool disk_cut_wal(const char *dir)
{
    struct file *file = pick_segment(dir, false);
    uint64_t end = file != NULL ? end_of_data(file) : 0;
    uint64_t lost = sim_between(1, sim_chance(700) ? 1000 : 10000);

    if (end <= lost)
        return false;
    zero(file, (end - lost) / DISK_SECTOR * DISK_SECTOR, end);
    file->end = file->end_at_last_sync = file->end_before_last_sync = 0;
    return true;
}

/* Flips a bit in the first occurrence of the bytes in each page. Most pages of a store are
 * outdated copies, so a single flip would rarely matter. */
static bool flip_everywhere(struct file *file, const uint8_t *bytes, size_t len)
{
    bool any = false;

    for (uint64_t offset = 0; offset < file->size; offset += DISK_PAGE) {
        const uint8_t *page = synced_byte(file, offset);
        const uint8_t *at =
            page != NULL ? memmem(page, DISK_PAGE, bytes, len) : NULL;

        if (at != NULL)
            any |= flip(file, offset + (uint64_t)(at - page));
    }
    return any;
}

/* Damages the next record of a client that follows in the page. */
static bool flip_record(struct file *file, uint64_t offset)
{
    const uint8_t *from = synced_byte(file, offset);
    size_t left = DISK_PAGE - offset % DISK_PAGE;
    const uint8_t *key =
        from != NULL ? memmem(from, left, KEYS_PREFIX, strlen(KEYS_PREFIX))
                     : NULL;
    uint8_t record[RECORD_BYTES];

    if (key == NULL || left - (size_t)(key - from) < sizeof(record))
        return false;
    memcpy(record, key, sizeof(record));
    return flip_everywhere(file, record, sizeof(record));
}

bool disk_flip_store(const char *path, bool any_page)
{
    struct file *file = disk_find(path);

    for (unsigned i = 0; i < TRIES && file != NULL && file->size > 0; i++) {
        uint64_t offset = sim_below(file->size);

        if (any_page ? flip(file, offset) : flip_record(file, offset))
            return true;
    }
    return false;
}

bool disk_zero_store_header(const char *path)
{
    struct file *file = disk_find(path);

    if (file == NULL)
        return false;
    zero(file, 0, 2 * DISK_PAGE);
    return file->damaged;
}

bool disk_is_damaged(const char *path)
{
    const struct file *file = disk_find(path);
    const char *name;

    if (file == NULL || !file->is_dir)
        return file != NULL && file->damaged;
    for (size_t i = 0; (name = disk_list(path, i)) != NULL; i++)
        if (disk_is_segment(name) && file_in(path, name)->damaged)
            return true;
    return false;
}
