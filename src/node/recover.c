/* Carries out, at startup, the plan that `chorad recover apply` left in the data
 * directory (chorad/recovery.h). The plan is renamed before Raft starts, so a crash
 * can repeat the recovery only while no other member can have joined. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/recovery.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* An interrupted attempt has appended only membership changes. Anything else means
 * that the member has run since, under a release that ignores the plan. */
static bool plan_fits_log(const struct recovery_report *chosen,
                          const struct wal_contents *log)
{
    uint64_t first = log->snapshot.index;

    if (chosen->member_id != log->metadata.node_id ||
        chosen->cluster_id != log->metadata.cluster_id ||
        chosen->last_index < first ||
        chosen->last_index - first > log->entry_count)
        return false;
    for (size_t i = chosen->last_index - first; i < log->entry_count; i++)
        if (log->entries[i].type == RAFT_ENTRY_NORMAL)
            return false;
    return true;
}

static int check_pending_plan(const char *path, const struct wal_contents *log,
                              struct errmsg *msg)
{
    struct recovery_plan *plan = mem_zalloc(sizeof(*plan));
    struct buf text = {0};
    int err = file_read(path, RECOVERY_FILE_MAX, &text, msg);

    if (err == 0)
        err = recovery_parse_plan(bytes_of(text.data, text.len), plan, msg);
    if (err == 0 && !plan_fits_log(&plan->reports[plan->chosen], log))
        err = err_set(msg, ERR_INVALID,
                      "the WAL has changed since the plan was applied");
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
    int err = 0;

    if (file_exists(path)) {
        log_warn("carrying out the plan of `chorad recover apply`",
                 LOG_STR("path", path));
        err = check_pending_plan(path, log, msg);
        if (err == 0)
            err = carry_out_plan(node, log, applied, msg);
        if (err == 0)
            err = retire_plan(dir, path, msg);
    }
    if (err == 0)
        members_note_removals(&node->members, log, applied);
    free(path);
    free(dir);
    return err;
}
