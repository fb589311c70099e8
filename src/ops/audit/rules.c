/* Turns the record of a role that stores a rule into an action and a subject. */
#include "chorad/audit_rules.h"

#include "chorad/base/hex.h"
#include "chorad/base/quote.h"
#include "chorad/base/size.h"
#include "chorad/credentials.h"
#include "chorad/space.h"

#include <stdlib.h>
#include <string.h>

/* One command adds a role and deletes the old one, so few other requests come between them. */
#define REPLACEMENT_DISTANCE_MAX 100

enum rule_event {
    RULE_ADDED,
    RULE_REMOVED,
    RULE_REPLACED,
    RULE_REMOVED_OR_REPLACED,
    RULE_EVENTS
};

static const char *const rule_actions[AUDIT_RULE_KINDS][RULE_EVENTS] = {
    [AUDIT_RULE_LIMIT] = {"limit set", "limit removed", "limit replaced",
                          "limit removed or replaced"},
    [AUDIT_RULE_REVOCATION] = {"certificates revoked", "revocation removed",
                               "revocation replaced",
                               "revocation removed or replaced"},
    [AUDIT_RULE_CERTIFICATE] = {"certificate recorded",
                                "certificate record removed",
                                "certificate record replaced",
                                "certificate record removed"},
    [AUDIT_RULE_PEER] = {"peer certificate revoked", "peer revocation removed",
                         "peer revocation removed", "peer revocation removed"},
};

struct rule_role {
    bool is_added;
    enum audit_rule_kind kind;
    enum space_scope scope;
    struct buf target;
    uint64_t
        value; /* distinguishes the roles of a target, such as a limit's bytes */
};

static struct bytes rule_target(const struct rule_role *role)
{
    return bytes_of(role->target.data, role->target.len);
}

/* Reads a request that is exactly FIELD:"NAME", as codec_describe writes it. One that was cut
 * is too long for a role. */
static bool read_requested_role(const char *request, const char *start,
                                struct buf *name)
{
    const char *at = request;

    if (strncmp(request, start, strlen(start)) != 0)
        return false;
    for (at += strlen(start); *at != '"' && *at != '\0'; at++) {
        uint8_t byte = (uint8_t)*at;

        if (byte == '\\') {
            if (at[1] != 'x' || hex_digit_value(at[2]) < 0 ||
                hex_digit_value(at[3]) < 0)
                return false;
            byte =
                (uint8_t)(hex_digit_value(at[2]) * 16 + hex_digit_value(at[3]));
            at += 3;
        }
        buf_append(name, &byte, 1);
    }
    return strcmp(at, "\"") == 0 && name->len > 0;
}

static bool parse_rule_role(struct bytes name, struct rule_role *role)
{
    const struct bytes peer = bytes_of_string(AUTH_REVOKED_PEER_PREFIX);
    struct certificate_record certificate;
    struct revocation revocation;
    struct bytes target;

    if (revocation_parse_role(name, &revocation)) {
        role->kind = AUDIT_RULE_REVOCATION;
        role->value = revocation.number;
        target = revocation.user;
    } else if (certificate_parse_role(name, &certificate)) {
        role->kind = AUDIT_RULE_CERTIFICATE;
        role->value = certificate.until_s;
        target = certificate.user;
    } else if (name.len > peer.len && bytes_has_prefix(name, peer)) {
        role->kind = AUDIT_RULE_PEER;
        target = bytes_of(name.data + peer.len, name.len - peer.len);
    } else {
        role->kind = AUDIT_RULE_LIMIT;
        return space_limit_parse_role(name, &role->target, &role->scope,
                                      &role->value) == 0;
    }
    buf_append(&role->target, target.data, target.len);
    return true;
}

/* The caller always closes role->target. */
static bool read_rule_role(const Chorad__AuditRecord *record,
                           struct rule_role *role)
{
    struct buf name = {0};
    bool is_rule;

