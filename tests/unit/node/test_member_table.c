/* Tests which of etcd's two member tables is used, and how it is checked against Raft's
 * configuration. A table or a configuration is written as "12/3": the members 1 and 2 are
 * voters, and 3 is a learner. */
#include "node/member_table/internal.h"

#include "chorad/base/crc32c.h"
#include "chorad/base/file.h"
#include "chorad/base/pb.h"
#include "chorad/data_dir.h"
#include "chorad/raftpb.h"
#include "test_store.h"

#define SNAPSHOT_INDEX 10
#define SNAPSHOT_TERM 2

struct table_test {
    char root[64];
    struct data_path kv;
    struct errmsg msg;
};

static int table_setup(void **state)
{
    struct table_test *t = mem_zalloc(sizeof(*t));

    log_set_level(LOG_FATAL);
    strcpy(t->root, "/tmp/test_member_table.XXXXXX");
    if (mkdtemp(t->root) == NULL)
        return -1;
    t->kv = data_path(t->root, DATA_STORE);
    *state = t;
    return file_make_dirs(data_path(t->root, DATA_SNAP).text, NULL);
}

static int table_teardown(void **state)
{
    struct table_test *t = *state;
    int err = file_remove_tree(t->root, NULL);

    free(t);
    return err;
}

/* ---- building and describing ---- */

static char *member_context(uint64_t id, const char *host, bool is_learner)
{
    return mem_printf(
        "{\"id\":%d,\"peerURLs\":[\"http://%s%d\"],\"isLearner\":%s}", (int)id,
        host, (int)id, is_learner ? "true" : "false");
}

static void fill_table(struct cluster *cluster, const char *seats,
                       const char *host, const char *version)
{
    bool is_learner = false;

    for (const char *c = seats; *c != '\0'; c++) {
        uint64_t id = (uint64_t)(*c - '0');
        char *json;

        is_learner |= *c == '/';
        if (*c == '/')
            continue;
        json = member_context(id, host, is_learner);
        cluster_apply(cluster, &(struct cluster_change){CLUSTER_ADD, id,
                                                        bytes_of_string(json)});
        free(json);
    }
    cluster_set_version(cluster, version);
}

static struct raft_conf_state conf_of(const char *seats)
{
    struct cluster *cluster = cluster_new();
    struct raft_conf_state conf;

    fill_table(cluster, seats, "", "3.7.0");
    conf = cluster_raft_conf(cluster);
    cluster_close(cluster);
    return conf;
}

struct database_state {
    const char *seats; /* its members are on the host "db" */
    const char *version;
    const char *saved_conf; /* NULL: none */
    uint64_t index;
};

static struct store *open_database(const struct table_test *t)
{
    struct store *store;

    assert_int_equal(
        store_open(&(struct store_config){.dir = t->kv.text, .no_sync = true},
                   &store, NULL),
        0);
    return store;
}

static void make_database(const struct table_test *t, struct database_state db)
{
    struct store *store;
    struct cluster *cluster;

    assert_int_equal(file_remove_tree(t->kv.text, NULL), 0);
    store = open_database(t);
    assert_int_equal(cluster_open(store, &cluster, NULL), 0);
    fill_table(cluster, db.seats, "db", db.version);
    (void)cluster_follow_version(cluster);
    if (db.saved_conf != NULL) {
        struct raft_conf_state conf = conf_of(db.saved_conf);

        cluster_save_conf_state(cluster, conf.voters.ids, conf.voters.count,
                                conf.learners.ids, conf.learners.count);
        raft_conf_state_close(&conf);
    }
    store_mark(store, db.index > 0 ? db.index : SNAPSHOT_INDEX, SNAPSHOT_TERM);
    cluster_close(cluster);
    store_close(store);
}

/* The members of its v2 store are on the host "v". */
static struct raft_snapshot *make_snapshot(const char *v2_seats,
                                           const char *version,
                                           const char *conf)
{
    struct cluster *v2 = cluster_new();
    struct raft_snapshot *snapshot;

    fill_table(v2, v2_seats, "v", version);
    snapshot = cluster_snapshot(v2, SNAPSHOT_INDEX, SNAPSHOT_TERM);
    raft_conf_state_close(&snapshot->conf_state);
    snapshot->conf_state = conf_of(conf);
    cluster_close(v2);
    return snapshot;
}

