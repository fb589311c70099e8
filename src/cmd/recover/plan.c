/* Implements "chorad recover plan", which compares the reports of the survivors. */
#include "internal.h"

#include "chorad/base/file.h"

#include <limits.h>
#include <stdlib.h>

/* A report that is given twice counts once. */
static int add_report_file(struct recovery_plan *plan, const char *path,
                           struct errmsg *msg)
{
    struct recovery_report *report = &plan->reports[plan->count];
    struct buf text = {0};
    int err = file_read(path, RECOVERY_FILE_MAX, &text, msg);

    if (err < 0)
        return err;
    err = recovery_parse_report(bytes_of(text.data, text.len), report, msg);
    buf_close(&text);
    if (err < 0)
        return err_wrap(msg, err, "%s", path);
    for (size_t i = 0; i < plan->count; i++)
        if (recovery_same_report(&plan->reports[i], report))
            return 0;
    plan->count++;
    return 0;
}

static int make_plan(const struct invocation *call, struct recovery_plan *plan,
                     struct errmsg *msg)
{
    struct buf text = {0};
    int err = 0;

    if (call->n_args > RECOVERY_MEMBERS_MAX)
        return err_set(msg, ERR_TOOBIG,
                       "more than %d reports; pass one for each member",
                       RECOVERY_MEMBERS_MAX);
    for (int i = 0; i < call->n_args && err == 0; i++)
        err = add_report_file(plan, call->args[i], msg);
    if (err < 0)
        return err;
    recover_print_reports(stderr, plan);
    err = recovery_choose(plan, msg);
    if (err < 0)
        return err;
    recover_print_outcome(stderr, plan);
    (void)fputs("Next, copy the plan to the chosen member and run `chorad "
                "recover apply` there.\n",
                stderr);
    recovery_format_plan(plan, &text);
    return recover_write_result(&text, msg);
}

static int recover_plan_run(const struct invocation *call)
{
    struct recovery_plan *plan = mem_zalloc(sizeof(*plan));
    struct errmsg msg = {""};
    int err = make_plan(call, plan, &msg);

    free(plan);
    return err == 0 ? EXIT_OK : tool_fail(&msg);
}

static const char recover_plan_help[] =
    "Run it on any machine:\n"
    "  chorad recover plan m1.json m2.json > plan.json\n"
    "Among sound logs of one timeline, it chooses by last term and then by\n"
    "last index. The explanation goes to standard error.";

const struct command recover_plan_command = {
    .name = "recover plan",
    .args = "<report>...",
    .min_args = 1,
    .max_args = INT_MAX,
    .brief = "choose the best log among the reports and state what may be lost",
    .help = recover_plan_help,
    .run = recover_plan_run,
};
