/* Who belongs to a cluster that is found by discovery, and how the servers of
 * that are written. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "chorad/base/mem.h"
#include "net/client/internal.h"
#include "server/discovery/internal.h"

static struct bytes text_bytes(const char *text)
{
    return bytes_of(text, strlen(text));
}

static void test_size(void **state)
{
    static const char *const bad[] = {
        "",   "abc", "0",   "-1",  "3.0",  " 3",
        "3 ", "3\n", "++3", "0x3", "1001", "99999999999999999999999"};
    static const struct {
        const char *text;
        size_t size;
    } good[] = {{"1", 1}, {"3", 3}, {"+3", 3}, {"007", 7}};
    size_t size = 0;

    (void)state;
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        struct errmsg msg = {""};

        assert_int_equal(registry_read_size(text_bytes(bad[i]), &size, &msg),
                         ERR_INVALID);
        assert_string_equal(msg.text, "discovery: size key is bad");
    }
    assert_int_equal(registry_read_size(bytes_of("3\0", 2), &size, NULL),
                     ERR_INVALID);
    for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
        assert_int_equal(
            registry_read_size(text_bytes(good[i].text), &size, NULL), 0);
        assert_int_equal(size, good[i].size);
    }
}

static void add(struct registry *registry, const char *key, const char *info,
                const char *why)
{
    const char *got = registry_add(registry, text_bytes(key), text_bytes(info));

    if (why == NULL)
        assert_null(got);
    else
        assert_string_equal(got, why);
}

static void test_add(void **state)
{
    struct registry registry = {.size = 2};
    char *cluster;

    (void)state;
    add(&registry, "r/members/a", " m1=http://a:1\n", NULL);
    add(&registry, "r/members/a", "m1=http://a:1", NULL);
    add(&registry, "r/members/a", "m9=http://a:1",
        "found duplicate peer from discovery service");
    add(&registry, "r/members/b", "",
        "invalid peer info returned from discovery service");
    add(&registry, "r/members/b", "m2=http://b:1,m2=http://b:2", NULL);
    /* There is no place left. */
    add(&registry, "r/members/c", "m3=http://c:1", NULL);
    assert_int_equal(registry_cluster(&registry, &cluster, NULL), 0);
    assert_string_equal(cluster, "m1=http://a:1,m2=http://b:1,m2=http://b:2");
    free(cluster);
    registry_close(&registry);
}

/* What the member m1 with the key a is told of a registry of two. */
static void assert_checked(const char *const pairs[][2], bool registered,
                           const char *text)
{
    const struct registration self = {(char *)(uintptr_t) "a",
                                      (char *)(uintptr_t) "m1=http://a:1"};
    struct registry registry = {.size = 2};
    struct errmsg msg = {""};
    bool found;

    for (size_t i = 0; pairs[i][0] != NULL; i++)
        add(&registry, pairs[i][0], pairs[i][1], NULL);
    assert_int_equal(registry_check(&registry, &self, &found, &msg),
                     text[0] == '\0' ? 0 : ERR_EXISTS);
    assert_string_equal(msg.text, text);
    if (text[0] == '\0')
        assert_int_equal(found, registered);
    registry_close(&registry);
}

static void test_check(void **state)
{
    static const char *const empty[][2] = {{NULL, NULL}};
    static const char *const other[][2] = {{"b", "m2=http://b:1"},
                                           {NULL, NULL}};
    static const char *const both[][2] = {
        {"b", "m2=http://b:1"}, {"a", "m1=http://a:1"}, {NULL, NULL}};
    static const char *const late[][2] = {{"b", "m2=http://b:1"},
                                          {"c", "m3=http://c:1"},
                                          {"a", "m1=http://a:1"},
                                          {NULL, NULL}};
    static const char *const same_name[][2] = {{"b", "m1=http://b:1"},
                                               {NULL, NULL}};
    static const char *const same_urls[][2] = {{"a", "m10=http://a:1"},
                                               {NULL, NULL}};

    (void)state;
    assert_checked(empty, false, "");
    assert_checked(other, false, "");
    assert_checked(both, true, "");
    assert_checked(late, false, "discovery: cluster is full");
    assert_checked(
        same_name, false,
        "discovery: the name of this member is registered by another "
        "member: m1=http://b:1");
    assert_checked(same_urls, false,
                   "discovery: the peer URLs of this member are registered by "
                   "another member: m10=http://a:1");
}

static void test_cluster_errors(void **state)
{
    struct registry registry = {.size = 2};
    struct errmsg msg = {""};
    char *cluster;

    (void)state;
    add(&registry, "a", "m1=http://a:1", NULL);
    add(&registry, "b", "m1=http://b:1", NULL);
    assert_int_equal(registry_cluster(&registry, &cluster, &msg), ERR_INVALID);
    assert_string_equal(msg.text,
                        "discovery: several members have the same name: "
                        "m1=http://a:1,m1=http://b:1");
    free(cluster);
    registry_close(&registry);

    registry = (struct registry){.size = 1};
    add(&registry, "a", "m1=nowhere", NULL);
    assert_int_equal(registry_cluster(&registry, &cluster, &msg), ERR_INVALID);
    assert_string_equal(msg.text, "discovery: invalid peer URL");
    free(cluster);
    registry_close(&registry);
}

static void test_endpoints(void **state)
{
    static const struct {
        const char *text;
        bool tls; /* without a scheme */
        const char *target;
        bool secure;
        const char *server_name;
    } rows[] = {
        {"127.0.0.1:2379", false, "dns:///127.0.0.1:2379", false, NULL},
        {"127.0.0.1:2379", true, "dns:///127.0.0.1:2379", true, NULL},
        {"http://[::1]:2379/", true, "dns:///[::1]:2379", false, NULL},
        {"https://host:2379/a/b", false, "dns:///host:2379", true, NULL},
        {"http://host:2379?a=b", false, "dns:///host:2379", false, NULL},
        {"unix:///run/etcd.sock", true, "unix:/run/etcd.sock", false,
         "etcd.sock"},
        {"unixs://localhost:2379", false, "unix:localhost:2379", true,
         "localhost:2379"},
        {"ftp://host:2379", false, NULL, false, NULL},
        {"https://", false, NULL, false, NULL},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct endpoint endpoint;
        int err = endpoint_parse(rows[i].text, rows[i].tls, &endpoint, NULL);

        assert_int_equal(err, rows[i].target == NULL ? ERR_INVALID : 0);
        if (err == 0) {
            assert_string_equal(endpoint.target, rows[i].target);
            assert_int_equal(endpoint.tls, rows[i].secure);
        }
        if (rows[i].server_name != NULL)
            assert_string_equal(endpoint.server_name, rows[i].server_name);
        endpoint_close(&endpoint);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_size),      cmocka_unit_test(test_add),
        cmocka_unit_test(test_check),     cmocka_unit_test(test_cluster_errors),
        cmocka_unit_test(test_endpoints),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
