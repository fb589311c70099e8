/* Checks the backup status. A member whose status is `ok` claims that the later of its
 * shipped index and its base can be restored. That must be true at once, and stay true
 * until retention allows pruning it or a fault removes or damages an object.
 *
 * A new claim may ignore only the losses since the start of the audit that the status names,
 * and damage that keeps an object's name and is not known to the cluster. It may also
 * ignore a deposed leader's keys, if that has stored its marker since the same audit. */
#include "backup.h"

#include "chorad/base/check.h"
#include "node/backup/internal.h"
#include "node/internal.h"
#include "system/member.h"

struct backup_claim {
    uint64_t history;
    uint64_t index;
    const struct life *life;
    uint64_t made_ns;
    uint64_t audited_ns;
    bool is_of_leader;
    uint32_t keys;
};

static struct backup_claim *claims;
static size_t claim_count;
static size_t claim_cap;

static uint64_t restorable_index;
/* The latest listing, together with the lost objects. */
static struct backup_catalog unharmed;
static uint64_t cutoff_ms; /* the latest that any pruning can have used */
static char *violation;    /* the first one */
static uint64_t deposed_marker_ns;
static struct buf late_bases; /* of struct backup_object */
static struct backup_object
    late_manifest; /* its base; see note_late_manifest */

bool claims_ok(const struct life *life, struct backup_status *status)
{
    const struct members *members = &life->node->members;
    struct life *caller = sim.life;

    /* The status has ages, which need the member's clock. */
    sim.life = (struct life *)(uintptr_t)life;
    *status = members->backup_status(members->backup_arg);
    sim.life = caller;
    return strcmp(status->state, "ok") == 0;
}

/* The member's clock may be slower than the simulation's. */
uint64_t claims_audited_ns(const struct backup_status *status)
{
    uint64_t age_ns = status->audit_age_ms * SIM_MS / 10 * 11;

    return sim.now_ns > age_ns ? sim.now_ns - age_ns : 0;
}

uint64_t claims_restorable_index(void)
{
    return restorable_index;
}

bool claims_expired(uint64_t history, uint64_t index)
{
    const struct backup_history *h = backup_catalog_find(&unharmed, history);

    for (size_t i = 0; h != NULL && i < h->chain_count; i++)
        if (h->chains[i].base.first > index &&
            h->chains[i].base.time_ms <= cutoff_ms)
            return true;
    return false;
}

/* ---- listings ---- */

static bool add_to_catalogs(void *actual, const struct objstore_entry *entry)
{
    CHECK(backup_catalog_add(actual, entry->name, entry->size, NULL) == 0);
    CHECK(backup_catalog_add(&unharmed, entry->name, entry->size, NULL) == 0);
    return true;
}

/* With the simulation's retention of seconds, a former leader's manifest can arrive after
 * its chain has expired. If a pruning is deleting that chain's segments, they appear to be
 * missing until the next one. */
static void note_late_manifest(const struct backup_history *before)
{
    const struct backup_history *h = backup_catalog_find(&unharmed, before->id);

    if (h != NULL && h->chain_count > 0 && before->chain_count > 0 &&
        h->chains[0].base.first < before->chains[0].base.first &&
        claims_expired(h->id, h->chains[0].base.first))
        late_manifest = h->chains[0].base;
}

static void list_location(struct backup_catalog *actual)
{
    struct objstore *store = backup_store_open();
    struct backup_catalog before = unharmed;
    struct errmsg msg;

    unharmed = (struct backup_catalog){0};
    SIM_RULE(objstore_list(store, "", "", add_to_catalogs, actual, &msg) == 0,
             "cannot list the backup location: %s", msg.text);
    objstore_close(store);
    losses_add_since(&unharmed, 0);
    backup_catalog_finish(actual);
    backup_catalog_finish(&unharmed);
    if (backup_config.retention_ns > 0)
        cutoff_ms = timeline_latest_ms() - backup_config.retention_ns / SIM_MS;
    for (size_t i = 0; i < before.history_count; i++)
        note_late_manifest(&before.histories[i]);
    backup_catalog_close(&before);
}

