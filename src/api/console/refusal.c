/* Records the requests that the console itself refuses in the audit log. The services record
 * those that it passes on to them. */
#include "internal.h"

#include "chorad/base/quote.h"

void audit_job_refusal(struct job *job, struct bytes user, int err)
{
    struct node *node = job->console->config.node;
    Chorad__AuditRecord record = CHORAD__AUDIT_RECORD__INIT;

    if (node == NULL || !node_has_audit_log(node))
        return;
    record.kind = AUDIT_REFUSALS;
    record.user = quote_escape_text(&job->arena, user);
    record.address = audit_text(job->peer);
    record.method = audit_text("Console");
    record.result = audit_text("refused");
    record.error = audit_text(err_text(err));
    record.request = audit_text(job->endpoint->name);
    node_audit_record(node, &record);
}
