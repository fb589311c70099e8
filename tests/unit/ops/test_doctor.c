/* Tests the doctor's rules at their thresholds, and its reading of metrics. */
#include "chorad/doctor.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define DAY_S 86400.0
#define NOW_S (100 * DAY_S)

static struct doctor_cluster cluster;
static struct doctor_member *const m1 = &cluster.members[0];
static struct doctor_member *const m2 = &cluster.members[1];
static struct doctor_member *const m3 = &cluster.members[2];

/* The first value of a setting counts, so `changes` overrides the rest. */
static void set_details(struct doctor_member *m, const char *changes)
{
    char text[1024];

    (void)snprintf(
        text, sizeof(text),
        "%s\ndialed-1=\ndialed-2=\ndialed-3=\nauto-rejoin=true\nmax-txn-ops=128"
        "\nheartbeat-interval=100\nelection-timeout=1000\nclient-cert-auth=true"
        "\ninitial-cluster=m1=https://m1:2380,m2=https://m2:2380,m3=https://"
        "m3:2380"
        "\ninitial-advertise-peer-urls=%s\ncluster-dir=\ndiscovery-srv="
        "\nbackup-url=file:///b\nbackup-s3-endpoint=\nbackup-encrypt-to=a,b",
        changes, m->peer_urls.text);
    doctor_set_details(m, text);
}

/* The other members lose their connections to it. */
static void stop(struct doctor_member *m)
{
    char link[16];

    (void)snprintf(link, sizeof(link), "dialed-%d", (int)m->id);
    for (size_t i = 0; i < 3; i++) {
        char *found = strstr(cluster.members[i].details.text, link);

        if (found != NULL)
            *found = '_';
    }
    m->reachable = m->has_hash = m->has_clock = false;
    doctor_clear_facts(m->facts);
    doctor_set_details(m, "");
}

