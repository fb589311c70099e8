/* Tests the folders of a prefix, the names of limits, and which puts a limit admits. */
#include "test_mvcc.h"

#include "chorad/base/metrics.h"
#include "chorad/space.h"

/* ---- folders ---- */

static void expect_rows(const char *prefix, size_t rows_max, const char *want)
{
    static const struct {
        const char *key;
        uint64_t bytes;
    } keys[] = {{"/a", 1},     {"/a/", 2},  {"/a/x", 4}, {"/a/y/z", 8},
                {"/b/x", 100}, {"/c/", 14}, {"d", 50}};
    struct space_folders folders = {
        .prefix = text(prefix), .separator = text("/"), .rows_max = rows_max};
    struct buf got = {0};

    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
        if (bytes_has_prefix(text(keys[i].key), folders.prefix))
            space_folders_add(&folders, text(keys[i].key),
                              (struct mvcc_usage){0, 0, keys[i].bytes});
    space_folders_end(&folders);
    for (size_t i = 0; i < folders.n; i++)
        buf_printf(&got, "%.*s=%d ", (int)folders.rows[i].name.len,
                   (const char *)folders.rows[i].name.data,
                   (int)folders.rows[i].usage.history_bytes);
    buf_printf(&got, "+%d=%d of %d%c", (int)folders.smaller_rows,
               (int)folders.smaller.history_bytes,
               (int)folders.total.history_bytes, 0);
    assert_string_equal((const char *)got.data, want);
    buf_close(&got);
    space_folders_close(&folders);
}

static void folders_are_ranked_and_add_up(void **state)
{
    (void)state;
    expect_rows("", 9, "/b/=100 d=50 /a/=14 /c/=14 /a=1 +0=0 of 179");
    expect_rows("", 3, "/b/=100 d=50 /a/=14 +2=15 of 179");
    expect_rows("/a/", 9, "/a/y/=8 /a/x=4 /a/=2 +0=0 of 14");
    expect_rows("/a", 1, "/a/=14 +1=1 of 15");
    expect_rows("/none", 9, "+0=0 of 0");
}

static void long_names_are_cut_off(void **state)
{
    struct space_folders folders = {.separator = text("/"), .rows_max = 9};
    uint8_t key[SPACE_NAME_MAX + 1] = {0};

    (void)state;
    for (; key[SPACE_NAME_MAX] < 3; key[SPACE_NAME_MAX]++)
        space_folders_add(&folders, bytes_of(key, sizeof(key)),
                          (struct mvcc_usage){.keys = 1});
    space_folders_end(&folders);
    assert_int_equal(folders.n, 1);
    assert_int_equal(folders.rows[0].name.len, SPACE_NAME_MAX);
    assert_int_equal(folders.rows[0].usage.keys, 3);
    space_folders_close(&folders);
}

/* ---- roles ---- */

static void any_prefix_fits_a_role_name(void **state)
{
    static const char *const invalid[] = {"space-limit:",
                                          "space-limit:=1",
                                          "space-limit:/a",
                                          "space-limit:/a=",
                                          "space-limit:/a=1MB",
                                          "space-limit:/a=-1",
                                          "space-limit:/%4=1",
                                          "space-limit:%zz=1",
                                          "reader:/a=1",
                                          "space-limit:/a=9223372036854775808",
                                          "space-limit:/a=1:each",
                                          "space-limit:/a/=:each",
                                          "space-limit:/a/=1:each:each",
                                          "space-limit::each"};
    const struct bytes prefix = bytes_of("/a=b %\0\xff", 8);
    char *role = space_limit_role(prefix, SPACE_WHOLE_PREFIX, INT64_MAX);
    struct buf parsed = {0};
    enum space_scope scope;
    uint64_t bytes;

    (void)state;
    assert_string_equal(role,
                        "space-limit:/a=b%20%25%00%FF=9223372036854775807");
    assert_int_equal(
        space_limit_parse_role(text(role), &parsed, &scope, &bytes), 0);
    assert_int_equal(bytes_cmp(bytes_of(parsed.data, parsed.len), prefix), 0);
    assert_int_equal(bytes, INT64_MAX);
    for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++)
        assert_int_equal(
            space_limit_parse_role(text(invalid[i]), &parsed, &scope, &bytes),
            ERR_INVALID);
    buf_close(&parsed);
    free(role);
}

