/* Implements the `session` endpoint, which describes this member and the
 * logged-in user. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "chorad/credentials.h"
#include "chorad/tls.h"

static void add_range(void *arg, struct bytes begin, struct bytes end)
{
    spans_add(arg, begin, end);
}

static void json_out_ranges(struct job *job, const char *name, bool write)
{
    struct json_object *list = json_out_list(job->response, name);
    struct spans spans = {0};

    /* Ignore the error for an unauthenticated caller, who has no ranges. */
    (void)auth_ranges(job->console->auth, &job->caller.who, write, add_range,
                      &spans);
    spans_settle(&spans);
    for (size_t i = 0; i < spans.n; i++)
        json_out_span(json_out_item(list), spans.items[i]);
    spans_close(&spans);
}

static void json_out_caller(struct job *job)
{
    struct auth *auth = job->console->auth;
    bool on = auth_enabled(auth);

    json_out_true(job->response, "auth", on);
    if (on && job->caller.who.len > 0)
        json_out_bytes(job->response, "user", "user64",
                       auth_name(&job->caller.who));
    json_out_true(job->response, "root",
                  auth_may_manage(auth, &job->caller.who) == 0);
    json_out_ranges(job, "read", false);
    json_out_ranges(job, "write", true);
}

/* The Access page needs these to judge the records of certificates. */
static void json_out_trust(struct job *job, uint64_t term)
{
    struct tls *tls = job->console->config.tls;
    struct json_object *list = json_out_list(job->response, "client_cas");
    uint32_t ids[CREDENTIALS_CAS_MAX];
    size_t count =
        tls != NULL ? tls_trusted_ca_ids(tls, ids, CREDENTIALS_CAS_MAX) : 0;

    for (size_t i = 0; i < count; i++)
        json_object_array_add(list, json_object_new_int64(ids[i]));
    json_out_int(job->response, "restored",
                 (int64_t)credentials_restored_ms(term));
}

int session_run(struct job *job)
{
    const struct console_config *config = &job->console->config;
    struct node_status status = node_status(config->node);
    struct json_object *response = job->response;

    json_out_text(response, "server", "chorad");
    json_out_text(response, "version", config->etcd_version);
    json_out_text(response, "chorad", CHORAD_VERSION);
    json_out_id(response, "cluster", status.cluster_id);
    json_out_id(response, "member", status.member_id);
    json_out_text(response, "name", config->name);
    json_out_id(response, "leader", status.leader);
    json_out_int(response, "rev", mvcc_revision(job->console->mvcc));
    json_out_int(response, "compacted", view_compacted(job));
    json_out_int(response, "now", (int64_t)(clock_wall_ns() / NS_PER_MS));
    json_out_true(response, "read_only", config->flags.console_read_only);
    json_out_int(response, "max_txn_ops", (int64_t)config->max_txn_ops);
    json_out_int(response, "max_request_bytes",
                 (int64_t)config->max_request_bytes);
    json_out_int(response, "quota", (int64_t)status.quota_bytes);
    json_out_caller(job);
    if (auth_may_manage(job->console->auth, &job->caller.who) == 0)
        json_out_trust(job, status.raft_term);
    return 0;
}
