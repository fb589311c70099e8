/* Writes a segment into the cluster's history as a clone of the cluster would, and checks
 * that the leader marks the conflict and continues in a new history. */
#include "backup.h"

#include "chorad/base/check.h"
#include "chorad/filter.h"
#include "node/internal.h"
#include "run.h"
#include "system/member.h"

#include <openssl/sha.h>

#define DETECTION_NS (20 * SIM_S)

/* ---- the clone ---- */

static void compress(const struct buf *entries, struct buf *body)
{
    struct byte_sink *sink = byte_sink_to_buf(body);

    CHECK(filter_compress(&sink, NULL) == 0);
    CHECK(byte_sink_write(sink, entries->data, entries->len, NULL) == 0);
    CHECK(byte_sink_finish(sink, NULL) == 0);
    byte_sink_close(sink);
}

/* Its entries have no data. Their type keeps them from equaling a new leader's first entry. */
static void put_segment(void *arg)
{
    struct backup_envelope *segment = arg;
    const struct backup_object *object = &segment->object;
    struct objstore *store = backup_store_open();
    struct buf entries = {0};
    struct buf marks = {0};
    struct buf body = {0};
    int err;

    for (uint64_t i = object->first; i <= object->last; i++)
        backup_put_entry(&entries,
                         &(struct raft_entry){.term = segment->term,
                                              .type = RAFT_ENTRY_CONF_CHANGE});
    backup_put_mark(&marks, (struct backup_mark){object->last, object->revision,
                                                 object->time_ms});
    compress(&entries, &body);
    SHA256(entries.data, entries.len, segment->sha256);
    segment->plain_size = entries.len;
    segment->marks = bytes_of(marks.data, marks.len);
    segment->body = bytes_of(body.data, body.len);
    err = backup_put(store, segment, NULL);
    /* A member may have removed the unfinished upload. */
    if (err == ERR_IO)
        err = backup_put(store, segment, NULL);
    CHECK(err == 0);
    objstore_close(store);
    buf_close(&entries);
    buf_close(&marks);
    buf_close(&body);
}

/* Returns false if the leader has written meanwhile: it need not list that range again. */
static bool run_clone(const struct life *leader)
{
    const struct node *node = leader->node;
    uint64_t applied = engine_applied(node->engine);
    struct backup_envelope segment = {
        .object = {.kind = BACKUP_SEGMENT,
                   .history = standing_identity(node->standing)->history,
                   .first = applied + 1,
                   .last = applied + sim_between(1, 2),
                   .revision = (uint64_t)mvcc_revision(node->domain.mvcc),
                   .time_ms = timeline_latest_ms()},
        .term = engine_term(node->engine) + 1,
    };

    sim_say("a clone writes %s", backup_name_of(&segment.object).text);
    CHECK(run_task(auditor, put_segment, &segment));
    return member_leader() == leader && engine_applied(node->engine) == applied;
}

/* ---- the cluster ---- */

static void on_written(struct node_request *request)
{
    buf_close(&request->body);
}

/* An idle leader does not list the log. This request revokes no lease. */
static void write_entry(void *arg)
{
    static struct node_request request = {.kind = REQUEST_LEASE_REVOKE,
                                          .done = on_written};
    struct life *life = arg;

    node_propose(life->node, &request);
}

static bool has_left(uint64_t history)
{
    const struct life *leader = member_leader();
    struct backup_status status;

    return leader != NULL && claims_ok(leader, &status) &&
           status.history != history;
}

static void check_no_default(void *arg)
{
    struct objstore *store = backup_store_open();
    struct backup_catalog catalog = {0};

    (void)arg;
    CHECK(backup_list(store, "", &catalog, NULL) == 0);
    SIM_RULE(
        backup_catalog_find_conflict(&catalog) != NULL &&
            backup_catalog_find(&catalog, 0) == NULL,
        "no conflict marker keeps a restore from choosing a history by itself");
    backup_catalog_close(&catalog);
    objstore_close(store);
}

void clone_run(void)
{
    struct life *leader = member_leader();
    uint64_t end_ns = sim.now_ns + DETECTION_NS;
    uint64_t history;

    if (leader == NULL)
        return;
    history = standing_identity(leader->node->standing)->history;
    if (!run_clone(leader))
        return;
    sim_at(0, leader, write_entry, leader);
    while (!has_left(history)) {
        SIM_RULE(sim.now_ns < end_ns, "the cluster stays in a clone's history");
        run_until(sim.now_ns + SIM_S / 10);
    }
    CHECK(run_task(auditor, check_no_default, NULL));
}
