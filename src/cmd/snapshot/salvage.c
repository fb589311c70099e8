/* Implements "chorad snapshot restore" for a member's own database: copies it, verifies
 * the copy, and adds what the WAL still has. */
#include "salvage.h"

#include "cmd/check.h"

#include "chorad/alarm.h"
#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/data_dir.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void cut_last_name(char *path, const char *name)
{
    size_t len = strlen(path);

    while (len > 1 && path[len - 1] == '/')
        path[--len] = '\0';
    if (len > strlen(name) && strcmp(path + len - strlen(name), name) == 0)
        path[len - strlen(name)] = '\0';
}

/* The source may also be a data directory's member or member/kv. */
static struct data_path source_data_dir(const struct restore_request *request)
{
    struct data_path dir;

    (void)snprintf(dir.text, sizeof(dir.text), "%s", request->from);
    cut_last_name(dir.text, "/" DATA_STORE);
    cut_last_name(dir.text, "/" DATA_MEMBER);
    return dir;
}

/* A file is restored without its WAL, so the layout around it does not matter. */
static int check_source_layout(const struct restore_request *request,
                               struct errmsg *msg)
{
    struct data_path dir = source_data_dir(request);
    bool is_own = request->host_data_dir != NULL &&
                  file_is_same(dir.text, request->host_data_dir);

    return store_is_file(request->from)
               ? 0
               : data_layout_check(dir.text,
                                   is_own ? request->host_wal_dir : NULL, msg);
}

static int open_salvaged(void *arg, struct errmsg *msg)
{
    struct salvage *s = arg;
    int err = check_source_layout(s->request, msg);

    if (err == 0)
        err = database_open_lost(&s->db, s->request->from, msg);
    if (err == 0 && !s->db.is_lost && !s->db.is_file &&
        continuity_store_is_lost(s->db.kv_dir))
        return err_set(msg, ERR_NOTFOUND,
                       "%s is empty and holds no data; use another member's "
                       "data or a backup, or delete the file to restore from "
                       "the WAL alone",
                       s->db.file);
    if (err == 0 && s->db.is_lost &&
        file_exists(data_path(s->request->from, DATA_IMPORTED).text))
        return err_set(
            msg, ERR_NOTFOUND,
            "%s is missing, and the WAL continues etcd's database in "
            "%s; start the member, which imports that again. To "
            "restore from the WAL alone, delete " DATA_IMPORTED,
            s->db.file, s->db.snap_dir);
    if (err < 0 || s->request->skip_hash_check)
        return err;
    return err_set(
        msg, ERR_INVALID,
        "%s is a chorad database, not a snapshot, and may lack the "
        "newest writes; add --skip-hash-check to verify and restore it",
        s->db.file);
}

/* Intact records can still contradict each other, if they are from different commits. */
static int check_salvaged(const struct salvage *s, const char *kv_dir,
                          struct errmsg *msg)
{
    struct check check = {.progress = s->request->progress,
                          .quiet = true,
                          .lenient = true,
                          .place.kv_dir = mem_strdup(kv_dir)};
    int err = 0;

    check_store(&check);
    if (check.n > 0) {
        (void)err_set(msg, ERR_CORRUPT, "%s: %s", s->db.file,
                      check.problems[0]);
        err = database_damaged(msg);
    }
    check_close(&check);
    return err;
}

/* Drops the free pages, which would count against the new cluster's quota. Without disk
 * space for that, the store is still usable. */
static int finish_salvaged(struct salvage *s, const char *kv_dir,
                           struct errmsg *msg)
{
    struct store *store;
    struct alarms *alarms;
    int err = store_open(&(struct store_config){.dir = kv_dir}, &store, msg);

    if (err < 0)
        return err;
    err = alarms_open(store, &alarms, msg);
    if (err == 0) {
        s->has_alarm = alarms_active(alarms, ALARM_NOSPACE) ||
                       alarms_active(alarms, ALARM_CORRUPT);
        alarms_close(alarms);
        err = store_defrag(store, msg);
    }
    store_close(store);
    return err == ERR_NOSPC ? 0 : err;
}

/* Members that were restored to different states must refuse each other, even at the same
 * revision. The top bit distinguishes this origin (see identity.h) from a revision. */
static uint64_t salvage_origin(const struct salvage *s)
{
    struct prng mix = {s->index};

    mix.state = prng_next(&mix) ^ s->term;
    mix.state = prng_next(&mix) ^ s->revision;
    mix.state = prng_next(&mix) ^ s->request->bump_revision;
    return prng_next(&mix) | UINT64_C(1) << 63;
}

/* An empty database stands for a lost one. The WAL's first entries alone would give a state
 * of long ago, which is of use only if it has keys and the rest of the WAL is damaged. */