static void assert_stored(const struct table_test *t, const char *seats,
                          const char *first_url)
{
    struct store *store = open_database(t);
    struct raft_conf_state expected = conf_of(seats);
    struct raft_conf_state conf;
    struct cluster *cluster;

    assert_int_equal(cluster_open(store, &cluster, NULL), 0);
    conf = cluster_raft_conf(cluster);
    assert_true(raft_conf_state_equal(&conf, &expected));
    assert_string_equal(cluster_find(cluster, 1)->peer_urls[0], first_url);
    raft_conf_state_close(&conf);
    raft_conf_state_close(&expected);
    cluster_close(cluster);
    store_close(store);
}

/* ---- a received snapshot ---- */

static int receive(struct table_test *t, struct raft_snapshot *snapshot)
{
    int err = member_table_receive(t->kv.text, snapshot, &t->msg);

    raft_snapshot_unref(snapshot);
    return err;
}

static void test_authority_of_each_version(void **state)
{
    static const struct {
        const char *database_version;
        const char *v2_version;
        const char *url;
    } cases[] = {
        {"3.4.0", "3.4.0", "http://v1"},
        {"3.5.0", "3.5.0", "http://v1"},
        {"3.6.0", "3.6.0", "http://db1"},
        {"3.7.0", "3.7.0", "http://db1"},
        /* etcd 3.4 has restored a backup of 3.7. */
        {"3.7.0", "3.4.0", "http://v1"},
    };
    struct table_test *t = *state;

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        make_database(
            t, (struct database_state){
                   strstr(cases[i].url, "db") != NULL ? "12/3" : "189/23",
                   cases[i].database_version});
        assert_int_equal(
            receive(t, make_snapshot("12/3", cases[i].v2_version, "12/3")), 0);
        assert_stored(t, "12/3", cases[i].url);
    }
}

static void test_contradiction_is_refused(void **state)
{
    static const char *const tables[] = {"123", "12", "1/3"};
    struct table_test *t = *state;

    for (size_t i = 0; i < sizeof(tables) / sizeof(tables[0]); i++) {
        make_database(t, (struct database_state){"1", "3.5.0"});
        assert_int_equal(receive(t, make_snapshot(tables[i], "3.5.0", "12/3")),
                         ERR_INVALID);
        assert_non_null(strstr(t->msg.text, "cannot tell which is right"));
        assert_stored(t, "1", "http://db1");
    }
}

/* The other members of etcd 3.6 would refuse a new member at the URL of number 9. */
static void test_leftover_member_in_the_authority_is_refused(void **state)
{
    struct table_test *t = *state;

    make_database(t, (struct database_state){"129", "3.6.0"});
    assert_int_equal(receive(t, make_snapshot("129", "3.6.0", "12")),
                     ERR_INVALID);
}

static void test_database_ahead_of_message_is_not_corrected(void **state)
{
    struct table_test *t = *state;

    make_database(t, (struct database_state){"12/3", "3.7.0", .index = 11});
    assert_int_equal(receive(t, make_snapshot("12/3", "3.7.0", "12/3")), 0);
    assert_int_equal(receive(t, make_snapshot("12", "3.5.0", "12")),
                     ERR_INVALID);
    assert_stored(t, "12/3", "http://db1");
}

/* A chorad member in a cluster of version 3.5 sends its own table twice. */
static void test_vacancy_and_name_are_kept(void **state)
{
    struct table_test *t = *state;
    char *urls[] = {(char[]){"http://db2"}, NULL};
    struct raft_snapshot *snapshot;
    struct cluster *cluster;
    struct store *store;

    make_database(t, (struct database_state){"12", "3.5.0"});
    store = open_database(t);
    assert_int_equal(cluster_open(store, &cluster, NULL), 0);
    cluster_set_attributes(cluster, 1, "founder", NULL);
    cluster_apply(cluster,
                  &(struct cluster_change){CLUSTER_REMOVE, 2,
                                           bytes_of_string(CLUSTER_VACATE)});
    store_mark(store, SNAPSHOT_INDEX, SNAPSHOT_TERM);
    snapshot = cluster_snapshot(cluster, SNAPSHOT_INDEX, SNAPSHOT_TERM);
    cluster_close(cluster);
    store_close(store);

    assert_int_equal(receive(t, snapshot), 0);
    store = open_database(t);
    assert_int_equal(cluster_open(store, &cluster, NULL), 0);
    assert_string_equal(cluster_find(cluster, 1)->name, "founder");
    assert_int_equal(cluster_seat_at(cluster, urls, false), CLUSTER_SEAT_USED);
    cluster_close(cluster);
    store_close(store);
}