static void make_sound(void)
{
    static const char *const names[] = {"m1", "m2", "m3"};
    static const double facts[DOCTOR_FACT_COUNT] = {
        [DOCTOR_HAS_LEADER] = 1,
        [DOCTOR_DB_SIZE] = 300e6,
        [DOCTOR_DB_IN_USE] = 300e6,
        [DOCTOR_QUOTA] = 1e9,
        [DOCTOR_ELECTION_TIMEOUT] = 1,
        [DOCTOR_MAX_FDS] = 10000,
        [DOCTOR_MEMORY_LIMIT] = 1e9,
        [DOCTOR_CERT_EXPIRY] = 90 * DAY_S,
        [DOCTOR_CLIENT_CAS] = 1,
        [DOCTOR_BACKUP_ENABLED] = 1,
        [DOCTOR_STARTED] = NOW_S - DAY_S,
        [DOCTOR_CA_EXPIRY] = NAN,
        [DOCTOR_CRL_EXPIRY] = NAN,
        [DOCTOR_DATA_FREE] = 5e9,
        [DOCTOR_DATA_DISK] = 10e9,
        [DOCTOR_WAL_FREE] = 5e9,
        [DOCTOR_WAL_DISK] = 10e9,
        [DOCTOR_BACKUP_OK] = 1,
        [DOCTOR_FREE_INODES] = 1000,
        [DOCTOR_OWN_EXPIRY] = NAN,
        [DOCTOR_SERVER_EXPIRY] = NAN,
        [DOCTOR_CLIENT_EXPIRY] = NAN,
        [DOCTOR_PEER_EXPIRY] = NAN,
        [DOCTOR_PEER_CLIENT_EXPIRY] = NAN,
        [DOCTOR_PACKAGED] = 1,
        [DOCTOR_SETTINGS_CHECKED] = 1,
        [DOCTOR_BACKUP_DIR_USABLE] = 1,
        [DOCTOR_APPLIED] = 9000};
    static const struct doctor_listed listed[] = {
        {.id = 1}, {.id = 2}, {.id = 3}};

    memset(&cluster, 0, sizeof(cluster));
    cluster.compares_lists = true;
    cluster.now_s = NOW_S;
    cluster.auth = DOCTOR_AUTH_OFF;
    cluster.commit_index = 9000;
    for (size_t i = 0; i < 3; i++) {
        struct doctor_member *m = doctor_add_member(&cluster, i + 1, names[i]);
        char url[32];

        (void)snprintf(url, sizeof(url), "https://%s:2380", names[i]);
        m->reachable = m->has_hash = m->has_clock = true;
        m->version = doctor_text_of("chorad 1");
        doctor_add_url(m, "https://m:2379", false);
        doctor_add_url(m, url, true);
        memcpy(m->facts, facts, sizeof(facts));
        m->facts[DOCTOR_IS_LEADER] = m == m2;
        m->list = (struct doctor_list){.entries = listed, .count = 3};
        set_details(m, "");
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

/* Each text must be in the report's JSON, or must not if it begins with "!". Resets the
 * cluster. */
#define EXPECT_TEXT(...) expect_text((const char *const[]){__VA_ARGS__, NULL})
static void expect_text(const char *const *texts)
{
    struct json_object *report = json_object_new_object();
    const char *json;

    (void)doctor_diagnose(&cluster, report);
    json =
        json_object_to_json_string_ext(report, JSON_C_TO_STRING_NOSLASHESCAPE);
    for (; *texts != NULL; texts++)
        if ((strstr(json, *texts + (**texts == '!')) != NULL) ==
            (**texts == '!'))
            fail_msg("expected %s in %s", *texts, json);
    json_object_put(report);
    make_sound();
}

static const struct {
    enum doctor_fact fact;
    double value;
    const char *want;
} fact_cases[] = {
    {DOCTOR_QUOTA, 380e6, "warning settings m2"},
    {DOCTOR_QUOTA, -1, "warning settings m2"},
    {DOCTOR_QUOTA, 370e6, "warning quota m2 warning settings m2"},
    {DOCTOR_QUOTA, 310e6, "critical quota m2 warning settings m2"},
    {DOCTOR_DATA_FREE, 730e6, ""},
    {DOCTOR_DATA_FREE, 720e6, "warning disk m2"},
    {DOCTOR_DATA_FREE, 60e6, "critical disk m2"},
    {DOCTOR_WAL_FREE, 510e6, ""},
    {DOCTOR_WAL_FREE, 490e6, "warning disk m2"},
    {DOCTOR_DISK_STALL, 0.9, ""},
    {DOCTOR_DISK_STALL, 1.1, "critical stall m2"},
    {DOCTOR_RECENT_SYNC, 0.3, "warning stall m2"},
    {DOCTOR_APPLIED, 4000, ""},
    {DOCTOR_APPLIED, 3999, "warning lag m2"},
    {DOCTOR_REPAIRED_AT, NOW_S - 2 * DAY_S, ""},
    {DOCTOR_REPAIRED_AT, NOW_S - 60, "warning repair m2"},
    {DOCTOR_REJOINING, 1, "warning repair m2"},
    {DOCTOR_STORE_DAMAGE, 1, "critical repair m2"},
    {DOCTOR_RESTORE_ABANDONED, 1, "critical separate-clusters m2"},
    {DOCTOR_SEPARATE_PEERS, 2, "critical separate-clusters m2"},
    {DOCTOR_SEPARATE_PEERS, NAN, "separate-clusters"},
    {DOCTOR_HISTORY_CONFLICTS, 5, ""},
    {DOCTOR_WAL_DAMAGE, 1, "warning repair m2"},
    {DOCTOR_BACKUP_OK, 0, "warning backup m2"},
    {DOCTOR_QUOTA, NAN, "quota"},
    {DOCTOR_DB_IN_USE, 151e6, ""},
    {DOCTOR_DB_IN_USE, 149e6, "warning fragmentation m2"},
    {DOCTOR_FSYNC, 0.032, ""},
    {DOCTOR_FSYNC, 0.064, "warning fsync m2"},
    {DOCTOR_FSYNC, 0.512, "warning fsync m2"},
    {DOCTOR_PEER_RTT, 0.8192, "critical round-trip m2"},
    {DOCTOR_FREE_INODES, 99, "critical disk m2"},
    {DOCTOR_DATA_DISK, 0, "critical disk m2"},
    {DOCTOR_MEMORY_FS, 1, "warning file-system m2"},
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
    {DOCTOR_BACKUP_ENABLED, 0, "critical backup"},
    {DOCTOR_SERVICE_DISABLED, 1, "warning service m2"},
    {DOCTOR_SERVICE_DISABLED, 2, "warning service m2"},
    {DOCTOR_BAD_TLS_FILES, 1, "warning restart m2"},
    {DOCTOR_BAD_SETTINGS, 1, "warning restart m2"},
    {DOCTOR_SETTINGS_CHECKED, 0, "settings-file"},
    {DOCTOR_SETTINGS_CHECKED, NAN, "settings-file"},
    {DOCTOR_CLIENT_CRL_DIGEST, 7, "warning revocation-lists"},
    {DOCTOR_PEER_CRL_DIGEST, 7, "warning revocation-lists"},
    {DOCTOR_CLIENT_CA_DIGEST, 7, "warning cas"},
    {DOCTOR_PEER_CA_DIGEST, 7, "warning cas"},
    {DOCTOR_PEER_CA_COUNT, 2, ""},
    {DOCTOR_SERVICE_DISABLED, NAN, "service"},
    {DOCTOR_BACKUP_LAG, 61, "critical backup"},
    {DOCTOR_BACKUP_VERIFIED, NOW_S - 6 * DAY_S, ""},
    {DOCTOR_BACKUP_VERIFIED, NOW_S - 8 * DAY_S, "warning backup"},
    {DOCTOR_STARTED, NOW_S - 8 * DAY_S, "warning backup"},
    {DOCTOR_HAS_LEADER, 0, "warning quorum m2"},
};

static void judges_single_facts(void **state)
{
    (void)state;
    make_sound();
    for (size_t i = 0; i < sizeof(fact_cases) / sizeof(fact_cases[0]); i++) {
        m2->facts[fact_cases[i].fact] = fact_cases[i].value;
        expect(fact_cases[i].want);
    }
}

static void compares_members(void **state)
{
    (void)state;
    make_sound();
    m1->hash = 1;
    expect("critical hashes m1");
    m3->learner = true;
    expect("warning tolerance");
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
    set_details(m1, "\nlisten-peer-urls=http://[::1]:2380");
    doctor_add_url(m1, "unix://socket:0", false);
    expect("");
    set_details(m1, "\nlisten-peer-urls=http://127.0.0.1.example:2380");
    expect("warning tls");
    memset(strstr(m2->details.text, "dialed-1"), '_', 1);
    expect("warning peers m1");
    set_details(m1, "\ninitial-advertise-peer-urls=https://m2:2380");
    set_details(m2, "\ninitial-advertise-peer-urls=https://m1:2380");
    EXPECT_TEXT("belongs to m2", "!ssh", "!; etcdctl");
}

static void compares_settings(void **state)
{
    static const char *const cases[][2] = {
        {"\nmax-txn-ops=5", "warning settings m1"},
        {"\nauto-rejoin=false", "warning settings m1"},
        {"\nunsafe-no-fsync=true", "critical unsafe m1"},
        {"\nforce-new-cluster=true", "warning unsafe m1"},
        {"\nbackup-url=s3://c", "warning backup m1"},
        {"\nproblem-settings-changed=ETCD_NAME", "warning settings-file m1"},
        {"\nproblem-settings-changed=A\nproblem-settings-mistake=B",
         "warning settings-file m1"},
        {"\nbackup-encrypt-to=b,a", ""},
        {"\nbackup-encrypt-to=a", "warning backup m1"},
        {"\nbackup-encrypt-to=", "warning backup m1"},
        {"\nlisten-client-urls=http://[::1]:1,https://0.0.0.0:2", ""},
        {"\nlisten-client-urls=http://[::1]:1,http://0.0.0.0:2",
         "warning tls warning authentication"},
        {"\ninitial-cluster=m1=https://m1:2380", "warning rejoin m1"},
        {"\ninitial-cluster=m2=https://m2:2380", "warning rejoin m1"},
        {"\ninitial-advertise-peer-urls=https://m9:2380", "warning peers m1"},
        {"\ninitial-advertise-peer-urls=http://localhost:2380",
         "warning rejoin m1"},
    };

    (void)state;
    make_sound();
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        set_details(m1, cases[i][0]);
        expect(cases[i][1]);
    }
}

static void compares_s3_endpoints_in_use(void **state)
{
    static const char *const cases[][2] = {
        {"", "warning backup m1"},
        {"\nbackup-s3-endpoint-in-use=other", "warning backup m1"},
        {"\nbackup-s3-endpoint-in-use=e", ""},
    };

    (void)state;
    make_sound();
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        set_details(m1, "\nbackup-s3-endpoint=e\nbackup-s3-endpoint-in-use=e");
        set_details(m2, "\nbackup-s3-endpoint-in-use=e");
        set_details(m3, cases[i][0]);
        expect(cases[i][1]);
    }
}

