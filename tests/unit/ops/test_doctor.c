/* Tests the doctor's rules at their thresholds, and its reading of metrics. */
#include "chorad/doctor.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define DAY_S 86400.0
#define NOW_S (100 * DAY_S)

static struct doctor_cluster cluster;
static struct doctor_member *const m1 = &cluster.members[0];
static struct doctor_member *const m2 = &cluster.members[1];
static struct doctor_member *const m3 = &cluster.members[2];

static void make_sound(void)
{
    static const char *const names[] = {"m1", "m2", "m3"};
    static const double facts[DOCTOR_FACT_COUNT] = {
        [DOCTOR_HAS_LEADER] = 1,         [DOCTOR_DB_SIZE] = 300e6,
        [DOCTOR_DB_IN_USE] = 300e6,      [DOCTOR_QUOTA] = 1e9,
        [DOCTOR_ELECTION_TIMEOUT] = 1,   [DOCTOR_MAX_FDS] = 10000,
        [DOCTOR_MEMORY_LIMIT] = 1e9,     [DOCTOR_CERT_EXPIRY] = 90 * DAY_S,
        [DOCTOR_CLIENT_CAS] = 1,         [DOCTOR_BACKUP_ENABLED] = 1,
        [DOCTOR_STARTED] = NOW_S - DAY_S};

    memset(&cluster, 0, sizeof(cluster));
    cluster.now_s = NOW_S;
    cluster.auth = DOCTOR_AUTH_OFF;
    for (size_t i = 0; i < 3; i++) {
        struct doctor_member *m = doctor_add_member(&cluster, i + 1, names[i]);

        m->reachable = m->has_hash = m->has_clock = true;
        m->version = doctor_text_of("chorad 1");
        doctor_add_url(m, "https://m:2379", false);
        memcpy(m->facts, facts, sizeof(facts));
    }
}

static void append_list(struct buf *out, const struct json_object *report,
                        const char *name)
{
    const struct json_object *list = json_member(report, name, json_type_array);
    static const char *const fields[] = {"severity", "check", "member"};

    for (size_t i = 0; i < json_object_array_length(list); i++) {
        for (size_t j = 0; j < 3; j++) {
            struct json_object *field =
                json_member(json_object_array_get_idx(list, i), fields[j],
                            json_type_string);

            if (field != NULL)
                buf_printf(out, "%s%s", out->len > 0 ? " " : "",
                           json_object_get_string(field));
        }
    }
}

/* `want` lists the findings, and then the skipped checks. Resets the cluster. */
static void expect(const char *want)
{
    struct json_object *report = json_object_new_object();
    enum doctor_severity worst = doctor_diagnose(&cluster, report);
    struct buf got = {0};

    append_list(&got, report, "findings");
    append_list(&got, report, "skipped");
    buf_append(&got, "", 1);
    assert_string_equal((char *)got.data, want);
    assert_int_equal(worst == DOCTOR_CRITICAL,
                     strstr(want, "critical") != NULL);
    buf_close(&got);
    json_object_put(report);
    make_sound();
}

static void judges_single_facts(void **state)
{
    static const struct {
        enum doctor_fact fact;
        double value;
        const char *want;
    } cases[] = {
        {DOCTOR_QUOTA, 380e6, ""},
        {DOCTOR_QUOTA, -1, ""},
        {DOCTOR_QUOTA, 370e6, "warning quota m2"},
        {DOCTOR_QUOTA, 310e6, "critical quota m2"},
        {DOCTOR_QUOTA, NAN, "quota"},
        {DOCTOR_DB_IN_USE, 151e6, ""},
        {DOCTOR_DB_IN_USE, 149e6, "warning fragmentation m2"},
        {DOCTOR_FSYNC, 0.032, ""},
        {DOCTOR_FSYNC, 0.064, "warning fsync m2"},
        {DOCTOR_FSYNC, 0.512, "critical fsync m2"},
        {DOCTOR_PEER_RTT, 0.0512, ""},
        {DOCTOR_PEER_RTT, 0.1024, "warning round-trip m2"},
        {DOCTOR_OPEN_FDS, 6900, ""},
        {DOCTOR_CONNECTIONS, 7100, "warning descriptors m2"},
        {DOCTOR_MAX_FDS, 1024, "warning descriptors m2"},
        {DOCTOR_MEMORY, 790e6, ""},
        {DOCTOR_MEMORY, 810e6, "warning memory m2"},
        {DOCTOR_NETWORK_FS, 1, "critical file-system m2"},
        {DOCTOR_CERT_EXPIRY, 13 * DAY_S, "warning certificates m2"},
        {DOCTOR_CERT_EXPIRY, -1, "critical certificates m2"},
        {DOCTOR_CLIENT_CAS, 0, "warning authentication"},
        {DOCTOR_BACKUP_ENABLED, 0, "warning backup"},
        {DOCTOR_BACKUP_LAG, 61, "critical backup"},
        {DOCTOR_BACKUP_VERIFIED, NOW_S - 6 * DAY_S, ""},
        {DOCTOR_BACKUP_VERIFIED, NOW_S - 8 * DAY_S, "warning backup"},
        {DOCTOR_STARTED, NOW_S - 8 * DAY_S, "warning backup"},
        {DOCTOR_HAS_LEADER, 0, "warning quorum m2"},
    };

    (void)state;
    make_sound();
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        m2->facts[cases[i].fact] = cases[i].value;
        expect(cases[i].want);
    }
}

