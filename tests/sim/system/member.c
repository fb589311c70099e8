/* Members from their first start to their end: a life is one process of a
 * member, whose disk the next one finds as the end of the last one left it. */
#include "member.h"
#include "checks/client.h"
#include "checks/exits.h"
#include "checks/promises.h"
#include "checks/rules.h"
#include "checks/watcher.h"
#include "chorad/base/check.h"
#include "chorad/data_dir.h"
#include "chorad/wal.h"
#include "disk.h"
#include "faults/nemesis.h"
#include "faults/refound.h"
#include "faults/rejoin.h"
#include "faults/volume.h"
#include "net.h"
#include "node/internal.h"
#include "part.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct member_settings member_settings;

static struct member members[SIM_SLOTS];
static char names[SIM_SLOTS][8];
static char urls[SIM_SLOTS][32];
static const char *url_lists[SIM_SLOTS][2];

struct member *member_at(unsigned slot)
{
    return &members[slot];
}

const char *const *member_urls(unsigned slot)
{
    return url_lists[slot];
}

const char *member_name(unsigned slot)
{
    return names[slot];
}

unsigned member_slot_at(const char *url)
{
    unsigned slot = 0;

    while (slot < SIM_SLOTS && strcmp(urls[slot], url) != 0)
        slot++;
    return slot;
}

/* ---- the first start ---------------------------------------------------- */

static void init_slot(unsigned slot)
{
    members[slot].slot = slot;
    snprintf(names[slot], sizeof(names[slot]), "n%u", slot);
    snprintf(urls[slot], sizeof(urls[slot]), "http://10.0.0.%u:2380", slot);
    url_lists[slot][0] = urls[slot];
}

/* A member that was added later lists itself as one more founder. */
static int first_cluster(struct cluster_start *start, unsigned self,
                         struct errmsg *msg)
{
    int err = 0;

    for (unsigned i = 0; i < SIM_SLOTS && err == 0; i++)
        if (i < member_settings.first_members || i == self)
            err = cluster_start_add(start, names[i], url_lists[i], "sim", msg);
    return err < 0 ? err : cluster_start_finish(start, names[self]);
}

uint64_t member_first_cluster_id(void)
{
    struct cluster_start first = {0};
    static uint64_t id;

    if (id != 0)
        return id;
    CHECK(first_cluster(&first, 0, NULL) == 0);
    id = first.cluster_id;
    cluster_start_close(&first);
    return id;
}

/* The node asks where it begins. */
static int on_start(void *arg, struct cluster_start *start, struct errmsg *msg)
{
    struct life *life = arg;
    struct member *m = &members[life->slot];

    if (m->joins.n == 0)
        return first_cluster(start, m->slot, msg);
    start->cluster_id = member_first_cluster_id();
    start->self = m->joins_as;
    start->join = true;
    start->list.n = m->joins.n;
    start->list.members = mem_zalloc(m->joins.n * sizeof(*m->joins.members));
    for (size_t i = 0; i < m->joins.n; i++)
        start->list.members[i] = cluster_member_copy(&m->joins.members[i]);
    return 0;
}

/* ---- a life ------------------------------------------------------------- */

static void end_life(struct life *life)
{
    struct member *m = &members[life->slot];

    life->dead = true;
    if (life->up)
        m->wal_start = life->node->snapshotter.index;
    net_life_ended(life);
    watcher_life_ended(life);
    client_life_ended(life);
    PARTS_CALL(ended, life);
    calls_life_ended(life);
    if (m->life == life)
        m->life = NULL;
}

void member_restart_after(struct member *m, uint64_t delay_ns)
{
    m->restarts_at = sim.now_ns + delay_ns;
}

/* The kernel closes what a process leaves behind. */
static void close_connections(const struct member *m)
{
    for (unsigned i = 0; i < SIM_SLOTS; i++)
        if (i != m->slot)
            net_reset(m->slot, m->id, i, members[i].id);
}

static const char *activity_of(const struct life *life)
{
    if (life->repairing)
        return " during its repair";
    return life->up && life->node->rejoin.active ? " during its rejoin" : "";
}

void member_crash(struct member *m, bool power)
{
    if (m->life == NULL)
        return;
    sim_say("%u crashes%s%s", m->slot, power ? " (power)" : "",
            activity_of(m->life));
    end_life(m->life);
    if (power)
        disk_crash(m->slot);
    else
        close_connections(m);
}

const char *member_store_path(const struct member *m)
{
    static char path[48];

    (void)snprintf(path, sizeof(path), "%s/member/kv/data.mdb",
                   volume_data_dir(m->slot));
    return path;
}