/* ---- limits ---- */

static struct auth *auth;
static struct space_limits *limits;

static int limits_setup(void **state)
{
    struct auth_tokens *tokens;
    struct kv *kv;

    kv_setup(state);
    kv = *state;
    assert_int_equal(auth_tokens_open("simple", 0, &tokens, NULL), 0);
    assert_int_equal(auth_open(kv->store, tokens, 4, &auth, NULL), 0);
    limits = space_limits_open(auth, kv->mvcc);
    return 0;
}

static int limits_teardown(void **state)
{
    space_limits_close(limits);
    auth_close(auth);
    return kv_teardown(state);
}

static void add_role(const char *name)
{
    assert_int_equal(auth_role_add(auth, text(name)), 0);
}

/* Returns the prefix that refuses the puts, or "". */
static const char *refuser(struct space_put *puts, size_t n)
{
    static char prefix[64];
    struct space_refusal refusal;
    struct space_limit nearly_full = {0};

    if (space_limits_admit(limits, puts, n, &refusal, &nearly_full) == 0) {
        if (nearly_full.prefix.len > 0)
            space_limits_track(limits, &nearly_full, 0);
        return "";
    }
    snprintf(prefix, sizeof(prefix), "%.*s", (int)refusal.limit.prefix.len,
             (const char *)refusal.limit.prefix.data);
    free(space_limits_report(limits, &refusal));
    return prefix;
}

static const char *refuser_of(const char *key, size_t value_len)
{
    return refuser(&(struct space_put){text(key), value_len, false}, 1);
}

static void every_limit_of_a_key_applies(void **state)
{
    (void)state;
    add_role("space-limit:not a limit");
    assert_false(space_limits_exist(limits));
    add_role("space-limit:/a/=5000");
    add_role("space-limit:/a/=10000");
    add_role("space-limit:/a/b/=1000");
    add_role("space-limit:/a/c/=9000");
    add_role("space-limit:%FF=0");
    assert_true(space_limits_exist(limits));
    assert_string_equal(refuser_of("/a/b/x", 900), "");
    assert_string_equal(refuser_of("/a/b/x", 1000), "/a/b/");
    assert_string_equal(refuser_of("/a/bb", 1000), "");
    assert_string_equal(refuser_of("/a/c/x", 6000), "/a/");
    assert_string_equal(refuser_of("/a/d", 6000), "/a/");
    assert_string_equal(refuser_of("/a", 99999), "");
    assert_string_equal(refuser_of("/b", 99999), "");
    assert_string_equal(refuser_of("\xff\xff", 0), "\xff");
    assert_int_equal(auth_role_delete(auth, text("space-limit:/a/=5000")), 0);
    assert_string_equal(refuser_of("/a/d", 6000), "");
}

static void the_puts_of_a_transaction_count_together(void **state)
{
    struct space_put puts[] = {{text("/a/c/1"), 2000, false},
                               {text("/b"), 99999, false},
                               {text("/a/b/1"), 600, false},
                               {text("/a/1"), 2000, false},
                               {text("/a/d"), 2000, false}};

    (void)state;
    add_role("space-limit:/a/=5000");
    add_role("space-limit:/a/b/=1000");
    assert_string_equal(refuser(puts, 4), "");
    assert_string_equal(refuser(puts, 5), "/a/");
}

