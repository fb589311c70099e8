/* Tests the doctor's comparison of the members' own member lists. */
#include "chorad/doctor.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define INDEX 100

static struct doctor_cluster cluster;
static struct arena arena;
static struct doctor_member *const m1 = &cluster.members[0];
static struct doctor_member *const m2 = &cluster.members[1];
static struct doctor_member *const m3 = &cluster.members[2];

/* Each digit of `text` adds a voter with that ID and a peer URL on the host of that number.
 * After it, "L" makes it a learner, "?" removes its name, and "@N" moves it to host N. */
static struct doctor_list list_of(const char *text)
{
    struct doctor_listed *entries = arena_zalloc(&arena, 9 * sizeof(*entries));
    struct doctor_list list = {.entries = entries};
    struct doctor_listed *entry = entries;

    for (; *text != '\0'; text++) {
        if (*text >= '1' && *text <= '9') {
            entry = &entries[list.count++];
            entry->id = (uint64_t)(*text - '0');
            (void)snprintf(entry->name.text, sizeof(entry->name.text), "m%c",
                           *text);
        }
        text += *text == '@';
        if (*text == 'L')
            entry->learner = true;
        else if (*text == '?')
            entry->name.text[0] = '\0';
        else if (*text != ' ')
            (void)snprintf(entry->peer_urls.text, sizeof(entry->peer_urls.text),
                           "https://m%c:2380", *text);
    }
    return list;
}

/* Adds all samples of a member whose applied index grows by `step` between them. */
static void sample(struct doctor_member *m, const char *text, uint64_t leader,
                   uint64_t index, uint64_t step)
{
    struct doctor_list list = list_of(text);

    list.leader = leader;
    for (uint64_t i = 0; i < DOCTOR_LIST_SAMPLES; i++) {
        list.applied_before = list.applied_after = index + i * step;
        doctor_add_list_sample(m, &list);
    }
}

/* The members are idle, and have the leader m1. */
static void make_cluster(const char *first, const char *second,
                         const char *third)
{
    const char *const lists[] = {first, second, third};
    struct doctor_list base;

    arena_close(&arena);
    arena = (struct arena){0};
    base = list_of("1 2 3");
    memset(&cluster, 0, sizeof(cluster));
    cluster.compares_lists = true;
    for (size_t i = 0; i < 3; i++) {
        struct doctor_member *m =
            doctor_add_member(&cluster, i + 1, base.entries[i].name.text);
        char url[32];

        (void)snprintf(url, sizeof(url), "https://m%zu:2379", i + 1);
        doctor_add_url(m, url, false);
        doctor_add_url(m, base.entries[i].peer_urls.text, true);
        m->reachable = true;
        m->facts[DOCTOR_HAS_LEADER] = 1;
        sample(m, lists[i], 1, INDEX, 0);
    }
}

static const char *text_field(const struct json_object *item, const char *name)
{
    struct json_object *field = json_member(item, name, json_type_string);

    return field != NULL ? json_object_get_string(field) : "all";
}

static void summarize(const struct json_object *report, struct buf *out)
{
    const struct json_object *findings =
        json_member(report, "findings", json_type_array);
    const struct json_object *skipped =
        json_member(report, "skipped", json_type_array);

    for (size_t i = 0; i < json_object_array_length(findings); i++) {
        const struct json_object *item = json_object_array_get_idx(findings, i);

        if (strcmp(text_field(item, "check"), "members") == 0)
            buf_printf(out, " %s %s%s", text_field(item, "severity"),
                       text_field(item, "member"),
                       text_field(item, "command")[0] != '\0' ? " $" : "");
    }
    for (size_t i = 0; i < json_object_array_length(skipped); i++) {
        const struct json_object *item = json_object_array_get_idx(skipped, i);

        if (strcmp(text_field(item, "check"), "members") == 0)
            buf_printf(out, " %s",
                       json_object_get_boolean(
                           json_member(item, "failed", json_type_boolean))
                           ? "failed"
                           : "skipped");
    }
    buf_append(out, "\0", 2);
}

/* The first text summarizes the check, with "$" for a command. Each further one must be in the
 * report's JSON, or must not if it begins with "!". */
