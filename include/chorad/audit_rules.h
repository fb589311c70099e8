/* Describes the audit records of roles that store a rule: a space limit (space.h), a revocation
 * or the record of a certificate (credentials.h), or a revoked peer (auth.h). Pure.
 *
 * A rule is replaced by adding the new role and then deleting the old one. So one RoleDelete
 * does not show whether a rule remains; the records before it do. */
#ifndef CHORAD_AUDIT_RULES_H
#define CHORAD_AUDIT_RULES_H

#include "chorad/base/mem.h"
#include "chorad_audit.pb-c.h"

enum audit_rule_kind {
    AUDIT_RULE_LIMIT,
    AUDIT_RULE_REVOCATION,
    AUDIT_RULE_CERTIFICATE,
    AUDIT_RULE_PEER,
    AUDIT_RULE_KINDS
};

struct audit_rule {
    enum audit_rule_kind kind;
    const char *action; /* static, such as "limit set" */
    struct buf
        subject; /* printable text, such as "/jobs/ 100 MB"; no terminator */
    struct buf
        target; /* the bytes of the prefix, the user or the common name */
};

/* Returns false if the record is not the RoleAdd or RoleDelete of a rule. The action is what
 * was requested, whatever the result. `found` is the response that has the record, or NULL;
 * without it, a RoleDelete is "removed or replaced". The caller always closes `rule`. */
bool audit_describe_rule(const Chorad__AuditRecord *record,
                         const Chorad__AuditResponse *found,
                         struct audit_rule *rule);
void audit_rule_close(struct audit_rule *rule);

#endif
