/* Turns a restored store into the data directory of a member of a new cluster.
 *
 *   <data-dir>/member.tmp/kv    the store, with the new members
 *              member.tmp/wal   the committed entries that add them
 *
 * When everything is on disk, member.tmp is renamed to member. A separate WAL
 * (--wal-dir) is completed before that. The note member.tmp/wal-dir holds its
 * path, so that a repeated command recognizes the WAL of an interrupted one. */
#include "cmd/restore.h"

#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/cluster.h"
#include "chorad/config.h"
#include "chorad/data_dir.h"
#include "chorad/identity.h"
#include "chorad/mvcc.h"
#include "chorad/raft.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The term of the first entries, which must be the same on every member, whichever program
 * restores it. The first election raises the term (node/startup/first_term.c). */
#define TERM 1

struct restore {
    const struct restore_request *request;
    struct config config;
    struct cluster_member *members; /* sorted by id */
    uint64_t *ids;
    size_t n;
    uint64_t own_id;
    uint64_t cluster_id;
    char *data_dir;
    const struct restore_source *source;
    struct restore_edits edits;
    uint64_t store_sum;
    struct errmsg *msg;
};

/* ---- the membership ---- */

/* Parses and checks the flags with the server's own configuration code. */
static int read_settings(struct restore *r)
{
    const struct restore_request *request = r->request;
    char *argv[] = {
        (char[]){"chorad"},
        (char[]){"--name"},
        (char *)(uintptr_t)request->name,
        (char[]){"--initial-cluster"},
        (char *)(uintptr_t)request->initial_cluster,
        (char[]){"--initial-cluster-token"},
        (char *)(uintptr_t)request->initial_cluster_token,
        (char[]){"--initial-advertise-peer-urls"},
        (char *)(uintptr_t)request->initial_advertise_peer_urls,
        NULL,
    };
    char *env[] = {NULL};

    /* The environment is empty, because this shell's ETCD_* variables may
     * belong to the old member. */
    if (config_load(9, argv, env, &r->config, r->msg) != CONFIG_RUN)
        return ERR_INVALID;
    /* Derives the remaining settings, as the member's startup will. */
    config_settle(&r->config, NULL);
    return config_check_bootstrap(&r->config, NULL, r->msg);
}

static int compare_member_ids(const void *a, const void *b)
{
    const struct cluster_member *x = a;
    const struct cluster_member *y = b;

    return x->id < y->id ? -1 : x->id > y->id;
}

/* Builds the new members, sorted by ID, and the cluster ID. */
static void name_members(struct restore *r)
{
    const struct config *c = &r->config;

    r->n = c->n_members;
    r->members = mem_zalloc(r->n * sizeof(r->members[0]));
    r->ids = mem_zalloc(r->n * sizeof(r->ids[0]));
    for (size_t i = 0; i < r->n; i++) {
        const struct config_member *from = &c->members[i];
        struct cluster_member *member = &r->members[i];

        member->name = mem_strdup(from->name);
        member->peer_urls =
            mem_zalloc((from->peer_urls.n + 1) * sizeof(char *));
        for (size_t u = 0; u < from->peer_urls.n; u++)
            member->peer_urls[u] = mem_strdup(from->peer_urls.items[u].text);
        /* The ID depends only on the URLs and the token, so every member of the
         * new cluster derives the same IDs independently. */
        member->id = cluster_member_id((const char *const *)member->peer_urls,
                                       c->initial_cluster_token);
        if (strcmp(from->name, c->name) == 0)
            r->own_id = member->id;
    }
    qsort(r->members, r->n, sizeof(r->members[0]), compare_member_ids);
    for (size_t i = 0; i < r->n; i++)
        r->ids[i] = r->members[i].id;
    r->cluster_id = cluster_id(r->ids, r->n);
}

/* ---- the store ---- */

struct deletion {
    struct store *store;
    enum store_bucket bucket;
};

static int delete_record(void *arg, struct bytes key, struct bytes value)
{
    struct deletion *d = arg;

    (void)value;
    store_delete(d->store, d->bucket, key);
    return 0;
}

/* Replaces the old cluster's records in the members and members_removed buckets
 * with the new members. */