static void restarts_only_a_sound_cluster(void **state)
{
    (void)state;
    make_sound();
    set_details(m1, "\nelection-timeout=2000");
    EXPECT_TEXT("--election-timeout=2000", "!systemctl");
    m1->facts[DOCTOR_QUOTA] = -1;
    EXPECT_TEXT("--quota-backend-bytes=-1", "!systemctl");
    m1->facts[DOCTOR_MAX_FDS] = m2->facts[DOCTOR_WAL_FREE] = 1;
    EXPECT_TEXT("First solve the problem of m2", "!systemctl");
    set_details(m1, "\nelection-timeout=500");
    EXPECT_TEXT("ssh root@m1 '(echo; echo ETCD_HEARTBEAT_INTERVAL=100; echo "
                "ETCD_ELECTION_TIMEOUT=1000) >>");
    m1->facts[DOCTOR_MAX_FDS] = m1->facts[DOCTOR_FSYNC] = 1;
    stop(m3);
    EXPECT_TEXT("!systemctl restart", "First solve the problem of m3",
                "systemctl start chorad");
    m1->facts[DOCTOR_MAX_FDS] = 1;
    m2->facts[DOCTOR_DISK_STALL] = 5;
    EXPECT_TEXT("!systemctl restart", "First solve the problem of m2");
    m1->facts[DOCTOR_MAX_FDS] = 1;
    m1->facts[DOCTOR_PACKAGED] = 0;
    EXPECT_TEXT("descriptors", "!systemctl");
    set_details(m1, "\nclient-cert-auth=false");
    EXPECT_TEXT("--client-cert-auth=false, but m2, m3", "!systemctl");
    set_details(m2, "\nmax-txn-ops=$(reboot)");
    set_details(m3, "\nmax-txn-ops=$(reboot)");
    EXPECT_TEXT("--max-txn-ops=128", "!systemctl");
    set_details(m2, "\nmax-txn-ops=2");
    set_details(m3, "\nmax-txn-ops=3");
    EXPECT_TEXT("--max-txn-ops=128", "!systemctl");
}

