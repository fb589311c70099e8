/* Checks that a broken minority cannot stall the clients of the other members.
 *
 * In some runs, a last phase handicaps a minority of the voters. In rounds, one healthy
 * voter must then acknowledge a write, and each must show it to a linearizable read and
 * to a watcher. With the services, one of them must also renew a lease. The rounds
 * continue until two abandoned leases have ended. Meanwhile, leadership may keep moving
 * among the healthy voters.
 *
 * Some runs first make all disks slower than the election timeout. The leader must stay,
 * and an election must complete. */
#include "checks/probe.h"
#include "checks/rules.h"
#include "handicap.h"
#include "node/internal.h"
#include "part.h"
#include "plants/plant.h"
#include "run.h"
#include "services/changelog.h"
#include "services/workloads.h"
#include "system/member.h"

#include <stdlib.h>

/* The limit for one round. It allows for several elections, of 1 to 2 s each. */
#define ROUND_NS (15 * SIM_S)
/* The same where each sync takes seconds. */
#define SLOW_ROUND_NS (180 * SIM_S)
/* How long a lease may outlive its TTL: a new leader adds an election timeout, and a slow
 * leader needs several syncs for the revocation. */
#define LEASE_GRACE_NS (5 * SIM_S)

/* The first two are granted before and after the handicaps begin, and abandoned. The
 * third is renewed in each round. No client uses these ids. */
enum { EARLY_LEASE = 1, LATE_LEASE, KEPT_LEASE };
#define KEPT_TTL_S 3600

/* The first `healthy_count` voters have no handicap. */
static struct life *voters[SIM_SLOTS];
static unsigned voter_count;
static unsigned healthy_count;

static uint64_t transfer_every_ns; /* 0: leadership is not moved */
/* Leaders step down instead, without notice, as if they had crashed. */
static bool steps_down;

/* The time with a leader that counts against the abandoned leases. */
static struct {
    bool runs;
    uint64_t led_ns;
    uint64_t term;
    unsigned restarts;
    bool passes_on; /* that term's leader must pass their time on */
} lease_clock;
#define LEASE_RESTARTS_MAX 12
#define LEASE_CLOCK_NS (50 * SIM_MS)

static struct life *random_healthy(void)
{
    return voters[sim_below(healthy_count)];
}

/* ---- leadership transfers ---- */

static void on_transferred(struct node_transfer *transfer)
{
    free(transfer);
}

static void transfer_leadership(void *arg)
{
    const struct life *leader = arg;
    struct node_transfer *transfer = mem_zalloc(sizeof(*transfer));
    const struct life *to = leader;

    while (to == leader)
        to = random_healthy();
    transfer->to = member_at(to->slot)->id;
    transfer->done = on_transferred;
    node_move_leader(leader->node, transfer);
}

static void step_down(void *arg)
{
    const struct life *leader = arg;

    raft_step_down(engine_raft(leader->node->engine));
    engine_pump(leader->node->engine);
}

static void keep_transferring(void *arg)
{
    struct life *leader = member_leader();

    if (transfer_every_ns == 0)
        return;
    if (leader != NULL)
        sim_at(SIM_US, leader, steps_down ? step_down : transfer_leadership,
               leader);
    sim_at(transfer_every_ns, NULL, keep_transferring, arg);
}

/* ---- progress ---- */

static void require(bool ok, const char *failure, const struct life *life)
{
    SIM_RULE(ok, "%s at %u, although %u of %u voters are healthy", failure,
             life->slot, healthy_count, voter_count);
}

static void check_round(void)
{
    uint64_t deadline_ns = sim.now_ns + ROUND_NS;
    struct life *life = random_healthy();

    require(probe_write(life, deadline_ns), "no write succeeds", life);
    require(probe_renew(life, KEPT_LEASE, deadline_ns), "no lease is renewed",
            life);
    for (unsigned i = 0; i < healthy_count; i++) {
        life = voters[i];
        require(probe_read(life, deadline_ns), "no read succeeds", life);
        require(probe_watch(life, deadline_ns), "the watcher misses a write",
                life);
    }
}

/* Returns a healthy voter that still has one of the leases, or NULL. */
static const struct life *find_lease(void)
{
    for (unsigned i = 0; i < healthy_count; i++) {
        const struct lessor *lessor = voters[i]->node->domain.lessor;

        if (lessor_has(lessor, EARLY_LEASE) || lessor_has(lessor, LATE_LEASE))
            return voters[i];
    }
    return NULL;
}

static void grant_lease(int64_t id, unsigned ttl_s)
{
    struct life *life = random_healthy();

    require(probe_grant(life, id, ttl_s, sim.now_ns + ROUND_NS),
            "no lease is granted", life);
}

static bool is_healthy(const struct life *life)
{
    for (unsigned i = 0; i < healthy_count; i++)
        if (voters[i] == life)
            return true;
    return false;
}

/* A TTL may restart after a term without a leader, after a leader with a handicap, and at
 * the first crash after the grant. */
static void advance_lease_clock(void *arg)
{
    const struct life *leader = member_leader();

    if (!lease_clock.runs)
        return;
    sim_at(LEASE_CLOCK_NS, NULL, advance_lease_clock, arg);
    if (leader == NULL || engine_term(leader->node->engine) < lease_clock.term)
        return;
    lease_clock.led_ns += LEASE_CLOCK_NS;
    if (engine_term(leader->node->engine) == lease_clock.term)
        return;
    if ((!lease_clock.passes_on ||
         engine_term(leader->node->engine) != lease_clock.term + 1) &&
        lease_clock.restarts++ < LEASE_RESTARTS_MAX)
        lease_clock.led_ns = 0;
    lease_clock.passes_on =
        is_healthy(leader) && !(steps_down && lease_clock.term == 0);
    lease_clock.term = engine_term(leader->node->engine);
}

