/* Compares a member table with Raft's configuration. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/request.h"
#include <inttypes.h>
#include <stdlib.h>

/* Only for etcd 3.4 can the database's configuration be that of another cluster after a
 * change, because that version never writes it. */
#define MINOR_WITHOUT_CONF_STATE 4

enum seat { SEAT_NONE, SEAT_LEARNER, SEAT_VOTER };

static const char *const seat_names[] = {"no member", "a learner", "a voter"};

static enum seat seat_in(const struct raft_conf_state *conf, uint64_t id)
{
    if (raft_ids_has(&conf->voters, id))
        return SEAT_VOTER;
    return raft_ids_has(&conf->learners, id) ? SEAT_LEARNER : SEAT_NONE;
}

/* ---- finding the differences ---- */

struct comparison {
    struct raft_conf_state table;
    const struct raft_conf_state *raft;
    struct raft_ids differing;
};

/* Compares all members but those in `except`. */
static struct comparison compare_seats(const struct cluster *cluster,
                                       const struct raft_conf_state *raft,
                                       const struct raft_ids *except)
{
    struct comparison c = {.table = cluster_raft_conf(cluster), .raft = raft};
    const struct raft_ids *const lists[] = {&c.table.voters, &c.table.learners,
                                            &raft->voters, &raft->learners};

    for (size_t list = 0; list < sizeof(lists) / sizeof(lists[0]); list++) {
        for (size_t i = 0; i < lists[list]->count; i++) {
            uint64_t id = lists[list]->ids[i];

            if (!raft_ids_has(except, id) &&
                seat_in(&c.table, id) != seat_in(raft, id))
                raft_ids_add(&c.differing, id);
        }
    }
    return c;
}

static void close_comparison(struct comparison *c)
{
    raft_conf_state_close(&c->table);
    raft_ids_close(&c->differing);
}

/* ---- reporting them ---- */

static void print_id_list(struct buf *out, const char *name,
                          const struct raft_ids *ids)
{
    buf_printf(out, "%s=(", name);
    for (size_t i = 0; i < ids->count; i++)
        buf_printf(out, "%s%" PRIx64, i > 0 ? " " : "", ids->ids[i]);
    buf_printf(out, ")");
}

static char *describe_conf(const struct raft_conf_state *conf)
{
    struct buf out = {0};

    print_id_list(&out, "voters", &conf->voters);
    print_id_list(&out, " learners", &conf->learners);
    buf_append(&out, "", 1);
    return (char *)out.data;
}

/* The lists go to the log, because they may not fit into `msg`. */
static int report_contradiction(const struct comparison *c, uint64_t id,
                                struct errmsg *msg)
{
    char *table = describe_conf(&c->table);
    char *raft = describe_conf(c->raft);

    log_error("the member table contradicts Raft's configuration",
              LOG_STR("member-table", table),
              LOG_STR("raft-configuration", raft));
    free(table);
    free(raft);
    return err_set(msg, ERR_INVALID,
                   "%" PRIx64 " is %s in the member table, but %s in Raft's "
                   "configuration, and chorad cannot tell which is right",
                   id, seat_names[seat_in(&c->table, id)],
                   seat_names[seat_in(c->raft, id)]);
}

/* ---- a table from etcd ---- */

static int require_equal_seats(const struct cluster *cluster,
                               const struct raft_conf_state *conf,
                               const struct raft_ids *except,
                               struct errmsg *msg)
{
    struct comparison c = compare_seats(cluster, conf, except);
    int err = conf->voters.count > 0 && c.differing.count > 0
                  ? report_contradiction(&c, c.differing.ids[0], msg)
                  : 0;

    close_comparison(&c);
    return err;
}

/* Until a change takes effect, the database's configuration may be the one from
 * before a restore. */
static bool has_current_conf_state(const struct cluster *cluster,
                                   const struct table_evidence *evidence)
{
    struct raft_conf_state conf = cluster_raft_conf(cluster);
    bool has_changed = !raft_conf_state_equal(&conf, &evidence->conf);

    raft_conf_state_close(&conf);
    return has_changed && evidence->changed.count > 0 &&
           cluster_minor_version(cluster) != MINOR_WITHOUT_CONF_STATE;
}

int table_check_exact(const struct cluster *cluster,
                      const struct table_evidence *evidence, struct errmsg *msg)
{
    struct raft_conf_state saved = {0};
    int err =
        require_equal_seats(cluster, &evidence->conf, &evidence->changed, msg);

    if (err < 0 || !has_current_conf_state(cluster, evidence))
        return err;
    err = cluster_load_conf_state(cluster, &saved, msg);
    if (err == 0)
        err = require_equal_seats(cluster, &saved, &(struct raft_ids){0}, msg);
    raft_conf_state_close(&saved);
    return err;
}

/* ---- a table that an earlier release has stored ---- */

static void correct_seat(struct cluster *cluster, const struct comparison *c,
                         uint64_t id)
{
    enum seat seat = seat_in(c->raft, id);

    log_warn(seat == SEAT_LEARNER
                 ? "the member table has a voter that etcd's Raft did not count"
                 : "corrected the member table to match Raft's configuration",
             LOG_HEX("member-id", id),
             LOG_STR("member-table", seat_names[seat_in(&c->table, id)]),
             LOG_STR("raft-configuration", seat_names[seat]),
             LOG_STR("remedy", "run `chorad doctor` to compare the member "
                               "lists of all members"));
    /* A voter is not demoted. Every member that has imported it counts its vote. */
    if (seat == SEAT_NONE)
        cluster_drop_member(cluster, id);
    else if (seat == SEAT_VOTER)
        cluster_mark_voter(cluster, id);
}

static int note_publisher(void *arg, const struct raft_entry *entry,
                          struct errmsg *msg)
{
    uint64_t id = request_publisher_of(entry).id;

    (void)msg;
    if (id != 0)
        raft_ids_add(arg, id);
    return 0;
}

/* An error changes nothing. A member that the snapshot record lacks may have been added by its
 * attributes since then. */
static int correct_seats(struct cluster *cluster,
                         const struct table_evidence *evidence,
                         const struct wal_contents *log, struct errmsg *msg)
{
    struct comparison c =
        compare_seats(cluster, &evidence->conf, &evidence->changed);
    struct raft_ids published = {0};
    struct wal_visit visit = {.entry = note_publisher, .arg = &published};
    int err = c.differing.count > 0 ? wal_contents_visit(log, &visit, msg) : 0;

    for (size_t i = 0; i < c.differing.count && err == 0; i++)
        if (seat_in(&c.table, c.differing.ids[i]) == SEAT_NONE)
            err = report_contradiction(&c, c.differing.ids[i], msg);
    for (size_t i = 0; i < c.differing.count && err == 0; i++)
        if (seat_in(c.raft, c.differing.ids[i]) != SEAT_NONE ||
            !raft_ids_has(&published, c.differing.ids[i]))
            correct_seat(cluster, &c, c.differing.ids[i]);
    raft_ids_close(&published);
    close_comparison(&c);
    return err;
}

int member_table_check(struct cluster *cluster, const struct wal_contents *log,
                       uint64_t index, struct errmsg *msg)
{
    struct table_evidence evidence = {
        .conf = raft_conf_state_copy(&log->snapshot.conf_state),
        .stored = cluster};
    int err = table_replay(&evidence, log, index, msg);

    if (err == 0 && evidence.conf.voters.count > 0)
        err = correct_seats(cluster, &evidence, log, msg);
    table_evidence_close(&evidence);
    return err;
}