#define EXPECT(...) expect((const char *const[]){__VA_ARGS__, NULL})
static void expect(const char *const *texts)
{
    struct json_object *report = json_object_new_object();
    struct buf summary = {0};
    const char *json;

    doctor_adopt_right_list(&cluster);
    (void)doctor_diagnose(&cluster, report);
    json =
        json_object_to_json_string_ext(report, JSON_C_TO_STRING_NOSLASHESCAPE);
    summarize(report, &summary);
    if (strcmp((char *)summary.data + 1, *texts) != 0)
        fail_msg("expected \"%s\", got \"%s\" in %.900s", *texts,
                 (char *)summary.data, json);
    while (*++texts != NULL)
        if ((strstr(json, *texts + (**texts == '!')) != NULL) ==
            (**texts == '!'))
            fail_msg("expected %s in %.900s", *texts, json);
    buf_close(&summary);
    json_object_put(report);
}

static void finds_each_kind_of_difference(void **state)
{
    (void)state;
    make_cluster("1 2 3", "3 2 1", "1 2? 3");
    assert_false(doctor_lists_are_suspect(&cluster));
    EXPECT("");
    make_cluster("1 2 3", "1 2 3", "1 2L 3");
    assert_true(doctor_lists_are_suspect(&cluster));
    EXPECT(
        "critical m3 $", "m3 has 2 (m2) as a learner.",
        "m1, m2 has 2 (m2) as a voter.",
        "='https://m1:2379,https://m2:2379'; unset ETCDCTL_COMMAND_TIMEOUT; ",
        "etcdctl member remove 3 --command-timeout=1m)");
    make_cluster("1 2 3", "1 2 4L?@3", "1 2 3");
    EXPECT("critical m2 $", "4 (no name) as a learner at https://m3:2380");
    make_cluster("1 2 3", "1 2 3", "1 2 3 5 6 7");
    EXPECT("critical m3 $", "matches the running members");
    make_cluster("1 2 3", "1 2 3", "1@9 2 3");
    m1->advertised_peer_urls = m1->peer_urls;
    EXPECT("critical m3 $", "1 (m1) as a voter at https://m9:2380");
}

static void does_not_trust_a_majority(void **state)
{
    (void)state;
    make_cluster("1 2 3L", "1 2 3L", "1 2 3");
    EXPECT("critical m1 critical m2", "list of m3 is probably right",
           "snapshot of m1");
    make_cluster("1 2 3 5", "1 2 3 5", "1 2 3");
    EXPECT("critical all", "none is known to be right",
           "chorad snapshot restore");
    m3->runs_etcd = true;
    EXPECT("critical m1 critical m2", "because etcd has it", "No quorum");
    m1->runs_etcd = true;
    EXPECT("critical all");
    make_cluster("1 2 3", "1 2 3", "1 2L 3");
    m3->runs_etcd = true;
    EXPECT("critical m3 $", "!because etcd");
}

static void finds_faults_of_a_common_list(void **state)
{
    (void)state;
    make_cluster("1 2", "1 2", "1 2");
    assert_true(doctor_lists_are_suspect(&cluster));
    EXPECT("critical all", "lacks the member 3, which runs at https://m3:2379");
    make_cluster("1 2 3 5@1", "1 2 3 5@1", "1 2 3 5@1");
    assert_true(doctor_lists_are_suspect(&cluster));
    EXPECT("critical all", "two members at the peer URL https://m1:2380");
    make_cluster("1 2 3L?", "1 2 3L?", "");
    doctor_add_list_sample(m3, &(struct doctor_list){0});
    m3->reachable = false;
    EXPECT("failed");
    m3->stranger_id = doctor_id_in_details("\nname=id-1\nid-a7=");
    assert_true(doctor_lists_are_suspect(&cluster));
    EXPECT("critical all failed", "where the member a7 runs");
}

static void allows_for_lag_and_changes(void **state)
{
    struct doctor_list changed;

    (void)state;
    make_cluster("1 2 3", "1 2 3", "1 2L 3");
    sample(m3, "1 2L 3", 1, INDEX - 3, 1);
    EXPECT("failed", "lag may explain");
    sample(m3, "1 2L 3", 1, INDEX - 2, 1);
    EXPECT("critical m3 $");
    sample(m3, "1 2L 3", 1, INDEX - 1, 0);
    EXPECT("warning m3", "applied index 99 of 100");
    sample(m3, "1 2L 3", 1, INDEX + 1, 0);
    EXPECT("critical m3 $");

    make_cluster("1 2 3", "1 2 3", "1 2 3");
    changed = list_of("1 2 3 4L?");
    changed.applied_before = changed.applied_after = INDEX;
    for (int i = 1; i < DOCTOR_LIST_SAMPLES; i++) {
        doctor_add_list_sample(m3, &changed);
        EXPECT("failed");
    }

    make_cluster("1 2", "1 2", "1 2 3");
    sample(m3, "1 2 3", 0, INDEX - 1, 0);
    EXPECT("warning m3", "If you have removed this member");
    make_cluster("1 2 4L?@3", "1 2 4L?@3", "1 2 3");
    sample(m3, "1 2 3", 0, INDEX - 2, 0);
    EXPECT("critical m3", "If you have removed this member");
}