static void removes_and_disarms_only_when_safe(void **state)
{
    (void)state;
    make_sound();
    stop(m2);
    stop(m3);
    m1->facts[DOCTOR_HAS_LEADER] = 0;
    EXPECT_TEXT("!member remove", "for host in m2 m3; do");
    stop(m3);
    m3->facts[DOCTOR_REPAIRING] = 1;
    EXPECT_TEXT("is repairing", "!member remove", "!systemctl");
    m3->reachable = false;
    EXPECT_TEXT("It is running", "!member remove", "!systemctl");
    stop(m3);
    m1->hash = 1;
    EXPECT_TEXT("No majority", "!; etcdctl member remove");
    cluster.corrupt_alarm = true;
    EXPECT_TEXT("etcdctl alarm disarm");
    cluster.corrupt_alarm = true;
    m3->hash = 1;
    EXPECT_TEXT("etcdctl member remove 3", "!etcdctl alarm disarm");
    cluster.corrupt_alarm = true;
    m3->facts[DOCTOR_REVISION] = 1;
    EXPECT_TEXT("!etcdctl alarm disarm");
    m1->facts[DOCTOR_DB_IN_USE] = m1->facts[DOCTOR_DATA_FREE] = 100e6;
    EXPECT_TEXT("First free disk space on m1", "!etcdctl defrag");
}

static void fits_the_remedy_to_the_facts(void **state)
{
    (void)state;
    make_sound();
    m1->facts[DOCTOR_CERT_EXPIRY] = m1->facts[DOCTOR_CA_EXPIRY] = 9 * DAY_S;
    m1->facts[DOCTOR_OWN_EXPIRY] = 20 * DAY_S;
    expect("warning certificates m1");
    m1->facts[DOCTOR_CA_EXPIRY] = 9 * DAY_S;
    m1->facts[DOCTOR_CERT_EXPIRY] = m1->facts[DOCTOR_OWN_EXPIRY] = DAY_S;
    expect("critical certificates m1 warning certificates m1");
    m1->facts[DOCTOR_DB_SIZE] = m1->facts[DOCTOR_DB_IN_USE] = 900e6;
    EXPECT_TEXT("ETCD_QUOTA_BACKEND_BYTES=2000000000", "!etcdctl compaction");
    m1->facts[DOCTOR_DB_SIZE] = m1->facts[DOCTOR_DB_IN_USE] = 900e6;
    m1->facts[DOCTOR_PUTS] = 1;
    m1->facts[DOCTOR_HISTORY_BYTES] = NAN;
    EXPECT_TEXT("etcdctl compaction", "!systemctl");
    m1->facts[DOCTOR_DB_SIZE] = m1->facts[DOCTOR_DB_IN_USE] = 900e6;
    m1->facts[DOCTOR_PUTS] = 1;
    m1->facts[DOCTOR_HISTORY_BYTES] = 160;
    EXPECT_TEXT("ETCD_QUOTA_BACKEND_BYTES", "!etcdctl compaction");
    m1->facts[DOCTOR_DB_SIZE] = m1->facts[DOCTOR_DB_IN_USE] = 900e6;
    m1->facts[DOCTOR_HISTORY_BYTES] = 200e6;
    EXPECT_TEXT("etcdctl compaction", "!systemctl");
    m1->facts[DOCTOR_DB_SIZE] = m1->facts[DOCTOR_DB_IN_USE] = 900e6;
    m2->facts[DOCTOR_QUOTA] = 8e9;
    EXPECT_TEXT("ETCD_QUOTA_BACKEND_BYTES=8000000000");
    m1->facts[DOCTOR_DB_SIZE] = 900e6;
    m1->learner = cluster.nospace_alarm = true;
    EXPECT_TEXT("The learner m1 refuses", "!etcdctl defrag");
}

/* Turns the sound cluster into a managed one. */
static void manage(void)
{
    cluster.auth = DOCTOR_AUTH_ON;
    cluster.users.known = true;
    doctor_add_user(&cluster.users, "root");
    doctor_add_user(&cluster.users, "member:app:reader");
    for (int i = 1; i <= 3; i++) {
        char text[256];

        (void)snprintf(text, sizeof(text), "member:m%d:%d", i, i);
        doctor_add_user(&cluster.users, text);
        (void)snprintf(text, sizeof(text),
                       "\ncluster-dir=/etc/chorad/cluster\ninitial-cluster="
                       "\ncert-file=/etc/chorad/cluster/server.pem"
                       "\nidentity=member:m%d:%d",
                       i, i);
        set_details(&cluster.members[i - 1], text);
    }
}

