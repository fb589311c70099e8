/* Checks which changes of the WAL make etcd's database stale. Each case runs twice: with a
 * member that observes the change, and with one that finds it at its startup. */
#include "chorad/etcd_files.h"
#include "chorad/request.h"

#include "chorad/base/be.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "test_bbolt.h"
#include "test_store.h"

#define SNAP_INDEX 4 /* of etcd's last snapshot */
#define APPLIED 20   /* the end of etcd's database */
#define TERM 2
#define SEGMENT_BYTES 8192

struct member {
    char root[64];
    struct data_path wal_dir;
    struct wal *wal;
    uint64_t last;
    uint64_t commit;
    uint64_t newest_record;
    struct etcd_return watch;
};

static void add_entry(struct member *m, struct bytes data, bool commits)
{
    struct raft_entry entry = {.term = TERM,
                               .index = ++m->last,
                               .data = data.data,
                               .len = (uint32_t)data.len};
    struct raft_hard_state state = {TERM + 1, 1, commits ? m->last : m->commit};
    struct wal_batch batch = {
        .entries = &entry, .entry_count = 1, .hard_state = &state};

    m->commit = state.commit;
    assert_int_equal(wal_append(m->wal, &batch, NULL), 0);
}

/* Eight of these entries fill a segment. */
static void add_entries(struct member *m, uint64_t last, bool commits)
{
    static const uint8_t value[SEGMENT_BYTES / 8];
    struct shared *put =
        request_wrap(&(struct request_stamp){.id = 1}, REQUEST_PUT,
                     bytes_of(value, sizeof(value)));

    while (m->last < last)
        add_entry(m, bytes_of(put->data, put->len), commits);
    shared_unref(put);
}

static void add_record(struct member *m, struct wal_position at, bool is_own)
{
    struct raft_snapshot *snapshot =
        raft_snapshot_new(at.index, at.term, NULL, NULL);
    struct raft_hard_state state = {TERM + 1, 1, is_own ? m->commit : at.index};
    struct wal_batch batch = {
        .snapshot = snapshot, .is_own_snapshot = is_own, .hard_state = &state};

    m->newest_record = at.index;
    assert_int_equal(wal_append(m->wal, &batch, NULL), 0);
    raft_snapshot_unref(snapshot);
}

/* Appends a request with one field, without committing it. */
static void add_request(struct member *m, enum request_kind kind,
                        uint32_t field, const char *value)
{
    uint8_t body[32];
    uint8_t *end = pb_put_bytes(body, field, text(value));
    struct shared *request =
        request_wrap(&(struct request_stamp){.id = 1}, kind,
                     bytes_of(body, (size_t)(end - body)));

    add_entry(m, bytes_of(request->data, request->len), false);
    shared_unref(request);
}

static void write_database(const char *path, uint64_t index,
                           const char *version, const char *downgrade)
{
    struct listing l = {{0}};
    struct buf image;
    uint8_t number[8];

    be_put_u64(number, index);
    list(&l, true, text("cluster"), text(""));
    list(&l, false, text("clusterVersion"), text(version));
    list(&l, false, text("downgrade"), text(downgrade));
    list(&l, true, text("meta"), text(""));
    list(&l, false, text("consistent_index"), bytes_of(number, 8));
    image = make_image(&l, 2);
    assert_int_equal(file_write_atomic(path, image.data, image.len, 0600, NULL),
                     0);
    buf_close(&image);
    buf_close(&l.buf);
}

static void import_directory(struct member *m, const char *version,
                             bool is_downgrading)
{
    struct wal_position snapshot = {SNAP_INDEX, TERM};
    struct leftover db;
    char *snap;

    strcpy(m->root, "/tmp/test_etcd_return.XXXXXX");
    assert_non_null(mkdtemp(m->root));
    m->wal_dir = data_path(m->root, "separate-wal");
    assert_int_equal(file_make_dirs(data_path(m->root, DATA_SNAP).text, NULL),
                     0);
    assert_int_equal(
        wal_create(&m->wal, m->wal_dir.text,
                   &(struct wal_options){.segment_bytes = SEGMENT_BYTES,
                                         .unsafe_no_fsync = true},
                   &(struct wal_metadata){1, 2}, NULL),
        0);
    add_entries(m, SNAP_INDEX, true);
    add_record(m, snapshot, true);
    add_entries(m, APPLIED, true);
    snap = etcd_files_snap_path(data_path(m->root, DATA_SNAP).text, snapshot);
    assert_int_equal(file_write_atomic(snap, "", 0, 0600, NULL), 0);
    free(snap);
    write_database(data_path(m->root, DATA_ETCD_DB).text, APPLIED, version,
                   is_downgrading ? "{\"enabled\":true}"
                                  : "{\"enabled\":false}");
    assert_int_equal(leftover_read(m->root, &db, NULL), 0);
    assert_int_equal(import_note_write(m->root, &db.info, db.file_bytes, NULL),
                     0);
}

static void start_member(struct member *m)
{
    struct etcd_return_wal wal = {m->wal, m->wal_dir.text, m->newest_record};

    assert_int_equal(wal_flush(m->wal, NULL), 0);
    etcd_return_watch(&m->watch, m->root, &wal);
}

/* ---- the changes ---- */

static void own_snapshot(struct member *m)
{
    add_entries(m, APPLIED + 5, true);
    add_record(m, (struct wal_position){m->last, TERM}, true);
}

