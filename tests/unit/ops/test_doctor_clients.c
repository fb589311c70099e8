/* Tests the doctor's rules for clients: healthy deployments pass, and a faulty client is named. */
#include "chorad/doctor.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MEMBERS 3
#define ADDRESS "10.0.0.7"

static struct doctor_cluster cluster;
static struct doctor_client entries[MEMBERS][8];
static struct doctor_clients *const first = &cluster.members[0].clients;

static void make_cluster(double connections, double limit)
{
    static const char *const names[MEMBERS] = {"m1", "m2", "m3"};

    memset(&cluster, 0, sizeof(cluster));
    for (size_t i = 0; i < MEMBERS; i++) {
        struct doctor_member *m = doctor_add_member(&cluster, i + 1, names[i]);

        m->reachable = true;
        m->clients.entries = entries[i];
        m->clients.connection_limit = limit;
    }
    first->connections = connections;
}

/* A name that begins with a digit is an address. Returns the counts. */
static double *add_client(size_t member, const char *name)
{
    struct doctor_client *client =
        &entries[member][cluster.members[member].clients.count++];

    *client = (struct doctor_client){.name = name, .is_user = name[0] > '9'};
    return client->counts;
}

static double *add_connections(const char *name, double connections,
                               double keep_alives)
{
    double *counts = add_client(0, name);

    counts[CLIENT_CONNECTIONS] = connections;
    counts[CLIENT_KEEP_ALIVES] = keep_alives;
    return counts;
}

static const char *text_of(const struct json_object *item, const char *name)
{
    return json_object_get_string(json_member(item, name, json_type_string));
}

/* There must be one finding, whose problem ends with `want`, or none if that is NULL. */
#define EXPECT(want) expect(want, __LINE__)
static void expect(const char *want, int line)
{
    struct json_object *report = json_object_new_object();
    const struct json_object *findings;
    int found = 0;

    (void)doctor_diagnose(&cluster, report);
    findings = json_member(report, "findings", json_type_array);
    for (size_t i = 0; i < json_object_array_length(findings); i++) {
        const struct json_object *item = json_object_array_get_idx(findings, i);
        const char *problem = text_of(item, "problem");
        const char *end = want != NULL ? strstr(problem, want) : NULL;

        if (strcmp(text_of(item, "check"), "clients") != 0)
            continue;
        if (end == NULL || strcmp(end, want) != 0)
            fail_msg("line %d: %s", line, problem);
        found++;
    }
    if (found != (want != NULL))
        fail_msg("line %d: %d findings", line, found);
    json_object_put(report);
}

static void passes_fleets(void **state)
{
    (void)state;
    /* Agents with one user, behind one proxy, that use three members. */
    make_cluster(2003, 2922);
    add_connections("agent", 2000, 660)[CLIENT_WATCHERS] = 20000;
    add_connections(ADDRESS, 2000, 660)[CLIENT_WATCHERS] = 20000;
    EXPECT(NULL);
    /* Clients that only watch, all behind one proxy. */
    make_cluster(9003, 61290);
    add_connections(ADDRESS, 9000, 0);
    add_connections("127.0.0.1", 3, 0);
    EXPECT(NULL);
    add_connections("10.0.0.8", 110, 0);
    first->connections += 110;
    EXPECT(NULL);
    /* Most agents are behind a NAT. */
    make_cluster(5000, 61290);
    add_connections(ADDRESS, 4000, 1300);
    add_connections("10.0.0.8", 10, 3);
    EXPECT(NULL);
    /* A Kubernetes API server. */
    make_cluster(200, 61290);
    add_connections(ADDRESS, 70, 0)[CLIENT_WATCHERS] = 9000;
    EXPECT(NULL);
    /* A full member, whose fleet is evenly spread. */
    make_cluster(1000, 1000);
    add_connections(ADDRESS, 260, 0);
    add_connections("10.0.0.8", 250, 0);
    EXPECT(NULL);
}

