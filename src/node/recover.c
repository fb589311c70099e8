/* Carries out, at startup, the plan that `chorad recover apply` left in the data
 * directory (chorad/recovery.h).
 *
 *   1. Commit the WAL's entries, and append the removals of the other members.
 *   2. If the plan has a new revision:
 *      a. Apply all entries, because they refer to the old revisions.
 *      b. Append a snapshot record. The new revision is in no entry, so no member may
 *         build its store from the earlier ones; new members get a snapshot.
 *      c. Write the new revision to the store. It is absolute, so it acts only once.
 *   3. Rename the plan.
 *   4. After step 2, restart, so that the index is built from the changed store.
 *
 * Each step is durable before the next begins, and can be repeated. Raft starts only
 * after step 3, so no client or other member sees a state in between. */
#include "internal.h"
#include "recover_bump.h"

#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/recovery.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* An interrupted attempt has appended only membership changes and, once the member was
 * alone, a snapshot record. Anything else means that the member has run since, under a
 * release that ignores the plan. */
static bool plan_fits_log(const struct recovery_plan *plan,
                          const struct wal_contents *log,
                          const struct raft_conf_state *conf)
{
    const struct recovery_report *chosen = &plan->reports[plan->chosen];
    uint64_t first = log->snapshot.index;

    if (chosen->member_id != log->metadata.node_id ||
        chosen->cluster_id != log->metadata.cluster_id)
        return false;
    if (chosen->last_index < first)
        return plan->new_revision != 0 && log->entry_count == 0 &&
               conf->voters.count + conf->learners.count == 1;
    for (size_t i = chosen->last_index - first; i < log->entry_count; i++)
        if (log->entries[i].type == RAFT_ENTRY_NORMAL)
            return false;
    return chosen->last_index - first <= log->entry_count;
}

static int check_pending_plan(const struct node *node, const char *path,
                              const struct wal_contents *log,
                              int64_t *new_revision, struct errmsg *msg)
{
    struct recovery_plan *plan = mem_zalloc(sizeof(*plan));
    struct buf text = {0};
    int err = file_read(path, RECOVERY_FILE_MAX, &text, msg);

    if (err == 0)
        err = recovery_parse_plan(bytes_of(text.data, text.len), plan, msg);
    if (err == 0 && !plan_fits_log(plan, log, &node->engine.conf))
        err = err_set(msg, ERR_INVALID,
                      "the WAL has changed since the plan was applied");
    *new_revision = (int64_t)plan->new_revision;
    buf_close(&text);
    free(plan);
    /* Not ERR_CORRUPT: the member's own data is sound and needs no repair. */
    return err < 0 ? err_wrap(msg, ERR_INVALID,
                              "cannot carry out the recovery; delete %s, and "
                              "run `chorad recover apply` again if the cluster "
                              "still has no quorum",
                              path)
                   : 0;
}

static int retire_plan(const char *dir, const char *path, struct errmsg *msg)
{
    char *done = mem_printf("%s/" RECOVERY_DONE_FILE, dir);
    int err = rename(path, done) == 0
                  ? file_sync_dir(dir, msg)
                  : err_errno(msg, errno, "rename %s", path);

    free(done);
    return err;
}

static int carry_out_plan(struct node *node, struct wal_contents *log,
                          uint64_t applied, struct errmsg *msg)
{
    int err = node_force_alone(node, log, applied, msg);

    if (err < 0)
        return err;
    node->recovered = true;
    /* No member is left that relies on what this one acknowledged. */
    node->members.identity.wal_lost = false;
    identity_stop_waiting(&node->members.identity);
    return members_begin_history(&node->members, log->hard_state.term + 1, msg);
}

int node_recover(struct node *node, struct wal_contents *log, uint64_t applied,
                 struct errmsg *msg)
{
    char *dir = mem_printf("%s/member", node->config.data_dir);
    char *path = mem_printf("%s/" RECOVERY_PENDING_FILE, dir);
    int64_t new_revision = 0;
    int err = 0;

    if (file_exists(path)) {
        log_warn("carrying out the plan of `chorad recover apply`",
                 LOG_STR("path", path));
        err = check_pending_plan(node, path, log, &new_revision, msg);
        if (err == 0)
            err = carry_out_plan(node, log, applied, msg);
        if (err == 0 && new_revision != 0)
            err = node_bump_revision(node, log, applied, new_revision, msg);
        if (err == 0)
            err = retire_plan(dir, path, msg);
    }
    free(path);
    free(dir);
    if (err < 0)
        return err;
    if (new_revision != 0) {
        node->config.restart(node->config.arg);
        return err_set(msg, ERR_AGAIN, "restarting at the new revision");
    }
    members_note_removals(&node->members, log, applied);
    return 0;
}