static void each_folder_has_the_limit_unless_it_has_its_own(void **state)
{
    struct space_put puts[] = {{text("/a/b/1"), 600, false},
                               {text("/a/b"), 600, false},
                               {text("/a/bb"), 600, false},
                               {text("/a/c/1"), 600, false},
                               {text("/a/b/2/3"), 600, false}};

    (void)state;
    add_role("space-limit:/a/=1000:each");
    add_role("space-limit:/a/=2000:each");
    add_role("space-limit:/a/=8000");
    add_role("space-limit:/a/own/=5000");
    add_role("space-limit:/a/own/=3000:each");
    add_role("space-limit:/a/inner/x/=5000");
    add_role("space-limit:/a/team=5000");
    add_role("space-limit:/a/nested/=5000:each");
    assert_string_equal(refuser_of("/a/new/x", 900), "");
    assert_string_equal(refuser_of("/a/new/x/y", 1000), "/a/new/");
    assert_string_equal(refuser_of("/a/key", 1000), "/a/key");
    assert_string_equal(refuser_of("/a/", 1000), "/a/");
    assert_string_equal(refuser_of("/a//x", 1000), "/a//");
    assert_string_equal(refuser_of("/a/own/x", 2000), "");
    assert_string_equal(refuser_of("/a/own/x", 4000), "/a/own/x");
    assert_string_equal(refuser_of("/a/inner/x/y", 2000), "/a/inner/");
    assert_string_equal(refuser_of("/a/team1/x", 2000), "/a/team1/");
    assert_string_equal(refuser_of("/a/nested/x/y", 2000), "/a/nested/");
    assert_string_equal(refuser_of("/b/x/y", 9000), "");
    assert_string_equal(refuser(puts, 4), "");
    assert_string_equal(refuser(puts, 5), "/a/b/");
}

static void put_bytes(struct kv *kv, const char *key, size_t bytes)
{
    char value[2000] = "";

    kv_put(kv, key, memset(value, 'v', bytes));
}

/* Each limit is "PREFIX", with "!" if it refuses writes. Each folder limit is "PREFIX*FULL". */
static void expect_list(const char *prefix, const char *want)
{
    struct space_limit_list list;
    struct buf got = {0};

    space_limits_list(limits, text(prefix), SIZE_MAX, &list);
    for (size_t i = 0; i < list.n; i++)
        buf_printf(&got, "%.*s%s ", (int)list.limits[i].prefix.len,
                   (const char *)list.limits[i].prefix.data,
                   list.limits[i].is_refusing ? "!" : "");
    for (size_t i = 0; i < list.n_folder_limits; i++)
        buf_printf(&got, "%.*s*%d", (int)list.folder_limits[i].prefix.len,
                   (const char *)list.folder_limits[i].prefix.data,
                   (int)list.folder_limits[i].full_folders);
    buf_append(&got, "", 1);
    assert_string_equal((const char *)got.data, want);
    buf_close(&got);
    space_limit_list_close(&list);
}

static void the_list_names_the_folders_at_their_limit(void **state)
{
    struct kv *kv = *state;

    put_bytes(kv, "/a/half/x", 500);
    put_bytes(kv, "/a/key", 1100);
    put_bytes(kv, "/a/key2", 500);
    put_bytes(kv, "/a/near/x", 450);
    put_bytes(kv, "/a/near/y/z", 450);
    put_bytes(kv, "/a/own/x", 1100);
    put_bytes(kv, "/a0", 1100);
    add_role("space-limit:/a/=1000:each");
    add_role("space-limit:/a/own/=5000");
    expect_list("", "/a/key! /a/near/ /a/own/ /a/*2");
    expect_list("/a/n", "/a/near/ /a/*1");
    expect_list("/a/half/x", "/a/half/ /a/*0");
    expect_list("/a/own/", "/a/own/ /a/*0");
    expect_list("/b", "");

    /* A refusal counts for as long as that write would not fit. */
    assert_string_equal(refuser_of("/a/half/x", 600), "/a/half/");
    assert_string_equal(refuser_of("/a/near/x", 600), "/a/near/");
    expect_list("/a/", "/a/half/! /a/key! /a/near/! /a/own/ /a/*2");
    expect_list("/a/near/", "/a/near/! /a/*1");
    add_role("space-limit:/a/=2000:each");
    assert_int_equal(auth_role_delete(auth, text("space-limit:/a/=1000:each")),
                     0);
    expect_list("/a/half/", "/a/half/ /a/*0");
}

