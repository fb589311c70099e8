/* Tests where a command finds its member's settings, and what it takes from them. */
#include "cmd/member_settings.h"

#include "chorad/base/file.h"
#include "tool_fixture.h"

#define CONNECTS (F_CONNECTION | F_OWN_MEMBER)

static struct member_settings *member;
static struct options options;
static struct arena arena;

static int reset(void **state)
{
    (void)clearenv();
    member_settings_free(member);
    member = NULL;
    arena_close(&arena);
    return tool_teardown(state);
}

static int set_up(void **state)
{
    (void)clearenv();
    return tool_setup(state);
}

static void set_variable(const char *name, const char *value)
{
    assert_int_equal(setenv(name, value, 1), 0);
}

static void describe_member(void)
{
    set_variable("ETCD_NAME", "m1");
    set_variable("ETCD_DATA_DIR", "/tmp");
}

static void set_client_urls(const char *listened, const char *advertised)
{
    set_variable("ETCD_LISTEN_CLIENT_URLS", listened);
    set_variable("ETCD_ADVERTISE_CLIENT_URLS", advertised);
}

/* Returns the path, which lasts until the end of the test. */
static const char *write_file(const struct tool_fixture *f, const char *name,
                              const char *text)
{
    char *path = tool_path(f, name);
    const char *kept = arena_strdup(&arena, path);

    assert_int_equal(file_write_atomic(path, text, strlen(text), 0600, NULL),
                     0);
    free(path);
    return kept;
}

/* Parses the flags, which are separated by blanks, and completes `options`. */
static int complete(uint64_t groups, const char *flags)
{
    const struct command command = {.name = "test", .flags = groups};
    char *argv[16] = {arena_strdup(&arena, "test")};
    struct errmsg msg = {""};
    int argc = 1;
    char *rest;

    for (char *word = strtok_r(arena_strdup(&arena, flags), " ", &rest);
         word != NULL; word = strtok_r(NULL, " ", &rest))
        argv[argc++] = word;
    assert_true(flags_read(&command, argc, argv, 1, &options));
    member_settings_free(member);
    options.member = member = member_settings_find(options.cluster.dir);
    return member_settings_complete(&command, &options, &arena, &msg);
}

static bool variables_describe_member(void)
{
    (void)complete(0, "");
    return member != NULL && strcmp(member->origin, "the environment") == 0;
}

static void one_variable_is_enough_only_in_the_image(void **state)
{
    (void)state;
    set_variable("ETCD_DATA_DIR", "/tmp");
    assert_false(variables_describe_member());
    set_variable("CHORAD_IMAGE", "true");
    assert_true(variables_describe_member());
    assert_int_equal(member->platform, MEMBER_IN_CONTAINER);
    set_variable("KUBERNETES_SERVICE_HOST", "127.0.0.1");
    assert_true(variables_describe_member());
    assert_int_equal(member->platform, MEMBER_IN_POD);
}

static void wal_dir_belongs_to_the_members_data_dir(void **state)
{
    (void)state;
    describe_member();
    set_variable("ETCD_WAL_DIR", "/wal");
    assert_int_equal(complete(F_DATA_DIR | F_WAL_DIR, ""), 0);
    assert_string_equal(options.data_dir, "/tmp");
    assert_string_equal(options.wal_dir, "/wal");
    (void)complete(F_DATA_DIR | F_WAL_DIR, "--data-dir /tmp/.");
    assert_string_equal(options.wal_dir, "/wal");
    (void)complete(F_DATA_DIR | F_WAL_DIR, "--data-dir /copy");
    assert_null(options.wal_dir);
    /* The doctor examines the cluster unless it is given a directory. */
    (void)complete(F_DATA_DIR | F_WAL_DIR | CONNECTS, "");
    assert_null(options.data_dir);
    assert_null(options.wal_dir);
}

static void invalid_settings_fail_only_if_needed(void **state)
{
    (void)state;
    describe_member();
    set_variable("ETCD_MAX_TXN_OPS", "many");
    assert_int_equal(complete(F_DATA_DIR, ""), ERR_INVALID);
    assert_int_equal(complete(F_DATA_DIR, "--data-dir /copy"), 0);
    assert_int_equal(complete(CONNECTS, ""), 0);
    assert_null(options.member_access.endpoint);
}

