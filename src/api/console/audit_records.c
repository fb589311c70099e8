/* Implements the `audit` endpoint: calls chorad.Audit/Search with the user's token, and
 * returns the records of the revisions that it has found, or those of limits and revocations.
 * The service checks the permission. */
#include "internal.h"

#include "chorad/audit.h"
#include "chorad/audit_rules.h"
#include "chorad/codec.h"
#include "chorad/grpc_local.h"

#include <stdlib.h>
#include <string.h>

/* The most keys in a response. It is written on a shard, which also serves clients. */
#define AUDIT_RESPONSE_KEYS_MAX 4000

struct audit_lookup {
    struct responder responder;
    struct http_exchange *x;
    struct rpc_local *call; /* NULL: the call has ended */
    struct arena arena;
    const Chorad__AuditResponse *found;
    bool wants_rules;
    size_t keys; /* in the response so far */
    size_t key_bytes;
};

/* ---- the response ---- */

static void json_out_audit_keys(struct audit_lookup *lookup,
                                struct json_object *row,
                                const Chorad__AuditRecord *record)
{
    struct json_object *keys = json_out_list(row, "keys");

    for (size_t i = 0; i < record->n_keys; i++) {
        const Chorad__AuditKey *key = record->keys[i];
        struct json_object *item;

        if (lookup->keys >= AUDIT_RESPONSE_KEYS_MAX ||
            lookup->key_bytes > RESPONSE_KEY_BYTES)
            return;
        lookup->keys++;
        lookup->key_bytes += key->key.len + key->range_end.len;
        item = json_out_item(keys);
        json_out_text(item, "op", audit_op_name(key->op));
        json_out_bytes(item, "k", "k64", codec_bytes(key->key));
        if (key->range_end.len > 0)
            json_out_bytes(item, "end", "end64", codec_bytes(key->range_end));
    }
}

static void json_out_audit_records(struct audit_lookup *lookup,
                                   struct json_object *list)
{
    const Chorad__AuditResponse *found = lookup->found;

    for (size_t i = found->n_records; i > 0; i--) {
        const Chorad__AuditRecord *record = found->records[i - 1];
        struct json_object *row;

        /* Another timeline may have used the same revision for another change. */
        if (record->revision == 0 || record->time == 0 ||
            record->other_timeline)
            continue;
        row = json_out_item(list);
        json_out_int(row, "mod", record->revision);
        json_out_int(row, "time", (int64_t)record->time);
        json_out_text(row, "user", record->user);
        json_out_text(row, "address", record->address);
        json_out_text(row, "method", record->method);
        if (record->revision <= found->compacted_revision)
            json_out_audit_keys(lookup, row, record);
    }
}

static void json_out_audit_rule(const Chorad__AuditRecord *record,
                                const struct audit_rule *rule,
                                struct json_object *row)
{
    json_out_int(row, "after", audit_position(record));
    json_out_int(row, "time", (int64_t)record->time);
    json_out_text(row, "user", record->user);
    json_out_text(row, "address", record->address);
    json_out_text(row, "action", rule->action);
    json_out_bytes(row, "subject", "subject64",
                   bytes_of(rule->subject.data, rule->subject.len));
    json_out_true(row, "uncertain", strcmp(record->result, "ok") != 0);
    if (rule->kind == AUDIT_RULE_LIMIT)
        json_out_bytes(row, "k", "k64",
                       bytes_of(rule->target.data, rule->target.len));
}

/* Leaves out the records of certificates, because each renewal makes some. Requests that have
 * failed are of another kind. */
static void json_out_audit_rules(const Chorad__AuditResponse *found,
                                 struct json_object *list)
{
    for (size_t i = found->n_records; i > 0; i--) {
        const Chorad__AuditRecord *record = found->records[i - 1];
        struct audit_rule rule;

        if (record->kind != AUDIT_ADMIN || record->other_timeline)
            continue;
        if (audit_describe_rule(record, found, &rule) &&
            rule.kind != AUDIT_RULE_CERTIFICATE)
            json_out_audit_rule(record, &rule, json_out_item(list));
        audit_rule_close(&rule);
    }
}

