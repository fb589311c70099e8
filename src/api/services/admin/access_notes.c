/* Encodes the refused clients and the deleted restrictions for chorad.Clients/Top. */
#include "access_notes.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#define NOTED_REFUSALS_MAX ((size_t)REFUSAL_REASONS * (REFUSAL_ROWS_MAX + 1))

struct notes_encoder {
    struct arena *arena;
    Chorad__AccessNotes *out;
};

static ProtobufCBinaryData copy_noted_text(struct arena *arena,
                                           struct bytes text)
{
    return (ProtobufCBinaryData){
        text.len, text.len > 0 ? arena_dup(arena, text.data, text.len) : NULL};
}

static void encode_refusal(void *arg, struct client_refusal refusal,
                           uint64_t count, uint64_t age_s)
{
    struct notes_encoder *e = arg;
    Chorad__Refusal *row = arena_alloc(e->arena, sizeof(*row));

    chorad__refusal__init(row);
    row->reason = (Chorad__Refusal__Reason)refusal.reason;
    row->user = copy_noted_text(e->arena, refusal.user);
    row->address = copy_noted_text(e->arena, refusal.address);
    row->count = count;
    row->age_seconds = age_s;
    e->out->refusals[e->out->n_refusals++] = row;
}

Chorad__AccessNotes *access_notes_collect(struct auth *auth,
                                          struct arena *arena)
{
    struct notes_encoder e = {arena, arena_alloc(arena, sizeof(*e.out))};
    struct buf deleted = {0};

    chorad__access_notes__init(e.out);
    e.out->refusals =
        arena_alloc(arena, NOTED_REFUSALS_MAX * sizeof(Chorad__Refusal *));
    auth_visit_refusals(auth, clock_mono_ns() / NS_PER_S, encode_refusal, &e);
    auth_list_deleted_roles(auth, &deleted);
    e.out->deleted_roles =
        copy_noted_text(arena, bytes_of(deleted.data, deleted.len));
    buf_close(&deleted);
    return e.out;
}
