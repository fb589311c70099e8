/* Implements --auto-compaction-retention: the leader proposes compactions. */
#include "internal.h"

#include "chorad/base/log.h"
#include <stdlib.h>

struct compaction {
    struct internal_request own;
    struct maintenance *maintenance;
};

static void auto_compacted(struct node_request *request)
{
    struct compaction *c =
        container_of(internal_request_done(request), struct compaction, own);
    bool ok = request->err == 0 || request->err == ERR_COMPACTED;

    compactor_done(c->maintenance->compactor, ok);
    if (ok)
        log_info("completed auto compaction");
    else if (request->err != ERR_STOPPED)
        log_warn("auto compaction failed; will retry",
                 LOG_STR("error", err_text(request->err)));
    free(c);
}

void maintenance_auto_compact(struct maintenance *maintenance, uint64_t now_ns)
{
    Etcdserverpb__CompactionRequest req =
        ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    struct compaction *c;

    req.revision = compactor_due(maintenance->compactor, now_ns,
                                 mvcc_revision(maintenance->domain->mvcc));
    /* Followers also call compactor_due, so that they have recorded revisions
     * when they become leader. */
    if (req.revision <= 0 || !engine_is_leader(maintenance->engine))
        return;
    log_info("starting auto compaction", LOG_I64("revision", req.revision));
    c = mem_zalloc(sizeof(*c));
    c->maintenance = maintenance;
    engine_propose_awaited(maintenance->engine, &c->own, REQUEST_COMPACTION,
                           &req.base, auto_compacted);
}
