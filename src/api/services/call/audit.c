/* Describes a call's origin and request for the audit log and the server log. */
#include "services/call.h"

#include "chorad/base/pb.h"
#include "chorad/base/quote.h"
#include "chorad/codec.h"
#include "election.pb-c.h"
#include "lock.pb-c.h"

#define LOGIN_NAME_BYTES_MAX 512

void call_keep_user(struct rpc_call *call, const struct auth_who *who)
{
    struct bytes name = who->len > 0 ? auth_name(who) : call->common_name;

    call->user = name.len > 0 ? quote_escape_text(&call->arena, name) : "";
}

const char *call_user(struct rpc_call *call)
{
    struct auth_who who;

    if (call->user != NULL)
        return call->user;
    if (call_identify(call, &who) < 0)
        who.len = 0;
    call_keep_user(call, &who);
    return call->user;
}

const ProtobufCMessageDescriptor *call_request_type(const struct rpc_call *call)
{
    static const ProtobufCServiceDescriptor *const described[] = {
        &etcdserverpb__kv__descriptor,
        &etcdserverpb__lease__descriptor,
        &etcdserverpb__cluster__descriptor,
        &etcdserverpb__maintenance__descriptor,
        &etcdserverpb__auth__descriptor,
        &v3lockpb__lock__descriptor,
        &v3electionpb__election__descriptor,
        &chorad__audit__descriptor,
    };
    const ProtobufCMethodDescriptor *method = NULL;

    for (size_t i = 0; i < sizeof(described) / sizeof(described[0]); i++)
        if (strcmp(described[i]->name, call->service->name) == 0)
            method = protobuf_c_service_descriptor_get_method_by_name(
                described[i], call->method->name);
    return method != NULL ? method->input : NULL;
}

/* The user's name is the first field of a login, and of each request about a user. */
static struct bytes requested_user(const struct rpc_call *call)
{
    struct pb_reader reader = pb_over(call->request);
    struct bytes name = bytes_of("", 0);
    struct pb_field field;

    while (pb_next(&reader, &field) == PB_FIELD)
        if (field.number == 1 && field.wire == PB_LEN)
            name = field.bytes;
    return name;
}

struct quoted_login call_login_name(struct rpc_call *call, struct arena *arena)
{
    struct bytes name = requested_user(call);
    bool is_user = auth_user_exists(services_of(call)->auth, name);

    if (name.len > LOGIN_NAME_BYTES_MAX)
        name.len = LOGIN_NAME_BYTES_MAX;
    return quote_login(arena, name, is_user);
}

char *call_describe_request(struct rpc_call *call, bool has_succeeded,
                            struct arena *arena)
{
    const ProtobufCMessageDescriptor *type = call_request_type(call);
    bool is_login = type == &etcdserverpb__authenticate_request__descriptor;

    if (type == NULL)
        return arena_strdup(arena, "");
    if (is_login || (!has_succeeded && strncmp(type->short_name, "AuthUser",
                                               strlen("AuthUser")) == 0)) {
        struct quoted_login name = call_login_name(call, arena);

        if (is_login || strcmp(name.marked, name.user) != 0)
            return arena_take_string(arena,
                                     mem_printf("name:\"%s\"", name.marked));
    }
    return codec_describe(type, call->request, arena);
}

Chorad__AuditRecord call_audit_record(struct rpc_call *call)
{
    Chorad__AuditRecord record = CHORAD__AUDIT_RECORD__INIT;

    record.user = audit_text(call_user(call));
    record.address = audit_text(rpc_peer(call));
    record.method = audit_text(call->method->name);
    return record;
}

void call_audit_refused_watch(struct rpc_call *call, struct bytes key,
                              struct bytes end, int err)
{
    struct node *node = services_of(call)->node;
    /* The call's arena would grow with each request of the stream. */
    struct arena arena = {0};
    struct audit_keys keys = {.arena = &arena};
    Chorad__AuditRecord record;

    if (!node_has_audit_log(node))
        return;
    record = call_audit_record(call);
    audit_keys_add(&keys, AUDIT_OP_READ, key, end, 0);
    audit_keys_finish(&keys, &record);
    record.kind = AUDIT_REFUSALS;
    record.result = audit_text("refused");
    record.error = audit_text(err_text(err));
    node_audit_record(node, &record);
    arena_close(&arena);
}