static void judges_certificates_by_lifetime(void **state)
{
    static const struct {
        bool managed;
        double lifetime_days;
        double left_days;
        const char *want;
    } cases[] = {
        {false, 7, 7, ""},
        {false, 7, 2.4, ""},
        {false, 7, 1.9, "warning certificates m1"},
        {false, 7, 0.9, "critical certificates m1"},
        {false, 365, 15, ""},
        {false, 365, 13, "warning certificates m1"},
        {false, 365, 1.9, "critical certificates m1"},
        {false, NAN, 7, "warning certificates m1"},
        {true, 7, 3.5, ""},
        {true, 7, 3.4, "warning certificates m1"},
        {true, 365, 180, "warning certificates m1"},
        {true, 360 / DAY_S, 20 / DAY_S, ""},
        {true, 360 / DAY_S, -1 / DAY_S, "critical certificates m1"},
    };

    (void)state;
    make_sound();
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        if (cases[i].managed)
            manage();
        /* A fresh certificate that expires earlier must not hide the other. */
        m1->facts[DOCTOR_SERVER_EXPIRY] = 3600;
        m1->facts[DOCTOR_SERVER_LIFETIME] = 3600;
        m1->facts[DOCTOR_PEER_EXPIRY] = cases[i].left_days * DAY_S;
        m1->facts[DOCTOR_PEER_LIFETIME] = cases[i].lifetime_days * DAY_S;
        expect(cases[i].want);
    }
    cluster.client_cert_expiry_s = NOW_S + 6 * DAY_S;
    cluster.client_cert_lifetime_s = 7 * DAY_S;
    expect("");
    cluster.client_cert_expiry_s = NOW_S + 6 * DAY_S;
    cluster.client_cert_lifetime_s = 365 * DAY_S;
    expect("warning client-certificate");
}

static void checks_managed_hosts(void **state)
{
    (void)state;
    make_sound();
    manage();
    expect("");
    manage();
    m3->facts[DOCTOR_RENEWAL_FAILING] = m1->facts[DOCTOR_SETUP_PENDING] = 1;
    expect("warning certificates m3 warning setup m1");
    manage();
    m3->facts[DOCTOR_RENEWAL_FAILING] = m3->facts[DOCTOR_SETUP_PENDING] = NAN;
    EXPECT_TEXT("\"status\":\"ok\"", "not report a failing renewal",
                "not report an unfinished setup");
    manage();
    cluster.users = (struct doctor_users){.error = {"needs the root role"}};
    EXPECT_TEXT("\"status\":\"incomplete\"", "removed-hosts", "root role");
    manage();
    cluster.users.hosts[1] = doctor_text_of("member:m2:ff");
    cluster.auth = DOCTOR_AUTH_OFF;
    EXPECT_TEXT("not registered", "!user add", "!removed-hosts",
                ("auth enable --command-timeout=1m) && ssh root@m2 'touch "
                 "/etc/chorad/cluster/pending'"));
    manage();
    doctor_add_user(&cluster.users, "member:a;b:4");
    m3->is_local = true;
    EXPECT_TEXT("\"chorad cluster remove 'a;b'\"");
    /* A member that rejoins has a new ID and no name. */
    manage();
    stop(m3);
    m3->name = doctor_text_of("");
    m3->id = 9;
    EXPECT_TEXT("!still an administrator", "has no name yet");
    m1->facts[DOCTOR_BACKUP_ENABLED] = 0;
    expect("warning backup");
}

static void gives_managed_remedies(void **state)
{
    (void)state;
    make_sound();
    manage();
    stop(m3);
    EXPECT_TEXT("chorad cluster remove m3", "invite m3 |", "!etcdctl");
    manage();
    m1->hash = 1;
    EXPECT_TEXT("ssh root@m2 'chorad cluster remove m1'", "!etcdctl");
    manage();
    m1->hash = 1;
    m2->hash = 2;
    EXPECT_TEXT("chorad cluster restore --join");
    manage();
    stop(m3);
    m3->name = doctor_text_of("");
    m3->learner = true;
    (void)strncat(m2->details.text, "\nactive-3=",
                  sizeof(m2->details.text) - strlen(m2->details.text) - 1);
    EXPECT_TEXT("It is running", "https://m3:2380", "!never", "!remove");
    manage();
    set_details(m1, "\ncluster-dir=/a b/cluster\nmax-txn-ops=1"
                    "\ninitial-advertise-peer-urls=https://new:2380"
                    "\nlisten-peer-urls=https://0.0.0.0:2380");
    memset(strstr(m2->details.text, "dialed-1"), '_', 1);
    memset(strstr(m3->details.text, "dialed-1"), '_', 1);
    EXPECT_TEXT("ssh root@new 'chorad cluster set-address new --dir",
                "set FLAG=VALUE --dir '/a b'", "!etcdctl",
                "!--initial-cluster");
}

