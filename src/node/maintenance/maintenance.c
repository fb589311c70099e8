/* What of the upkeep is due. */
#include "internal.h"

#define TOKENS_EVERY_NS UINT64_C(1000000000)

void upkeep_open(struct upkeep *upkeep, uint64_t now_ns)
{
    const struct node_config *config = upkeep->config;

    upkeep->compactor =
        compactor_new(config->compact_mode, config->compact_retention, now_ns);
}

void upkeep_close(struct upkeep *upkeep)
{
    compactor_free(upkeep->compactor);
}

/* Simple tokens that nobody has used for long. */
static void expire_tokens(struct upkeep *upkeep, uint64_t now_ns)
{
    if (!auth_enabled(upkeep->domain->auth) ||
        now_ns - upkeep->last_tokens_ns < TOKENS_EVERY_NS)
        return;
    upkeep->last_tokens_ns = now_ns;
    auth_expire_tokens(upkeep->domain->auth, now_ns);
}

void upkeep_check(struct upkeep *upkeep, uint64_t now_ns)
{
    if (upkeep->publish_due)
        upkeep_publish(upkeep);
    expire_tokens(upkeep, now_ns);
    upkeep_check_corruption(upkeep, now_ns);
    upkeep_auto_compact(upkeep, now_ns);
}