static size_t count_metric_lines(const char *start)
{
    struct buf page = {0};
    size_t n = 0;

    metrics_print(&page);
    buf_append(&page, "", 1);
    for (const char *at = (const char *)page.data;
         (at = strstr(at, start)) != NULL; at++)
        n++;
    buf_close(&page);
    return n;
}

static void only_some_full_folders_have_series(void **state)
{
    struct space_limit_list list;
    char key[32];

    add_role("space-limit:/a/=1000:each");
    for (int i = 0; i < 600; i++) {
        snprintf(key, sizeof(key), "/a/%03d/x", i);
        put_bytes(*state, key, i % 2 == 0 ? 900 : 100);
        assert_string_equal(refuser_of(key, 0), "");
    }
    assert_int_equal(count_metric_lines("chorad_space_used_bytes{"), 100);
    assert_string_equal(refuser_of("/a/599/x", 900), "/a/599/");
    assert_int_equal(count_metric_lines("chorad_space_used_bytes{"), 100);
    assert_int_equal(
        count_metric_lines("refused_writes_total{prefix=\"/a/599/\"} 1\n"), 1);
    space_limits_list(limits, text(""), 10, &list);
    assert_in_range(list.folder_limits[0].full_folders, 1, 10);
    space_limit_list_close(&list);
    space_limits_list(limits, text(""), SIZE_MAX, &list);
    assert_int_equal(list.folder_limits[0].full_folders, 300);
    assert_in_range(list.n, SPACE_FULL_FOLDERS_MAX, 2 * SPACE_FULL_FOLDERS_MAX);
    space_limit_list_close(&list);
    assert_int_equal(auth_role_delete(auth, text("space-limit:/a/=1000:each")),
                     0);
    assert_int_equal(count_metric_lines("chorad_space_"), 0);
}

static void history_counts_until_it_is_compacted(void **state)
{
    struct kv *kv = *state;
    char value[101] = "";
    uint64_t used;
    int n = 0;

    memset(value, 'v', 100);
    add_role("space-limit:/a/=5000");
    for (; refuser_of("/a/x", 100)[0] == '\0'; n++) {
        assert_true(n < 50);
        kv_put(kv, "/a/x", value);
    }
    used = mvcc_usage_bytes(mvcc_total_usage(kv->mvcc));
    assert_in_range(used, 5000 - 140, 5000);
    kv_delete(kv, "/a/x");
    assert_string_equal(refuser_of("/a/x", 100), "/a/");
    /* The count survives a change of the roles. */
    add_role("reader");
    assert_int_equal(
        count_metric_lines(
            "chorad_space_refused_writes_total{prefix=\"/a/\"} 2\n"),
        1);
    assert_int_equal(
        count_metric_lines("chorad_space_limit_bytes{prefix=\"/a/\"} 5000\n"),
        1);
    assert_int_equal(kv_compact(kv, kv_put(kv, "/b", "")), 0);
    assert_int_equal(
        count_metric_lines("chorad_space_used_bytes{prefix=\"/a/\"} 0\n"), 1);
    assert_string_equal(refuser_of("/a/x", 4900), "");
    assert_int_equal(auth_role_delete(auth, text("space-limit:/a/=5000")), 0);
    assert_int_equal(count_metric_lines("chorad_space_"), 0);
}

#define LIMITS_TEST(f)                                                         \
    cmocka_unit_test_setup_teardown(f, limits_setup, limits_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(folders_are_ranked_and_add_up),
        cmocka_unit_test(long_names_are_cut_off),
        cmocka_unit_test(any_prefix_fits_a_role_name),
        LIMITS_TEST(every_limit_of_a_key_applies),
        LIMITS_TEST(the_puts_of_a_transaction_count_together),
        LIMITS_TEST(each_folder_has_the_limit_unless_it_has_its_own),
        LIMITS_TEST(the_list_names_the_folders_at_their_limit),
        LIMITS_TEST(only_some_full_folders_have_series),
        LIMITS_TEST(history_counts_until_it_is_compacted),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