static void own_snapshot_at_the_import(struct member *m)
{
    add_record(m, (struct wal_position){APPLIED, TERM}, true);
}

static void received_snapshot(struct member *m)
{
    add_record(m, (struct wal_position){APPLIED + 5, TERM}, false);
}

static void entries_after_received_snapshot(struct member *m)
{
    received_snapshot(m);
    m->last = APPLIED + 5;
    add_entries(m, APPLIED + 6, true);
}

/* The WAL has no gap, so etcd would apply entries that were never committed. */
static void received_snapshot_replaces_entries(struct member *m)
{
    add_entries(m, APPLIED + 10, false);
    add_record(m, (struct wal_position){APPLIED + 5, TERM + 1}, false);
}

/* All entries after etcd's database remain. */
static void purge_of_first_segment(struct member *m)
{
    own_snapshot_at_the_import(m);
    wal_release(m->wal, APPLIED);
    assert_int_equal(wal_purge(m->wal, 1, NULL), 0);
    assert_in_range(wal_purged_before(m->wal), SNAP_INDEX + 1, APPLIED);
}

static void version_35(struct member *m)
{
    add_request(m, REQUEST_CLUSTER_VERSION, 1, "3.5.0");
}

static void version_37(struct member *m)
{
    add_request(m, REQUEST_CLUSTER_VERSION, 1, "3.7.0");
}

static void version_35_as_v2_request(struct member *m)
{
    uint8_t request[64];
    uint8_t *end = pb_put_u64(request, 1, 1);

    end = pb_put_bytes(end, 2, text("PUT"));
    end = pb_put_bytes(end, 3, text("/0/version"));
    end = pb_put_bytes(end, 4, text("3.5.0"));
    add_entry(m, bytes_of(request, (size_t)(end - request)), false);
}

static void auth_status(struct member *m)
{
    add_request(m, REQUEST_AUTH_STATUS, 1, "");
}

static void plain_password(struct member *m)
{
    add_request(m, REQUEST_USER_CHANGE_PASSWORD, 2, "secret");
}

static void hashed_password(struct member *m)
{
    add_request(m, REQUEST_USER_CHANGE_PASSWORD, 3, "hash");
}

static void empty_database_hides_the_file(struct member *m)
{
    leftover_hide(m->root);
    assert_int_equal(file_write_atomic(data_path(m->root, DATA_ETCD_DB).text,
                                       "", 0, 0600, NULL),
                     0);
    received_snapshot(m);
}

/* ---- the cases ---- */

static const struct {
    const char *version;
    void (*change)(struct member *m);
    bool is_stale;
    bool is_downgrading;
} cases[] = {
    {"3.4.0", own_snapshot, false},
    {"3.6.0", own_snapshot, false},
    {"3.6.0", own_snapshot, true, .is_downgrading = true},
    {"3.7.0", own_snapshot, true},
    {"3.7.0", own_snapshot_at_the_import, false},
    {"3.4.0", received_snapshot, true},
    {"3.7.0", received_snapshot, true},
    {"3.5.0", entries_after_received_snapshot, true},
    {"3.5.0", received_snapshot_replaces_entries, true},
    {"3.5.0", empty_database_hides_the_file, true},
    {"3.6.0", purge_of_first_segment, true},
    {"3.7.0", purge_of_first_segment, false},
    {"3.4.0", version_35, true},
    {"3.4.0", version_35_as_v2_request, true},
    {"3.5.0", version_35, false},
    {"3.0.0", version_35_as_v2_request, false},
    {"3.0.0", version_37, true},
    {"3.6.0", version_37, true},
    {"3.7.0", version_37, false},
    {"3.4.0", auth_status, true},
    {"3.5.0", auth_status, false},
    {"3.4.0", plain_password, false},
    {"3.4.0", hashed_password, true},
};

static bool is_stale(const struct member *m)
{
    return file_exists(data_path(m->root, DATA_ETCD_DB_STALE).text);
}

static void remove_member(struct member *m)
{
    assert_int_equal(wal_close(m->wal, NULL), 0);
    assert_int_equal(file_remove_tree(m->root, NULL), 0);
}

static void run_cases(bool observes)
{
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct member m = {0};

        import_directory(&m, cases[i].version, cases[i].is_downgrading);
        if (observes)
            start_member(&m);
        assert_false(is_stale(&m));
        cases[i].change(&m);
        if (!observes)
            start_member(&m);
        if (is_stale(&m) != cases[i].is_stale)
            fail_msg("case %zu has the wrong name", i);
        remove_member(&m);
    }
}

static void a_running_member_renames(void **state)
{
    (void)state;
    run_cases(true);
}

static void startup_renames(void **state)
{
    (void)state;
    run_cases(false);
}

/* The member removes that file after its own snapshot. */
static void etcd_has_an_uninstalled_snapshot(void **state)
{
    struct member m = {0};
    char *image;

    (void)state;
    import_directory(&m, "3.5.0", false);
    entries_after_received_snapshot(&m);
    image = etcd_files_received_path(m.root, m.newest_record);
    write_database(image, m.newest_record, "3.5.0", "{}");
    free(image);
    start_member(&m);
    assert_false(is_stale(&m));
    add_record(&m, (struct wal_position){m.last, TERM}, true);
    assert_true(is_stale(&m));
    remove_member(&m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_running_member_renames),
        cmocka_unit_test(startup_renames),
        cmocka_unit_test(etcd_has_an_uninstalled_snapshot),
    };

    log_set_level(LOG_FATAL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