static void names_leaked_connections(void **state)
{
    (void)state;
    make_cluster(410, 1000);
    add_connections("bad", 400, 1);
    add_connections(ADDRESS, 405, 1);
    EXPECT("The member has 410 client connections, and its limit is 1000. The "
           "most belong to the user \"bad\" (400) and the address " ADDRESS
           " (405).");
    /* Leaked sessions look like a fleet, until they are very many or fill the member. */
    make_cluster(20000, 1e6);
    add_connections(ADDRESS, 20000, 20000);
    EXPECT("belong to the address " ADDRESS " (20000).");
    make_cluster(750, 1000);
    add_connections("bad", 300, 300);
    add_connections("worse", 300, 300);
    add_connections("good", 150, 150);
    EXPECT("belong to the user \"bad\" (300) and the user \"worse\" (300).");
    make_cluster(2500, 2500);
    add_connections(ADDRESS, 500, 500);
    add_connections("10.0.0.8", 250, 250);
    EXPECT("belong to the address " ADDRESS " (500).");
}

static void names_leaked_watchers(void **state)
{
    (void)state;
    make_cluster(2000, 61290);
    add_connections("agent", 2000, 2000)[CLIENT_WATCHERS] = 12000;
    add_connections(ADDRESS, 1, 1)[CLIENT_WATCHERS] = 10000;
    EXPECT("watchers on the member belong to the address " ADDRESS " (10000).");
}

static void names_leaked_leases(void **state)
{
    (void)state;
    /* A fleet has granted its leases, and has not put its keys yet. */
    make_cluster(5000, 61290);
    first->keyless_leases = first->long_keyless_leases = 5000;
    add_client(0, ADDRESS)[CLIENT_LONG_GRANTS] = 5000;
    EXPECT(NULL);
    make_cluster(10, 61290);
    first->keyless_leases = 9000;
    EXPECT(NULL);
    first->long_keyless_leases = 1010;
    EXPECT("so their client is unknown.");
    /* The culprit is first only over all members. */
    add_client(0, "10.0.0.8")[CLIENT_LONG_GRANTS] = 500;
    add_client(0, "agent")[CLIENT_GRANTS] = 20000;
    for (size_t i = 0; i < MEMBERS; i++)
        add_client(i, ADDRESS)[CLIENT_LONG_GRANTS] = 300;
    EXPECT("1010 leases with a TTL of 10 minutes or more have no key. In the "
           "last hour, the most leases with such a TTL were granted to the "
           "address " ADDRESS " (900) and the address 10.0.0.8 (500).");
    first->long_keyless_leases = 0;
    first->keyless_leases = 10010;
    EXPECT("were granted to the user \"agent\" (20000).");
}

static void add_transactions(size_t member, double bytes, double failed)
{
    double *counts = add_client(member, ADDRESS);

    counts[CLIENT_LARGE_TXN_BYTES] = bytes;
    counts[CLIENT_FAILED_TXN_BYTES] = failed;
}

static void names_failing_transactions(void **state)
{
    (void)state;
    /* A bulk import with some conflicts. */
    make_cluster(10, 61290);
    add_transactions(0, 5e9, 1e9);
    EXPECT(NULL);
    make_cluster(10, 61290);
    add_transactions(0, 40e6, 40e6);
    EXPECT(NULL);
    add_transactions(2, 41e6, 40e6);
    EXPECT("came from the address " ADDRESS " (80 MB).");
}

static void notes_the_largest_clients(void **state)
{
    struct json_object *report = json_object_new_object();

    (void)state;
    make_cluster(2020, 61290);
    add_client(0, "fleet")[CLIENT_GRANTS] = 99;
    add_client(0, "10.0.0.8")[CLIENT_GRANTS] = 250;
    add_client(1, "10.0.0.9")[CLIENT_GRANTS] = 250;
    add_client(2, "10.0.0.10")[CLIENT_GRANTS] = 200;
    add_connections(ADDRESS, 1000, 1000)[CLIENT_WATCHERS] = 5000;
    add_client(1, ADDRESS)[CLIENT_CONNECTIONS] = 1000;
    EXPECT(NULL);
    (void)doctor_diagnose(&cluster, report);
    assert_string_equal(
        json_object_get_string(json_member(report, "notes", json_type_array)),
        "[ \"The most connections belong to the address " ADDRESS " (2000).\", "
        "\"The most watchers belong to the address " ADDRESS " (5000).\" ]");
    json_object_put(report);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(passes_fleets),
        cmocka_unit_test(names_leaked_connections),
        cmocka_unit_test(names_leaked_watchers),
        cmocka_unit_test(names_leaked_leases),
        cmocka_unit_test(names_failing_transactions),
        cmocka_unit_test(notes_the_largest_clients),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