bool member_is_damaged(const struct member *m)
{
    return disk_is_damaged(member_store_path(m));
}

/* The process ends as main would end it. */
static void die(void *arg)
{
    struct life *life = arg;

    if (life->dead)
        return;
    member_crash(&members[life->slot], sim_chance(300));
    member_restart_after(&members[life->slot],
                         sim_between(SIM_S / 10, 2 * SIM_S));
}

static void on_fatal(void *arg, const char *why)
{
    struct life *life = arg;

    sim_say("%u gives up: %s", life->slot, why);
    exits_check_fatal(life, why);
    sim_at(SIM_US, NULL, die, life);
}

static void on_removed(void *arg)
{
    struct life *life = arg;

    exits_check_removed(life);
    /* With --auto-rejoin, a member that has reached no peer tries again. */
    members[life->slot].removed |=
        !member_settings.auto_rejoin && !rules_have_ended();
    sim_say("%u was removed", life->slot);
    sim_at(SIM_US, NULL, die, life);
}

static void restart_in_place(void *arg)
{
    struct life *life = arg;
    struct member *m = &members[life->slot];

    if (life->dead)
        return;
    member_crash(m, false);
    member_start(m);
}

static void stop_to_restart(void *arg)
{
    struct life *life = arg;

    member_stop(&members[life->slot]);
}

static void on_restart(void *arg, bool orderly)
{
    struct life *life = arg;

    sim_say("%u restarts in place", life->slot);
    life->restarts = true;
    members[life->slot].restarts_itself = true;
    if (orderly)
        sim_at(SIM_US, life, stop_to_restart, life);
    else
        sim_at(0, NULL, restart_in_place, life);
}

/* An emptied member that reaches no peer founds the cluster again, and has to find its
 * mistake while it runs. */
static int fetch_from_peer(struct peer_fetch *fetch, struct errmsg *msg)
{
    int err;

    if (sim.life->starts_alone)
        return err_set(msg, ERR_IO, "no response");
    err = net_fetch(fetch);
    sim.life->saw_quorum |=
        fetch->status == 200 && strcmp(fetch->path, "/downgrade/enabled") == 0;
    return err;
}

static void on_waiting(void *arg)
{
    struct life *life = arg;

    life->starts_alone = life->saw_quorum = false;
}

static struct node_config settings(struct life *life)
{
    struct auth_tokens *tokens;
    struct errmsg msg;

    CHECK(auth_tokens_open("", 0, &tokens, &msg) == 0);
    return (struct node_config){
        .flags =
            {
                .force_new_cluster = members[life->slot].forces,
                .heartbeat_ms = 100,
                .election_ms = 1000,
                .leader_priority =
                    member_settings.has_priorities ? life->slot % 3 : 1,
                .redirect_clients = true,
                .pre_vote = member_settings.pre_vote,
                .election_tick_advance = true,
                .strict_reconfig = member_settings.strict_reconfig,
                .snapshot_count = member_settings.snapshot_count,
                .catchup_entries = member_settings.catchup_entries,
                .flush_interval_ns = member_settings.flush_interval_ns,
                .corrupt_check_ns = member_settings.corrupt_check_ns,
                .auto_defrag = member_settings.auto_defrag,
                .bootstrap_require_all = member_settings.resizable,
            },
        .name = names[life->slot],
        .data_dir = volume_data_dir(life->slot),
        .wal_dir =
            member_settings.wal_volume ? volume_wal_dir(life->slot) : NULL,
        .peer_urls = url_lists[life->slot],
        .client_urls = url_lists[life->slot],
        .start = on_start,
        .fetch = fetch_from_peer,
        .waiting = on_waiting,
        .max_learners = 1,
        .max_wals = 2,
        .lease_checkpoint = member_settings.lease_checkpoint,
        .lease_checkpoint_persist = member_settings.lease_checkpoint,
        .compact_batch = 5,
        .scrub_interval_ns = member_settings.scrub_ns,
        .checkpoint_ns = member_settings.checkpoint_ns,
        .compact_check_ns = member_settings.compact_check_ns,
        .initial_check = member_settings.initial_check,
        .auth_tokens = tokens,
        .bcrypt_cost = 4,
        .fatal = on_fatal,
        .removed = on_removed,
        .restart = on_restart,
        .auto_rejoin = member_settings.auto_rejoin,
        .resizable = member_settings.resizable,
        .start_empty_after = member_settings.resizable ? "" : NULL,
        .repair_limit = 100,
        .arg = life,
    };
}

