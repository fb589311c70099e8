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

#define CANCELED_FILE "recovery.canceled"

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

static char *pending_path(const struct startup *startup)
{
    return mem_printf("%s/member/" RECOVERY_PENDING_FILE,
                      startup->config->data_dir);
}

static int retire_plan(const struct startup *startup, const char *name,
                       struct errmsg *msg)
{
    char *dir = mem_printf("%s/member", startup->config->data_dir);
    char *from = pending_path(startup);
    char *to = mem_printf("%s/%s", dir, name);
    int err = rename(from, to) == 0 ? file_sync_dir(dir, msg)
                                    : err_errno(msg, errno, "rename %s", from);

    free(to);
    free(from);
    free(dir);
    return err;
}

bool startup_recovery_is_pending(const struct startup *startup)
{
    char *path = pending_path(startup);
    bool pending = file_exists(path);

    free(path);
    return pending;
}

int startup_cancel_recovery(const struct startup *startup, struct errmsg *msg)
{
    return retire_plan(startup, CANCELED_FILE, msg);
}

int startup_recover(struct startup *startup, struct wal_contents *log,
                    uint64_t applied, struct errmsg *msg)
{
    char *path = pending_path(startup);
    int err;

    log_warn("carrying out the plan of `chorad recover apply`",
             LOG_STR("path", path));
    err = check_pending_plan(path, log, msg);
    free(path);
    if (err == 0)
        err = startup_force_alone(startup, log, applied, msg);
    return err < 0 ? err : retire_plan(startup, RECOVERY_DONE_FILE, msg);
}
