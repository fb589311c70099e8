/* Implements "chorad recover inspect", which describes a stopped member's data. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/cluster.h"

#include <unistd.h>

/* Returns the report's member with this ID, and adds it as a learner if it is
 * new. Returns NULL if the list is full. */
static struct recovery_member *report_member(struct check *c,
                                             struct recovery_report *report,
                                             uint64_t id)
{
    size_t i = 0;

    while (i < report->member_count && report->members[i].id != id)
        i++;
    if (i == RECOVERY_MEMBERS_MAX) {
        check_found(c, "the cluster has more than %d members",
                    RECOVERY_MEMBERS_MAX);
        return NULL;
    }
    if (i == report->member_count)
        report->members[report->member_count++] =
            (struct recovery_member){.id = id, .role = RECOVERY_LEARNER};
    return &report->members[i];
}

static void inspect_stored_members(struct check *c,
                                   struct recovery_report *report)
{
    struct errmsg msg = {""};
    const struct cluster_member *stored;
    struct cluster *cluster;
    size_t n;

    if (cluster_open(c->place.store, &cluster, &msg) < 0) {
        check_found(c, "%s", msg.text);
        return;
    }
    stored = cluster_members(cluster, &n);
    for (size_t i = 0; i < n; i++) {
        struct recovery_member *member = report_member(c, report, stored[i].id);

        if (member == NULL)
            break;
        member->role = stored[i].is_learner ? RECOVERY_LEARNER : RECOVERY_VOTER;
        recovery_set_text(member->name, sizeof(member->name), stored[i].name);
    }
    cluster_close(cluster);
}

/* Records a membership change that the store has not applied. The change may or
 * may not be committed, so a member that would gain or lose its vote is marked
 * as changing. */
static void inspect_conf_change(struct check *c, struct recovery_report *report,
                                const struct raft_entry *entry)
{
    struct recovery_member *member;
    struct raft_conf_change cc;

    if (raft_conf_change_decode(&cc, entry->type, entry->data, entry->len) <
            0 ||
        cc.change_count != 1 || cc.changes[0].type == RAFT_CONF_UPDATE_NODE)
        return;
    member = report_member(c, report, cc.changes[0].node_id);
    if (member == NULL)
        return;
    if (cc.changes[0].type == RAFT_CONF_ADD_NODE &&
        member->role == RECOVERY_LEARNER)
        /* Entries of term 1 add the founding members, whose votes are
         * certain. */
        member->role = entry->term == 1 ? RECOVERY_VOTER : RECOVERY_CHANGING;
    if (cc.changes[0].type != RAFT_CONF_REMOVE_NODE)
        return;
    if (member->role == RECOVERY_VOTER)
        member->role = RECOVERY_CHANGING;
    if (member->id == report->member_id)
        check_found(c, "the WAL contains this member's removal from the "
                       "cluster; if that was never committed, "
                       "--force-new-cluster can discard it");
}

struct log_inspection {
    struct check *check;
    struct recovery_report *report;
};

static int visit_conf_change(void *arg, const struct raft_entry *entry,
                             struct errmsg *msg)
{
    const struct log_inspection *inspection = arg;

    (void)msg;
    inspect_conf_change(inspection->check, inspection->report, entry);
    return 0;
}

static void inspect_log(struct check *c, struct recovery_report *report)
{
    struct log_inspection inspection = {c, report};
    struct wal_visit visit = {.after = c->applied,
                              .only_changes = true,
                              .entry = visit_conf_change,
                              .arg = &inspection};
    struct errmsg msg = {""};
    struct wal_contents log;

    if (wal_read(c->place.wal_dir, &(struct wal_options){.tail_only = true},
                 &log, &msg) < 0) {
        check_found(c, "%s", msg.text);
        return;
    }
    report->cluster_id = log.metadata.cluster_id;
    report->member_id = log.metadata.node_id;
    report->term = log.hard_state.term;
    report->last_index = wal_contents_last(&log);
    report->last_term = wal_contents_term(&log, report->last_index);
    /* The commit index is synced lazily, so the store's applied index may be
     * higher. */
    report->commit =
        log.hard_state.commit > c->applied ? log.hard_state.commit : c->applied;
    if (wal_contents_visit(&log, &visit, &msg) < 0)
        check_found(c, "%s", msg.text);
    wal_contents_close(&log);
}

