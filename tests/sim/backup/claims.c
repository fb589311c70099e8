/* Checks the backup status. A member whose status is `ok` claims that the later of its
 * shipped index and its base can be restored. That must be true at once, and stay true
 * until retention allows pruning it or a fault removes an object. */
#include "backup.h"

#include "chorad/base/check.h"
#include "known.h"
#include "member.h"
#include "node/internal.h"

KNOWN_FAULT(loss_unnoticed, "backup-loss-unnoticed",
            "the status stays ok although the location has lost an object that "
            "a restore needs (issue 42, fault 1)");

struct backup_claim {
    uint64_t history;
    uint64_t index;
    unsigned slot;
    uint64_t made_ns;
};

static struct backup_claim *claims;
static size_t claim_count;
static size_t claim_cap;

static struct buf losses; /* of struct backup_name */
/* The latest listing, together with the lost objects. */
static struct backup_catalog unharmed;
static uint64_t cutoff_ms; /* the latest that any pruning can have used */
static char *violation;    /* the first one */

bool claims_ok(const struct life *life, struct backup_status *status)
{
    const struct members *members = &life->node->members;

    *status = members->backup_status(members->backup_arg);
    return strcmp(status->state, "ok") == 0;
}

void claims_note_loss(const struct backup_object *object)
{
    struct backup_name name = backup_name_of(object);

    buf_append(&losses, &name, sizeof(name));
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

static void list_location(struct backup_catalog *actual)
{
    const struct backup_name *lost = (const void *)losses.data;
    struct objstore *store = location_open();
    struct errmsg msg;

    backup_catalog_close(&unharmed);
    SIM_RULE(objstore_list(store, "", "", add_to_catalogs, actual, &msg) == 0,
             "cannot list the backup location: %s", msg.text);
    objstore_close(store);
    for (size_t i = 0; i < losses.len / sizeof(*lost); i++)
        CHECK(backup_catalog_add(&unharmed, lost[i].text, 0, NULL) == 0);
    backup_catalog_finish(actual);
    backup_catalog_finish(&unharmed);
    if (backup_config.retention_ns > 0)
        cutoff_ms = timeline_latest_ms() - backup_config.retention_ns / SIM_MS;
}

/* ---- claims ---- */

static bool holds(const struct backup_claim *claim,
                  const struct backup_catalog *catalog, struct errmsg *msg)
{
    const struct backup_history *history =
        backup_catalog_find(catalog, claim->history);
    const struct backup_target target = {BACKUP_TO_INDEX, claim->index};
    const struct backup_chain *chain;

    if (claims_expired(claim->history, claim->index))
        return true;
    if (history == NULL)
        return err_set(msg, ERR_NOTFOUND, "the history has no objects") == 0;
    return backup_plan(history, target, &chain, msg) == 0;
}

static void record_claim(unsigned slot, const struct backup_catalog *actual)
{
    const struct life *life = member_life(slot);
    struct backup_status status;
    struct backup_claim claim;
    struct errmsg msg;

    if (life == NULL || !claims_ok(life, &status))
        return;
    claim = (struct backup_claim){status.history, status.shipped_index, slot,
                                  sim.now_ns};
    if (status.base_index > claim.index)
        claim.index = status.base_index;
    if (!holds(&claim, actual, &msg) && holds(&claim, &unharmed, &msg))
        known_seen(&loss_unnoticed);
    claims = mem_grow(claims, &claim_cap, claim_count + 1, sizeof(claim));
    claims[claim_count++] = claim;
}

/* Returns an allocated description, or NULL. */
static char *find_violation(void)
{
    struct errmsg msg;

    if (backup_catalog_find_conflict(&unharmed) != NULL)
        return mem_strdup("the backup has a conflict marker, but no clone");
    for (const struct backup_claim *c = claims; c < claims + claim_count; c++)
        if (!holds(c, &unharmed, &msg))
            return mem_printf("%u reported the backup ok up to index %" PRIu64
                              ", but %" PRIu64 " ms later: %s",
                              c->slot, c->index,
                              (sim.now_ns - c->made_ns) / SIM_MS, msg.text);
    return NULL;
}

void claims_audit(void)
{
    struct backup_catalog actual = {0};

    if (violation != NULL)
        return;
    list_location(&actual);
    for (unsigned slot = 0; slot < SIM_SLOTS; slot++)
        record_claim(slot, &actual);
    backup_catalog_close(&actual);
    violation = find_violation();
    if (violation != NULL)
        sim_say("%s", violation);
}

void claims_judge(void)
{
    SIM_RULE(violation == NULL, "%s", violation);
}
