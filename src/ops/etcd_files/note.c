/* Records which etcd database belongs to an imported directory: in
 * README.chorad for operators, and in member/imported (the note) for the next
 * startup. Until the database is renamed to db.stale, both files give its last
 * applied index after INDEX_PHRASE. README.chorad can therefore stand in for
 * the note, which earlier releases did not write. The note stays for as long as
 * a lost store can be rebuilt from the database and the WAL. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define INDEX_PHRASE "up to entry "
#define TXID_PHRASE " bytes, transaction "
#define NOTE_BYTES_MAX 65536

#define BACKUP_ADVICE                                                          \
    "To take a backup, run etcdctl snapshot save. No file in member/snap is\n" \
    "a backup, and chorad no longer needs any of them.\n\n"

#define REPLACE_ADVICE                                                         \
    "To return to etcd without losing data, replace this member with an\n"     \
    "empty etcd member, as \"Return with an empty directory\" in the manual\n" \
    "describes. For etcd 3.7, you can instead stop chorad, run\n\n"            \
    "  chorad export --data-dir %s --to DIR\n\n"                               \
    "and start etcd on DIR.\n"

static const char imported_readme[] =
    "This data directory now belongs to chorad.\n\n"
    "chorad %s imported it from etcd.\n\n"
    "  member/kv       the current data\n"
    "  member/wal      the WAL, started by etcd and continued by chorad\n"
    "  member/snap/db  etcd's database (storage version %s), unchanged:\n"
    "                  " INDEX_PHRASE "%" PRIu64 " of the WAL\n\n" BACKUP_ADVICE
    "The version of etcd that ran here last can start on this directory\n"
    "while its database is named db or db.frozen. It gets the second name\n"
    "after a minute, so that no backup job copies it. Stop chorad and\n"
    "rename it back before you start etcd:\n\n"
    "  mv member/snap/db.frozen member/snap/db\n\n"
    "If chorad starts here after etcd has run again, it imports etcd's data\n"
    "again, and keeps its earlier data in member/kv.stale.\n\n"
    "Once etcd can no longer start here, the database is named db.stale.\n"
    "That can happen within seconds. etcd then exits with an error such as\n"
    "\"failed to find database snapshot file\".\n\n" REPLACE_ADVICE;

static const char retired_readme[] =
    "This data directory belongs to chorad, which imported it from etcd.\n\n"
    "  member/kv             the current data\n"
    "  member/wal            the WAL\n"
    "  member/snap/db.stale  etcd's database, without the writes since the\n"
    "                        import; it can be deleted\n\n" BACKUP_ADVICE
    "Do not start etcd on this directory.\n" REPLACE_ADVICE;

static int read_note_file(const char *path, struct import_note *note,
                          struct errmsg *msg)
{
    struct buf text = {0};
    const char *phrase;
    char *rest;
    struct stat st;
    int err;

    if (stat(path, &st) != 0)
        return errno == ENOENT ? 0 : err_errno(msg, errno, "%s", path);
    err = file_read(path, NOTE_BYTES_MAX, &text, msg);
    buf_append(&text, "", 1);
    phrase = strstr((const char *)text.data, INDEX_PHRASE);
    if (phrase != NULL) {
        note->exists = true;
        note->index = strtoull(phrase + strlen(INDEX_PHRASE), &rest, 10);
        note->file_bytes = *rest == ',' ? strtoull(rest + 1, &rest, 10) : 0;
        if (strncmp(rest, TXID_PHRASE, strlen(TXID_PHRASE)) == 0)
            note->txid = strtoull(rest + strlen(TXID_PHRASE), NULL, 10);
    }
    buf_close(&text);
    return err == ERR_TOOBIG ? 0 : err;
}

int import_note_read(const char *data_dir, struct import_note *note,
                     struct errmsg *msg)
{
    int err;

    *note = (struct import_note){.exists = false};
    err = read_note_file(data_path(data_dir, DATA_IMPORTED).text, note, msg);
    if (err < 0 || note->exists)
        return err;
    return read_note_file(data_path(data_dir, DATA_README).text, note, msg);
}

static int write_note_file(const char *data_dir, const char *name, char *text,
                           struct errmsg *msg)
{
    int err = file_write_atomic(data_path(data_dir, name).text, text,
                                strlen(text), 0600, msg);

    free(text);
    return err;
}

int import_note_write(const char *data_dir, const struct snapshot_info *info,
                      uint64_t file_bytes, struct errmsg *msg)
{
    return write_note_file(data_dir, DATA_IMPORTED,
                           mem_printf("snap/db: " INDEX_PHRASE "%" PRIu64
                                      ", %" PRIu64 TXID_PHRASE "%" PRIu64 "\n",
                                      info->index, file_bytes, info->txid),
                           msg);
}

int import_write_stale_readme(const char *data_dir, struct errmsg *msg)
{
    return write_note_file(data_dir, DATA_README,
                           mem_printf(retired_readme, data_dir), msg);
}

int import_note_end(const char *data_dir, struct errmsg *msg)
{
    int err = import_write_stale_readme(data_dir, msg);

    return err < 0 ? err
                   : file_remove_durably(
                         data_path(data_dir, DATA_IMPORTED).text, msg);
}

void import_write_readme(const char *data_dir, const char *version,
                         const struct snapshot_info *info)
{
    struct errmsg msg = {""};
    char *text = mem_printf(imported_readme, version,
                            info->version[0] ? info->version : "3.5 or older",
                            info->index, data_dir);

    if (write_note_file(data_dir, DATA_README, text, &msg) < 0)
        log_warn("failed to write the migration note in the data directory",
                 LOG_STR("error", msg.text));
}
