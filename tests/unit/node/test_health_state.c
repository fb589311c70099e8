/* Checks the health state on every combination of facts, and that the manual prints its
 * table. */
#include "chorad/node_health.h"

#include "manual_table.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define HEALTH_PAGE "docs/reference/health.md"
#define FLAG_COUNT 9
#define COMBINATIONS                                                           \
    ((NODE_SERVING + 1) * (NODE_CUT_OFF + 1) * (NODE_OUTAGE_LONG + 1)          \
     << FLAG_COUNT)

static unsigned take_digit(unsigned *number, unsigned base)
{
    unsigned digit = *number % base;

    *number /= base;
    return digit;
}

static struct health_facts facts_of(unsigned n)
{
    struct health_facts facts;

    facts.stage = take_digit(&n, NODE_SERVING + 1);
    facts.availability = take_digit(&n, NODE_CUT_OFF + 1);
    facts.outage = take_digit(&n, NODE_OUTAGE_LONG + 1);
    facts.refusal = take_digit(&n, 2) ? "refusal" : NULL;
    facts.listener_mismatch = take_digit(&n, 2) ? "mismatch" : NULL;
    facts.has_caught_up = take_digit(&n, 2);
    facts.is_published = take_digit(&n, 2);
    facts.is_sole_voter = take_digit(&n, 2);
    facts.has_leader = take_digit(&n, 2);
    facts.has_lost_leader = take_digit(&n, 2);
    facts.writes_are_stalled = take_digit(&n, 2);
    facts.redirects_clients = take_digit(&n, 2);
    return facts;
}

/* A member that is behind or cut off fails the read of the HTTP checks. */
static void check_probes_agree(const struct health_facts *facts)
{
    struct node_health health = health_decide(facts);
    bool can_read =
        facts->availability < NODE_BEHIND && facts->stage == NODE_SERVING;
    bool is_ready =
        health.refusal == NULL && health.ready_error == NULL && can_read;

    assert_ptr_equal(health.refusal, facts->refusal);
    if (health.is_redirecting)
        assert_false(health.is_serving || is_ready);
    if (facts->listener_mismatch != NULL)
        return;
    if (facts->redirects_clients)
        assert_int_equal(health.is_serving, is_ready);
    if (facts->has_leader && facts->is_published)
        assert_int_equal(health.health_error == NULL,
                         health.ready_error == NULL);
}

static void check_only_impossible_calls_wait(const struct health_facts *facts)
{
    struct node_health health = health_decide(facts);
    enum node_availability state = facts->availability;

    assert_int_equal(health.has_leader, facts->has_leader);
    assert_int_equal(health.admission[NEED_NOTHING], ADMIT_SERVE);
    if (facts->redirects_clients && facts->stage != NODE_SERVING &&
        !facts->is_sole_voter) {
        for (int need = NEED_LEADER; need < HEALTH_NEEDS; need++)
            assert_int_equal(health.admission[need], ADMIT_REDIRECT);
        return;
    }
    if (state != NODE_ELECTING && state != NODE_CUT_OFF)
        assert_int_equal(health.admission[NEED_LEADER], ADMIT_SERVE);
    if (state == NODE_AVAILABLE)
        assert_int_equal(health.admission[NEED_COMMIT], ADMIT_SERVE);
    if (state == NODE_AVAILABLE || state == NODE_DISK_SLOW ||
        state == NODE_DISK_BLOCKED)
        assert_true(health.admission[NEED_BARRIER] == ADMIT_SERVE ||
                    health.tries_reads);
    if (facts->outage == NODE_OUTAGE_LONG)
        return;
    assert_int_equal(health.admission[NEED_EVENTS], ADMIT_SERVE);
    assert_false(health.ends_watches);
}