static void start_failed(struct life *life, const struct errmsg *msg)
{
    struct member *m = &members[life->slot];

    sim_say("%u doesn't start: %s", m->slot, msg->text);
    SIM_RULE(
        !m->repaired || exits_blame_disk(life, msg->text) ||
            m->needs_operator ||
            disk_find(data_path(volume_data_dir(m->slot), DATA_REJOIN_PENDING)
                          .text) != NULL,
        "%u does not start after its repair: %s", m->slot, msg->text);
    if (life->restarts)
        return;
    exits_check_startup(life, msg->text);
    end_life(life);
    member_restart_after(m, sim_between(SIM_S, 3 * SIM_S));
}

/* The node opens in a new life, because the simulated loop serves only one. */
static void on_repaired(void *arg, int err)
{
    struct life *life = arg;
    struct member *m = &members[life->slot];

    sim_say("%u ends its repair: %s", m->slot, err_text(err));
    m->repaired = err == 0;
    m->repair_failed = err < 0;
    life->repairing = false;
    sim_at(0, NULL, restart_in_place, life);
}

/* False: the node is to be opened. */
static bool starts_repair(struct life *life, struct node_config *config)
{
    struct member *m = &members[life->slot];
    struct node_config *kept;
    struct repair *repair;

    config->repair_failed = m->repair_failed;
    m->repair_failed = false;
    if (config->repair_failed || !repair_is_pending(config))
        return false;
    SIM_RULE(m->was_harmed, "%u repairs a sound store", m->slot);
    kept = mem_alloc(sizeof(*kept));
    *kept = *config;
    config->repair_failed =
        repair_start(&life->loop, kept, on_repaired, life, &repair) < 0;
    life->repairing = !config->repair_failed;
    nemesis_moment(life);
    return life->repairing;
}

static void boot(struct life *life)
{
    struct member *m = &members[life->slot];
    struct node_config config = settings(life);
    struct errmsg msg = {""};
    struct node *node;

    PARTS_CALL(configure, life, &config);
    if (starts_repair(life, &config))
        return;
    if (node_open(&life->loop, &config, &node, &msg) < 0) {
        start_failed(life, &msg);
        return;
    }
    life->node = node;
    life->up = true;
    m->started = true;
    SIM_RULE(!m->repaired || engine_applied(node->engine) >= m->wal_start,
             "%u was repaired to index %" PRIu64
             ", but had released its WAL up to %" PRIu64,
             m->slot, engine_applied(node->engine), m->wal_start);
    SIM_RULE(!disk_has_inherited_pages(disk_find(member_store_path(m))),
             "%u relies on store pages that a killed process has not synced",
             m->slot);
    SIM_RULE(life->io_failed ||
                 !disk_wal_has_abandoned_pages(volume_wal_dir(m->slot)),
             "%u relies on WAL pages whose sync has failed", m->slot);
    sim_rejoin_booted(m, node);
    m->repaired = false;
    m->id = node->domain.member_id;
    watcher_life_begins(life);
    m->directory = promises_directory(life);
    if (!rules_have_ended())
        promises_booted(life);
    sim_say("%u is up: id %" PRIx64 ", applied %" PRIu64 ", last %" PRIu64
            ", revision %" PRId64,
            m->slot, m->id, engine_applied(node->engine),
            engine_last_index(node->engine), mvcc_revision(node->domain.mvcc));
    PARTS_CALL(opened, life);
}

static void *run_main(void *arg)
{
    struct life *life = arg;

    boot(life);
    if (!life->dead)
        (void)uv_run(&life->loop, UV_RUN_DEFAULT);
    return NULL;
}

void member_start(struct member *m)
{
    struct life *life = mem_zalloc(sizeof(*life));

    CHECK(m->life == NULL);
    life->slot = m->slot;
    life->starts_alone =
        (!m->restarts_itself && refound_has_emptied(m->slot)) ||
        (!member_settings.peers_reachable &&
         sim_chance(m->restarts_itself ? 200 : 400));
    life->harmed = m->harmed || member_is_damaged(m);
    m->restarts_itself = false;
    m->life = life;
    m->restarts_at = 0;
    loop_open(&life->loop, life);
    life->main_task = task_start(life, run_main, life);
}

void member_start_cluster(void)
{
    for (unsigned i = 0; i < SIM_SLOTS; i++)
        init_slot(i);
    for (unsigned i = 0; i < member_settings.first_members; i++)
        member_start(&members[i]);
}

/* ---- an orderly end ----------------------------------------------------- */

static void on_closed(void *arg)
{
    struct life *life = arg;

    sim_say("%u has stopped", life->slot);
    end_life(life);
    close_connections(&members[life->slot]);
    member_restart_after(&members[life->slot],
                         life->restarts ? SIM_MS
                                        : sim_between(SIM_MS, 2 * SIM_S));
}

