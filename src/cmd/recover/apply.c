/* Implements "chorad recover apply". It changes neither the WAL nor the store: it
 * leaves the plan in the data directory, and the next startup carries it out. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/data_dir.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

struct apply_options {
    const char *plan_path; /* the argument, or NULL */
    struct inspect_options inspect;
    bool confirm;
    struct bump_options bump;
};

static int read_plan_file(const char *path, struct recovery_plan *plan,
                          struct errmsg *msg)
{
    struct buf text = {0};
    int err = file_read(path, RECOVERY_FILE_MAX, &text, msg);

    if (err < 0)
        return err;
    err = recovery_parse_plan(bytes_of(text.data, text.len), plan, msg);
    buf_close(&text);
    return err < 0 ? err_wrap(msg, err, "%s", path) : 0;
}

static bool was_carried_out(const char *data_dir,
                            const struct recovery_report *chosen)
{
    struct data_path path = data_path(data_dir, DATA_RECOVERY_DONE);
    struct recovery_plan *done = mem_zalloc(sizeof(*done));
    struct errmsg msg = {""};
    bool same = read_plan_file(path.text, done, &msg) == 0 &&
                recovery_same_report(&done->reports[done->chosen], chosen);

    free(done);
    return same;
}

static int check_plan_fits(const struct recovery_report *chosen,
                           const struct recovery_report *found,
                           const char *data_dir, struct errmsg *msg)
{
    if (found->problem[0] != '\0')
        return err_set(msg, ERR_CORRUPT, "%s cannot be recovered: %s", data_dir,
                       found->problem);
    if (found->cluster_id != chosen->cluster_id ||
        found->member_id != chosen->member_id)
        return err_set(msg, ERR_INVALID,
                       "the plan chooses member %" PRIx64 " of cluster %" PRIx64
                       ", but %s belongs to member %" PRIx64
                       " of cluster %" PRIx64
                       "; apply the plan only on the chosen member",
                       chosen->member_id, chosen->cluster_id, data_dir,
                       found->member_id, found->cluster_id);
    if (was_carried_out(data_dir, chosen))
        return err_set(msg, ERR_EXISTS,
                       "this plan has already been carried out in %s; to "
                       "recover again, inspect the members and make a new plan",
                       data_dir);
    if (!recovery_same_report(chosen, found))
        return err_set(
            msg, ERR_INVALID,
            "%s has changed since it was inspected; keep the "
            "members stopped, inspect them again and make a new plan",
            data_dir);
    return 0;
}

/* Reuses the new revision of a pending plan if this member is the only one
 * left. An interrupted startup may already have removed the other members. A
 * new plan would then skip the revision increase or, while the WAL is marked as
 * having lost entries, repeat it. */
static void keep_pending_revision(const char *data_dir,
                                  struct recovery_plan *plan)
{
    struct data_path path = data_path(data_dir, DATA_RECOVERY_PENDING);
    struct recovery_plan *pending = mem_zalloc(sizeof(*pending));
    const struct recovery_report *chosen = &plan->reports[plan->chosen];
    struct errmsg msg = {""};

    if (chosen->member_count == 1 &&
        read_plan_file(path.text, pending, &msg) == 0 &&
        pending->new_revision >= chosen->revision)
        plan->new_revision = pending->new_revision;
    free(pending);
}

/* Writes the plan for the next startup. Root gives the file to the owner of the
 * member's directory, because the member runs as that user. */
static int leave_plan(const char *data_dir, const struct recovery_plan *plan,
                      struct errmsg *msg)
{
    struct data_path dir = data_path(data_dir, DATA_MEMBER);
    struct data_path path = data_path(data_dir, DATA_RECOVERY_PENDING);
    struct buf text = {0};
    struct stat owner;
    int err;

    recovery_format_plan(plan, &text);
    err = file_write_atomic(path.text, text.data, text.len, 0644, msg);
    if (err == 0 && geteuid() == 0 &&
        (stat(dir.text, &owner) != 0 ||
         lchown(path.text, owner.st_uid, owner.st_gid) != 0))
        err = err_errno(msg, errno, "changing the owner of %s", path.text);
    buf_close(&text);
    return err;
}