static void check_flag_only_redirects(struct health_facts facts)
{
    struct node_health given = health_decide(&facts);
    struct node_health off;

    facts.redirects_clients = false;
    off = health_decide(&facts);
    assert_int_equal(off.is_serving, facts.refusal == NULL);
    assert_ptr_equal(off.health_error, given.health_error);
    assert_ptr_equal(off.ready_error, given.ready_error);
    assert_int_equal(off.leader_loss_ends_streams, facts.has_lost_leader);
    assert_int_equal(given.leader_loss_ends_streams, facts.has_lost_leader);
    assert_false(off.is_redirecting || off.ends_watches ||
                 off.outage_ends_leader_watches || off.learner_takes_streams);
    for (int need = 0; need < HEALTH_NEEDS; need++)
        assert_int_equal(off.admission[need], ADMIT_SERVE);
}

static void every_combination_keeps_the_rules(void **state)
{
    (void)state;
    for (unsigned n = 0; n < COMBINATIONS; n++) {
        struct health_facts facts = facts_of(n);

        check_probes_agree(&facts);
        check_only_impossible_calls_wait(&facts);
        check_flag_only_redirects(facts);
    }
}

/* ---- the manual's table ---- */

static const char *admission_text(const struct node_health *health,
                                  enum health_need need)
{
    if (health->refusal != NULL)
        return "refused";
    /* A call that waits for the startup needs the barrier that ends it. */
    if (health->stage != NODE_SERVING)
        return health->admission[NEED_BARRIER] == ADMIT_REDIRECT ? "redirected"
                                                                 : "held";
    if (health->admission[need] == ADMIT_SERVE)
        return "served";
    if (need == NEED_BARRIER && health->tries_reads)
        return "tried";
    return health->admission[need] == ADMIT_HOLD ? "held" : "redirected";
}

static void print_row(struct buf *out, const char *name,
                      const struct health_facts *facts)
{
    struct node_health h = health_decide(facts);

    buf_printf(out, "| %s | %s | %s | `%s` |", name,
               h.refusal != NULL || h.health_error != NULL ? "503" : "read",
               h.refusal != NULL || h.ready_error != NULL ? "503" : "read",
               h.is_serving ? "SERVING" : "NOT_SERVING");
    for (int need = NEED_LEADER; need < HEALTH_NEEDS; need++)
        buf_printf(out, " %s |", admission_text(&h, need));
    buf_printf(out, "\n");
}

/* Prints a healthy member with the given changes to `f`. */
#define ROW(name, ...)                                                         \
    do {                                                                       \
        struct health_facts f = healthy;                                       \
        __VA_ARGS__;                                                           \
        print_row(out, name, &f);                                              \
    } while (0)

static void print_table(struct buf *out)
{
    const struct health_facts healthy = {.stage = NODE_SERVING,
                                         .has_caught_up = true,
                                         .is_published = true,
                                         .has_leader = true,
                                         .redirects_clients = true};

    buf_printf(out, "| State | `/health` | `/readyz` | gRPC | Renewals | Reads "
                    "| Writes | New watches |\n"
                    "|---|---|---|---|---|---|---|---|\n");
    print_row(out, "Healthy", &healthy);
    ROW("Starting", f.stage = NODE_STARTING, f.is_published = false);
    ROW("Starting, sole voter", f.stage = NODE_STARTING, f.is_published = false,
        f.is_sole_voter = true);
    ROW("Listener mismatch", f.listener_mismatch = "");
    ROW("Electing", f.availability = NODE_ELECTING, f.has_leader = false);
    ROW("Writes stalled", f.writes_are_stalled = true);
    ROW("Disk slow", f.availability = NODE_DISK_SLOW);
    ROW("Disk blocked", f.availability = NODE_DISK_BLOCKED);
    ROW("Behind", f.availability = NODE_BEHIND);
    ROW("Cut off", f.availability = NODE_CUT_OFF, f.has_leader = false);
    ROW("Cut off, long outage", f.availability = NODE_CUT_OFF,
        f.has_leader = false, f.outage = NODE_OUTAGE_LONG);
    ROW("Refusing", f.refusal = "");
}

static void the_manual_prints_the_table(void **state)
{
    (void)state;
    assert_manual_has_table(HEALTH_PAGE, print_table);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_combination_keeps_the_rules),
        cmocka_unit_test(the_manual_prints_the_table),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