/* ---- a data directory ---- */

/* Returns a log that follows the snapshot, and adds these learners. */
static struct wal_contents make_log(const char *conf, const char *learners)
{
    struct wal_contents log = {
        .snapshot = {SNAPSHOT_INDEX, SNAPSHOT_TERM, true, conf_of(conf)},
        .entries = mem_zalloc((strlen(learners) + 1) * sizeof(*log.entries))};

    for (; learners[log.entry_count] != '\0'; log.entry_count++) {
        uint64_t id = (uint64_t)(learners[log.entry_count] - '0');
        char *json = member_context(id, "log", true);
        struct raft_conf_change cc = {.v1 = true,
                                      .change_count = 1,
                                      .changes = {{RAFT_CONF_ADD_LEARNER, id}},
                                      .context = bytes_of_string(json)};

        log.entries[log.entry_count] = raft_conf_change_entry(&cc);
        log.entries[log.entry_count].index =
            SNAPSHOT_INDEX + 1 + log.entry_count;
        free(json);
    }
    return log;
}

/* Writes etcd's envelope: a CRC in field 1, and the snapshot in field 2. */
static void write_envelope(const char *path,
                           const struct raft_snapshot *snapshot)
{
    uint8_t data[4096];
    uint8_t file[sizeof(data) + 16];
    struct bytes encoded = bytes_of(data, raftpb_snapshot_size(snapshot));
    uint8_t *end;

    assert_true(encoded.len <= sizeof(data));
    (void)raftpb_snapshot_put(data, snapshot);
    end = pb_put_bytes(pb_put_u64(file, 1, crc32c(0, data, encoded.len)), 2,
                       encoded);
    assert_int_equal(
        file_write_atomic(path, file, (size_t)(end - file), 0600, NULL), 0);
}

static void write_snap_file(const struct table_test *t, const char *seats,
                            const char *version)
{
    struct wal_position position = {SNAPSHOT_INDEX, SNAPSHOT_TERM};
    char *path =
        etcd_files_snap_path(data_path(t->root, DATA_SNAP).text, position);
    struct cluster *v2 = cluster_new();
    struct raft_snapshot *snapshot;

    fill_table(v2, seats, "v", version);
    snapshot = cluster_snapshot(v2, SNAPSHOT_INDEX, SNAPSHOT_TERM);
    write_envelope(path, snapshot);
    raft_snapshot_unref(snapshot);
    cluster_close(v2);
    free(path);
}

static int import(struct table_test *t, struct wal_contents log)
{
    struct member_table_directory directory = {t->root, t->root, &log,
                                               wal_contents_last(&log)};
    struct store *store = open_database(t);
    int err = member_table_import(store, &directory, &t->msg);

    if (err == 0)
        store_mark(store, directory.index, SNAPSHOT_TERM);
    store_close(store);
    wal_contents_close(&log);
    return err;
}

static void test_second_learner_depends_on_version(void **state)
{
    struct table_test *t = *state;

    write_snap_file(t, "1", "3.5.0");
    make_database(t, (struct database_state){"1/2", "3.5.0", "1/2"});
    assert_int_equal(import(t, make_log("1", "23")), 0);
    assert_stored(t, "1/2", "http://v1");

    write_snap_file(t, "1", "3.6.0");
    make_database(t, (struct database_state){"1/23", "3.6.0", "1/23"});
    assert_int_equal(import(t, make_log("1", "23")), 0);
    assert_stored(t, "1/23", "http://db1");
}

/* An old etcd does not count a learner whose URL was updated. */
static void test_learner_in_the_database_was_accepted(void **state)
{
    struct table_test *t = *state;

    write_snap_file(t, "1", "3.5.0");
    make_database(t, (struct database_state){"1/23", "3.5.0", "1/23"});
    assert_int_equal(import(t, make_log("1", "234")), 0);
    assert_stored(t, "1/23", "http://v1");
}

static void test_changes_are_checked_against_the_database(void **state)
{
    struct table_test *t = *state;

    write_snap_file(t, "1", "3.5.0");
    make_database(t, (struct database_state){"1", "3.5.0", "1/3"});
    assert_int_equal(import(t, make_log("1", "23")), ERR_INVALID);
    assert_non_null(strstr(t->msg.text, "Start etcd again"));
}