static int put_new_members(const struct restore *r, struct store *store)
{
    struct deletion members = {store, STORE_MEMBERS};
    struct deletion removed = {store, STORE_MEMBERS_REMOVED};
    char key[17];
    /* The old members may still be running, and must not be taken for members
     * of this cluster. */
    int err = store_load(store, STORE_MEMBERS, delete_record, &members);

    if (err == 0)
        err = store_load(store, STORE_MEMBERS_REMOVED, delete_record, &removed);
    if (err < 0)
        return err_set(r->msg, err, "failed to write the membership: %s",
                       err_text(err));
    for (size_t i = 0; i < r->n; i++) {
        char *json = cluster_member_json(&r->members[i]);

        (void)snprintf(key, sizeof(key), "%" PRIx64, r->members[i].id);
        (void)store_put(store, STORE_MEMBERS, bytes_of_string(key),
                        bytes_of_string(json));
        free(json);
    }
    return 0;
}

static int note_newest(void *arg, struct bytes key, struct bytes value)
{
    struct mvcc_rev rev;
    bool tombstone;

    (void)value;
    if (mvcc_decode_rev(key, &rev, &tombstone) < 0)
        return ERR_CORRUPT;
    if (rev.main > *(int64_t *)arg)
        *(int64_t *)arg = rev.main;
    return 0;
}

int restore_newest_revision(struct store *store, int64_t *out,
                            struct errmsg *msg)
{
    int err;

    *out = 0;
    err = store_load(store, STORE_KEY, note_newest, out);
    return err < 0 ? err_set(msg, err, "bucket key: %s", err_text(err)) : 0;
}

static int bump_revision(const struct restore *r, struct store *store)
{
    uint64_t by = r->edits.bump_by;
    int64_t newest;
    int err = restore_newest_revision(store, &newest, r->msg);

    if (err < 0)
        return err;
    if (by > (uint64_t)(INT64_MAX - newest))
        return err_set(r->msg, ERR_INVALID,
                       "--bump-revision: revision %" PRId64
                       " would overflow; use a smaller value",
                       newest);
    mvcc_bump_store(store, newest + (int64_t)by);
    return 0;
}

static int clear_alarms(const struct restore *r, struct store *store)
{
    struct deletion alarms = {store, STORE_ALARM};
    int err = store_load(store, STORE_ALARM, delete_record, &alarms);

    return err < 0 ? err_set(r->msg, err, "bucket alarm: %s", err_text(err))
                   : 0;
}

int restore_read_members(struct store *store, struct cluster_list *out,
                         struct errmsg *msg)
{
    const struct cluster_member *members;
    struct cluster *cluster;
    int err = cluster_open(store, &cluster, msg);

    if (err < 0)
        return err;
    members = cluster_members(cluster, &out->n);
    out->members = mem_zalloc((out->n + 1) * sizeof(*members));
    for (size_t i = 0; i < out->n; i++)
        out->members[i] = cluster_member_copy(&members[i]);
    cluster_close(cluster);
    return 0;
}

/* Saves all members as voters, because a new cluster has no learners. */
static int save_voters(const struct restore *r, struct store *store)
{
    struct cluster *cluster;
    int err = cluster_open(store, &cluster, r->msg);

    if (err < 0)
        return err;
    cluster_save_conf_state(cluster, r->ids, r->n, NULL, 0);
    cluster_close(cluster);
    return 0;
}

static int edit_access(struct restore *r, struct store *store)
{
    restore_warn_of_access(store, r->edits.later);
    return r->edits.later != NULL && r->edits.later->records.len > 0
               ? restore_keep_later(store, &r->edits, r->msg)
               : 0;
}

static int edit_store(struct restore *r, struct store *store)
{
    const struct restore_hook *hook = r->request->hook;
    int err = restore_read_members(store, &r->edits.source_members, r->msg);

    if (err == 0)
        err = save_voters(r, store);
    if (err == 0)
        err = put_new_members(r, store);
    if (err == 0)
        err = hook != NULL ? hook->edit(hook->arg, store, &r->edits, r->msg)
                           : edit_access(r, store);
    if (err == 0 && r->edits.clear_alarms)
        err = clear_alarms(r, store);
    if (err == 0 && r->edits.bump_by > 0)
        err = bump_revision(r, store);
    if (err < 0)
        return err;
    if (r->edits.bump_to > 0)
        mvcc_bump_store(store, (int64_t)r->edits.bump_to);
    /* Marks the entries that add the members as applied. */
    store_mark(store, r->n, TERM);
    err = store_flush_wait(store);
    return err < 0 ? err_set(r->msg, err, "failed to write the store: %s",
                             err_text(err))
                   : 0;
}

/* Leaves a number for the member's startup in the file `name` of `dir`. */
static int note_number(const struct restore *r, const char *dir,
                       const char *name, uint64_t number)
{
    char *text = mem_printf("%" PRIu64 "\n", number);
    int err = file_write_atomic(data_path(dir, name).text, text, strlen(text),
                                0600, r->msg);

    free(text);
    return err;
}