/* A missing identity file is not damage, because chorad 0.1 wrote none. */
static void inspect_identity(struct check *c, struct recovery_report *report)
{
    struct errmsg msg = {""};
    struct data_path dir;
    int err = identity_locate(c->place.data_dir, c->place.wal_dir,
                              report->member_id, &dir, &msg);

    if (err == 0)
        err = identity_read_file(dir.text, report->member_id, &report->identity,
                                 &msg);
    if (err < 0 && err != ERR_NOTFOUND)
        check_found(c, "%s", msg.text);
    /* Its revision is higher than that of the others, so it would seem the best choice. */
    if (report->identity.restored_ms == IDENTITY_RESTORE_ABANDONED)
        check_found(c, "its restore was abandoned, because another member has "
                       "newer writes; recover one of the others, or restore "
                       "again to discard those writes");
}

int recover_inspect(struct check *c, const struct inspect_options *options,
                    struct recovery_report *report, struct errmsg *msg)
{
    bool has_wal = false;
    int err;

    *c = (struct check){.progress = options->progress,
                        .quiet = true,
                        .accepts_lost_store = true};
    err = check_directory(c, &options->dirs, msg);
    if (err == 0)
        err = wal_exists(c->place.wal_dir, &has_wal, msg);
    if (err < 0)
        return err;
    /* A missing WAL is an error, not damage. Otherwise a forgotten --wal-dir
     * would make the plan silently omit a sound log. */
    if (!has_wal)
        return err_set(msg, ERR_NOTFOUND,
                       "no WAL in %s; pass the member's --wal-dir. If the WAL "
                       "is lost, leave this member out",
                       c->place.wal_dir);
    /* The WAL is synced, because the plan promises to keep every entry of the
     * report. */
    err = wal_sync_stopped(c->place.wal_dir, msg);
    if (err < 0)
        return err;
    *report = (struct recovery_report){.applied = c->applied,
                                       .revision = (uint64_t)c->revision};
    if (c->is_store_lost)
        report->revision = 1;
    if (c->place.store != NULL)
        inspect_stored_members(c, report);
    inspect_log(c, report);
    inspect_identity(c, report);
    /* As at startup: no store shows whether the WAL has lost its tail. */
    report->identity.wal_unchecked |= c->is_store_lost;
    if (recovery_find_member(report, report->member_id) == NULL)
        check_found(c, "this member was removed from the cluster, or has not "
                       "finished joining it, as after the loss of its data");
    if (c->n > 0)
        recovery_set_text(report->problem, sizeof(report->problem),
                          c->problems[0]);
    return 0;
}

int recover_write_result(struct buf *text, struct errmsg *msg)
{
    int err = file_write_all(STDOUT_FILENO, text->data, text->len, msg);

    buf_close(text);
    return err < 0 ? err_wrap(msg, err, "writing to standard output") : 0;
}

static int recover_inspect_run(const struct invocation *call)
{
    const struct inspect_options *options = call->options;
    struct recovery_report report = {0};
    struct errmsg msg = {""};
    struct buf text = {0};
    struct check check;
    int err = recover_inspect(&check, options, &report, &msg);

    check_close(&check);
    if (err < 0)
        return tool_fail(&msg);
    recovery_format_report(&report, &text);
    if (recover_write_result(&text, &msg) < 0)
        return tool_fail(&msg);
    if (report.problem[0] == '\0')
        return EXIT_OK;
    (void)fprintf(stderr, "This member cannot be recovered: %s\n",
                  report.problem);
    return EXIT_DAMAGED;
}

const struct flag inspect_flags[] = {
    DATA_DIR_FLAGS(inspect_options, dirs),
    PROGRESS_FLAG(inspect_options, progress),
    FLAGS_END,
};

static const char recover_inspect_help[] =
    "Run it on every surviving member, and keep them stopped afterwards:\n"
    "  chorad recover inspect --data-dir DIR > m1.json\n"
    "It verifies the store and the WAL. The report contains no keys or\n"
    "values. Exit status: 0 the member can be recovered, 1 no report was\n"
    "written, 3 the report describes a problem.";

const struct command recover_inspect_command = {
    .name = "recover inspect",
    .args = "",
    .brief = "after a lost quorum, write a report on a stopped member's data",
    .help = recover_inspect_help,
    .flags = inspect_flags,
    .options_size = sizeof(struct inspect_options),
    .run = recover_inspect_run,
};
