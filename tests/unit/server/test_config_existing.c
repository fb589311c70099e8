/* Configurations that operators already have: flags of older etcd versions,
 * YAML as etcd reads it, and common mistakes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "chorad/base/mem.h"
#include "chorad/config.h"
#include "server/config/flags.h"

#define WORDS(...) ((const char *const[]){__VA_ARGS__ __VA_OPT__(, ) NULL})
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define SECOND_NS INT64_C(1000000000)

static struct config config;
static struct errmsg msg;
/* The queued log lines and the error, one per line. */
static struct buf output;

static int close_all(void **state)
{
    (void)state;
    config_close(&config);
    buf_close(&output);
    return 0;
}

static enum config_action load(const char *const *args, const char *const *env)
{
    char *argv[8] = {(char *)"chorad"};
    char *envp[8] = {NULL};
    enum config_action action;
    int argc = 1;

    for (; *args != NULL; args++)
        argv[argc++] = (char *)*args;
    for (int i = 0; env[i] != NULL; i++)
        envp[i] = (char *)env[i];
    (void)close_all(NULL);
    msg.text[0] = '\0';
    action = config_load(argc, argv, envp, &config, &msg);
    for (size_t i = 0; i < config.n_notes; i++) {
        const struct config_note *note = &config.notes[i];

        buf_printf(&output, "%s|%s|%s\n", note->msg,
                   note->value != NULL ? note->value : "",
                   note->advice != NULL ? note->advice : "");
    }
    buf_append(&output, msg.text, strlen(msg.text) + 1);
    return action;
}

static enum config_action load_bytes(const void *yaml, size_t len,
                                     const char *flag, const char *variable)
{
    char path[] = "/tmp/chorad-config-XXXXXX";
    int fd = mkstemp(path);
    enum config_action action;

    assert_true(fd >= 0);
    assert_int_equal(write(fd, yaml, len), len);
    assert_int_equal(close(fd), 0);
    action = load(WORDS("--config-file", path, flag), WORDS(variable));
    assert_int_equal(unlink(path), 0);
    return action;
}

static enum config_action load_yaml(const char *yaml)
{
    return load_bytes(yaml, strlen(yaml), NULL, NULL);
}

static void expect(const char *text)
{
    if (strstr((const char *)output.data, text) == NULL)
        fail_msg("\"%s\" is not in:\n%s", text, (const char *)output.data);
}

static void expect_no(const char *text)
{
    if (strstr((const char *)output.data, text) != NULL)
        fail_msg("\"%s\" is in:\n%s", text, (const char *)output.data);
}