static void json_out_audit_members(const Chorad__AuditResponse *found,
                                   struct json_object *list)
{
    for (size_t i = 0; i < found->n_members; i++) {
        const Chorad__AuditMember *member = found->members[i];
        struct json_object *row = json_out_item(list);

        json_out_id(row, "id", member->id);
        json_out_text(row, "name", member->name);
        if (member->error[0] != '\0')
            json_out_text(row, "error", member->error);
        json_out_true(row, "gaps",
                      member->n_gaps > 0 || member->damaged_lines > 0);
    }
}

static void respond_audit_records(struct audit_lookup *lookup)
{
    struct json_object *response = json_object_new_object();
    struct buf json = {0};

    if (lookup->wants_rules)
        json_out_audit_rules(lookup->found, json_out_list(response, "rules"));
    else
        json_out_audit_records(lookup, json_out_list(response, "items"));
    json_out_audit_members(lookup->found, json_out_list(response, "members"));
    if (lookup->found->next_until_revision > 0 && !lookup->wants_rules)
        json_out_int(response, "next", lookup->found->next_until_revision);
    json_out_json(&json, response);
    respond_json(lookup->x, bytes_of(json.data, json.len));
    buf_close(&json);
    json_object_put(response);
}

/* ---- the call ---- */

static void on_lookup_message(void *user, struct bytes message)
{
    struct audit_lookup *lookup = user;

    lookup->found = (const Chorad__AuditResponse *)codec_unpack(
        &chorad__audit_response__descriptor, &lookup->arena, message);
}

static void on_lookup_end(void *user, int code, const char *text)
{
    struct audit_lookup *lookup = user;

    lookup->call = NULL;
    if (code != GRPC_OK)
        respond_error(lookup->x, rpc_http_status(code), code, text);
    else if (lookup->found == NULL)
        respond_failure(lookup->x, ERR_MALFORMED, NULL);
    else
        respond_audit_records(lookup);
}

static void on_lookup_closed(struct responder *responder)
{
    struct audit_lookup *lookup =
        container_of(responder, struct audit_lookup, responder);

    if (lookup->call != NULL)
        rpc_local_cancel(lookup->call);
    arena_close(&lookup->arena);
    free(lookup);
}

void audit_records_reply(struct job *job)
{
    static const struct rpc_local_handler handler = {
        .on_message = on_lookup_message, .on_end = on_lookup_end};
    struct audit_lookup *lookup = mem_zalloc(sizeof(*lookup));
    struct rpc_metadata metadata = {
        .authorization = job->caller.token,
        .peer = connection_peer(http_connection(job->x))};

    lookup->responder.closed = on_lookup_closed;
    lookup->x = job->x;
    lookup->wants_rules = ask_bool(job, "rules");
    http_set_user(job->x, &lookup->responder);
    lookup->call =
        rpc_local_open(job->console->config.rpc, job->shard,
                       "/chorad.Audit/Search", &metadata, &handler, lookup);
    (void)rpc_local_send(lookup->call, bytes_of(job->text.data, job->text.len));
}

/* Leaves the encoded query in job->text. */
int audit_records_run(struct job *job)
{
    static const struct ask_limits revisions = {0, INT64_MAX, 0};
    static const struct ask_limits limits = {1, AUDIT_LIMIT_MAX,
                                             AUDIT_LIMIT_DEFAULT};
    const struct bytes zero = bytes_of("", 1); /* the first key, or no end */
    Chorad__AuditQuery query = CHORAD__AUDIT_QUERY__INIT;
    struct bytes key = ask_bytes(job, "key");
    struct span span = span_of_prefix(&job->arena, ask_bytes(job, "prefix"));

    /* Only a query without a key finds the records of administration. */
    if (ask_bool(job, "rules")) {
        query.key = audit_binary(bytes_of("", 0));
    } else if (key.len > 0) {
        query.key = audit_binary(key);
    } else {
        query.key = audit_binary(span.begin.len > 0 ? span.begin : zero);
        query.range_end = audit_binary(span.end.len > 0 ? span.end : zero);
    }
    query.from_revision = ask_number(job, "from", revisions);
    query.until_revision = ask_number(job, "to", revisions);
    query.limit = (uint32_t)ask_number(job, "limit", limits);
    if (job->err == 0)
        codec_pack(&job->text, &query.base);
    return job->err;
}
