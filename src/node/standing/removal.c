/* Excludes this member when it learns of its removal, and then stops it. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"

/* A removed member stops no sooner than this after it learns of its removal
 * (source: etcd). A restart for a rejoin does not wait. */
#define REMOVED_DELAY_NS NS_PER_S

void standing_note_removed(struct standing *standing, bool verified)
{
    bool was_removed = standing->removal != OWN_REMOVAL_NONE;

    if (standing->removal != OWN_REMOVAL_VERIFIED)
        standing->removal =
            verified ? OWN_REMOVAL_VERIFIED : OWN_REMOVAL_REPORTED;
    if (was_removed)
        return;
    standing->removed_stop_ns = clock_mono_ns() + REMOVED_DELAY_NS;
    standing_enforce(standing);
    log_warn("this member has been permanently removed from the cluster; it "
             "cannot join that cluster again with its data directory",
             LOG_HEX("local-member-id", standing->domain->member_id),
             LOG_STR("data-dir", standing->config->data_dir));
}

void standing_stop_when_due(struct standing *standing, uint64_t now_ns)
{
    CHECK(standing->removal != OWN_REMOVAL_NONE);
    if (standing->removed_stop_ns == 0 || now_ns < standing->removed_stop_ns)
        return;
    standing->removed_stop_ns = 0;
    if (standing->config->removed != NULL)
        standing->config->removed(standing->config->arg);
}