static void shut_down(void *arg)
{
    struct life *life = arg;

    for (const struct part *p = parts; p != NULL; p = p->next)
        if (p->drained != NULL && !p->drained(life)) {
            sim_at(10 * SIM_MS, life, shut_down, life);
            return;
        }
    node_stop(life->node);
    PARTS_CALL(stopping, life);
    watcher_life_stops(life);
    net_life_ended(life);
    node_close(life->node, on_closed, life);
    life->up = false;
}

void member_stop(struct member *m)
{
    struct life *life = m->life;

    if (life == NULL || !life->up || life->stopping)
        return;
    sim_say("%u is told to stop", m->slot);
    life->stopping = true;
    client_life_ended(life);
    sim_at(SIM_US, life, shut_down, life);
}

/* ---- who there is ------------------------------------------------------- */

bool member_counts(const struct member *m)
{
    return (m->id != 0 || m->slot < member_settings.first_members) &&
           !m->removed;
}

unsigned member_count(void)
{
    unsigned n = 0;

    for (unsigned i = 0; i < SIM_SLOTS; i++)
        n += member_counts(&members[i]);
    return n;
}

static bool runs(const struct member *m)
{
    return m->life != NULL && m->life->up && !m->life->stopping &&
           m->life->paused_until <= sim.now_ns &&
           (!m->harmed || node_has_caught_up(m->life->node));
}

struct life *member_life(unsigned slot)
{
    return runs(&members[slot]) ? members[slot].life : NULL;
}

static bool knows(const struct member *m, const struct member *other)
{
    return member_life(m->slot) != NULL && other->directory != 0 &&
           identity_directory(standing_saved_identity(m->life->node->standing),
                              other->id) == other->directory &&
           (other->life == NULL || !other->life->up ||
            standing_saved_identity(m->life->node->standing)->history ==
                standing_saved_identity(other->life->node->standing)->history);
}

bool member_is_known_to_all(const struct member *m)
{
    for (unsigned i = 0; i < SIM_SLOTS; i++) {
        const struct member *other = member_at(i);

        if (other != m && member_counts(other) && !other->harmed &&
            !(knows(other, m) && knows(m, other)))
            return false;
    }
    return true;
}

bool member_all_are_sound(void)
{
    const struct life *leader = member_leader();
    size_t n = 0;

    if (leader != NULL)
        (void)cluster_members(leader->node->domain.cluster, &n);
    if (n != member_settings.first_members || n != member_count())
        return false;
    for (unsigned i = 0; i < n; i++) {
        const struct member *m = &members[i];

        if (!runs(m) || m->removed || m->harmed || member_is_damaged(m) ||
            !member_is_known_to_all(m) ||
            cluster_find(leader->node->domain.cluster, m->id) == NULL)
            return false;
    }
    return true;
}

struct life *member_random_life(void)
{
    unsigned n = 0;

    for (unsigned i = 0; i < SIM_SLOTS; i++)
        n += runs(&members[i]);
    if (n == 0)
        return NULL;
    n = (unsigned)sim_below(n);
    for (unsigned i = 0; i < SIM_SLOTS; i++)
        if (runs(&members[i]) && n-- == 0)
            return members[i].life;
    return NULL;
}

struct life *member_leader(void)
{
    struct life *leader = NULL;

    for (unsigned i = 0; i < SIM_SLOTS; i++)
        if (runs(&members[i]) &&
            engine_is_leader(members[i].life->node->engine) &&
            (leader == NULL || engine_term(leader->node->engine) <
                                   engine_term(members[i].life->node->engine)))
            leader = members[i].life;
    return leader;
}

struct member *member_newest(void)
{
    for (unsigned i = SIM_SLOTS; i-- > member_settings.first_members;)
        if (runs(&members[i]) && !members[i].learner)
            return &members[i];
    return NULL;
}

struct member *member_free_slot(void)
{
    for (unsigned i = member_settings.first_members; i < MEMBER_SPARE_SLOT; i++)
        if (members[i].id == 0)
            return &members[i];
    return NULL;
}

void member_join(struct member *m, uint64_t id, bool learner,
                 const struct cluster_list *list)
{
    m->id = m->joins_as = id;
    m->learner = learner;
    if (list != NULL) {
        m->joins.n = list->n;
        m->joins.members = mem_zalloc(list->n * sizeof(*list->members));
    }
    for (size_t i = 0; i < m->joins.n; i++)
        m->joins.members[i] = cluster_member_copy(&list->members[i]);
    if (m->life == NULL)
        member_start(m);
}
