/* Checks which values the cluster commands refuse, and what they quote from a server log. */
#include "cmd/cluster/host.h"

#include "chorad/config.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

/* `words` has FLAG=VALUE pairs. Only the first counts as given. */
static bool is_plausible(const char *words)
{
    char *copy = mem_strdup(words);
    struct env_list settings = {0};
    struct errmsg msg = {""};
    struct config config;
    int err;

    for (char *rest = copy, *value; (value = strsep(&rest, " ")) != NULL;) {
        const char *flag = strsep(&value, "=");

        env_list_set(&settings, flag, value);
    }
    if (server_flags_load(&settings, &config, &msg) < 0)
        fail_msg("%s: %s", words, msg.text);
    /* The loop has cut the copy after the first flag's name. */
    err = plausible_check_flag(&config, copy, &msg);
    config_close(&config);
    env_list_close(&settings);
    free(copy);
    return err == 0;
}

static void slips_are_refused(void **state)
{
    /* Each row has a refused value and an accepted one. */
    static const char *const cases[][2] = {
        {"max-request-bytes=0", "max-request-bytes="},
        {"max-request-bytes=10240", "max-request-bytes=16KiB"},
        {"max-txn-ops=0", "max-txn-ops=16"},
        {"max-concurrent-streams=1", "max-concurrent-streams=100"},
        {"quota-backend-bytes=8", "quota-backend-bytes=0"},
        {"quota-backend-bytes=8192", "quota-backend-bytes=-1"},
        {"memory-budget-megabytes=1073741824", "memory-budget-megabytes=1GiB"},
        {"election-timeout=5 heartbeat-interval=1", "election-timeout=5000"},
        {"heartbeat-interval=1", "heartbeat-interval=10"},
        {"raft-read-timeout=2s", "raft-read-timeout=1m"},
        {"max-learners=0", "max-learners=2"},
        {"grpc-keepalive-timeout=20ms", "grpc-keepalive-timeout=0"},
        {"grpc-keepalive-min-time=1h", "grpc-keepalive-min-time=1s"},
        {"compaction-sleep-interval=10m", "compaction-sleep-interval=10ms"},
        {"bcrypt-cost=3", "bcrypt-cost=4"},
        {"bcrypt-cost=31", "bcrypt-cost=12"},
        {"auth-token-ttl=1", "auth-token-ttl=0"},
        {"auth-token=jwt,ttl=0,priv-key=k", "auth-token=jwt,ttl=5m"},
        {"backup-retention=6m", "backup-retention=0"},
        {"backup-max-wal-bytes=0", "backup-max-wal-bytes=4GiB"},
        {"metrics=all", "metrics=extensive"},
        {"auto-compaction-retention=3600", "auto-compaction-retention=3600h"},
        {"auto-compaction-retention=1s", "auto-compaction-retention=1"},
        {"auto-compaction-retention=1h auto-compaction-mode=revision",
         "auto-compaction-retention=0 auto-compaction-mode=revision"},
        {"auto-compaction-mode=revision auto-compaction-retention=24",
         "auto-compaction-mode=revision auto-compaction-retention=1000"},
        {"auto-compaction-mode= auto-compaction-retention=10000",
         "log-level=warn max-txn-ops=0"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        if (is_plausible(cases[i][0]) || !is_plausible(cases[i][1]))
            fail_msg("wrong verdict on %s or %s", cases[i][0], cases[i][1]);
}

#define LOGGED_AT_S 1767225600 /* 2026-01-01T00:00:00Z */
#define JSON_LINE(level, ts, rest)                                             \
    "{\"level\":\"" level "\",\"ts\":\"2026-01-01T" ts "\"," rest "}\n"

static void the_worst_new_line_is_quoted(void **state)
{
    static const char *const cases[][2] = {
        {JSON_LINE("fatal", "00:00:00.000001Z",
                   "\"msg\":\"m\",\"error\":\"e\\u001b\",\"advice\":\"a\"")
             JSON_LINE("warn", "00:00:01.000001Z", "\"msg\":\"later\""),
         "its log reports: m: e : a"},
        {JSON_LINE("fatal", "00:59:59.000001+0100", "\"msg\":\"old\"")
             JSON_LINE("warn", "01:00:00.000001+0100", "\"msg\":\"new\""),
         "the last problem in its log is: new"},
        {"2026-01-01T00:00:00.000001Z\tfatal\ta.c:1\tm\t{\"error\": \"e\"}\n",
         "its log reports: m {\"error\": \"e\"}"},
        {"Main process exited, code=killed, status=9/KILL\n",
         "its log reports: Main process exited, code=killed, status=9/KILL"},
        {JSON_LINE("info", "00:00:00.000001Z", "\"msg\":\"m\""), ""},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char *log = mem_strdup(cases[i][0]);
        struct errmsg reason = {""};

        (void)service_log_find_reason(log, LOGGED_AT_S, &reason);
        assert_string_equal(reason.text, cases[i][1]);
        free(log);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(slips_are_refused),
        cmocka_unit_test(the_worst_new_line_is_quoted),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
