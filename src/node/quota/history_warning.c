/* Warns while history that has never been compacted fills the quota. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/base/log_rate.h"
#include "chorad/base/quota_full.h"
#include "chorad/base/units.h"

#define HISTORY_CHECK_NS NS_PER_S
#define HISTORY_WARNING_NS (3600 * NS_PER_S)

void quota_warn_of_history(struct quota *quota, uint64_t now_ns)
{
    const struct domain *domain = quota->domain;
    struct mvcc_usage usage;

    if (mvcc_compacted(domain->mvcc) > 0 ||
        !log_rate_is_due(&quota->history_check_ns, now_ns, HISTORY_CHECK_NS))
        return;
    usage = mvcc_total_usage(domain->mvcc);
    if (!quota_needs_compaction((double)domain->quota_bytes,
                                (double)store_size(domain->store).in_use,
                                (double)usage.live_bytes,
                                (double)usage.history_bytes))
        return;
    quota->history_check_ns = now_ns + HISTORY_WARNING_NS;
    log_warn(
        "the history has never been compacted, and is filling the database",
        LOG_U64("history-bytes", usage.history_bytes),
        LOG_U64("live-bytes", usage.live_bytes),
        LOG_U64("quota-bytes", domain->quota_bytes),
        LOG_STR("remedy", "set or shorten --auto-compaction-retention on "
                          "every member; `chorad space` shows which "
                          "prefixes have the history"));
}
