/* Finds values that the server starts with, but that stop its clients, lose backups or are
 * silently replaced. The server itself accepts them, because etcd does. Most are a number
 * without its unit, or a 0 that is meant as "no limit". The bounds are far from any useful
 * value, so that they refuse no deliberate choice. */
#include "cmd/cluster/host.h"

#include "chorad/base/duration.h"
#include "chorad/base/units.h"
#include "chorad/config.h"

#include <math.h>
#include <stdlib.h>

#define PLAUSIBLE_MS ((double)NS_PER_MS)
#define PLAUSIBLE_S ((double)NS_PER_S)
#define PLAUSIBLE_MIB_MAX 1048576.0 /* 1 TiB */
#define PLAUSIBLE_PLAIN_HOURS_MAX 744
#define PLAUSIBLE_REVISIONS_MIN 100
#define PLAUSIBLE_TIME_MIN_NS (10 * (int64_t)NS_PER_S)

#define COUNTS_MIB                                                             \
    "is more than 1TiB, because a plain number counts MiB. Add a unit, as in " \
    "512MiB"

/* `min` and `max` are in the flag's unit, and in nanoseconds for a duration. */
static const struct plausible_range {
    const char *flag;
    double min;
    double max;
    bool allows_zero;
    const char *harm; /* continues "--FLAG=VALUE " */
} plausible_ranges[] = {
    {"max-request-bytes", 16384, INFINITY, false,
     "would refuse ordinary writes. A plain number counts bytes, and 0 does "
     "not mean unlimited. Use at least 16KiB, such as 10MiB"},
    {"max-txn-ops", 8, INFINITY, false,
     "would refuse ordinary transactions, and 0 does not mean unlimited. Use "
     "at least 8"},
    {"max-concurrent-streams", 16, INFINITY, false,
     "would block a client's requests behind its watches, and 0 does not mean "
     "unlimited. Use at least 16"},
    {"quota-backend-bytes", 1e6, INFINITY, true,
     "would soon stop all writes. A plain number counts bytes. Use at least "
     "1MB, such as 8GiB"},
    {"memory-budget-megabytes", 0, PLAUSIBLE_MIB_MAX, true, COUNTS_MIB},
    {"auto-defrag-threshold-megabytes", 0, PLAUSIBLE_MIB_MAX, true, COUNTS_MIB},
    {"bootstrap-defrag-threshold-megabytes", 0, PLAUSIBLE_MIB_MAX, true,
     COUNTS_MIB},
    {"election-timeout", 100, INFINITY, false,
     "would start an election at every short delay. The number counts "
     "milliseconds. Use at least 100"},
    {"heartbeat-interval", 10, INFINITY, false,
     "would flood the members with heartbeats. The number counts "
     "milliseconds. Use at least 10"},
    {"raft-read-timeout", 5 * PLAUSIBLE_S, INFINITY, true,
     "would be replaced by the minimum. Use at least 5s"},
    {"raft-write-timeout", 5 * PLAUSIBLE_S, INFINITY, true,
     "would be replaced by the minimum. Use at least 5s"},
    {"max-learners", 1, INFINITY, false,
     "would let no host join or rejoin. Use at least 1"},
    {"grpc-keepalive-min-time", 0, 300 * PLAUSIBLE_S, true,
     "would disconnect clients that send keepalive pings. Use 0 to 5m"},
    {"grpc-keepalive-interval", PLAUSIBLE_S, INFINITY, true,
     "would flood the clients with pings. Use at least 1s, or 0 for none"},
    {"grpc-keepalive-timeout", 500 * PLAUSIBLE_MS, INFINITY, true,
     "would disconnect healthy clients, and end their watches. Use at least "
     "500ms"},
    {"watch-progress-notify-interval", 100 * PLAUSIBLE_MS, INFINITY, true,
     "would flood the watches with notifications. Use at least 100ms"},
    {"compaction-sleep-interval", 0, 10 * PLAUSIBLE_S, true,
     "would make a compaction take hours; m means minutes. Use at most 10s, "
     "such as 10ms"},
    {"bcrypt-cost", 4, INFINITY, false,
     "would be replaced by the default. Use 4 to 15"},
    {"bcrypt-cost", 0, 15, false,
     "would make logins time out, because each step doubles their time. Use 4 "
     "to 15"},
    {"auth-token-ttl", 10, INFINITY, true,
     "would end logins almost at once. The number counts seconds. Use at "
     "least 10"},
    {"backup-retention", 3600 * PLAUSIBLE_S, INFINITY, true,
     "would delete nearly all backups; m means minutes. Use at least 1h, such "
     "as 30d"},
    {"backup-max-wal-bytes", 1e6, INFINITY, false,
     "would leave gaps in the backup. A plain number counts bytes, and 0 does "
     "not mean unlimited. Use at least 1MB, such as 1GiB"},
};

