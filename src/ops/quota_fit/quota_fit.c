/* Decides whether a new store fits the quota, and names the quota that it needs. */
#include "chorad/quota_fit.h"

#include "chorad/base/log.h"
#include "chorad/base/size.h"
#include <inttypes.h>
#include <stdlib.h>

#define QUOTA_STEP_BYTES (UINT64_C(1) << 20)

bool quota_fit_holds(const struct quota_fit *fit)
{
    uint64_t quota = fit->quota_bytes;
    uint64_t margin = 0;

    if (quota == 0)
        return true;
    if (fit->from_chorad)
        return fit->store_bytes < quota + quota / 10;
    if (fit->etcd_bytes < quota)
        margin = (quota - fit->etcd_bytes) / 2;
    if (margin > quota / 10)
        margin = quota / 10;
    return fit->store_bytes < quota - margin;
}

uint64_t quota_fit_needed(uint64_t store_bytes)
{
    return ((store_bytes + store_bytes / 4) / QUOTA_STEP_BYTES + 1) *
           QUOTA_STEP_BYTES;
}

int quota_fit_check(const struct quota_fit *fit, struct errmsg *msg)
{
    uint64_t needed = quota_fit_needed(fit->store_bytes);
    char *size;
    char *quota;

    if (quota_fit_holds(fit))
        return 0;
    if (fit->has_alarm || fit->in_quorum) {
        log_warn("the quota is too small for the data; continuing",
                 LOG_STR("reason", fit->has_alarm
                                       ? "the NOSPACE alarm is already active"
                                       : "the quorum needs this member"),
                 LOG_U64("size-bytes", fit->store_bytes),
                 LOG_U64("needed-quota-bytes", needed));
        return 0;
    }
    size = size_text(fit->store_bytes);
    quota = size_text(fit->quota_bytes);
    (void)err_set(msg, ERR_NO_SPACE,
                  "the data takes %s in chorad's store, which is too much for "
                  "the quota of %s and could stop the cluster's writes: start "
                  "with --quota-backend-bytes=%" PRIu64
                  " or more. First restart any other chorad member that has a "
                  "smaller quota with that one",
                  size, quota, needed);
    free(size);
    free(quota);
    return ERR_NO_SPACE;
}
