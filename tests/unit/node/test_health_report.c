/* Tests the reports in Raft's unused fields against fixed values. These values are the
 * released format, and must never change. */
#include "node/health/report.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static const struct health_report full = {.backlog_bytes = 31457280,
                                          .delay_ms = 250,
                                          .priority = 7,
                                          .dialed_by = 3,
                                          .is_manual = true,
                                          .image_bytes = 20480};

/* Raft's own values are 11 to 14. */
static struct raft_message from_raft(enum raft_message_type type, bool reject)
{
    return (struct raft_message){.type = type,
                                 .reject = reject,
                                 .index = 11,
                                 .reject_hint = 12,
                                 .log_term = 13,
                                 .commit = 14};
}

static void assert_fields(struct raft_message message, uint64_t index,
                          uint64_t reject_hint, uint64_t log_term,
                          uint64_t commit)
{
    health_report_encode(&full, &message);
    assert_int_equal(message.index, index);
    assert_int_equal(message.reject_hint, reject_hint);
    assert_int_equal(message.log_term, log_term);
    assert_int_equal(message.commit, commit);
}

static void encodes_the_released_format(void **state)
{
    (void)state;
    assert_fields(from_raft(RAFT_MSG_HEARTBEAT, false), 11, 31457280, 13, 14);
    assert_fields(from_raft(RAFT_MSG_HEARTBEAT_RESP, false), 250, 31457280, 8,
                  3);
    assert_fields(from_raft(RAFT_MSG_APP_RESP, false), 11, 31457280, 13, 14);
    assert_fields(from_raft(RAFT_MSG_TIMEOUT_NOW, false), 1, 12, 13, 14);
    assert_fields(from_raft(RAFT_MSG_SNAP, false), 20480, 12, 13, 14);
}

static void leaves_other_messages_alone(void **state)
{
    struct raft_message rejection = from_raft(RAFT_MSG_APP_RESP, true);

    (void)state;
    assert_fields(rejection, 11, 12, 13, 14);
    assert_int_equal(health_report_decode(&rejection).backlog_bytes, 0);
    for (enum raft_message_type type = 0; type < RAFT_MSG_TYPES; type++) {
        struct raft_message message = from_raft(type, false);

        if (type != RAFT_MSG_HEARTBEAT && type != RAFT_MSG_HEARTBEAT_RESP &&
            type != RAFT_MSG_APP_RESP && type != RAFT_MSG_TIMEOUT_NOW &&
            type != RAFT_MSG_SNAP)
            assert_fields(message, 11, 12, 13, 14);
    }
}

static void decodes_the_released_format(void **state)
{
    struct raft_message message = from_raft(RAFT_MSG_HEARTBEAT_RESP, false);
    struct health_report report = health_report_decode(&message);

    (void)state;
    assert_int_equal(report.delay_ms, 11);
    assert_int_equal(report.backlog_bytes, 12);
    assert_int_equal(report.priority, 12);
    assert_int_equal(report.dialed_by, 14);
    assert_false(report.is_blank);
    message.log_term = 1;
    assert_int_equal(health_report_decode(&message).priority, 0);
    message.index = UINT64_MAX;
    assert_int_equal(health_report_decode(&message).delay_ms, UINT32_MAX);

    message = from_raft(RAFT_MSG_HEARTBEAT, false);
    assert_int_equal(health_report_decode(&message).backlog_bytes, 12);
    message = from_raft(RAFT_MSG_APP_RESP, false);
    assert_int_equal(health_report_decode(&message).backlog_bytes, 12);
    message = from_raft(RAFT_MSG_SNAP, false);
    assert_int_equal(health_report_decode(&message).image_bytes, 11);
    message = from_raft(RAFT_MSG_TIMEOUT_NOW, false);
    assert_false(health_report_decode(&message).is_manual);
    message.index = 1;
    assert_true(health_report_decode(&message).is_manual);
}

static void carries_waiting_clients_only_in_heartbeat_responses(void **state)
{
    const struct health_report report = {.clients_are_waiting = true};

    (void)state;
    for (enum raft_message_type type = 0; type < RAFT_MSG_TYPES; type++) {
        struct raft_message message = from_raft(type, false);

        assert_false(health_report_decode(&message).clients_are_waiting);
        health_report_encode(&report, &message);
        assert_int_equal(message.reject, type == RAFT_MSG_HEARTBEAT_RESP);
        message.reject = true;
        assert_int_equal(health_report_decode(&message).clients_are_waiting,
                         type == RAFT_MSG_HEARTBEAT_RESP);
    }
}

static void etcd_has_the_default_priority(void **state)
{
    struct raft_message message = {.type = RAFT_MSG_HEARTBEAT_RESP};
    struct health_report report = health_report_decode(&message);

    (void)state;
    assert_true(report.is_blank);
    assert_int_equal(report.priority, 1);
    assert_int_equal(report.dialed_by, UINT64_MAX);
    assert_int_equal(report.delay_ms, 0);
    assert_int_equal(report.backlog_bytes, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(encodes_the_released_format),
        cmocka_unit_test(leaves_other_messages_alone),
        cmocka_unit_test(decodes_the_released_format),
        cmocka_unit_test(carries_waiting_clients_only_in_heartbeat_responses),
        cmocka_unit_test(etcd_has_the_default_priority),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