static void reports_checks_that_did_not_run(void **state)
{
    (void)state;
    make_sound();
    m1->facts[DOCTOR_DATA_FREE] = NAN;
    EXPECT_TEXT("\"status\":\"incomplete\"");
    m1->facts[DOCTOR_DATA_FREE] = m1->facts[DOCTOR_PACKAGED] = NAN;
    EXPECT_TEXT("\"status\":\"ok\"", "\"failed\":false");
    m1->facts[DOCTOR_DATA_FREE] = NAN;
    m1->error = doctor_text_of("cannot read /metrics");
    EXPECT_TEXT("\"status\":\"incomplete\"", "\"failed\":true");
    m1->facts[DOCTOR_CERT_EXPIRY] = m1->facts[DOCTOR_PACKAGED] = NAN;
    EXPECT_TEXT("\"status\":\"incomplete\"");
    m1->has_hash = false;
    cluster.no_hashes = doctor_text_of("HashKV timed out");
    EXPECT_TEXT("\"status\":\"incomplete\"");
}

static void finds_faults_that_show_later(void **state)
{
    (void)state;
    make_sound();
    m1->facts[DOCTOR_BACKUP_DIR_USABLE] = 0;
    EXPECT_TEXT("if this member becomes the leader", "does not respond");
    m1->facts[DOCTOR_BACKUP_DIR_USABLE] = NAN;
    expect("backup");
    for (size_t i = 0; i < 3; i++)
        set_details(&cluster.members[i], "\nbackup-url=s3://b");
    EXPECT_TEXT("\"status\":\"ok\"", "S3 only while it leads");
    manage();
    m1->facts[DOCTOR_NEXT_CA] = m2->facts[DOCTOR_PREVIOUS_CA] = 2;
    EXPECT_TEXT("trusted on m1, m2.", "chorad cluster rotate-ca");
    m1->facts[DOCTOR_PEER_CA_DIGEST] = 2;
    expect("warning cas");
    /* A member of an older release neither agrees nor differs. */
    m1->facts[DOCTOR_CLIENT_CA_DIGEST] = m1->facts[DOCTOR_PEER_CA_DIGEST] = NAN;
    m1->facts[DOCTOR_CLIENT_CRL_DIGEST] = m1->facts[DOCTOR_PEER_CRL_DIGEST] =
        NAN;
    m2->facts[DOCTOR_CLIENT_CRL_DIGEST] = m3->facts[DOCTOR_CLIENT_CRL_DIGEST] =
        7;
    expect("cas revocation-lists");
    m1->facts[DOCTOR_MAX_FDS] = m2->facts[DOCTOR_BAD_SETTINGS] = 1;
    EXPECT_TEXT("First solve the problem of m2", "!systemctl");
}

static void set_on_managed_m2(const char *setting)
{
    char text[256];

    make_sound();
    manage();
    m2->facts[DOCTOR_PACKAGED] = m2->facts[DOCTOR_SETTINGS_CHECKED] = 1;
    (void)snprintf(text, sizeof(text), "\ncluster-dir=/etc/chorad/cluster\n%s",
                   setting);
    set_details(m2, text);
}

static void changes_managed_settings_with_set(void **state)
{
    (void)state;
    set_on_managed_m2("max-txn-ops=1");
    EXPECT_TEXT("ssh root@m2 'chorad cluster set max-txn-ops=128'",
                "!/etc/default");
    /* An older release lacks the command. */
    set_on_managed_m2("max-txn-ops=1");
    m2->facts[DOCTOR_SETTINGS_CHECKED] = NAN;
    EXPECT_TEXT("echo ETCD_MAX_TXN_OPS=128", "!cluster set ");
    set_on_managed_m2("force-new-cluster=true");
    EXPECT_TEXT("echo ETCD_FORCE_NEW_CLUSTER=false", "!cluster set ");
}

static void takes_a_refused_certificate_for_a_running_member(void **state)
{
    static const char *const errors[] = {
        "SSL routines::certificate verify failed",
        "SSL routines::tlsv1 alert unknown ca"};

    (void)state;
    for (size_t i = 0; i < 2; i++) {
        make_sound();
        m1->facts[DOCTOR_HAS_LEADER] = 0;
        stop(m2);
        stop(m3);
        m2->error = m3->error = doctor_text_of(errors[i]);
        EXPECT_TEXT("rotate-ca switch --force", "!recover inspect");
    }
}

