/* Encodes and decodes the reports in Raft's unused fields. report.h draws the format. */
#include "node/health/report.h"

/* The default of --leader-priority. */
#define UNREPORTED_PRIORITY 1

bool health_report_has_backlog(const struct raft_message *message)
{
    return message->type == RAFT_MSG_HEARTBEAT ||
           message->type == RAFT_MSG_HEARTBEAT_RESP ||
           (message->type == RAFT_MSG_APP_RESP && !message->reject);
}

void health_report_encode(const struct health_report *report,
                          struct raft_message *message)
{
    if (health_report_has_backlog(message))
        message->reject_hint = report->backlog_bytes;
    if (message->type == RAFT_MSG_HEARTBEAT_RESP) {
        message->index = report->delay_ms;
        message->log_term = report->priority + 1;
        message->commit = report->dialed_by;
        message->reject = report->clients_are_waiting;
    } else if (message->type == RAFT_MSG_TIMEOUT_NOW) {
        message->index = report->is_manual;
    } else if (message->type == RAFT_MSG_SNAP) {
        message->index = report->image_bytes;
    }
}

struct health_report health_report_decode(const struct raft_message *message)
{
    struct health_report report = {0};

    if (health_report_has_backlog(message))
        report.backlog_bytes = message->reject_hint;
    if (message->type == RAFT_MSG_HEARTBEAT_RESP) {
        report.delay_ms = message->index < HEALTH_REPORT_DELAY_MAX_MS
                              ? message->index
                              : HEALTH_REPORT_DELAY_MAX_MS;
        report.is_blank = message->log_term == 0;
        report.priority =
            report.is_blank ? UNREPORTED_PRIORITY : message->log_term - 1;
        report.dialed_by = report.is_blank ? UINT64_MAX : message->commit;
        report.clients_are_waiting = message->reject;
    } else if (message->type == RAFT_MSG_TIMEOUT_NOW) {
        report.is_manual = message->index == 1;
    } else if (message->type == RAFT_MSG_SNAP) {
        report.image_bytes = message->index;
    }
    return report;
}