/* The result has no entries. */
static struct identity restored_identity(const struct restore *r)
{
    return (struct identity){.origin = r->edits.origin,
                             .restored_sum = r->store_sum,
                             .restored_ms = r->edits.restored_ms,
                             .parent = r->edits.parent,
                             .parent_index = r->edits.parent_index,
                             .backup_url = r->edits.backup_url};
}

/* An identity file without entries marks the store as restored. Startup then refuses a
 * --wal-dir that does not hold the WAL of a restore. The mark repeats the origin, because the
 * segments may be moved without their identity file. */
static int mark_store_restored(const struct restore *r, const char *kv_dir)
{
    struct identity mark = restored_identity(r);

    return identity_write_file(kv_dir, &mark, r->msg);
}

static int build_restored_store(struct restore *r)
{
    struct data_path tmp = data_path(r->data_dir, DATA_NEW);
    struct data_path dir = data_path(r->data_dir, DATA_NEW_STORE);
    struct store_config config = {.dir = dir.text};
    struct store *store;
    const struct cluster_list members = {r->members, r->n};
    uint64_t source_index;
    uint64_t source_term = 0;
    int err;

    r->edits.members = &members;
    err = r->source->build(r->source->arg, tmp.text, &r->edits, r->msg);
    r->edits.members = NULL;
    if (err == 0)
        err = store_open(&config, &store, r->msg);
    if (err == 0) {
        store_consistent_index(store, &source_index, &source_term);
        r->store_sum = continuity_sum_store(store);
        err = edit_store(r, store);
        store_close(store);
    }
    if (err == 0)
        err = mark_store_restored(r, dir.text);
    if (err == 0 && r->edits.etcd_bytes > 0)
        err = note_number(r, tmp.text, DATA_NAME_RESTORED, r->edits.etcd_bytes);
    if (err == 0)
        err = note_number(r, tmp.text, DATA_NAME_SOURCE_TERM, source_term);
    if (err < 0)
        (void)file_remove_tree(tmp.text, NULL);
    return err;
}

/* ---- the WAL ---- */

static int write_origin(const struct restore *r, const char *wal_dir)
{
    struct identity identity = restored_identity(r);

    (void)identity_add(&identity,
                       (struct identity_entry){r->own_id, random_u64() | 1});
    return identity_write_file(wal_dir, &identity, r->msg);
}

static int write_first_log(const struct restore *r, const char *dir)
{
    struct raft_entry *entries = mem_zalloc(r->n * sizeof(entries[0]));
    struct raft_conf_state conf = {0};
    struct new_log log = {
        .dir = dir,
        .metadata = {r->own_id, r->cluster_id},
        .entries = entries,
        .entry_count = r->n,
        .hard_state = {TERM, r->ids[0], r->n},
    };
    int err;

    for (size_t i = 0; i < r->n; i++) {
        char *json = cluster_member_json(&r->members[i]);
        struct raft_conf_change cc = {
            .v1 = true,
            .change_count = 1,
            .changes = {{RAFT_CONF_ADD_NODE, r->ids[i]}},
            .context = bytes_of_string(json),
        };

        entries[i] = raft_conf_change_entry(&cc);
        /* The entries are written as committed in term 1, because there are no
         * voters yet to commit them. */
        entries[i].term = TERM;
        entries[i].index = i + 1;
        raft_ids_add(&conf.voters, r->ids[i]);
        free(json);
    }
    log.after = raft_snapshot_new(r->n, TERM, &conf, NULL);
    err = new_log_write(&log, r->msg);
    if (err == 0 && r->edits.origin != 0)
        err = write_origin(r, dir);
    raft_snapshot_unref(log.after);
    raft_conf_state_close(&conf);
    for (size_t i = 0; i < r->n; i++)
        raft_entry_unref(&entries[i]);
    free(entries);
    return err;
}

/* Returns whether an interrupted restore has left a note that names `wal_dir`.
 * The note is written before the WAL, and is stale once the data directory has
 * a member. */
static bool is_interrupted_in(const struct restore *r, const char *wal_dir)
{
    struct data_path note = data_path(r->data_dir, DATA_NEW_RESTORE_NOTE);
    struct data_path member = data_path(r->data_dir, DATA_MEMBER);
    struct buf noted = {0};
    bool interrupted = !file_exists(member.text) &&
                       file_read(note.text, 4096, &noted, NULL) == 0 &&
                       bytes_cmp(bytes_of(noted.data, noted.len),
                                 bytes_of_string(wal_dir)) == 0;

    buf_close(&noted);
    return interrupted;
}

