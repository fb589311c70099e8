/* Keeps the facts by which members follow a restore (node/other_clusters.h). */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

void standing_note_awaits_peers(struct standing *standing, bool awaits)
{
    standing->awaits_peers = awaits;
    /* A sole voter needs no message for its election, so the verdict cannot stop it. */
    engine_defer_self_election(standing->engine, awaits);
}

int standing_note_idle(struct standing *standing, struct identity_idle idle,
                       struct errmsg *msg)
{
    standing->identity.startup_ms = clock_wall_ns() / NS_PER_MS;
    standing->identity.idle = idle;
    return standing_save_identity(standing, msg);
}

void standing_abandon_restore(struct standing *standing)
{
    standing->identity.restored_ms = IDENTITY_RESTORE_ABANDONED;
    standing->identity_changed = true;
    standing_save_identity_later(standing);
}

void standing_end_restore(struct standing *standing)
{
    standing->identity.restored_ms = 0;
    standing->identity_changed = true;
}
