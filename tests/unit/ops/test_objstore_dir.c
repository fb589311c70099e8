/* Tests the object store's backend for file:// URLs. */
#include "chorad/objstore.h"

#include "chorad/base/file.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static char dir[64];
static struct objstore *store;
static struct errmsg msg;

static int set_up(void **state)
{
    char url[128];

    (void)state;
    (void)snprintf(dir, sizeof(dir), "/tmp/chorad-objstore-XXXXXX");
    if (mkdtemp(dir) == NULL)
        return -1;
    (void)snprintf(url, sizeof(url), " file://%s/new dir/\r\n", dir);
    return objstore_open(&store, url, NULL, &msg);
}

static int tear_down(void **state)
{
    (void)state;
    objstore_close(store);
    return file_remove_tree(dir, NULL);
}

static int put(const char *name, const char *text)
{
    return objstore_put(store, name, bytes_of_string(text), &msg);
}

static bool print_entry(void *arg, const struct objstore_entry *entry)
{
    buf_printf(arg, "%s=%u ", entry->name, (unsigned)entry->size);
    return strcmp(entry->name, "stop") != 0;
}

static void assert_listing(const char *prefix, const char *after,
                           const char *want)
{
    struct buf got = {0};

    assert_int_equal(
        objstore_list(store, prefix, after, print_entry, &got, &msg), 0);
    buf_append(&got, "", 1);
    assert_string_equal((char *)got.data, want);
    buf_close(&got);
}

static void test_objects_are_immutable(void **state)
{
    struct buf got = {0};

    (void)state;
    assert_int_equal(objstore_get(store, "a/b", 9, &got, &msg), ERR_NOTFOUND);
    assert_int_equal(put("a/b", "first"), 0);
    assert_int_equal(put("a/b", "second"), ERR_EXISTS);
    assert_int_equal(put("a/b/c", "below a file"), ERR_IO);
    assert_int_equal(objstore_get(store, "a/b", 5, &got, &msg), 0);
    assert_int_equal(got.len, 5);
    assert_memory_equal(got.data, "first", 5);
    assert_int_equal(objstore_get(store, "a/b", 4, &got, &msg), ERR_TOOBIG);
    assert_int_equal(objstore_delete(store, "a/b", &msg), 0);
    assert_int_equal(objstore_delete(store, "a/b", &msg), 0);
    assert_listing("", "", "");
    buf_close(&got);
}

static void test_listing_has_the_order_of_s3(void **state)
{
    const char *const names[] = {"a0", "a/y/1", "z", "a-b", "stop", "a/x"};

    (void)state;
    assert_listing("", "", "");
    for (size_t i = 0; i < 6; i++)
        assert_int_equal(put(names[i], names[i]), 0);
    assert_listing("", "", "a-b=3 a/x=3 a/y/1=5 a0=2 stop=4 ");
    assert_listing("a/", "", "a/x=3 a/y/1=5 ");
    assert_listing("a/y", "", "a/y/1=5 ");
    assert_listing("a", "a/x", "a/y/1=5 a0=2 ");
    assert_listing("", "stop", "z=1 ");
}

static void test_abort_uploads(void **state)
{
    const char *const names[] = {"a/young", "b/old", "c/other"};
    struct byte_sink *sinks[3];

    (void)state;
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(objstore_create(store, names[i], &sinks[i], &msg), 0);
    assert_listing("", "", "");
    assert_int_equal(objstore_abort_uploads(store, "a/", 3600, &msg), 0);
    assert_int_equal(objstore_abort_uploads(store, "b/", 0, &msg), 0);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(byte_sink_finish(sinks[i], &msg), i == 1 ? ERR_IO : 0);
        byte_sink_close(sinks[i]);
    }
    assert_listing("", "", "a/young=0 c/other=0 ");
}

static void test_cancel(void **state)
{
    struct byte_sink *sink;

    (void)state;
    assert_int_equal(objstore_create(store, "a", &sink, &msg), 0);
    objstore_cancel(store);
    assert_int_equal(byte_sink_finish(sink, &msg), ERR_CANCELED);
    byte_sink_close(sink);
    assert_int_equal(put("b", ""), ERR_CANCELED);
}

static void test_invalid_names_and_urls(void **state)
{
    const char *const names[] = {"",     "/a",        "a/", "a//b",
                                 "../a", "a/../../b", ".a"};
    const char *const urls[] = {"", "/dir", "file://dir", "file:///",
                                "https://u:hidden@h"};
    struct objstore *other;

    (void)state;
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
        assert_int_equal(put(names[i], ""), ERR_INVALID);
    for (size_t i = 0; i < sizeof(urls) / sizeof(urls[0]); i++) {
        assert_int_equal(objstore_open(&other, urls[i], NULL, &msg),
                         ERR_INVALID);
        assert_null(strstr(msg.text, "hidden"));
    }
}

#define STORE_TEST(name)                                                       \
    cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORE_TEST(test_objects_are_immutable),
        STORE_TEST(test_listing_has_the_order_of_s3),
        STORE_TEST(test_abort_uploads),
        STORE_TEST(test_cancel),
        STORE_TEST(test_invalid_names_and_urls),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