/* Builds a catalogue of the listed objects, and of those that were lost since that time. */
static void add_losses(const struct backup_catalog *actual, uint64_t since_ns,
                       struct backup_catalog *out)
{
    const struct backup_object *objects = (const void *)actual->objects.data;

    for (size_t i = 0; i < actual->objects.len / sizeof(*objects); i++)
        CHECK(backup_catalog_add(out, backup_name_of(&objects[i]).text, 0,
                                 NULL) == 0);
    losses_add_since(out, since_ns);
    backup_catalog_finish(out);
}

/* ---- claims ---- */

/* Which damaged objects make a claim false. */
enum damage_scope { DAMAGE_IGNORED, DAMAGE_EVIDENT, DAMAGE_ANY };

static bool holds(const struct backup_claim *claim,
                  const struct backup_catalog *catalog,
                  enum damage_scope damage, struct errmsg *msg)
{
    const struct backup_history *history =
        backup_catalog_find(catalog, claim->history);
    const struct backup_target target = {BACKUP_TO_INDEX, claim->index};
    const struct backup_chain *chain;

    if (claims_expired(claim->history, claim->index))
        return true;
    if (history == NULL)
        return err_set(msg, ERR_NOTFOUND, "the history has no objects") == 0;
    if (backup_plan(history, target, &chain, msg) < 0)
        return false;
    for (size_t i = 0; damage != DAMAGE_IGNORED && i < history->object_count;
         i++) {
        const struct backup_object *object = &history->objects[i];

        if (restore_needs(&chain->base, claim->index, object) &&
            (damage == DAMAGE_ANY
                 ? losses_is_damaged(object)
                 : losses_is_evident(object, claim->audited_ns)))
            return err_set(msg, ERR_CORRUPT, "%s is damaged",
                           backup_name_of(object).text) == 0;
    }
    return true;
}

static void note_violation(const struct backup_claim *claim,
                           const struct errmsg *msg)
{
    if (violation == NULL)
        violation =
            mem_printf("%u reported the backup ok up to index %" PRIu64
                       ", but %" PRIu64 " ms later: %s",
                       claim->life->slot, claim->index,
                       (sim.now_ns - claim->made_ns) / SIM_MS, msg->text);
}

static void judge_false_claim(const struct backup_claim *claim,
                              const struct backup_catalog *actual)
{
    struct backup_catalog believed = {0};
    struct errmsg msg;

    add_losses(actual, claim->audited_ns, &believed);
    if (!holds(claim, &believed, DAMAGE_EVIDENT, &msg))
        note_violation(claim, &msg);
    backup_catalog_close(&believed);
}

/* The simulated age ignores keys, so this compares what the objects record. */
static void check_keys(const struct backup_claim *claim,
                       const struct backup_catalog *actual)
{
    const struct backup_history *h =
        backup_catalog_find(actual, claim->history);
    const struct backup_chain *chain = backup_newest_chain(h);
    struct objstore *store = backup_store_open();
    struct buf data = {0};

    /* A later base is a later leader's. */
    for (size_t i = 0; chain != NULL && chain->base.first <= claim->index &&
                       i < h->object_count;
         i++) {
        const struct backup_object *o = &h->objects[i];
        struct backup_envelope envelope;
        struct errmsg msg;

        if (o->kind != BACKUP_BASE &&
            restore_needs(&chain->base, claim->index, o) &&
            backup_get(store, o, &data, &envelope, &msg) == 0 &&
            envelope.keys != claim->keys) {
            err_set(&msg, 0, "its keys do not decrypt %s",
                    backup_name_of(o).text);
            note_violation(claim, &msg);
        }
    }
    buf_close(&data);
    objstore_close(store);
}

