/* Runs the quota's periodic checks, and frees its state. */
#include "internal.h"

#include <stdlib.h>

void quota_tick(struct quota *quota, bool is_published, uint64_t now_ns)
{
    quota_start_due_round(quota, now_ns);
    quota_count_wait(quota);
    if (!is_published)
        return;
    quota_warn_beside_etcd(quota, now_ns);
    quota_warn_of_history(quota, now_ns);
}

void quota_close(struct quota *quota)
{
    free(quota->check);
}