static void check_leases_end(unsigned ttl_s)
{
    /* Crashes restart the TTL until the renewal is overdue. */
    uint64_t limit_ns = (ttl_s * SIM_S + LEASE_GRACE_NS) * (steps_down ? 2 : 1);
    const struct life *life;

    lease_clock.runs = true;
    advance_lease_clock(NULL);
    while ((life = find_lease()) != NULL) {
        require(lease_clock.led_ns <= limit_ns,
                "an abandoned lease does not end", life);
        check_round();
        run_until(sim.now_ns + sim_below(SIM_S));
    }
    lease_clock.runs = false;
}

/* ---- the phase ---- */

/* Lists the voters in random order. Returns false if one is down or has damaged files,
 * which the phase does not allow for. */
static bool find_voters(const struct life *leader)
{
    const struct raft_ids *ids = engine_voters(leader->node->engine);

    for (unsigned slot = 0; slot < SIM_SLOTS; slot++) {
        const struct member *m = member_at(slot);
        unsigned at;

        if (member_life(slot) == NULL || !raft_ids_has(ids, m->id) ||
            m->life->harmed || m->life->io_failed)
            continue;
        at = (unsigned)sim_below(voter_count + 1);
        voters[voter_count++] = voters[at];
        voters[at] = m->life;
    }
    return voter_count == ids->count && voter_count >= 3;
}

static void put_last(struct life *life)
{
    for (unsigned i = 0; i < voter_count; i++)
        if (voters[i] == life)
            voters[i] = voters[voter_count - 1];
    voters[voter_count - 1] = life;
}

static void break_minority(struct life *leader)
{
    if (leader != NULL && sim_chance(500))
        put_last(leader);
    healthy_count = (unsigned)sim_between(voter_count / 2 + 1, voter_count - 1);
    for (unsigned i = healthy_count; i < voter_count; i++)
        handicap_impose(voters[i]->slot);
    if (sim_chance(400)) {
        transfer_every_ns = sim_between(2 * SIM_S, 6 * SIM_S);
        steps_down = sim_chance(300);
        /* The election takes up to two timeouts. */
        transfer_every_ns += steps_down ? 2 * SIM_S : 0;
        sim_at(transfer_every_ns, NULL, keep_transferring, NULL);
    }
}

static void write_slowly(void)
{
    struct life *life = random_healthy();

    require(probe_write(life, sim.now_ns + SLOW_ROUND_NS),
            "no write succeeds on slow disks", life);
}

static void check_slow_cluster(void)
{
    uint64_t delay_ns = sim_between(1100, 2600) * SIM_MS;
    uint64_t elections = rules_elections();
    struct life *leader;

    for (unsigned slot = 0; slot < SIM_SLOTS; slot++)
        handicap_slow_down(slot, delay_ns);
    probe_limit_attempts(true);
    write_slowly();
    write_slowly();
    leader = member_leader();
    SIM_RULE(leader != NULL && rules_elections() == elections,
             "the leader gives up, although all disks are equally slow");
    /* A fast candidate times out before its votes arrive. Without pre-vote, that ends its
     * term, as in etcd. */
    if (member_settings.pre_vote && sim_chance(500))
        handicap_slow_down(random_healthy()->slot, 0);
    sim_at(SIM_US, leader, step_down, leader);
    run_until(sim.now_ns + SIM_MS);
    write_slowly();
    probe_limit_attempts(false);
    handicap_lift_all();
    check_round();
}

static const char *unsettled(void)
{
    if (probe_is_pending())
        return "a probe has no response";
    if (find_lease() != NULL)
        return "an abandoned lease has not ended";
    return run_unconverged();
}

static const char *lagging_watcher(void)
{
    return watch_clients_lagging(changelog_revision());
}

/* Clients would notice it only after more writes than a run makes. */
static const char *stalled_leader(void)
{
    const struct life *leader = member_leader();

    return leader != NULL && handicap_stalls_wal(leader->slot)
               ? "a member with a stalled WAL still leads"
               : NULL;
}

static void heal_minority(void)
{
    sim_say("the minority is healed");
    transfer_every_ns = 0;
    handicap_lift_all();
    healthy_count = voter_count;
    check_round();
    run_await(unsettled);
}

static void verify(void)
{
    const struct life *leader = member_leader();
    unsigned ttl_s = (unsigned)sim_between(2, 4);

    if (!plant_part_chance(FOCUS_MINORITY | FOCUS_SLOW_DISKS, 300) ||
        leader == NULL || !find_voters(leader))
        return;
    for (unsigned i = 0; i < voter_count; i++)
        probe_subscribe(voters[i]);
    healthy_count = voter_count;
    member_settings.older_slots = 0;
    grant_lease(KEPT_LEASE, KEPT_TTL_S);
    if (!member_settings.has_priorities &&
        plant_part_chance(FOCUS_SLOW_DISKS, 200))
        check_slow_cluster();
    grant_lease(EARLY_LEASE, ttl_s);
    break_minority(member_leader());
    check_round();
    grant_lease(LATE_LEASE, ttl_s);
    check_leases_end(ttl_s);
    run_await(lagging_watcher);
    run_await(stalled_leader);
    heal_minority();
}

SIM_PART(minority) = {.verify = verify};