static const char *find_range_harm(const char *flag, const char *text)
{
    char *end;
    double value = strtod(text, &end);
    int64_t ns;

    if (*end != '\0' && duration_parse(text, &ns) == 0)
        value = (double)ns;
    /* A negative quota is none. */
    if (value < 0 && strcmp(flag, "quota-backend-bytes") == 0)
        return NULL;
    for (size_t i = 0;
         i < sizeof(plausible_ranges) / sizeof(plausible_ranges[0]); i++) {
        const struct plausible_range *range = &plausible_ranges[i];

        if (strcmp(range->flag, flag) == 0 &&
            (value < range->min || value > range->max) &&
            (value != 0 || !range->allows_zero))
            return range->harm;
    }
    return NULL;
}

static const char *find_retention_harm(const struct config *config)
{
    const char *text = config->auto_compaction_retention_text;
    int64_t retention = config->compaction_retention;
    bool is_plain = text[strspn(text, "+0123456789")] == '\0';

    if (config->compaction_mode == CONFIG_COMPACT_OFF)
        return NULL;
    if (config->compaction_mode == CONFIG_COMPACT_REVISION && !is_plain)
        return "would never compact, because the mode is revision. Use a "
               "number, or also set auto-compaction-mode=periodic";
    if (config->compaction_mode == CONFIG_COMPACT_REVISION)
        return retention < PLAUSIBLE_REVISIONS_MIN
                   ? "would keep so few revisions that watches fail. Use at "
                     "least 100, or also set auto-compaction-mode=periodic"
                   : NULL;
    if (is_plain &&
        retention > PLAUSIBLE_PLAIN_HOURS_MAX * (int64_t)NS_PER_HOUR)
        return "would keep old revisions for more than a month, because a "
               "plain number counts hours. Add a unit, as in 1h, or also set "
               "auto-compaction-mode=revision";
    return retention < PLAUSIBLE_TIME_MIN_NS
               ? "would keep revisions so briefly that watches fail. Use at "
                 "least 10s"
               : NULL;
}

static const char *find_token_harm(const char *options)
{
    const char *ttl = strstr(options, ",ttl=");
    char *text;
    int64_t ns;
    int err;

    if (ttl == NULL)
        return NULL;
    ttl += strlen(",ttl=");
    text = mem_printf("%.*s", (int)strcspn(ttl, ","), ttl);
    err = duration_parse(text, &ns);
    free(text);
    /* next_start_check_keys refuses an invalid one. */
    if (err < 0 || ns >= PLAUSIBLE_TIME_MIN_NS)
        return NULL;
    return "would end logins almost at once. Use a ttl of at least 10s";
}

static const char *find_harm(const struct config *config, const char *flag,
                             const char *text)
{
    if (strcmp(flag, "auto-compaction-retention") == 0)
        return find_retention_harm(config);
    if (strcmp(flag, "auth-token") == 0)
        return find_token_harm(text);
    if (strcmp(flag, "metrics") == 0 && strcmp(text, "basic") != 0 &&
        strcmp(text, "extensive") != 0)
        return "would be treated as basic. Use basic or extensive";
    return find_range_harm(flag, text);
}

int plausible_check_flag(const struct config *config, const char *flag,
                         struct errmsg *msg)
{
    const char *harm;
    char *text;

    /* The mode gives the retention its unit. */
    if (strcmp(flag, "auto-compaction-mode") == 0)
        flag = "auto-compaction-retention";
    if (!config_is_set(config, flag))
        return 0;
    text = config_flag_text(config, flag);
    harm = find_harm(config, flag, text);
    if (harm != NULL)
        (void)err_set(msg, ERR_INVALID, "--%s=%.120s %s", flag, text, harm);
    free(text);
    return harm != NULL ? ERR_INVALID : 0;
}

int plausible_check(const struct config *config, const struct env_list *given,
                    struct errmsg *msg)
{
    const char *flag;
    const char *form;

    for (size_t i = 0; i < given->count; i++)
        if (plausible_check_flag(config, given->items[i].name, msg) < 0)
            return ERR_INVALID;
    for (size_t i = 0; (flag = config_flag_name(i, &form)) != NULL; i++) {
        struct errmsg harm;

        if (strcmp(flag, "auto-compaction-mode") != 0 &&
            plausible_check_flag(config, flag, &harm) < 0)
            (void)fprintf(stderr, "Warning: %s.\n", harm.text);
    }
    if (strstr(config->auth_token, "pub-key=") != NULL &&
        strstr(config->auth_token, "priv-key=") == NULL)
        (void)fputs("Warning: --auth-token has no priv-key, so this member "
                    "refuses all logins with a password.\n",
                    stderr);
    return 0;
}
