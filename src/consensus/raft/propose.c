/* Appends proposed entries to the leader's log. */
#include "internal.h"

#include "chorad/base/check.h"
#include "conf_codec.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool increase_uncommitted(struct raft *r,
                                 const struct raft_entry *entries, size_t count)
{
    /* Only payload bytes count, because a leader must always be able to append
     * empty entries. */
    uint64_t size = 0;
    for (size_t i = 0; i < count; i++)
        size += entries[i].len;
    /* A proposal of any size is accepted while `uncommitted_size` is 0. Empty
     * entries are always accepted. */
    uint64_t max = r->config.max_uncommitted_size;
    if (r->uncommitted_size > 0 && size > 0 && max > 0 &&
        r->uncommitted_size + size > max)
        return false;
    r->uncommitted_size += size;
    return true;
}

void core_reduce_uncommitted(struct raft *r, uint64_t size)
{
    r->uncommitted_size -=
        size < r->uncommitted_size ? size : r->uncommitted_size;
}

bool core_append(struct raft *r, struct raft_entry *entries, size_t count)
{
    uint64_t last = rlog_last(&r->log);
    if (!increase_uncommitted(r, entries, count)) {
        WARN(r,
             "%" PRIx64 " appending new entries to log would exceed "
             "uncommitted entry size limit; dropping proposal",
             r->id);
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        entries[i].term = r->term;
        entries[i].index = last + 1 + i;
    }
    rlog_append(&r->log, entries, count);
    /* The leader acknowledges the entries to itself, so that its copy counts
     * toward the quorum once it is on disk. */
    core_send(r, (struct raft_message){.type = RAFT_MSG_APP_RESP,
                                       .to = r->id,
                                       .index = last + count});
    return true;
}

/* Returns the reason why the configuration change is not allowed now, or NULL
 * if it is. */
static const char *why_not_now(const struct raft *r,
                               const struct raft_conf_change *cc, char *buf,
                               size_t size)
{
    bool joint = tracker_is_joint(&r->trk);
    bool leaves = cc->change_count == 0;
    /* Only one change may be pending. Two concurrent changes could produce
     * majorities that have no member in common (dissertation, 4.1). */
    if (r->pending_conf_index > r->log.applied) {
        snprintf(buf, size,
                 "possible unapplied conf change at index %" PRIu64
                 " (applied to %" PRIu64 ")",
                 r->pending_conf_index, r->log.applied);
        return buf;
    }
    if (joint && !leaves)
        return "must transition out of joint config first";
    if (!joint && leaves)
        return "not in joint state; refusing empty conf change";
    return NULL;
}

static void log_refused(struct raft *r, const struct raft_conf_change *cc,
                        const char *why)
{
    if (!logger_enabled(&r->logger, RAFT_LOG_INFO))
        return;
    struct buf change = {0};
    struct buf conf = {0};
    INFO(r, "%" PRIx64 " ignoring conf change %s at config %s: %s", r->id,
         conf_change_text(cc, &change), conf_text(&r->trk.conf, &conf), why);
    buf_close(&change);
    buf_close(&conf);
}

/* Records a proposed configuration change as pending, or replaces it with an
 * empty entry if it is not allowed now. Returns false if it does not decode. */
static bool review_conf_change(struct raft *r, struct raft_entry *entry,
                               uint64_t index)
{
    struct raft_conf_change cc;
    if (raft_conf_change_decode(&cc, entry->type, entry->data, entry->len) < 0)
        return false;
    char buf[128];
    const char *why = why_not_now(r, &cc, buf, sizeof(buf));
    if (why == NULL || r->config.disable_conf_change_validation) {
        r->pending_conf_index = index;
        return true;
    }
    log_refused(r, &cc, why);
    /* The change becomes an empty normal entry at the same index. `owner` is
     * kept, because the entry still holds that reference. */
    entry->type = RAFT_ENTRY_NORMAL;
    entry->data = NULL;
    entry->len = 0;
    return true;
}

/* Returns true if new entries should be held back. While those of an earlier
 * update are neither on the leader's disk nor committed, the followers are busy
 * with them too. New entries then wait and are sent together, which saves
 * messages and syncs on every member. The leader's sync or a follower's response
 * releases them, whichever comes first, so neither a slow disk nor a slow link
 * alone delays them. Entries of the same update do not hold each other back:
 * a follower would sync twice where the leader syncs once. */
static bool holds_appends(const struct raft *r)
{
    uint64_t earlier = r->log.in_progress - 1;

    return !r->config.eager_messages && r->log.committed < earlier &&
           tracker_find(&r->trk, r->id)->match < earlier;
}

int core_propose(struct raft *r, struct raft_entry *entries, size_t count)
{
    CHECK(count > 0);
    if (tracker_find(&r->trk, r->id) == NULL)
        return ERR_AGAIN; /* this leader was removed from the configuration */
    if (r->lead_transferee != RAFT_NONE) {
        DEBUG(r,
              "%" PRIx64 " [term %" PRIu64 "] transfer leadership to %" PRIx64
              " is in progress; dropping proposal",
              r->id, r->term, r->lead_transferee);
        return ERR_AGAIN;
    }
    uint64_t last = rlog_last(&r->log);
    for (size_t i = 0; i < count; i++)
        if (entries[i].type != RAFT_ENTRY_NORMAL &&
            !review_conf_change(r, &entries[i], last + 1 + i))
            return ERR_INVALID;
    if (!core_append(r, entries, count))
        return ERR_AGAIN;
    if (!holds_appends(r))
        core_bcast_append(r);
    return 0;
}

bool raft_is_reconfiguring(const struct raft *r)
{
    return r->role == RAFT_LEADER && r->pending_conf_index > r->log.applied;
}
