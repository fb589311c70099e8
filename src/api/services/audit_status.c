/* Records in the audit log how a call has ended, unless propose.c has recorded it as a write:
 *
 *   any call that lacks a valid login or a permission    refusals, "refused"
 *   a change that may still take effect                  its own kind, "unknown"
 *   a change that has failed otherwise                   refusals, "failed"
 *   administration that has succeeded                    admin, "ok"
 */
#include "audit_status.h"

#include "services/auth.h"
#include "services/call.h"
#include "services/kv.h"

#include "chorad/base/quote.h"
#include "chorad/codec.h"

#define AUDITED_TEXT_MAX 512

static const char *const key_methods[] = {
    "Put",    "DeleteRange", "Txn",      "LeaseGrant", "LeaseRevoke", "Lock",
    "Unlock", "Campaign",    "Proclaim", "Resign",     NULL};

/* A snapshot changes nothing, but it discloses everything. */
static const char *const admin_methods[] = {"Compact",
                                            "Alarm",
                                            "Defragment",
                                            "Snapshot",
                                            "MoveLeader",
                                            "Downgrade",
                                            "MemberAdd",
                                            "MemberRemove",
                                            "MemberUpdate",
                                            "MemberPromote",
                                            "AuthEnable",
                                            "AuthDisable",
                                            "UserAdd",
                                            "UserDelete",
                                            "UserChangePassword",
                                            "UserGrantRole",
                                            "UserRevokeRole",
                                            "RoleAdd",
                                            "RoleDelete",
                                            "RoleGrantPermission",
                                            "RoleRevokePermission",
                                            NULL};

static const int refusal_errors[] = {ERR_PERMISSION_DENIED,
                                     ERR_USER_EMPTY,
                                     ERR_AUTH_TOKEN,
                                     ERR_AUTH_OLD_REVISION,
                                     ERR_AUTH_FAILED,
                                     ERR_NO_PASSWORD_USER,
                                     0};

/* After these, the request may still be in a Raft log. */
static const int indefinite_errors[] = {
    ERR_TIMEOUT,           ERR_TIMEOUT_LEADER_FAIL,
    ERR_TIMEOUT_CONN_LOST, ERR_TIMEOUT_TRANSFER,
    ERR_TIMEOUT_APPLIED,   ERR_DEADLINE,
    ERR_CANCELED,          ERR_LEADER_CHANGED,
    ERR_STOPPED,           0};

static bool is_listed_method(const struct rpc_call *call,
                             const char *const *names)
{
    while (*names != NULL && strcmp(*names, call->method->name) != 0)
        names++;
    return *names != NULL;
}

/* Compares texts, because the Lock and Election services give all errors one status code. */
static bool is_listed_error(const char *text, const int *errors)
{
    while (*errors != 0 && strcmp(err_text(*errors), text) != 0)
        errors++;
    return *errors != 0;
}

static bool is_administration(struct rpc_call *call)
{
    const Etcdserverpb__AlarmRequest *alarm;

    if (strcmp(call->method->name, "Alarm") != 0)
        return is_listed_method(call, admin_methods);
    alarm = (const void *)codec_unpack(&etcdserverpb__alarm_request__descriptor,
                                       &call->arena, call->request);
    return alarm != NULL &&
           alarm->action != ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET;
}

static bool writes_keys(const struct rpc_call *call)
{
    return is_listed_method(call, key_methods) &&
           !(call->service == &service_kv && kv_is_read(call));
}

static char *audited_text(struct rpc_call *call, struct bytes text)
{
    if (text.len > AUDITED_TEXT_MAX)
        text.len = AUDITED_TEXT_MAX;
    return quote_escape_text(&call->arena, text);
}

/* `kind` is AUDIT_PUTS if the request's keys decide it. */
static void record_call_status(struct rpc_call *call, Chorad__AuditKind kind,
                               const char *result, const char *error)
{
    const ProtobufCMessageDescriptor *type = call_request_type(call);
    Chorad__AuditRecord record = call_audit_record(call);
    struct audit_keys keys = {.arena = &call->arena};

    record.request =
        call_describe_request(call, error[0] == '\0', &call->arena);
    /* The key of a permission is neither read nor written. */
    if (type != NULL && call->service != &service_auth)
        audit_keys_add_request(&keys, type, call->request);
    audit_keys_finish(&keys, &record);
    if (kind != AUDIT_PUTS)
        record.kind = kind;
    else if (type == &etcdserverpb__lease_revoke_request__descriptor)
        record.kind = AUDIT_DELETES;
    /* The request shows the mark of a cut, so that a search for the user finds the record. */
    if (type == &etcdserverpb__authenticate_request__descriptor)
        record.user = call_login_name(call, &call->arena).user;
    record.result = audit_text(result);
    record.error = audited_text(call, bytes_of_string(error));
    node_audit_record(services_of(call)->node, &record);
}

void call_audit_status(struct rpc_call *call, enum grpc_code code,
                       const char *text)
{
    bool is_admin;

    if (code == GRPC_OK) {
        if (!call->is_audited && is_administration(call))
            record_call_status(call, AUDIT_ADMIN, "ok", "");
        return;
    }
    /* The client has left before its request was complete, or has closed its stream. */
    if (text == NULL && call->method->kind == RPC_UNARY)
        return;
    if (text == NULL)
        text = err_text(ERR_CANCELED);
    if (is_listed_error(text, refusal_errors)) {
        record_call_status(call, AUDIT_REFUSALS, "refused", text);
        return;
    }
    is_admin = is_administration(call);
    if (call->is_audited || (!is_admin && !writes_keys(call)))
        return;
    if (is_listed_error(text, indefinite_errors))
        record_call_status(call, is_admin ? AUDIT_ADMIN : AUDIT_PUTS, "unknown",
                           text);
    else
        record_call_status(call, AUDIT_REFUSALS, "failed", text);
}