static void gives_one_finding_for_one_cause(void **state)
{
    (void)state;
    make_sound();
    for (int alarm = 0; alarm <= 1; alarm++) {
        for (size_t i = 0; i < 3; i++)
            cluster.members[i].facts[DOCTOR_QUOTA] = 301e6;
        cluster.nospace_alarm = alarm;
        expect(alarm ? "critical alarms"
                     : "critical quota m1 critical quota m2 critical quota m3");
    }
    set_details(m2, "\nmax-txn-ops=2");
    set_details(m3, "\nmax-txn-ops=3");
    expect("warning settings m1");
    m2->facts[DOCTOR_BACKUP_OK] = 0;
    m2->facts[DOCTOR_BACKUP_FAILURES] = m2->facts[DOCTOR_BACKUP_LAG] = 99;
    expect("critical backup m2");
    m1->facts[DOCTOR_DISK_STALL] = 5;
    m1->facts[DOCTOR_APPLIED] = 0;
    expect("critical stall m1");

    stop(m2);
    stop(m3);
    m1->facts[DOCTOR_HAS_LEADER] = 0;
    m1->facts[DOCTOR_BACKUP_LAG] = 99;
    EXPECT_TEXT("m2 does not respond", "!\"warning\"", "!credentials");
    /* A firewall blocks both directions of m3. */
    memset(strstr(m1->details.text, "dialed-3"), '_', 1);
    memset(strstr(m2->details.text, "dialed-3"), '_', 1);
    memset(strstr(m3->details.text, "dialed-1"), '_', 1);
    memset(strstr(m3->details.text, "dialed-2"), '_', 1);
    m3->facts[DOCTOR_HAS_LEADER] = m3->facts[DOCTOR_APPLIED] = 0;
    expect("warning peers m3");
}

static void stop_local_member(bool has_process)
{
    manage();
    stop(m3);
    m3->is_local = true;
    cluster.host = (struct doctor_host){.settings_file = "file",
                                        .is_stopped = !has_process,
                                        .remedy = "Mend it."};
}

static void uses_the_facts_of_its_host(void **state)
{
    (void)state;
    make_sound();
    stop_local_member(false);
    cluster.host.obstacle = "It is broken.";
    EXPECT_TEXT("not running. It is broken. 2 of 3", "Mend it.", "!systemctl");
    stop_local_member(true);
    EXPECT_TEXT("it is starting or it hangs", "!systemctl");
    stop_local_member(false);
    m3->unlisted = true;
    EXPECT_TEXT("no longer lists it", "!Mend it.");
}

static void reads_metrics(void **state)
{
    static const char page[] =
        "# HELP process_max_fds 7\n"
        "process_max_fds_other 8\n"
        "process_open_fds NaN\n"
        "etcd_server_quota_backend_bytes 2.147483648e+09 1700000000\r\n"
        "chorad_tls_certificate_expiry_seconds{file=\"} 1\"} 50\n"
        "chorad_tls_certificate_expiry_seconds{flag=\"trusted-ca-file\"} 70\n"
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
    const double *facts = m1->facts;

    (void)state;
    doctor_read_metrics(m1, bytes_of_string(page));
    assert_true(isnan(facts[DOCTOR_MAX_FDS]) && isnan(facts[DOCTOR_OPEN_FDS]));
    assert_true(facts[DOCTOR_QUOTA] == 2147483648.0);
    assert_true(facts[DOCTOR_CERT_EXPIRY] == 50);
    assert_true(facts[DOCTOR_CLIENT_CAS] == 1);
    assert_true(facts[DOCTOR_FSYNC] == 0.032);
    assert_true(facts[DOCTOR_PEER_RTT] == 1);
}

static void registry_and_page_give_the_same_facts(void **state)
{
    const struct metric_label ca = {"flag", "trusted-ca-file"};
    const struct metric_label setting[] = {{"flag", "listen-peer-urls"},
                                           {"value", "http://0.0.0.0:1/\"\\"}};
    struct metric_histogram *fsyncs =
        metric_histogram_exp("etcd_disk_wal_fsync_duration_seconds", "",
                             (struct metric_steps){0.001, 2, 14}, NULL, 0);
    double read[DOCTOR_FACT_COUNT];
    struct doctor_details details = {""};
    struct buf page = {0};

    (void)state;
    for (int i = 0; i < 100; i++)
        metric_observe(fsyncs, i < 80 ? 0.0005 : 0.05);
    metric_set(
        metric_gauge("chorad_tls_certificate_expiry_seconds", "", &ca, 1), 50);
    metric_set(metric_gauge("chorad_setting_info", "", setting, 2), 1);
    metrics_visit(doctor_metric_names, doctor_add_detail, &details);
    doctor_clear_facts(read);
    metrics_visit(doctor_metric_names, doctor_add_reading, read);
    metrics_print(&page);
    doctor_read_metrics(m1, bytes_of(page.data, page.len));
    assert_true(read[DOCTOR_FSYNC] == 0.032);
    assert_true(read[DOCTOR_CLIENT_CAS] == 1);
    assert_memory_equal(read, m1->facts, sizeof(read));
    assert_string_equal(details.text, m1->details.text);
    assert_string_equal(m1->plain_peer_url.text, "http://0.0.0.0:1/\"\\");
    buf_close(&page);
}

