/* Removes and damages objects, and records which leaders must have noticed it. These
 * requests never fail, so the record is exact. */
#include "backup.h"

#include "chorad/base/check.h"
#include "member.h"
#include "node/backup/internal.h"
#include "node/internal.h"

struct loss {
    struct backup_name name;
    bool is_damaged; /* it is listed again, with other contents */
    uint64_t term;   /* the highest that a member had when it was gone */
    const struct life *reader; /* the last member that found the damage */
    uint64_t reader_term;
};

static struct loss *losses;
static size_t loss_count;
static size_t loss_cap;

static struct loss *find_damage(const struct backup_object *object)
{
    for (struct loss *l = losses; l < losses + loss_count; l++)
        if (l->is_damaged &&
            strcmp(l->name.text, backup_name_of(object).text) == 0)
            return l;
    return NULL;
}

/* ---- the faults ---- */

static uint64_t highest_term(void)
{
    uint64_t term = 0;

    for (unsigned slot = 0; slot < SIM_SLOTS; slot++) {
        const struct life *life = member_at(slot)->life;

        if (life != NULL && life->up && life->node->engine.term > term)
            term = life->node->engine.term;
    }
    return term;
}

void losses_remove(struct objstore *store, const struct backup_object *object)
{
    struct loss *loss;

    if (find_damage(object) != NULL)
        return;
    losses = mem_grow(losses, &loss_cap, loss_count + 1, sizeof(*losses));
    loss = &losses[loss_count++];
    *loss = (struct loss){.name = backup_name_of(object), .term = UINT64_MAX};
    sim_say("the backup loses %s", loss->name.text);
    (void)objstore_delete(store, loss->name.text, NULL);
    loss->term = highest_term();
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

        if (sim_chance(300))
            data.len = at;
        data.data[at] ^= (uint8_t)(1U << sim_below(8));
        losses_remove(store, object);
        sim_say("the backup gets a damaged %s", name.text);
        /* A member that repeats its upload may have come first. */
        losses[loss_count - 1].is_damaged =
            objstore_put(store, name.text, bytes_of(data.data, data.len),
                         &msg) == 0;
    }
    buf_close(&data);
}

/* ---- what a member knows ---- */

/* Returns the term in which a leader has listed the location, or 0. */
static uint64_t joined_term(const struct life *life)
{
    const struct engine *engine = &life->node->engine;
    const struct planner *planner = &life->node->uploader->planner;

    return engine->role == RAFT_LEADER && planner->joined &&
                   planner->term == engine->term
               ? engine->term
               : 0;
}

void losses_add_unnoticed(struct backup_catalog *catalog,
                          const struct life *life)
{
    for (const struct loss *l = losses; l < losses + loss_count; l++)
        if (life == NULL || joined_term(life) <= l->term)
            CHECK(backup_catalog_add(catalog, l->name.text, 0, NULL) == 0);
}

void losses_note_read(const struct backup_object *object)
{
    struct loss *damage = find_damage(object);

    if (damage == NULL || !sim.life->up)
        return;
    damage->reader = sim.life;
    damage->reader_term = sim.life->node->uploader->planner.term;
}

bool losses_is_damaged(const struct backup_object *object)
{
    return find_damage(object) != NULL;
}

bool losses_has_read_damage(const struct backup_object *object,
                            const struct life *life)
{
    const struct loss *damage = find_damage(object);

    return damage != NULL && damage->reader == life &&
           damage->reader_term == joined_term(life) &&
           !life->node->uploader->planner.log_running;
}
