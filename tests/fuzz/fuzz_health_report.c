/* Fuzzes the reports in Raft's unused fields. The input is a raftpb.Message. */
#include "node/health/report.h"

#include "chorad/base/check.h"
#include "chorad/raftpb.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A decoded report has to survive being encoded and decoded again. */
static void fuzz_report(const struct raft_message *message)
{
    struct health_report first = health_report_decode(message);
    struct raft_message again = *message;
    struct health_report second;

    CHECK(first.delay_ms <= HEALTH_REPORT_DELAY_MAX_MS);
    CHECK(first.priority < UINT64_MAX);
    health_report_encode(&first, &again);
    second = health_report_decode(&again);
    CHECK(second.backlog_bytes == first.backlog_bytes);
    CHECK(second.delay_ms == first.delay_ms);
    CHECK(second.priority == first.priority);
    CHECK(second.dialed_by == first.dialed_by);
    CHECK(second.clients_are_waiting == first.clients_are_waiting);
    CHECK(second.is_manual == first.is_manual);
    CHECK(second.image_bytes == first.image_bytes);

    /* An empty report must not erase what Raft reads. */
    health_report_encode(&(struct health_report){0}, &again);
    if (message->type != RAFT_MSG_HEARTBEAT_RESP) {
        CHECK(again.commit == message->commit);
        CHECK(again.reject == message->reject);
        CHECK(again.log_term == message->log_term);
    }
    if (message->type == RAFT_MSG_APP_RESP) {
        CHECK(again.index == message->index);
        CHECK(!message->reject || again.reject_hint == message->reject_hint);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct raft_message message;

    if (raftpb_message_get(&message, bytes_of(data, size)) < 0)
        return 0;
    fuzz_report(&message);
    raft_message_close(&message);
    return 0;
}
