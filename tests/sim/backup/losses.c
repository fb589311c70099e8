/* Removes and damages objects, and records from when an audit must notice it. These
 * requests never fail, so the record is exact. */
#include "backup.h"

#include "chorad/base/check.h"

struct loss {
    struct backup_name name;
    uint64_t gone_ns;
    bool is_damaged; /* it is listed again, with other contents */
    /* An audit that starts after this time must notice the damage. */
    uint64_t evident_ns;
};

static struct loss *losses;
static size_t loss_count;
static size_t loss_cap;
static uint64_t latest_ns;

static struct loss *find_damage(const struct backup_object *object)
{
    for (struct loss *l = losses; l < losses + loss_count; l++)
        if (l->is_damaged &&
            strcmp(l->name.text, backup_name_of(object).text) == 0)
            return l;
    return NULL;
}

/* ---- the faults ---- */

void losses_remove(struct objstore *store, const struct backup_object *object)
{
    struct loss *loss;

    if (find_damage(object) != NULL)
        return;
    losses = mem_grow(losses, &loss_cap, loss_count + 1, sizeof(*losses));
    loss = &losses[loss_count++];
    *loss = (struct loss){.name = backup_name_of(object),
                          .gone_ns = UINT64_MAX,
                          .evident_ns = UINT64_MAX};
    latest_ns = sim.now_ns;
    sim_say("the backup loses %s", loss->name.text);
    (void)objstore_delete(store, loss->name.text, NULL);
    loss->gone_ns = latest_ns = sim.now_ns;
}

/* Prefers the first bytes, which hold an envelope's version. */
void losses_damage(struct objstore *store, const struct backup_object *object)
{
    struct backup_name name = backup_name_of(object);
    struct buf data = {0};
    struct errmsg msg;

    if (find_damage(object) == NULL &&
        objstore_get(store, name.text, SIZE_MAX, &data, &msg) == 0) {
        size_t at = sim_below(data.len) % (sim_chance(300) ? 32 : SIZE_MAX);
        bool truncates = sim_chance(300);

        if (truncates)
            data.len = at;
        data.data[at] ^= (uint8_t)(1U << sim_below(8));
        losses_remove(store, object);
        sim_say("the backup gets a damaged %s", name.text);
        /* A member that repeats its upload may have come first. */
        losses[loss_count - 1].is_damaged =
            objstore_put(store, name.text, bytes_of(data.data, data.len),
                         &msg) == 0;
        /* An audit reads the manifest, which has the base's size. */
        if (object->kind == BACKUP_MANIFEST ||
            (object->kind == BACKUP_BASE && truncates) ||
            (object->kind == BACKUP_SEGMENT && data.len < BACKUP_SEGMENT_MIN))
            losses_note_evident(object);
    }
    buf_close(&data);
}

/* ---- what an audit must notice ---- */

uint64_t losses_latest_ns(void)
{
    return latest_ns;
}

void losses_add_since(struct backup_catalog *catalog, uint64_t since_ns)
{
    for (const struct loss *l = losses; l < losses + loss_count; l++)
        if (l->gone_ns >= since_ns)
            CHECK(backup_catalog_add(catalog, l->name.text, 0, NULL) == 0);
}

void losses_note_evident(const struct backup_object *object)
{
    struct loss *damage = find_damage(object);

    if (damage != NULL && damage->evident_ns == UINT64_MAX)
        damage->evident_ns = latest_ns = sim.now_ns;
}

bool losses_is_damaged(const struct backup_object *object)
{
    return find_damage(object) != NULL;
}

bool losses_is_evident(const struct backup_object *object, uint64_t audited_ns)
{
    const struct loss *damage = find_damage(object);

    return damage != NULL && damage->evident_ns < audited_ns;
}