static void names_the_compose_section_in_a_container(void **state)
{
    (void)state;
    make_sound();
    stop(m3);
    EXPECT_TEXT("!compose");
    cluster.in_container = true;
    stop(m3);
    EXPECT_TEXT("docker compose up -d", "Replace a lost volume");
    cluster.in_container = true;
    stop(m2);
    stop(m3);
    m1->facts[DOCTOR_HAS_LEADER] = 0;
    EXPECT_TEXT("Recover a lost quorum");
    cluster.in_container = cluster.nospace_alarm = true;
    EXPECT_TEXT("Clear a NOSPACE alarm", "in a shell in this container");
    cluster.in_container = true;
    set_details(m3, "\nmax-txn-ops=64");
    EXPECT_TEXT("Change a setting");
    cluster.in_container = true;
    for (size_t i = 0; i < 3; i++)
        cluster.members[i].facts[DOCTOR_BACKUP_ENABLED] = 0;
    EXPECT_TEXT("docker-compose.backup.yml", "!Change a setting");
}

static void does_not_start_a_frozen_member(void **state)
{
    static const char *const errors[] = {"Handshake read failed",
                                         "context deadline exceeded"};

    (void)state;
    for (size_t i = 0; i < 2; i++) {
        make_sound();
        stop(m3);
        m3->error = doctor_text_of(errors[i]);
        EXPECT_TEXT("If it hangs, kill it", "!systemctl start");
    }
    stop(m3);
    m3->error = doctor_text_of("deadline exceeded: Connection refused");
    EXPECT_TEXT("ssh root@m3 'systemctl start chorad'");
}

static void names_refused_clients_without_a_finding(void **state)
{
    static const struct doctor_refusal rows[] = {
        {REFUSAL_REVOKED, "shop", "10.0.0.7", 3, 9},
        {REFUSAL_REVOKED, "shop", "10.0.0.8", 1, 2},
        {REFUSAL_REVOKED, "shop", "", 8, 5},
        {REFUSAL_REVOKED, "", "", 7, 0},
        {REFUSAL_REASONS, "later", "10.0.0.9", 1, 0}};

    (void)state;
    make_sound();
    m1->clients = (struct doctor_clients){.refusals = rows, .refusal_count = 1};
    m2->clients = (struct doctor_clients){.refusals = rows, .refusal_count = 5};
    m3->clients.lacks_notes = true;
    EXPECT_TEXT("\"status\":\"ok\"", "!later", "In 7 further cases",
                "at 10.0.0.7, 10.0.0.8 and other addresses was refused 15 "
                "times by m1, m2, last 2 s",
                "chorad app add",
                "\"refusals\",\"reason\":\"the member's release does not "
                "report this\",\"members\":[\"m3\"]");
}

static void restores_deleted_roles_unless_a_member_is_revoked(void **state)
{
    (void)state;
    make_sound();
    m1->clients.deleted_roles = m2->clients.deleted_roles =
        bytes_of_string("space-limit:/a;b=5\nrevoked-peer:member:m9:1\n");
    EXPECT_TEXT("apply: space-limit:/a;b=5.", "restart of m1, m2, even if",
                "chorad space limit PREFIX none",
                "; etcdctl role add 'space-limit:/a;b=5' --command-timeout=1m)",
                "role add revoked-peer:member:m9:1 ");
    m1->clients.deleted_roles = bytes_of_string("revoked-peer:member:m3:1\n");
    EXPECT_TEXT("revoked-peer:member:m3:1.", "!role add revoked-peer");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(judges_single_facts),
        cmocka_unit_test(compares_members),
        cmocka_unit_test(does_not_start_a_frozen_member),
        cmocka_unit_test(names_refused_clients_without_a_finding),
        cmocka_unit_test(restores_deleted_roles_unless_a_member_is_revoked),
        cmocka_unit_test(compares_settings),
        cmocka_unit_test(compares_s3_endpoints_in_use),
        cmocka_unit_test(restarts_only_a_sound_cluster),
        cmocka_unit_test(removes_and_disarms_only_when_safe),
        cmocka_unit_test(fits_the_remedy_to_the_facts),
        cmocka_unit_test(judges_certificates_by_lifetime),
        cmocka_unit_test(checks_managed_hosts),
        cmocka_unit_test(gives_managed_remedies),
        cmocka_unit_test(reports_checks_that_did_not_run),
        cmocka_unit_test(finds_faults_that_show_later),
        cmocka_unit_test(changes_managed_settings_with_set),
        cmocka_unit_test(takes_a_refused_certificate_for_a_running_member),
        cmocka_unit_test(gives_one_finding_for_one_cause),
        cmocka_unit_test(uses_the_facts_of_its_host),
        cmocka_unit_test(names_the_compose_section_in_a_container),
        cmocka_unit_test(reads_metrics),
        cmocka_unit_test(registry_and_page_give_the_same_facts),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