    *role =
        (struct rule_role){.is_added = strcmp(record->method, "RoleAdd") == 0};
    if (!role->is_added && strcmp(record->method, "RoleDelete") != 0)
        return false;
    is_rule =
        read_requested_role(record->request,
                            role->is_added ? "name:\"" : "role:\"", &name) &&
        parse_rule_role(bytes_of(name.data, name.len), role);
    buf_close(&name);
    return is_rule;
}

/* Returns whether the record has changed a role for the same target. Frees other->target. */
static bool changes_same_target(const Chorad__AuditRecord *record,
                                const struct rule_role *role,
                                struct rule_role *other)
{
    bool is_same = read_rule_role(record, other) &&
                   strcmp(record->result, "ok") == 0 &&
                   other->kind == role->kind && other->scope == role->scope &&
                   bytes_cmp(rule_target(other), rule_target(role)) == 0;

    buf_close(&other->target);
    return is_same;
}

/* A role was replaced if its target has a role that was added later, and is still there. */
static enum rule_event explain_role_delete(const Chorad__AuditRecord *record,
                                           const Chorad__AuditResponse *found,
                                           const struct rule_role *role,
                                           uint64_t *new_value)
{
    uint64_t deleted_value = role->value;
    size_t i = found != NULL ? found->n_records : 0;
    size_t distance = 0;

    while (i > 0 && found->records[i - 1] != record)
        i--;
    if (i == 0)
        return RULE_REMOVED_OR_REPLACED;
    while (--i > 0 && distance < REPLACEMENT_DISTANCE_MAX) {
        const Chorad__AuditRecord *earlier = found->records[i - 1];
        struct rule_role other;

        if (earlier->kind != CHORAD__AUDIT_KIND__ADMIN ||
            earlier->other_timeline != record->other_timeline)
            continue;
        distance++;
        if (!changes_same_target(earlier, role, &other))
            continue;
        if (!other.is_added) {
            deleted_value = other.value;
        } else if (other.value == role->value) {
            return RULE_REMOVED;
        } else if (other.value != deleted_value) {
            *new_value = other.value;
            return RULE_REPLACED;
        }
    }
    /* The search's limit may have separated the two records of a replacement. */
    return found->has_more && distance < REPLACEMENT_DISTANCE_MAX
               ? RULE_REMOVED_OR_REPLACED
               : RULE_REMOVED;
}

static void put_rule_size(struct buf *out, const char *before, uint64_t bytes)
{
    char *text = size_text(bytes);
    char *zero = strstr(text, ".0 ");

    if (zero != NULL)
        memmove(zero, zero + 2, strlen(zero + 2) + 1);
    buf_printf(out, "%s%s", before, text);
    free(text);
}

bool audit_describe_rule(const Chorad__AuditRecord *record,
                         const Chorad__AuditResponse *found,
                         struct audit_rule *rule)
{
    enum rule_event event = RULE_ADDED;
    uint64_t new_value = 0;
    struct rule_role role;
    bool is_rule = read_rule_role(record, &role);

    *rule = (struct audit_rule){.kind = role.kind, .target = role.target};
    if (!is_rule)
        return false;
    if (!role.is_added)
        event = explain_role_delete(record, found, &role, &new_value);
    rule->action = rule_actions[role.kind][event];
    if (role.kind == AUDIT_RULE_REVOCATION ||
        role.kind == AUDIT_RULE_CERTIFICATE)
        buf_printf(&rule->subject, "user ");
    if (role.scope == SPACE_EACH_FOLDER)
        buf_printf(&rule->subject, "each folder under ");
    quote_shell_word(&rule->subject, rule_target(&role));
    if (role.kind == AUDIT_RULE_LIMIT)
        put_rule_size(&rule->subject, " ", role.value);
    if (role.kind == AUDIT_RULE_LIMIT && event == RULE_REPLACED)
        put_rule_size(&rule->subject, ", now ", new_value);
    return true;
}

void audit_rule_close(struct audit_rule *rule)
{
    buf_close(&rule->subject);
    buf_close(&rule->target);
}
