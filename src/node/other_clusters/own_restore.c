/* Ends the time in which a restored member asks its peers to join it. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/base/log_rate.h"

/* If the restore stayed in force, a member that loses its data later would join it. The two
 * would then serve the restored data in place of the newer writes. */
void others_abandon_restore(struct other_clusters *others, const char *url)
{
    struct standing *standing = others->members->standing;

    if (standing_identity(standing)->restored_ms <=
            IDENTITY_RESTORE_ABANDONED ||
        others->had_leader)
        return;
    log_error(
        "this restore was abandoned, because another member has written its "
        "WAL since",
        LOG_STR("peer-url", url),
        LOG_STR("remedy",
                "to discard the writes of the other members, stop all "
                "members, restore again, and start all members together. "
                "To keep them, stop this member, move its "
                "data away and start it, so that it rejoins. If that peer has "
                "logged that its WAL is from the future, move the peer's data "
                "away before you restore again"));
    standing_abandon_restore(standing);
}

void others_check_own_restore(struct other_clusters *others, uint64_t now_ns)
{
    const struct members *members = others->members;
    size_t n;
    const struct cluster_member *listed =
        cluster_members(members->domain->cluster, &n);
    uint64_t restored_ms = standing_identity(members->standing)->restored_ms;
    bool is_abandoned = restored_ms == IDENTITY_RESTORE_ABANDONED;
    size_t started = 0;

    metric_set(others->restore_abandoned, is_abandoned);
    /* A recovery, or a quorum of the others, has continued with this data after all. */
    if (is_abandoned && others->had_leader)
        standing_end_restore(members->standing);
    if (n == 0 || restored_ms == 0 || is_abandoned)
        return;
    for (size_t i = 0; i < n; i++)
        started += listed[i].client_urls[0] != NULL;
    if (started == n)
        standing_end_restore(members->standing);
    else if (log_rate_is_due(&others->restore_log_ns, now_ns, NS_PER_MIN))
        log_info("waiting for the other members to join the restored cluster",
                 LOG_U64("started-members", started), LOG_U64("members", n));
}