static int confirm_plan(const struct apply_options *options,
                        const struct recovery_plan *plan, struct errmsg *msg)
{
    const char *dir = options->inspect.dirs.data_dir;
    struct data_path pending = data_path(dir, DATA_RECOVERY_PENDING);
    int err = options->confirm ? leave_plan(dir, plan, msg) : 0;

    if (err == 0 && !options->confirm)
        (void)puts("Dry run: nothing was changed. To recover, repeat the "
                   "command with --confirm.");
    if (err == 0 && file_exists(pending.text))
        (void)printf("Recovery is confirmed%s. Start this member with its "
                     "usual settings to carry it out.\nTo cancel before that, "
                     "delete %s.\n",
                     options->confirm ? ""
                                      : " by an earlier run, whose plan may "
                                        "differ from the one above",
                     pending.text);
    return err;
}

/* The directory stays locked from its inspection until the plan is in it. */
static int apply_plan(const struct apply_options *options, const uint64_t *bump,
                      struct recovery_plan *plan, struct check *check,
                      struct errmsg *msg)
{
    bool has_file = options->plan_path != NULL;
    struct recovery_report found = {0};
    int err = has_file ? read_plan_file(options->plan_path, plan, msg) : 0;

    if (err == 0)
        err = recover_inspect(check, &options->inspect, &found, msg);
    if (err == 0 && has_file)
        err = check_plan_fits(&plan->reports[plan->chosen], &found,
                              options->inspect.dirs.data_dir, msg);
    if (err < 0)
        return err;
    if (!has_file)
        plan->reports[plan->count++] = found;
    recover_print_reports(stdout, plan);
    err = recovery_choose(plan, msg);
    if (err == 0)
        err = recovery_set_revision(plan, bump, msg);
    if (err < 0)
        return err;
    if (bump == NULL && (plan->new_revision == 0 || plan->count == 1))
        keep_pending_revision(options->inspect.dirs.data_dir, plan);
    recover_print_outcome(stdout, plan);
    recover_print_revision(stdout, plan);
    recover_print_others(stdout, plan);
    return confirm_plan(options, plan, msg);
}

static int recover_apply_run(const struct invocation *call)
{
    struct apply_options *options = call->options;
    bool has_bump = options->bump.revision != NULL;
    struct recovery_plan *plan;
    struct errmsg msg = {""};
    struct check check = {0};
    uint64_t bump;
    int err = flags_read_bump(&options->bump, &bump, &msg);

    if (err < 0)
        return tool_misuse(msg.text);
    options->plan_path = call->n_args > 0 ? call->args[0] : NULL;
    plan = mem_zalloc(sizeof(*plan));
    err = apply_plan(options, has_bump ? &bump : NULL, plan, &check, &msg);
    check_close(&check);
    free(plan);
    (void)fflush(stdout);
    return err == 0 ? EXIT_OK : tool_fail(&msg);
}

static const struct flag recover_apply_flags[] = {
    INSPECT_FLAGS(apply_options, inspect),
    {"confirm", FLAG_IN(apply_options, confirm), NULL, NULL,
     "Apply the plan. Without this flag, the command is a dry run."},
    {"bump-revision", FLAG_IN(apply_options, bump.revision), "N", NULL,
     "Increase the revision by at least N. 0 keeps it, and the old revisions.\n"
     "By default, it rises by at least 10^9 if writes may be lost."},
    MARK_COMPACTED_FLAG(apply_options, bump),
    FLAGS_END,
};

static const char recover_apply_help[] =
    "Run it on the stopped member that the plan chose. If only one member\n"
    "survives, omit the plan. Without --confirm, it only shows what it\n"
    "would keep and what may be lost. With --confirm, the member's next\n"
    "startup removes all other members and starts a new timeline, once.\n"
    "If writes may be lost, it also increases the revision and compacts all\n"
    "earlier ones, which cancels old watches.\n"
    "It refuses a directory that has changed since it was inspected.";

const struct command recover_apply_command = {
    .name = "recover apply",
    .args = "[<plan>]",
    .max_args = 1,
    .brief =
        "rebuild the cluster from the chosen member, or from the only survivor",
    .help = recover_apply_help,
    .flags = recover_apply_flags,
    .options_size = sizeof(struct apply_options),
    .run = recover_apply_run,
};