/* A restore leaves the earlier cluster's configuration in the database. */
static void test_configuration_from_before_a_restore(void **state)
{
    struct table_test *t = *state;

    write_snap_file(t, "1/2", "3.5.0");
    make_database(t, (struct database_state){"1/2", "3.5.0", "789"});
    assert_int_equal(import(t, make_log("1/2", "3")), 0);
    assert_stored(t, "1/2", "http://v1");

    write_snap_file(t, "1", "3.4.0");
    make_database(t, (struct database_state){"1789", "3.4.0", "789"});
    assert_int_equal(import(t, make_log("", "2")), 0);
    assert_stored(t, "1/2", "http://v1");
}

static void test_without_a_snap_file(void **state)
{
    struct table_test *t = *state;

    make_database(t, (struct database_state){"12", "3.4.0"});
    assert_int_equal(import(t, make_log("", "")), ERR_NOTFOUND);
    assert_non_null(strstr(t->msg.text, "no usable .snap file"));
    assert_int_equal(import(t, make_log("1", "")), ERR_INVALID);
    assert_int_equal(import(t, make_log("12", "")), 0);
    assert_stored(t, "12", "http://db1");
}

/* ---- every startup ---- */

static void test_stored_table_is_checked(void **state)
{
    struct table_test *t = *state;
    struct wal_contents log = make_log("12", "3");
    struct raft_conf_state expected = conf_of("12/3");
    struct cluster *cluster = cluster_new();
    struct raft_conf_state conf;

    fill_table(cluster, "19/23", "db", "3.7.0");
    assert_int_equal(member_table_check(cluster, &log, 11, &t->msg), 0);
    conf = cluster_raft_conf(cluster);
    assert_true(raft_conf_state_equal(&conf, &expected));
    cluster_drop_member(cluster, 2);
    assert_int_equal(member_table_check(cluster, &log, 11, &t->msg),
                     ERR_INVALID);
    raft_conf_state_close(&conf);
    raft_conf_state_close(&expected);
    cluster_close(cluster);
    wal_contents_close(&log);
}

static void test_stored_voter_is_kept(void **state)
{
    struct table_test *t = *state;
    struct wal_contents log = make_log("1/2", "");
    struct cluster *cluster = cluster_new();

    fill_table(cluster, "12", "db", "3.7.0");
    assert_int_equal(member_table_check(cluster, &log, 10, &t->msg), 0);
    assert_false(cluster_find(cluster, 2)->is_learner);
    cluster_close(cluster);
    wal_contents_close(&log);
}

static int check_promotion_of(const struct cluster *cluster, uint64_t id)
{
    char *json = cluster_promote_json(id);
    int err = cluster_check(
        cluster,
        &(struct cluster_change){CLUSTER_ADD, id, bytes_of_string(json)}, 1);

    free(json);
    return err;
}

static void test_refused_learner_is_recalled(void **state)
{
    struct table_test *t = *state;
    struct wal_contents log = make_log("1", "23");
    struct cluster *cluster = cluster_new();

    fill_table(cluster, "1/2", "db", "3.7.0");
    assert_int_equal(member_table_check(cluster, &log, 12, &t->msg), 0);
    assert_null(cluster_find(cluster, 3));
    assert_int_equal(check_promotion_of(cluster, 3), 0);
    assert_int_equal(check_promotion_of(cluster, 4), ERR_MEMBER_NOT_FOUND);
    cluster_close(cluster);
    wal_contents_close(&log);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, table_setup, table_teardown)

int main(void)
{
    static const struct CMUnitTest tests[] = {
        TEST(test_authority_of_each_version),
        TEST(test_contradiction_is_refused),
        TEST(test_database_ahead_of_message_is_not_corrected),
        TEST(test_vacancy_and_name_are_kept),
        TEST(test_second_learner_depends_on_version),
        TEST(test_changes_are_checked_against_the_database),
        TEST(test_configuration_from_before_a_restore),
        TEST(test_without_a_snap_file),
        TEST(test_leftover_member_in_the_authority_is_refused),
        TEST(test_learner_in_the_database_was_accepted),
        TEST(test_stored_table_is_checked),
        TEST(test_stored_voter_is_kept),
        TEST(test_refused_learner_is_recalled),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
