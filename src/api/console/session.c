/* `session`: where the page is, and who looks at it. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

static void add_range(void *arg, struct bytes begin, struct bytes end)
{
    spans_add(arg, begin, end);
}

static void say_ranges(struct job *job, const char *name, bool write)
{
    struct json_object *list = say_list(job->answer, name);
    struct spans spans = {0};

    /* Who is nobody has none. */
    (void)auth_ranges(job->console->auth, &job->caller.who, write, add_range,
                      &spans);
    spans_settle(&spans);
    for (size_t i = 0; i < spans.n; i++)
        say_span(say_item(list), spans.items[i]);
    spans_close(&spans);
}

static void say_caller(struct job *job)
{
    struct auth *auth = job->console->auth;
    bool on = auth_enabled(auth);

    say_true(job->answer, "auth", on);
    if (on && job->caller.who.len > 0)
        say_bytes(job->answer, "user", "user64", auth_name(&job->caller.who));
    say_true(job->answer, "root", auth_may_manage(auth, &job->caller.who) == 0);
    say_ranges(job, "read", false);
    say_ranges(job, "write", true);
}

int session_run(struct job *job)
{
    const struct console_config *config = &job->console->config;
    struct node_status status = node_status(config->node);
    struct json_object *answer = job->answer;

    say_text(answer, "server", "chorad");
    say_text(answer, "version", config->etcd_version);
    say_text(answer, "chorad", CHORAD_VERSION);
    say_id(answer, "cluster", status.cluster_id);
    say_id(answer, "member", status.member_id);
    say_text(answer, "name", config->name);
    say_id(answer, "leader", status.leader);
    say_int(answer, "rev", mvcc_revision(job->console->mvcc));
    say_int(answer, "compacted", view_compacted(job));
    say_int(answer, "now", (int64_t)(clock_wall_ns() / NS_PER_MS));
    say_true(answer, "read_only", config->read_only);
    say_int(answer, "max_txn_ops", (int64_t)config->max_txn_ops);
    say_int(answer, "max_request_bytes", (int64_t)config->max_request_bytes);
    say_int(answer, "quota", (int64_t)status.quota_bytes);
    say_caller(job);
    return 0;
}