static void config_file_replaces_the_variables(void **state)
{
    describe_member();
    set_variable("ETCD_CONFIG_FILE",
                 write_file(*state, "chorad.yml", "data-dir: /from-file\n"));
    assert_int_equal(complete(F_DATA_DIR, ""), 0);
    assert_string_equal(options.data_dir, "/from-file");
}

static void backup_of_a_settings_file_survives_a_mistake(void **state)
{
    const struct tool_fixture *f = *state;
    char *flags = mem_printf("--dir %s", f->root);

    describe_member();
    (void)write_file(f, "chorad.env",
                     "ETCD_MAX_TXN_OPS=many\nETCD_BACKUP_URL=s3://b/p\n"
                     "ETCD_BACKUP_S3_REGION=r\nAWS_PROFILE=own\n");
    assert_int_equal(complete(F_BACKUP | CONNECTS, flags), 0);
    assert_string_equal(options.backup.url, "s3://b/p");
    assert_string_equal(options.backup.s3_region, "r");
    assert_string_equal(getenv("AWS_PROFILE"), "own");
    free(flags);
}

static void plain_endpoint_is_the_listener(void **state)
{
    (void)state;
    describe_member();
    set_client_urls("http://0.0.0.0:3379", "http://m1:4379");
    (void)complete(CONNECTS, "");
    assert_string_equal(options.member_access.endpoint,
                        "http://127.0.0.1:3379");
    set_variable("ETCDCTL_ENDPOINTS", "m2:2379");
    (void)complete(CONNECTS, "");
    assert_null(options.member_access.endpoint);
}

static void certificate_goes_only_to_the_member(void **state)
{
    const char *ca = write_file(*state, "ca.crt", "");
    const char *key = write_file(*state, "tls.key", "");

    describe_member();
    set_client_urls("https://0.0.0.0:2379", "https://m1:2379");
    set_variable("ETCD_CERT_FILE", write_file(*state, "tls.crt", ""));
    set_variable("ETCD_KEY_FILE", key);
    (void)complete(CONNECTS, "");
    assert_string_equal(options.member_access.endpoint, "https://m1:2379");
    assert_string_equal(options.member_access.cacert, ca);
    assert_null(options.member_access.key);
    set_variable("ETCD_TRUSTED_CA_FILE", ca);
    (void)complete(CONNECTS, "");
    assert_string_equal(options.member_access.key, key);
    (void)complete(CONNECTS, "--endpoints https://other:2379");
    assert_null(options.member_access.cacert);
    assert_null(options.member_access.key);
    (void)complete(CONNECTS, "--cacert other.pem");
    assert_null(options.member_access.endpoint);
    assert_null(options.member_access.key);
}

static void ca_signs_only_for_its_own_cluster(void **state)
{
    const struct tool_fixture *f = *state;
    const char *ca = write_file(f, "ca.pem", "");

    describe_member();
    set_variable("ETCD_TRUSTED_CA_FILE", ca);
    set_variable("ETCD_CLIENT_CERT_AUTH", "true");
    set_variable("ETCDCTL_CACERT", ca);
    (void)complete(F_APP_ISSUE | CONNECTS, "");
    assert_null(options.ca_dir);
    (void)write_file(f, "ca.key", "");
    (void)complete(F_APP_ISSUE | CONNECTS, "");
    assert_string_equal(options.ca_dir, f->root);
    (void)complete(F_APP_ISSUE | CONNECTS, "--ca-dir other");
    assert_string_equal(options.ca_dir, "other");
    set_variable("ETCDCTL_CACERT", write_file(f, "other.pem", ""));
    (void)complete(F_APP_ISSUE | CONNECTS, "");
    assert_null(options.ca_dir);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, reset)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(one_variable_is_enough_only_in_the_image),
        TEST(wal_dir_belongs_to_the_members_data_dir),
        TEST(invalid_settings_fail_only_if_needed),
        TEST(config_file_replaces_the_variables),
        TEST(backup_of_a_settings_file_survives_a_mistake),
        TEST(plain_endpoint_is_the_listener),
        TEST(certificate_goes_only_to_the_member),
        TEST(ca_signs_only_for_its_own_cluster),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