/* Loads one setting from a flag (0), a variable (1) or a file (2). */
static enum config_action try_setting(int source, const char *name,
                                      const char *value)
{
    static const char upper[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ";
    const char *prefixes[] = {"--", "ETCD_", ""};
    char *text = mem_printf("%s%s%s%s", prefixes[source], name,
                            source == 2 ? ": " : "=", value);
    enum config_action action;

    for (char *at = text; source == 1 && *at != '='; at++) {
        if (*at == '-')
            *at = '_';
        else if (*at >= 'a' && *at <= 'z')
            *at = upper[*at - 'a'];
    }
    if (source == 2)
        action = load_yaml(text);
    else
        action = source == 0 ? load(WORDS(text), WORDS())
                             : load(WORDS(), WORDS(text));
    free(text);
    return action;
}

static void load_setting(int source, const char *name, const char *value)
{
    if (try_setting(source, name, value) != CONFIG_RUN)
        fail_msg("%s=%s from source %d: %s", name, value, source, msg.text);
}

static void test_renamed_flags_equal_their_successors(void **state)
{
    size_t n = 0;

    (void)state;
    for (size_t i = 0; i < flag_count; i++) {
        const struct flag *old = &flag_table[i];
        const struct flag *successor;
        const char *value = old->type == FLAG_BOOL       ? "true"
                            : old->type == FLAG_DURATION ? "7s"
                            : old->type == FLAG_STR      ? "text"
                                                         : "7";
        struct config want;

        if (old->status != FLAG_RENAMED || old->type == FLAG_USTRS)
            continue;
        successor = flag_find(old->note, strlen(old->note));
        assert_non_null(successor);
        config_default(&want);
        assert_int_equal(flag_set(successor, &want, value, NULL), 0);
        for (int source = 0; source < 3; source++) {
            load_setting(source, old->name, value);
            assert_true(flag_equal(successor, &config, &want));
            assert_true(config_is_set(&config, successor->name));
            expect("flag is deprecated");
        }
        config_close(&want);
        n++;
    }
    assert_true(n >= 19);
}

static void test_old_flags_set_gates(void **state)
{
    static const struct {
        const char *name;
        enum config_gate gate;
    } cases[] = {
        {"experimental-initial-corrupt-check", CONFIG_GATE_InitialCorruptCheck},
        {"experimental-compact-hash-check-enabled",
         CONFIG_GATE_CompactHashCheck},
        {"experimental-enable-lease-checkpoint", CONFIG_GATE_LeaseCheckpoint},
        {"experimental-stop-grpc-service-on-defrag",
         CONFIG_GATE_StopGRPCServiceOnDefrag},
        {"experimental-txn-mode-write-with-shared-buffer",
         CONFIG_GATE_TxnModeWriteWithSharedBuffer},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(cases) * 6; i++) {
        load_setting((int)(i % 3), cases[i / 6].name, i % 2 ? "true" : "false");
        assert_int_equal(config_gate(&config, cases[i / 6].gate), i % 2);
        expect("Use --feature-gates=");
    }
    assert_int_equal(
        load(WORDS("--experimental-enable-lease-checkpoint",
                   "--experimental-enable-lease-checkpoint-persist"),
             WORDS()),
        CONFIG_RUN);
    assert_true(config_gate(&config, CONFIG_GATE_LeaseCheckpointPersist));
}

static void test_successor_wins(void **state)
{
    (void)state;
    assert_int_equal(
        load(WORDS("--corrupt-check-time=2s",
                   "--experimental-corrupt-check-time=1s",
                   "--feature-gates=InitialCorruptCheck=false"),
             WORDS("ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK=true")),
        CONFIG_RUN);
    assert_int_equal(config.flags.corrupt_check_ns, 2 * SECOND_NS);
    assert_false(config_gate(&config, CONFIG_GATE_InitialCorruptCheck));
    expect("ignored because --corrupt-check-time is also set");
    expect("ignored because --feature-gates also sets InitialCorruptCheck");
}

static void test_old_values(void **state)
{
    (void)state;
    assert_int_equal(
        load(WORDS("--debug", "--logger=capnslog", "--discovery-fallback=proxy",
                   "--v2-deprecation=not-yet",
                   "--log-output=systemd/journal,stderr,stdout"),
             WORDS()),
        CONFIG_RUN);
    assert_string_equal(config.log_level, "debug");
    assert_int_equal(config.log_outputs.n, 3);
    assert_string_equal(config.log_outputs.items[0], "stderr");
    assert_string_equal(config.log_outputs.items[1], "stdout");
    assert_string_equal(config.log_outputs.items[2], "systemd/journal");
    expect("capnslog");
}

static void test_unsafe_settings_are_refused(void **state)
{
    (void)state;
    assert_int_equal(load_yaml("proxy: 'on'"), CONFIG_BAD_SETTING);
    expect("--proxy=on is not supported");
    assert_int_equal(load(WORDS("--proxy=readonly"), WORDS()),
                     CONFIG_BAD_SETTING);
    for (int source = 0; source < 3; source++) {
        load_setting(source, "discovery", "https://discovery.invalid/secret");
        expect_no("secret");
        assert_int_equal(config_check_bootstrap(&config, NULL, &msg),
                         ERR_INVALID);
        assert_non_null(strstr(msg.text, "Use --initial-cluster"));
    }
    assert_int_equal(load_yaml("discovery:\nproxy: 'off'"), CONFIG_RUN);
    assert_int_equal(config_check_bootstrap(&config, NULL, &msg), 0);
}

static void test_file_warnings(void **state)
{
    static const char *const cases[][2] = {
        {"cert-file: c", "cert-file|Line 1: did you mean \"cert-file\" under "
                         "\"client-transport-security\"?"},
        {"key-file: k", "\"key-file\" under \"client-transport-security\""},
        {"\nclient-cert-auth: true",
         "Line 2: did you mean \"client-cert-auth\" under \"client-"},
        {"peer-cert-file: c",
         "\"cert-file\" under \"peer-transport-security\""},
        {"peer-transport-security.key-file: k", "\"key-file\" under \"peer-"},
        {"peer-transport-security: {certfile: c}",
         "\"cert-file\" under \"peer-"},
        {"peer-transport-security: {log-level: warn}",
         "\"log-level\" at the top level"},
        {"client-transport-securty: {cert-file: c}",
         "mean \"client-transport-security\"?"},
        {"data_dir: data", "data_dir|Line 1: did you mean \"data-dir\"?"},
        {"--data-dir: data", "did you mean \"data-dir\"?"},
        {"quota-backend-byte: 1", "did you mean \"quota-backend-bytes\"?"},
        {"client-crl-file: f", "--client-crl-file can be set only as a flag"},
        {"zzzzzzzz: 1", "zzzzzzzz|Line 1: no similar key"},
        {"name: a\nname: b", "Line 1 is overridden by line 2"},
        {"name: a\n<<: {name: b}", "Put \"<<\" first"},
        {"name: a\n---\nname: b", "Line 3 and all later lines are ignored"},
        {"max-wals: 010", "read as octal|max-wals"},
        {"grpc-keepalive-timeout: 20", "a number means nanoseconds"},
        {"data-dir: \u201cdata\u201d", "data-dir|The value is used exactly"},
        {"data-dir: !ENV DIR", "YAML tag is ignored|data-dir"},
        {"# nothing", "the configuration file is empty"},
        {"metrics: full", "unknown metrics level"},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        assert_int_equal(load_yaml(cases[i][0]), CONFIG_RUN);
        expect(cases[i][1]);
    }
    assert_int_equal(load_bytes("", 0, "--name=a", "ETCD_DATA_DIR=d"),
                     CONFIG_RUN);
    expect("a configuration file is used|name|");
    expect("a configuration file is used|ETCD_DATA_DIR|");
}

static void test_allowed_names_without_effect(void **state)
{
    static const char *const cases[][4] = {
        {"--client-cert-allowed-cn=a", NULL, NULL,
         "no certificate is required|client-cert-allowed-cn|Set "
         "--client-cert-auth"},
        {"--peer-cert-allowed-hostname=a", "--client-cert-auth", NULL,
         "required|peer-cert-allowed-hostname|Set --peer-client-cert-auth"},
        {"--client-cert-allowed-hostname=a", "--trusted-ca-file=ca", NULL,
         "without TLS|client-cert-allowed-hostname"},
        {"--peer-cert-allowed-cn=a", "--peer-client-cert-auth", NULL,
         "without TLS|peer-cert-allowed-cn"},
        {"--peer-cert-allowed-cn=a", "--peer-trusted-ca-file=ca",
         "--listen-peer-urls=https://127.0.0.1:2380", NULL},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        assert_int_equal(
            load(WORDS(cases[i][0], cases[i][1], cases[i][2]), WORDS()),
            CONFIG_RUN);
        if (cases[i][3] != NULL)
            expect(cases[i][3]);
        else
            expect_no("allowed names");
    }
}

static void test_yaml_forms(void **state)
{
    (void)state;
    assert_int_equal(load_yaml("\ufeffquota-backend-bytes: 8e9\r\n"
                               "max-wals: !!int '7'\r\n"
                               "snapshot-count: 1_000.0\r\n"
                               "auto-compaction-retention: !!str 1\r\n"
                               "watch-progress-notify-interval: 10m\r\n"
                               "corrupt-check-time: 1.5e+9\r\n"
                               "client-transport-security: &t\r\n"
                               "  client-cert-auth: true\r\n"
                               "  cert-file: a\r\n"
                               "  key-file: a\r\n"
                               "peer-transport-security:\r\n"
                               "  <<: [{key-file: b}, *t]\r\n"
                               "  cert-file: c\r\n"
                               "---\r\n"),
                     CONFIG_RUN);
    assert_int_equal(config.n_warnings, 0);
    assert_int_equal(config.quota_backend_bytes, 8000000000);
    assert_int_equal(config.max_wals, 7);
    assert_int_equal(config.flags.snapshot_count, 1000);
    assert_int_equal(config.compaction_retention, 3600 * SECOND_NS);
    assert_int_equal(config.flags.watch_progress_ns, 600 * SECOND_NS);
    assert_int_equal(config.flags.corrupt_check_ns, 1500000000);
    assert_true(config.peer_tls.client_cert_auth);
    assert_string_equal(config.peer_tls.cert_file, "c");
    assert_string_equal(config.peer_tls.key_file, "b");
    assert_int_equal(
        load_bytes("\xff\xfen\0a\0m\0e\0:\0 \0x\0", 16, NULL, NULL),
        CONFIG_RUN);
    assert_string_equal(config.name, "x");
}

static void test_yaml_errors(void **state)
{
    static const char *const cases[][2] = {
        {"name: a\n# f\xfcr Test\n",
         "line 2: invalid leading UTF-8 octet; save"},
        {"corrupt-check-time: soon", "Expected a duration such as"},
        {"name: \"a\\0b\"", "NUL character"},
        {"a:\n\tb: 1", "not tabs"},
        {"name:\u00a0a\nb: 1", "non-breaking spaces"},
        {"name:a\nb: 1", "put a space after"},
        {"```yaml\nname: a", "Markdown fences"},
        {"<<: 1", "\"<<\" needs a section"},
        {"a: &a {<<: *a}", "no earlier anchor"},
        {"max-wals: 1e30", "value out of range"},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        assert_int_equal(load_yaml(cases[i][0]), CONFIG_BAD_SETTING);
        expect(cases[i][1]);
    }
}

static enum config_action load_repeated(const char *start, const char *piece,
                                        int n)
{
    struct buf text = {0};
    enum config_action action;

    buf_printf(&text, "%s", start);
    for (int i = 0; i < n; i++)
        buf_printf(&text, "%s", piece);
    action = load_bytes(text.data, text.len, NULL, NULL);
    buf_close(&text);
    return action;
}

static void test_yaml_limits(void **state)
{
    static const struct {
        const char *start;
        const char *piece;
        int n;
        const char *error;
    } cases[] = {
        {"x: ", "[", 500000, "limit of 64 levels"},
        {"x: ", "{a: ", 200000, "limit of 64 levels"},
        {"x:\n", "- ", 64, "limit of 64 levels"},
        {"", "k: &a 1\n", 257, "limit of 256 anchors"},
        {"k: &a 1\n", "k: &a [*a, *a]\n", 60, "limit of 100000 values"},
        {"k: &a {}\n", "k: &a {<<: [*a, *a]}\n", 60, "limit of 100000 values"},
        {"", "%TAG !a! b\n", 17, "limit of 16 %TAG directives"},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        assert_int_equal(
            load_repeated(cases[i].start, cases[i].piece, cases[i].n),
            CONFIG_BAD_SETTING);
        expect(cases[i].error);
    }
    assert_int_equal(load_repeated("x:\n", "- ", 63), CONFIG_RUN);
    assert_int_equal(load_repeated("", "k: &a 1\n", 256), CONFIG_RUN);
    expect("further warnings about the configuration are omitted");
    assert_true(config.n_notes < 110);
}

static void test_variable_warnings(void **state)
{
    static const char *const cases[][2] = {
        {"ETCD_DATA_DIR=\"data\"", "ETCD_DATA_DIR|The value is used exactly as "
                                   "given, including surrounding quotes"},
        {"ETCD_DATA_DIR='data'", "surrounding quotes"},
        {"ETCD_DATA_DIR=data\r", "ETCD_DATA_DIR|The value is used exactly as "
                                 "given, including a carriage return"},
        {"ETCD_DATA_DIR=data ", "trailing whitespace"},
        {"ETCD_DATA_DIR=data # here", "a trailing comment"},
        {"ETCD_DATADIR=secret", "ETCD_DATADIR|Did you mean ETCD_DATA_DIR?"},
        {"\ufeffETCD_DATA_DIR=secret", "is ignored|ETCD_DATA_DIR|"},
        {"ETCD_ROOT_PASSWORD=secret",
         "unrecognized environment variable|ETCD_ROOT_PASSWORD|"},
        {"ETCD_DISCOVERY_PASSWORD=secret\r", "a carriage return"},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        assert_int_equal(load(WORDS(), WORDS(cases[i][0])), CONFIG_RUN);
        expect(cases[i][1]);
        expect_no("secret");
    }
    assert_int_equal(load(WORDS("--name=\"a\""), WORDS()), CONFIG_RUN);
    expect("name|The value is used exactly");
    assert_int_equal(
        load(WORDS(), WORDS("ETCD_DATA_DIR=my data", "MY_ETCD_NAME=a")),
        CONFIG_RUN);
    assert_int_equal(config.n_warnings, 0);
}

static void test_units(void **state)
{
    static const struct {
        const char *flag;
        uint64_t bytes; /* 0: refused */
    } sizes[] = {
#define WAL "--backup-max-wal-bytes="
        {WAL "8GiB", 8589934592}, {WAL "8gb", 8000000000},
        {WAL "1.1 kB", 1100},     {WAL "512Mi", 536870912},
        {WAL "0x10", 16},         {WAL "8G", 0},
        {WAL "-1GB", 0},          {WAL "1,5GB", 0},
        {WAL "1e3kB", 0},         {WAL "GB", 0},
        {WAL "16777216TiB", 0},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(sizes); i++) {
        enum config_action action = load(WORDS(sizes[i].flag), WORDS());

        assert_int_equal(action == CONFIG_RUN ? config.backup.max_wal_bytes : 0,
                         sizes[i].bytes);
    }
    assert_int_equal(load_yaml("memory-budget-megabytes: 1GiB\n"
                               "auto-defrag-threshold-megabytes: 1kB\n"
                               "backup-retention: 1w 1.5d\n"
                               "scrub-interval: 5000000000\n"),
                     CONFIG_RUN);
    assert_int_equal(config.memory_budget_megabytes, 1024);
    assert_int_equal(config.flags.auto_defrag_threshold_mib, 1);
    assert_int_equal(config.backup.retention_ns, SECOND_NS * 204 * 3600);
    assert_int_equal(config.scrub_interval_ns, 5 * SECOND_NS);
    assert_int_equal(load(WORDS(), WORDS("ETCD_BACKUP_RETENTION=200000d",
                                         "ETCD_BACKUP_URL=file:///b")),
                     CONFIG_BAD_SETTING);
    expect("Expected a duration such as 30s, 10m, 12h or 7d");
}

/* The last column is the text that a member sends to a joining host and to the
 * doctor. Older releases read it, so it must be a plain number. */
static void test_etcd_sizes(void **state)
{
#define QUOTA "quota-backend-bytes"
#define REQUEST "max-request-bytes"
#define DEFRAG "bootstrap-defrag-threshold-megabytes"
    static const char *const cases[][3] = {
        {QUOTA, "8GiB", "8589934592"},
        {QUOTA, "100MB", "100000000"},
        {QUOTA, "1.5 gi", "1610612736"},
        {QUOTA, "0B", "0"},
        {REQUEST, "10MiB", "10485760"},
        {DEFRAG, "1GiB", "1024"},
        {DEFRAG, "100MB", "96"},
        {"experimental-" DEFRAG, "1GiB", "1024"},
        /* etcd accepts these too. */
        {QUOTA, "0", "0"},
        {QUOTA, "-1", "-1"},
        {QUOTA, "+1_000", "1000"},
        {QUOTA, "0x1B", "27"},
        {QUOTA, "010", "8"},
        {QUOTA, "-9223372036854775808", "-9223372036854775808"},
        {REQUEST, "18446744073709551615", "18446744073709551615"},
        {DEFRAG, "100", "100"},
    };

    (void)state;
    for (size_t i = 0; i < 3 * COUNT(cases); i++) {
        const char *const *row = cases[i / 3];
        char *text;

        load_setting((int)(i % 3), row[0], row[1]);
        text = config_flag_text(
            &config, strstr(row[0], DEFRAG) != NULL ? DEFRAG : row[0]);
        assert_string_equal(text, row[2]);
        free(text);
    }
}

static void test_size_errors(void **state)
{
    static const char *const cases[][3] = {
        {QUOTA, "8G",
         "parse error\nThe unit is ambiguous. Write 8GiB for powers of 1024, "
         "or 8GB for powers of 1000."},
        {REQUEST, "1.5 k", "Write 1.5KiB for powers of 1024, or 1.5kB for"},
        {DEFRAG, "100m", "Write 100MiB for powers of 1024, or 100MB for"},
        {DEFRAG, "1.5",
         "parse error\nExpected a size such as 100MB or 8GiB, or a whole "
         "number of MiB."},
        {QUOTA, "-1GB", "or a whole number of bytes."},
        {QUOTA, "G", "or a whole number of bytes."},
        {QUOTA, "8GiG", "or a whole number of bytes."},
        {REQUEST, "-1", "parse error\nExpected a size"},
        {QUOTA, "9223372036854775808", "value out of range"},
        {QUOTA, "8388608TiB", "value out of range\nThe size must be less"},
    };

    (void)state;
    for (size_t i = 0; i < 3 * COUNT(cases); i++) {
        const char *const *row = cases[i / 3];

        assert_int_not_equal(try_setting((int)(i % 3), row[0], row[1]),
                             CONFIG_RUN);
        expect(row[2]);
    }
}

/* This fails if a new size flag gets the type of a plain number. */
static void test_every_size_flag_takes_a_unit(void **state)
{
    (void)state;
    for (size_t i = 0; i < flag_count; i++)
        if (strstr(flag_table[i].name, "bytes") != NULL ||
            strstr(flag_table[i].name, "size") != NULL)
            load_setting(0, flag_table[i].name, "100MB");
}

static void test_log_size(void **state)
{
#define ROTATE(size)                                                           \
    load(WORDS("--enable-log-rotation", "--log-outputs=a.log",                 \
               "--log-rotation-config-json={\"maxsize\": \"" size "\"}"),      \
         WORDS())
    (void)state;
    assert_int_equal(ROTATE("1GiB"), CONFIG_RUN);
    assert_int_equal(config.log_rotation.max_bytes, 1 << 30);
    assert_int_equal(ROTATE("1kB"), CONFIG_RUN);
    assert_int_equal(config.log_rotation.max_bytes, 1 << 20);
    assert_int_equal(ROTATE("1G"), CONFIG_BAD_SETTING);
    expect("Write 1GiB for powers of 1024, or 1GB for");
}

static void test_trimmed_variables(void **state)
{
    static const char *const cases[][2] = {
        {"ETCD_NAME=registry-a\r", "ETCD_NAME=registry-a"},
        {"ETCDCTL_USER=\ufeff root\u00a0", "ETCDCTL_USER=root"},
        {"AWS_REGION=\r", "AWS_REGION="},
        {"ETCD_WAL_DIR=new\r", "ETCD_WAL_DIR=new"},
        /* These stay as they are. */
        {"ETCD_DATA_DIR=used\r"},
        {"ETCD_NAME=old\r"},
        {"ETCDCTL_PASSWORD=a "},
        {"ETCDCTL_USER=root:a "},
        {"ETCD_INITIAL_CLUSTER_TOKEN=a\r"},
        {"ETCD_DISCOVERY_TOKEN=a\r"},
        {"ETCD_BACKUP_URL=s3://bucket/a\u00a0\r"},
        {"PS1=$ "},
        {"ETCD_NAME"},
    };
    char dir[] = "/tmp/chorad-config-XXXXXX";

    (void)state;
    assert_int_equal(chdir(mkdtemp(dir)), 0);
    assert_int_equal(symlink(".", "used\r") | symlink(".", "old\r.etcd"), 0);
    for (size_t i = 0; i < COUNT(cases); i++) {
        char *env[] = {mem_strdup(cases[i][0]), NULL};

        config_trim_environment(env);
        assert_string_equal(env[0], cases[i][cases[i][1] != NULL]);
        free(env[0]);
    }
    assert_int_equal(unlink("used\r") | unlink("old\r.etcd"), 0);
    assert_int_equal(chdir("/") | rmdir(dir), 0);
}

/* A shell copies the carriage return with ETCD_INITIAL_CLUSTER=$ETCD_NAME=... */
static void test_trimmed_name_stays_in_the_cluster(void **state)
{
    char name[] = "ETCD_NAME=a\r";
    char other[] = "ETCD_NAME=b\r";
    char cluster[] = "ETCD_INITIAL_CLUSTER=a\r=http://a:1,b=http://b:1\r";

    (void)state;
    config_trim_environment((char *[]){name, other, cluster, NULL});
    assert_string_equal(name, "ETCD_NAME=a\r");
    assert_string_equal(other, "ETCD_NAME=b");
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_renamed_flags_equal_their_successors),
        cmocka_unit_test(test_old_flags_set_gates),
        cmocka_unit_test(test_successor_wins),
        cmocka_unit_test(test_old_values),
        cmocka_unit_test(test_unsafe_settings_are_refused),
        cmocka_unit_test(test_file_warnings),
        cmocka_unit_test(test_allowed_names_without_effect),
        cmocka_unit_test(test_yaml_forms),
        cmocka_unit_test(test_yaml_errors),
        cmocka_unit_test(test_yaml_limits),
        cmocka_unit_test(test_variable_warnings),
        cmocka_unit_test(test_units),
        cmocka_unit_test(test_etcd_sizes),
        cmocka_unit_test(test_size_errors),
        cmocka_unit_test(test_every_size_flag_takes_a_unit),
        cmocka_unit_test(test_log_size),
        cmocka_unit_test(test_trimmed_variables),
        cmocka_unit_test(test_trimmed_name_stays_in_the_cluster),
    };

    return cmocka_run_group_tests_name("config_existing", tests, NULL,
                                       close_all);
}
