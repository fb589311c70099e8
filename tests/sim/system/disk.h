/* The simulated disks: what the system calls in calls.c work on. A machine has
 * a data volume under "/sim/<slot>/", and a WAL volume under "/sim/<slot>/w".
 *
 * Data: a page that was written since the last sync has two contents, and after
 * a crash each of its sectors has one of them. Names: what was done in the
 * directories since one of them was synced is undone from its end, as far as
 * chance will have it, as a file system with a journal does. */
#ifndef SIM_DISK_H
#define SIM_DISK_H

#include "sim.h"

#define DISK_PAGE ((size_t)4096)
#define DISK_WAL_VOLUME 'w'
#define DISK_SECTOR ((size_t)512)

struct file {
    unsigned slot;
    unsigned volume; /* enum volume */
    bool is_dir;
    unsigned refs; /* names and descriptors */
    uint64_t size;
    uint64_t stable_size;
    /* Pages as they are read, and as the disk has them; the same where nothing
     * is unsynced; NULL: zeros. */
    uint8_t **pages;
    uint8_t **stable;
    /* A failed sync has marked the page clean: it is read, but never written. */
    bool *abandoned;
    size_t page_count;
    uint64_t inode;
    unsigned links;
    int mirror; /* a real file with the same contents, for mmap; 0: none */
    const struct life *writer; /* of the latest write call */
    bool damaged;
    bool
        forgetful; /* a WAL directory that has lost something without a trace */
    bool
        acknowledged; /* a WAL segment, synced by a member that had caught up */
    /* The end of the bytes that are not zero: now, at the last sync that moved it, and
     * at the one before. */
    uint64_t end;
    uint64_t end_at_last_sync;
    uint64_t end_before_last_sync;
};

/* Where the path begins with "/sim/". */
bool disk_is_path(const char *path);

struct file *disk_find(const char *path);
/* Returns whether the directory that would hold this path exists. */
bool disk_has_parent(const char *path);
/* A new file or directory of that name. */
struct file *disk_make(const char *path, bool is_dir);
/* Both return 0 or an errno. A rename replaces its target, and moves a whole directory. */
int disk_rename(const char *from, const char *to);
int disk_unlink(const char *path);
/* The name of the nth thing in the directory, or NULL. */
const char *disk_list(const char *dir, size_t n);

void disk_read_at(const struct file *file, void *out, size_t len,
                  uint64_t offset);
void disk_write_at(struct file *file, const void *data, size_t len,
                   uint64_t offset);
void disk_set_size(struct file *file, uint64_t size);
/* All of it, or the names of the directory's slot. */
void disk_sync(struct file *file);
void disk_sync_range(struct file *file, uint64_t offset, size_t len);
/* Returns whether the file has unsynced pages that an earlier process wrote. */
bool disk_has_inherited_pages(const struct file *file);
/* Returns whether a failed sync has left pages of the last segment only in the cache. */
bool disk_wal_has_abandoned_pages(const char *dir);
/* Returns a real descriptor to map the file with. Writes through the mapping, as to LMDB's
 * lock file, are not seen by read. */
int disk_mirror(struct file *file);
/* Leaves the unsynced pages as after a crash, or abandons them as ext4 and XFS do.
 * `direct` writes have bypassed the page cache. */
void disk_fail_sync(struct file *file, bool direct);
/* Evicts the clean pages from the page cache. */
void disk_evict(struct file *file);
void disk_unref(struct file *file);

/* Both are durable at once. The copy replaces `to`, and has the unsynced data too. */
void disk_remove_tree(const char *path);
void disk_copy_tree(const char *from, const char *to);

/* Returns the faults that apply to one volume. */
const struct disk_faults *disk_faults_at(unsigned slot, unsigned volume);
unsigned disk_volume_of(const char *path);
bool disk_is_segment(const char *path);
/* Call it after changing a synced page. */
void disk_note_damage(struct file *file, uint64_t offset);

/* ---- disk_damage.c: each returns false if it found nothing to damage ---- */

/* Sets *in_last_mark if the bit belongs to the segment's last sync mark. */
bool disk_flip_wal(const char *dir, bool *in_last_mark);
bool disk_zero_wal(const char *dir);
bool disk_cut_wal(const char *dir);
/* Zeroes both meta pages, so that the store does not open. */
bool disk_zero_store_header(const char *path);
/* Flips a bit of any page, or only of a record, which has a checksum. */
bool disk_flip_store(const char *path, bool any_page);
/* Returns whether this file, or a segment in this directory, was damaged. */
bool disk_is_damaged(const char *path);

#endif