/* Removes what an interrupted restore has left, and refuses any other WAL or identity.
 * The directory itself may exist, because it is often a mount point. */
static int clear_wal_dir(const struct restore *r, const char *dir)
{
    struct data_path identity = data_path(dir, DATA_NAME_IDENTITY);
    bool has_wal = false;
    int err = 0;

    if (is_interrupted_in(r, dir)) {
        err = file_remove_tree(identity.text, r->msg);
        if (err == 0)
            err = wal_remove(dir, r->msg);
    }
    if (err == 0)
        err = wal_exists(dir, &has_wal, r->msg);
    if (err == 0 && (has_wal || file_exists(identity.text)))
        err = err_set(r->msg, ERR_EXISTS,
                      "wal-dir \"%s\" exists and holds a member's %s, which "
                      "does not belong to the restored data; --wal-dir "
                      "receives the new WAL, "
                      "so choose an empty directory, or stop the member and "
                      "move the contents away. "
                      "If the source is a data directory and this is its WAL, "
                      "link it there as member/wal instead",
                      dir, has_wal ? "WAL" : "identity file");
    return err;
}

static int note_wal_dir(const struct restore *r, const char *dir)
{
    return file_write_atomic(data_path(r->data_dir, DATA_NEW_RESTORE_NOTE).text,
                             dir, strlen(dir), 0600, r->msg);
}

/* ---- the whole restore ---- */

static int make_within(struct restore *r)
{
    int err = place_prepare(r->data_dir, r->msg);

    if (err == 0)
        err = build_restored_store(r);
    if (err == 0)
        err = write_first_log(r, data_path(r->data_dir, DATA_NEW_WAL).text);
    if (err == 0)
        err = place_finish(r->data_dir, r->msg);
    return err;
}

/* Restores with a separate --wal-dir. No rename can cover two file systems, so
 * the WAL is completed before member.tmp is renamed. */
static int make_elsewhere(struct restore *r, const char *wal_dir)
{
    struct data_path note = data_path(r->data_dir, DATA_RESTORE_NOTE);
    /* This comes first, because place_prepare removes the note that identifies
     * an interrupted restore's WAL. */
    int err = clear_wal_dir(r, wal_dir);

    if (err == 0)
        err = place_prepare(r->data_dir, r->msg);
    if (err == 0)
        err = build_restored_store(r);
    if (err == 0)
        err = note_wal_dir(r, wal_dir);
    if (err == 0)
        err = write_first_log(r, wal_dir);
    if (err == 0)
        err = place_finish(r->data_dir, r->msg);
    if (err == 0)
        (void)file_remove_tree(note.text, NULL);
    return err;
}

static bool has_wal_dir(const struct restore_request *request)
{
    return request->wal_dir != NULL && request->wal_dir[0] != '\0';
}

static int restore_all(struct restore *r)
{
    return has_wal_dir(r->request) ? make_elsewhere(r, r->request->wal_dir)
                                   : make_within(r);
}

/* Also works after a partial setup, because zeroed fields are safe to free. */
static void close_restore(struct restore *r)
{
    for (size_t i = 0; i < r->n; i++)
        cluster_member_close(&r->members[i]);
    free(r->members);
    cluster_list_close(&r->edits.source_members);
    free(r->ids);
    free(r->data_dir);
    config_close(&r->config);
}

char *restore_data_dir(const struct restore_request *request)
{
    return request->data_dir != NULL && request->data_dir[0] != '\0'
               ? mem_strdup(request->data_dir)
               : mem_printf("%s.etcd", request->name);
}

void restore_print_start(const struct restore_request *request)
{
    char *data_dir = restore_data_dir(request);

    (void)printf("start chorad --name %s with --data-dir %s", request->name,
                 data_dir);
    if (has_wal_dir(request))
        (void)printf(" --wal-dir %s", request->wal_dir);
    (void)putchar('\n');
    free(data_dir);
}

int restore_member(const struct restore_request *request,
                   const struct restore_source *source, struct errmsg *msg)
{
    struct restore r = {.request = request, .source = source, .msg = msg};
    int err;

    r.data_dir = restore_data_dir(request);
    err = read_settings(&r);
    if (err == 0) {
        name_members(&r);
        err = source->check(source->arg, msg);
    }
    if (err == 0)
        err = restore_all(&r);
    if (err == 0 && request->hook != NULL && request->hook->install != NULL)
        err = request->hook->install(request->hook->arg, msg);
    close_restore(&r);
    return err;
}