static void compares_members(void **state)
{
    (void)state;
    make_sound();
    m1->hash = 1;
    m3->learner = true;
    expect("critical hashes m1 warning tolerance");
    m1->hash = 1;
    m2->hash = 2;
    expect("critical hashes m1 critical hashes m2 critical hashes m3");
    m1->hash = 1;
    m1->compact_revision = 5;
    expect("hashes");
    m3->clock_min_s = m3->clock_max_s = -1.5;
    expect("warning clock m3");
    m3->clock_min_s = -60; /* a slow response */
    expect("");
    m2->facts[DOCTOR_PEER_RTT] = 0.1024;
    m2->facts[DOCTOR_ELECTION_TIMEOUT] = 2;
    expect("");
    doctor_add_url(m1, "http://127.0.0.1:2379", false);
    doctor_add_url(m1, "http://[::1]:2380", true);
    doctor_add_url(m1, "unix://socket:0", false);
    expect("");
    doctor_add_url(m1, "http://127.0.0.1.example:2380", true);
    expect("warning tls");
}

static void reads_metrics(void **state)
{
    static const char page[] =
        "# HELP process_max_fds 7\n"
        "process_max_fds_other 8\n"
        "process_open_fds NaN\n"
        "etcd_server_quota_backend_bytes 2.147483648e+09 1700000000\r\n"
        "chorad_tls_certificate_expiry_seconds{file=\"} 1\"} 50\n"
        "chorad_tls_certificate_expiry_seconds{flag=\"--trusted-ca-file\"} 70\n"
        "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.032\"} 90\n"
        "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.064\"} 91\n"
        "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"+Inf\"} 100\n"
        "etcd_network_peer_round_trip_time_seconds_bucket{To=\"a\",le=\"1\"} "
        "0\n"
        "etcd_network_peer_round_trip_time_seconds_bucket{To=\"a\",le=\"2\"} "
        "5\n"
        "etcd_network_peer_round_trip_time_seconds_bucket{le=\"+Inf\"} 9\n"
        "etcd_network_peer_round_trip_time_seconds_bucket{To=\"b\",le=\"4\"} "
        "0\n"
        "etcd_network_peer_round_trip_time_seconds_bucket{le=\"+Inf\"} 2";
    double facts[DOCTOR_FACT_COUNT];

    (void)state;
    doctor_read_metrics(facts, bytes_of_string(page));
    assert_true(isnan(facts[DOCTOR_MAX_FDS]) && isnan(facts[DOCTOR_OPEN_FDS]));
    assert_true(facts[DOCTOR_QUOTA] == 2147483648.0);
    assert_true(facts[DOCTOR_CERT_EXPIRY] == 50);
    assert_true(facts[DOCTOR_CLIENT_CAS] == 1);
    assert_true(facts[DOCTOR_FSYNC] == 0.032);
    assert_true(facts[DOCTOR_PEER_RTT] == 1);
}

static void registry_and_page_give_the_same_facts(void **state)
{
    const struct metric_label ca = {"flag", "--trusted-ca-file"};
    struct metric_histogram *fsyncs =
        metric_histogram_exp("etcd_disk_wal_fsync_duration_seconds", "",
                             (struct metric_steps){0.001, 2, 14}, NULL, 0);
    double read[DOCTOR_FACT_COUNT];
    double parsed[DOCTOR_FACT_COUNT];
    struct buf page = {0};

    (void)state;
    for (int i = 0; i < 100; i++)
        metric_observe(fsyncs, i < 80 ? 0.0005 : 0.05);
    metric_set(
        metric_gauge("chorad_tls_certificate_expiry_seconds", "", &ca, 1), 50);
    doctor_clear_facts(read);
    metrics_visit(doctor_metric_names, doctor_add_reading, read);
    metrics_print(&page);
    doctor_read_metrics(parsed, bytes_of(page.data, page.len));
    assert_true(read[DOCTOR_FSYNC] == 0.032);
    assert_true(read[DOCTOR_CLIENT_CAS] == 1);
    assert_memory_equal(read, parsed, sizeof(read));
    buf_close(&page);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(judges_single_facts),
        cmocka_unit_test(compares_members),
        cmocka_unit_test(reads_metrics),
        cmocka_unit_test(registry_and_page_give_the_same_facts),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
