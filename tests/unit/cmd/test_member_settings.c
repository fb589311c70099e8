/* Tests where a command finds its member's settings, and what it takes from them. */
#include "cmd/member_defaults.h"

#include "chorad/base/file.h"
#include "cmd/app/issuer.h"
#include "cmd/check.h"
#include "cmd/doctor.h"
#include "cmd/undo.h"
#include "tool_fixture.h"

static struct member_settings *member;
static struct invocation call;
/* These point into call.options, or are NULL if the command lacks the flags. */
static const struct data_dirs *dirs;
static const struct connection_options *connection;
static const struct backup_options *backup;
static const struct issuer_options *issuer;
static struct arena arena;

static int reset(void **state)
{
    (void)clearenv();
    member_settings_free(member);
    member = NULL;
    free(call.options);
    call.options = NULL;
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

/* Parses the flags, which are separated by blanks, and completes the options. */
static int complete(const struct command *command, const char *flags)
{
    char *argv[16] = {arena_strdup(&arena, "test")};
    struct errmsg msg = {""};
    int argc = 1;
    char *rest;

    for (char *word = strtok_r(arena_strdup(&arena, flags), " ", &rest);
         word != NULL; word = strtok_r(NULL, " ", &rest))
        argv[argc++] = word;
    free(call.options);
    assert_true(command_parse(command, argc, argv, &call));
    dirs = flags_find_shared(command->flags, call.options, data_dir_flags);
    connection =
        flags_find_shared(command->flags, call.options, connection_flags);
    backup =
        flags_find_shared(command->flags, call.options, backup_location_flags);
    issuer = flags_find_shared(command->flags, call.options, issuer_flags);
    member_settings_free(member);
    call.member = member = member_defaults_find(command, call.options);
    return member_defaults_apply(command, &call, &arena, &msg);
}

static bool variables_describe_member(void)
{
    (void)complete(&check_command, "");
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
    assert_int_equal(complete(&check_command, ""), 0);
    assert_string_equal(dirs->data_dir, "/tmp");
    assert_string_equal(dirs->wal_dir, "/wal");
    (void)complete(&check_command, "--data-dir /tmp/.");
    assert_string_equal(dirs->wal_dir, "/wal");
    (void)complete(&check_command, "--data-dir /copy");
    assert_null(dirs->wal_dir);
    /* The doctor examines the cluster unless it is given a directory. */
    (void)complete(&doctor_command, "");
    assert_null(dirs->data_dir);
    assert_null(dirs->wal_dir);
}

static void invalid_settings_fail_only_if_needed(void **state)
{
    (void)state;
    describe_member();
    set_variable("ETCD_MAX_TXN_OPS", "many");
    assert_int_equal(complete(&check_command, ""), ERR_INVALID);
    assert_int_equal(complete(&check_command, "--data-dir /copy"), 0);
    assert_int_equal(complete(&app_list_command, ""), 0);
    assert_null(connection->member_access.endpoint);
}

static void config_file_replaces_the_variables(void **state)
{
    describe_member();
    set_variable("ETCD_CONFIG_FILE",
                 write_file(*state, "chorad.yml", "data-dir: /from-file\n"));
    assert_int_equal(complete(&check_command, ""), 0);
    assert_string_equal(dirs->data_dir, "/from-file");
}

static void backup_of_a_settings_file_survives_a_mistake(void **state)
{
    const struct tool_fixture *f = *state;
    char *flags = mem_printf("--dir %s", f->root);

    describe_member();
    (void)write_file(f, "chorad.env",
                     "ETCD_MAX_TXN_OPS=many\nETCD_BACKUP_URL=s3://b/p\n"
                     "ETCD_BACKUP_S3_REGION=r\nAWS_PROFILE=own\n");
    assert_int_equal(complete(&undo_command, flags), 0);
    assert_string_equal(backup->url, "s3://b/p");
    assert_string_equal(backup->s3_region, "r");
    assert_string_equal(getenv("AWS_PROFILE"), "own");
    free(flags);
}

static void plain_endpoint_is_the_listener(void **state)
{
    (void)state;
    describe_member();
    set_client_urls("http://0.0.0.0:3379", "http://m1:4379");
    (void)complete(&app_list_command, "");
    assert_string_equal(connection->member_access.endpoint,
                        "http://127.0.0.1:3379");
    set_variable("ETCDCTL_ENDPOINTS", "m2:2379");
    (void)complete(&app_list_command, "");
    assert_null(connection->member_access.endpoint);
}

static void certificate_goes_only_to_the_member(void **state)
{
    const char *ca = write_file(*state, "ca.crt", "");
    const char *key = write_file(*state, "tls.key", "");

    describe_member();
    set_client_urls("https://0.0.0.0:2379", "https://m1:2379");
    set_variable("ETCD_CERT_FILE", write_file(*state, "tls.crt", ""));
    set_variable("ETCD_KEY_FILE", key);
    (void)complete(&app_list_command, "");
    assert_string_equal(connection->member_access.endpoint, "https://m1:2379");
    assert_string_equal(connection->member_access.cacert, ca);
    assert_null(connection->member_access.key);
    set_variable("ETCD_TRUSTED_CA_FILE", ca);
    (void)complete(&app_list_command, "");
    assert_string_equal(connection->member_access.key, key);
    (void)complete(&app_list_command, "--endpoints https://other:2379");
    assert_null(connection->member_access.cacert);
    assert_null(connection->member_access.key);
    (void)complete(&app_list_command, "--cacert other.pem");
    assert_null(connection->member_access.endpoint);
    assert_null(connection->member_access.key);
}

static void ca_signs_only_for_its_own_cluster(void **state)
{
    const struct tool_fixture *f = *state;
    const char *ca = write_file(f, "ca.pem", "");

    describe_member();
    set_variable("ETCD_TRUSTED_CA_FILE", ca);
    set_variable("ETCD_CLIENT_CERT_AUTH", "true");
    set_variable("ETCDCTL_CACERT", ca);
    (void)complete(&app_add_command, "");
    assert_null(issuer->ca_dir);
    (void)write_file(f, "ca.key", "");
    (void)complete(&app_add_command, "");
    assert_string_equal(issuer->ca_dir, f->root);
    (void)complete(&app_add_command, "--ca-dir other");
    assert_string_equal(issuer->ca_dir, "other");
    set_variable("ETCDCTL_CACERT", write_file(f, "other.pem", ""));
    (void)complete(&app_add_command, "");
    assert_null(issuer->ca_dir);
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