static int check_has_data(const struct salvage *s, struct errmsg *msg)
{
    if (s->replayed < s->index ||
        (s->index > 0 && s->wal == SALVAGE_WAL_SOUND) ||
        (s->revision > 1 && s->wal_end == 0))
        return 0;
    return err_set(msg, ERR_NOTFOUND,
                   "%s holds no data, and no WAL has all entries to rebuild "
                   "it; use another member's data or a backup",
                   s->db.file);
}

static int build_salvaged(void *arg, const char *dir,
                          struct restore_edits *edits, struct errmsg *msg)
{
    struct salvage *s = arg;
    struct data_path kv_dir = data_path(dir, DATA_NAME_STORE);
    uint64_t bump = s->request->bump_revision;
    int err = s->db.is_lost ? 0
                            : database_copy(&s->db, kv_dir.text,
                                            s->request->progress, msg);

    if (err == 0 && !s->db.is_lost)
        err = check_salvaged(s, kv_dir.text, msg);
    if (err == 0)
        err = salvage_replay(s, kv_dir.text, msg);
    if (err < 0)
        return err;
    if (s->db.is_file)
        (void)snap_dir_warn_if_newer(s->db.snap_dir, s->db.wal_dir, s->index);
    else if (snap_dir_check_older(s->db.snap_dir, s->db.wal_dir, s->index,
                                  msg) < 0)
        return err_set(
            msg, ERR_INVALID,
            "%.440s. To restore the older data, pass data.mdb itself",
            msg->text);
    err = check_has_data(s, msg);
    if (err < 0)
        return err;
    if (bump > INT64_MAX - s->revision)
        return err_set(msg, ERR_INVALID,
                       "--bump-revision: revision %" PRIu64
                       " would overflow; use a smaller value",
                       s->revision);
    edits->bump_to = bump > 0 ? s->revision + bump : 0;
    edits->origin = salvage_origin(s);
    return finish_salvaged(s, kv_dir.text, msg);
}

/* ---- the result ---- */

static void print_unapplied(const struct salvage *s)
{
    uint64_t count = s->wal_end - s->index;

    if (s->db.is_file)
        (void)printf("Missing: %" PRIu64 " later entries in %s. To include "
                     "them, restore from the data directory instead of the "
                     "file.\n",
                     count, s->db.wal_dir);
    else if (s->wal == SALVAGE_WAL_SOUND)
        (void)printf("May be missing: %" PRIu64
                     " later entries in the WAL that "
                     "are not known to be committed. `chorad recover` keeps "
                     "them.\n",
                     count);
    else
        (void)printf("Missing: %" PRIu64 " later entries, because the WAL does "
                     "not continue from this database (%s).\n",
                     count, s->wal_problem.text);
}

static void print_missing(const struct salvage *s)
{
    /* In the WAL's errors, a semicolon starts advice for a member's startup,
     * which does not apply here. */
    int cause = (int)strcspn(s->wal_problem.text, ";");

    if (s->wal_end > s->index)
        print_unapplied(s);
    else if (s->wal == SALVAGE_WAL_UNUSABLE)
        (void)printf("May be missing: later writes that were only in the WAL, "
                     "which cannot be used (%.*s).\n",
                     cause, s->wal_problem.text);
    else if (s->wal == SALVAGE_WAL_ABSENT)
        (void)puts(
            "May be missing: later writes that were only in the WAL, "
            "which was not found. If the member has a separate --wal-dir, link "
            "it (`ln -sfT /WAL_DIR DATA_DIR/member/wal`) and restore DATA_DIR "
            "again.");
    else
        (void)puts("The WAL has no later entries. If this is a copy, writes "
                   "since it was made are missing.");
}

static void print_salvaged(const struct salvage *s, bool has_hook)
{
    (void)printf("restored revision %" PRIu64 " from %s (%" PRIu64
                 " WAL entries replayed)\n",
                 s->revision, s->db.file, s->replayed);
    print_missing(s);
    if (s->has_other_voters)
        (void)printf("Other members may have later writes.%s\n",
                     has_hook ? ""
                              : " Restore all members from the same source.");
    if (has_hook)
        return;
    if (s->request->bump_revision > 0)
        (void)printf("The new cluster starts at revision %" PRIu64
                     "; earlier revisions are compacted.\n",
                     s->revision + s->request->bump_revision);
    else
        (void)puts("If clients have seen a later revision, restart them, or "
                   "restore with --bump-revision and --mark-compacted.");
    if (s->has_alarm)
        (void)puts("An alarm is still active; see `etcdctl alarm list`.");
    (void)fputs("Then ", stdout);
    restore_print_start(s->request);
}

int salvage_restore(const struct restore_request *request, struct errmsg *msg)
{
    struct salvage s = {.request = request};
    struct restore_source source = {open_salvaged, build_salvaged, &s};
    int err = restore_member(request, &source, msg);

    if (err == 0)
        print_salvaged(&s, request->hook != NULL);
    /* `cluster restore` names the old data itself. */
    if (err < 0 && request->hook == NULL && s.replayed == s.index)
        (void)data_old_mention(source_data_dir(request).text, err, msg);
    database_close(&s.db);
    return err;
}