static void compares_two_leaders(void **state)
{
    (void)state;
    make_cluster("1 2 3", "1 2 3", "");
    sample(m3, "1L 2L 3", 3, INDEX - 5, 0);
    EXPECT("critical m3", "stop the clients first");
    /* No quorum follows a deposed leader. */
    sample(m3, "1 2L 3", 3, INDEX - 5, 0);
    EXPECT("warning m3", "snapshot of each leader (m1, m3)");
}

static void removes_only_when_safe(void **state)
{
    (void)state;
    make_cluster("1 2 3", "1 2 3", "1L 2L 3");
    EXPECT("critical m3", "acknowledged writes", "remove it through m1, m2");
    m3->facts[DOCTOR_PACKAGED] = 1;
    EXPECT("critical m3 $", "ssh root@m3 'systemctl stop chorad' && (export");
    make_cluster("1 2L 3L", "1 2 3", "1 2 3");
    m1->facts[DOCTOR_PACKAGED] = 1;
    EXPECT("critical m1", "stop the clients first");

    make_cluster("1 2 3", "1 2 3", "1 2L 3");
    doctor_set_details(m1, "\ncluster-dir=/etc/chorad/cluster");
    EXPECT("critical m3 $", "ssh root@m1 'chorad cluster remove m3'",
           "!etcdctl member remove");
    doctor_add_list_sample(m2, &(struct doctor_list){0});
    m2->reachable = false;
    EXPECT("critical m3 failed", "If m2 can be started",
           "chorad cluster restore --from");
}

static void corrects_the_other_checks(void **state)
{
    (void)state;
    make_cluster("1 2 3L 5", "1 2 3", "1 2 3");
    m3->learner = true;
    (void)doctor_add_member(&cluster, 5, "m5");
    cluster.nospace_alarm = true;
    EXPECT("critical m1 $", "!\"tolerance\"", "!\"quorum\"",
           "First correct the member lists");
    make_cluster("1 2 3 5L?", "1 2 3 5L?", "1 2 3 5L?");
    doctor_add_member(&cluster, 5, "")->learner = true;
    EXPECT("failed", "etcdctl member remove 5");
    sample(m3, "1 2L 3 5L?", 1, INDEX, 0);
    EXPECT("critical m3 $ failed", "!etcdctl member remove 5");
}

static void reports_unread_lists(void **state)
{
    struct doctor_list role;

    (void)state;
    make_cluster("1 2 3", "1 2 3", "1 2 3");
    doctor_add_list_sample(m3, &(struct doctor_list){.error = {"timed out"}});
    EXPECT("failed", "timed out");

    make_cluster("1 2 3L", "1 2 3L", "");
    role = list_of("3L");
    role.role_only = true;
    role.applied_before = role.applied_after = INDEX;
    for (int i = 0; i < DOCTOR_LIST_SAMPLES; i++)
        doctor_add_list_sample(m3, &role);
    EXPECT("skipped", "only its role");
    sample(m1, "1 2 3", 1, INDEX, 0);
    sample(m2, "1 2 3", 1, INDEX, 0);
    EXPECT("critical m3 $", "m3 has 3 (m3) as a learner.");

    cluster.compares_lists = false;
    EXPECT("skipped", "only chorad doctor");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(finds_each_kind_of_difference),
        cmocka_unit_test(does_not_trust_a_majority),
        cmocka_unit_test(finds_faults_of_a_common_list),
        cmocka_unit_test(allows_for_lag_and_changes),
        cmocka_unit_test(compares_two_leaders),
        cmocka_unit_test(removes_only_when_safe),
        cmocka_unit_test(corrects_the_other_checks),
        cmocka_unit_test(reports_unread_lists),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);

    arena_close(&arena);
    return failed;
}
