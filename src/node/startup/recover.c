/* Carries out, at startup, the plan that `chorad recover apply` left in the data
 * directory (chorad/recovery.h).
 *
 *   1. Commit the WAL's entries, and append the removals of the other members.
 *   2. If the plan has a new revision:
 *      a. If there was no removal, append an empty entry, so that every store from before
 *         the recovery ends before the record of step b. Apply all entries, because they
 *         refer to the old revisions.
 *      b. Append a snapshot record. The new revision is in no entry, so no member may
 *         build its store from the earlier ones; new members get a snapshot.
 *      c. Write the new revision to the store. It is absolute, so it acts only once.
 *   3. Begin a new history, and rename the plan.
 *   4. After step 2, restart, so that the index is built from the changed store.
 *
 * Each step is durable before the next begins, and can be repeated. Raft starts only
 * after step 3, so no client or other member sees a state in between. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/data_dir.h"
#include "chorad/recovery.h"

#include <stdlib.h>
#include <sys/param.h>

static int plan_is_outdated(struct errmsg *msg)
{
    return err_set(msg, ERR_INVALID,
                   "the WAL has changed since the plan was applied");
}

static int refuse_request(void *arg, const struct raft_entry *entry,
                          struct errmsg *msg)
{
    const uint64_t *term = arg;

    /* A leader's empty entry has a later term. */
    return entry->type != RAFT_ENTRY_NORMAL ||
                   (entry->len == 0 && entry->term == *term)
               ? 0
               : plan_is_outdated(msg);
}

/* An interrupted attempt has appended only membership changes and, once the member was
 * alone, an empty entry and a snapshot record. Anything else means that the member has run since, under a
 * release that ignores the plan. */
static int check_plan_fits_log(const struct recovery_plan *plan,
                               const struct wal_contents *log,
                               const struct raft_conf_state *conf,
                               struct errmsg *msg)
{
    const struct recovery_report *chosen = &plan->reports[plan->chosen];
    uint64_t term = MAX(chosen->term, chosen->last_term);
    struct wal_visit visit = {
        .after = chosen->last_index, .entry = refuse_request, .arg = &term};

    if (chosen->member_id != log->metadata.node_id ||
        chosen->cluster_id != log->metadata.cluster_id ||
        chosen->last_index > wal_contents_last(log))
        return plan_is_outdated(msg);
    if (chosen->last_index >= log->snapshot.index)
        return wal_contents_visit(log, &visit, msg);
    return plan->new_revision != 0 && log->entry_count == 0 &&
                   conf->voters.count + conf->learners.count == 1
               ? 0
               : plan_is_outdated(msg);
}

static struct data_path pending_path(const struct startup *startup)
{
    return data_path(startup->config->data_dir, DATA_RECOVERY_PENDING);
}

/* The caller frees *plan, also after an error. */
static int read_plan(const char *path, struct recovery_plan **plan,
                     struct errmsg *msg)
{
    struct buf text = {0};
    int err = file_read(path, RECOVERY_FILE_MAX, &text, msg);

    *plan = mem_zalloc(sizeof(**plan));
    if (err == 0)
        err = recovery_parse_plan(bytes_of(text.data, text.len), *plan, msg);
    buf_close(&text);
    return err;
}

int startup_find_recovery(const struct startup *startup, bool *is_pending,
                          struct errmsg *msg)
{
    return file_check_exists(pending_path(startup).text, is_pending, msg);
}

/* Returns whether an interrupted attempt may have appended its removals. `plan`
 * is NULL if the file is damaged. */
static bool plan_has_begun(const struct recovery_plan *plan,
                           const struct wal_contents *log)
{
    const struct recovery_report *chosen;

    if (log->entry_count > 0 &&
        log->entries[log->entry_count - 1].type == RAFT_ENTRY_NORMAL)
        return false;
    if (plan == NULL)
        return true;
    chosen = &plan->reports[plan->chosen];
    return chosen->member_id == log->metadata.node_id &&
           wal_contents_last(log) > chosen->last_index;
}

int boot_refuse_recovery(const struct boot *boot, const char *reason,
                         struct errmsg *msg)
{
    const struct startup *startup = boot->startup;
    struct data_path path = pending_path(startup);
    struct recovery_plan *plan;
    bool is_read = read_plan(path.text, &plan, msg) == 0;
    bool has_begun = startup_is(&boot->facts, WAL_SOUND) &&
                     plan_has_begun(is_read ? plan : NULL, &boot->log);
    /* An attempt, or an earlier refusal, may have marked the WAL as lost. */
    const char *warning =
        has_begun || startup_is(&boot->facts, WAL_BEHIND)
            ? ". An interrupted attempt may have changed this member's "
              "data; without the plan, it must rejoin or be replaced"
            : "";
    int err = 0;

    if (has_begun)
        err = standing_mark_wal_lost(startup->config,
                                     boot->log.metadata.node_id, msg);
    free(plan);
    return err < 0 ? err
                   : err_set(msg, ERR_INVALID,
                             "cannot carry out the recovery in %s: %s%s",
                             path.text, reason, warning);
}

int startup_recover(struct startup *startup, struct wal_contents *log,
                    uint64_t applied, struct errmsg *msg)
{
    struct data_path path = pending_path(startup);
    struct recovery_plan *plan;
    int err = read_plan(path.text, &plan, msg);
    int64_t new_revision = (int64_t)plan->new_revision;
    uint64_t inspected = err == 0 ? plan->reports[plan->chosen].last_index : 0;

    log_warn("carrying out the plan of `chorad recover apply`",
             LOG_STR("path", path.text));
    if (err == 0)
        err = check_plan_fits_log(plan, log, engine_conf(startup->engine), msg);
    if (err < 0)
        err_wrap(msg, err,
                 "cannot carry out the recovery; delete %s, and run `chorad "
                 "recover apply` again if the cluster still has no quorum",
                 path.text);
    free(plan);
    if (err == 0)
        err = startup_force_alone(startup, log, applied, msg);
    if (err == 0 && new_revision != 0 && wal_contents_last(log) == inspected)
        err = startup_append_empty(startup, log, msg);
    if (err == 0 && new_revision != 0)
        err = startup_bump_revision(startup, log, applied, new_revision, msg);
    if (err == 0)
        err = standing_end_forcing(startup->standing, false,
                                   log->hard_state.term + 1, msg);
    if (err == 0)
        err = file_rename_durably(
            path.text,
            data_path(startup->config->data_dir, DATA_RECOVERY_DONE).text, msg);
    if (err < 0 || new_revision == 0)
        return err;
    startup->config->restart(startup->config->arg, false);
    return err_set(msg, ERR_AGAIN, "restarting at the new revision");
}