static void record_claim(unsigned slot)
{
    const struct life *life = member_life(slot);
    struct backup_status status;

    if (life == NULL || !claims_ok(life, &status))
        return;
    claims = mem_grow(claims, &claim_cap, claim_count + 1, sizeof(*claims));
    claims[claim_count++] =
        (struct backup_claim){.history = status.history,
                              .index = status.base_index > status.shipped_index
                                           ? status.base_index
                                           : status.shipped_index,
                              .life = life,
                              .made_ns = sim.now_ns,
                              .audited_ns = claims_audited_ns(&status),
                              .is_of_leader = life == member_leader(),
                              .keys = life->node->uploader->settings.keys};
}

static void judge_new_claim(struct backup_claim claim,
                            const struct backup_catalog *actual)
{
    struct errmsg msg;
    bool is_true = holds(&claim, actual, DAMAGE_ANY, &msg);

    if (!is_true)
        judge_false_claim(&claim, actual);
    if (!claim.is_of_leader)
        return;
    restorable_index = is_true ? claim.index : 0;
    if (is_true && backup_keys_differ() && losses_latest_ns() == 0 &&
        deposed_marker_ns <= claim.audited_ns)
        check_keys(&claim, actual);
}

static bool is_late_marker(const struct backup_object *object)
{
    const struct backup_object *late = (const void *)late_bases.data;

    for (size_t i = 0; i < late_bases.len / sizeof(*late); i++)
        if (late[i].history == object->history &&
            late[i].first == object->first)
            return object->kind == BACKUP_VERIFIED;
    return false;
}

static bool is_pruned_behind_late_manifest(uint64_t history,
                                           const struct backup_range *range)
{
    return late_manifest.history == history &&
           late_manifest.first == range->from.index &&
           claims_expired(history, range->to.index);
}

/* Neither retention nor a change of the leader may look like a loss. */
static void check_no_false_damage(const struct backup_catalog *actual)
{
    for (size_t i = 0; i < actual->history_count && losses_latest_ns() == 0;
         i++) {
        const struct backup_history *h = &actual->histories[i];
        struct errmsg msg;

        for (size_t r = 0; r < h->range_count && violation == NULL; r++)
            if (h->ranges[r].gap == BACKUP_GAP_MISSING &&
                !is_late_marker(&h->ranges[r].after_gap) &&
                !is_pruned_behind_late_manifest(h->id, &h->ranges[r]) &&
                backup_describe_gap(&h->ranges[r], &msg) < 0)
                violation = mem_printf("nothing was lost, but %s", msg.text);
    }
}

void claims_note_marker(void)
{
    if (sim.life != member_leader())
        deposed_marker_ns = sim.now_ns;
}

void claims_set_late_verification(const struct backup_object *base,
                                  bool is_late)
{
    if (is_late)
        buf_append(&late_bases, base, sizeof(*base));
    else
        late_bases.len -= sizeof(*base);
}

void claims_note_loss(const char *loss)
{
    if (violation == NULL && losses_latest_ns() == 0)
        violation =
            mem_printf("nothing was lost, but an audit reports: %s", loss);
}

void claims_audit(void)
{
    struct backup_catalog actual = {0};
    size_t first = claim_count;
    struct errmsg msg;
    size_t end;

    if (violation != NULL)
        return;
    /* First, because this task can be preempted during the listing. */
    for (unsigned slot = 0; slot < SIM_SLOTS; slot++)
        record_claim(slot);
    end = claim_count;
    list_location(&actual);
    if (backup_catalog_find_conflict(&unharmed) != NULL)
        violation =
            mem_strdup("the backup has a conflict marker, but no clone");
    for (size_t i = first; i < end; i++)
        judge_new_claim(claims[i], &actual);
    check_no_false_damage(&actual);
    backup_catalog_close(&actual);
    for (const struct backup_claim *c = claims; c < claims + end; c++)
        if (!holds(c, &unharmed, DAMAGE_IGNORED, &msg))
            note_violation(c, &msg);
    if (violation != NULL)
        sim_say("%s", violation);
}

void claims_judge(void)
{
    SIM_RULE(violation == NULL, "%s", violation);
}
