/* Tests the S3 backend against a scripted HTTP server on loopback, for responses that
 * a real server does not produce on demand. tests/api uses a real server. */
#include "s3_script.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define RANGE(range, headers, body)                                            \
    HTTP(206, "Content-Range: bytes " range "\r\n" headers, body)
#define PAGE(body)                                                             \
    HTTP(200, "", "<ListBucketResult>" body "</ListBucketResult>")
#define ITEM(key) "<Contents><Key>" key "</Key><Size>1</Size></Contents>"
#define MORE                                                                   \
    "<IsTruncated>true</IsTruncated><NextContinuationToken>a/+=</"             \
    "NextContinuationToken>"

#define START(...) start((struct objstore_options){0}, STEPS(__VA_ARGS__))

static const char *requests;
static struct errmsg msg;

static void start(struct objstore_options options, const char *const *steps)
{
    (void)script_listen();
    script_start(options, steps);
}

static const char *finish(void)
{
    requests = script_finish();
    return requests;
}

static int put(void)
{
    return objstore_put(script_store, "a b:c", bytes_of("", 0), &msg);
}

static void test_transient_failures_are_retried(void **state)
{
    (void)state;
    START(S3_ERROR(503, "SlowDown"), S3_ERROR(200, "InternalError"),
          S3_ERROR(409, "ConditionalRequestConflict"), HTTP(200, "", ""));
    assert_int_equal(put(), 0);
    assert_contains(finish(), "PUT /bucket/p/a%20b%3Ac HTTP/1.1");
    assert_contains(requests, "If-None-Match: *");
    assert_contains(requests, "x-amz-security-token: TOKEN");
}

static void test_upload_has_a_checksum(void **state)
{
    (void)state;
    START(HTTP(200, "", ""));
    assert_int_equal(
        objstore_put(script_store, "a", bytes_of_string("body"), &msg), 0);
    assert_contains(finish(), "Content-MD5: hBotaJrYa9FhFEdFPCLG/A==\r\n");
}

static void test_another_writer_is_a_conflict(void **state)
{
    (void)state;
    START(S3_ERROR(412, "PreconditionFailed"),
          HTTP(200, "x-amz-meta-chorad-writer: 1\r\n", ""));
    assert_int_equal(put(), ERR_EXISTS);
    (void)finish();
}

static void test_lost_response_is_not_a_conflict(void **state)
{
    (void)state;
    START("HTTP/1", S3_ERROR(412, "PreconditionFailed"), ECHO_WRITER);
    assert_int_equal(put(), 0);
    (void)finish();
}

static void test_unconditional_write_checks_the_name_first(void **state)
{
    (void)state;
    start((struct objstore_options){.unconditional_writes = true},
          STEPS(HTTP(404, "", ""), HTTP(200, "", ""), HTTP(200, "", ""),
                HTTP(403, "", "")));
    assert_int_equal(put(), 0);
    assert_int_equal(put(), ERR_EXISTS);
    assert_int_equal(put(), ERR_IO);
    assert_null(strcasestr(finish(), "If-None-Match"));
    assert_null(strstr(strstr(requests, "PUT /") + 1, "PUT /"));
}

static void test_only_a_conditional_write_suggests_the_flag(void **state)
{
    (void)state;
    START(S3_ERROR(501, "NotImplemented"), S3_ERROR(400, "BadDigest"));
    assert_int_equal(objstore_delete(script_store, "a", &msg), ERR_IO);
    assert_null(strstr(msg.text, "unconditional"));
    assert_int_equal(put(), ERR_IO);
    assert_null(strstr(msg.text, "unconditional"));
    (void)finish();
}

static void test_permanent_failures_are_explained(void **state)
{
    const char *const cases[][2] = {
        {S3_ERROR(404, "NoSuchBucket"), "create the bucket"},
        {S3_ERROR(404, "XAdminUserNotFound"), "the access key ID"},
        {HTTP(501, "", ""), "--backup-s3-unconditional-writes"},
        {S3_ERROR(400, "NotImplemented"), "--backup-s3-unconditional-writes"},
        {S3_ERROR(400, "InvalidArgument"), "--backup-s3-unconditional-writes"},
        {HTTP(400, "",
              "<Error><Code>X</Code><Message>no "
              "if-none-match</Message></Error>"),
         "--backup-s3-unconditional-writes"},
        {HTTP(307, "Location: /elsewhere\r\n", ""),
         "redirects are not followed"},
        {HTTP(301, "x-amz-bucket-region: eu-west-1\r\n", ""),
         "in region eu-west-1"},
        {HTTP(403, "Date: Sat, 01 Jan 2000 00:00:00 GMT\r\n", ""),
         "s ahead of the S3 server"},
        {HTTP(400, "",
              "<Error><Code>A\nB</Code><Message>bad TOKEN</Message></Error>"),
         "A?B (message omitted"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        START(cases[i][0]);
        assert_int_equal(put(), ERR_IO);
        assert_contains(msg.text, cases[i][1]);
        assert_contains(msg.text, "s3://bucket/p/a b:c");
        (void)finish();
    }
}

static void test_profile_region_that_the_server_refuses(void **state)
{
    const char *const refusals[] = {
        S3_ERROR(400, "AuthorizationHeaderMalformed"),
        HTTP(301, "x-amz-bucket-region: us-east-1\r\n", "")};
    char path[] = "/tmp/chorad-config-XXXXXX";
    int fd = mkstemp(path);

    (void)state;
    assert_true(dprintf(fd, "[default]\nregion = other\n") > 0);
    assert_int_equal(close(fd), 0);
    assert_int_equal(setenv("AWS_CONFIG_FILE", path, 1), 0);
    for (size_t i = 0; i < 2; i++) {
        START(refusals[i], HTTP(200, "", ""));
        assert_int_equal(put(), 0);
        assert_contains(finish(), "/other/s3/");
        assert_contains(requests, "/us-east-1/s3/");
        start((struct objstore_options){.region = "other"}, STEPS(refusals[i]));
        assert_int_equal(put(), ERR_IO);
        (void)finish();
    }
    assert_int_equal(unlink(path), 0);
    assert_int_equal(unsetenv("AWS_CONFIG_FILE"), 0);
}

static void test_silent_server(void **state)
{
    (void)state;
    start((struct objstore_options){.retry_ms = 1, .stall_ms = 100},
          (const char *const[]){NULL});
    assert_int_equal(put(), ERR_IO);
    assert_contains(msg.text, "Timeout");
    (void)finish();
    start((struct objstore_options){.stall_ms = 3600000},
          STEPS(HANG_AND_CANCEL));
    assert_int_equal(put(), ERR_CANCELED);
    (void)finish();
}

static void test_read_resumes(void **state)
{
    struct buf got = {0};

    (void)state;
    START(RANGE("0-9/10", "Content-Length: 10\r\n", "<Error/>"),
          RANGE("8-9/10", "", "89"), S3_ERROR(416, "InvalidRange"),
          S3_ERROR(404, "NoSuchKey"));
    assert_int_equal(objstore_get(script_store, "cut", 99, &got, &msg), 0);
    assert_int_equal(objstore_get(script_store, "empty", 99, &got, &msg), 0);
    assert_int_equal(objstore_get(script_store, "missing", 99, &got, &msg),
                     ERR_NOTFOUND);
    assert_int_equal(got.len, 10);
    assert_memory_equal(got.data, "<Error/>89", 10);
    assert_contains(finish(), "Range: bytes=8-");
    buf_close(&got);
}

static void test_read_refuses_a_wrong_continuation(void **state)
{
    const char *const steps[] = {
        RANGE("2-3/4", "ETag: new\r\n", "23"), RANGE("1-3/4", "", "123"),
        RANGE("2-3/4", "", "234"), RANGE("2-4/5", "", "234"),
        HTTP(200, "", "0123")};
    struct buf got = {0};

    (void)state;
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
        START(RANGE("0-1/4", "", "01"), steps[i]);
        assert_int_equal(objstore_get(script_store, "a", 99, &got, &msg),
                         ERR_IO);
        (void)finish();
    }
    buf_close(&got);
}

static bool count_entry(void *arg, const struct objstore_entry *entry)
{
    *(uint64_t *)arg += entry->size;
    return true;
}

static void test_listing_is_complete_or_an_error(void **state)
{
    uint64_t n = 0;

    (void)state;
    START(PAGE(ITEM("p/b") MORE), HTTP(200, "", "<ListBucketResult>"),
          PAGE(MORE), PAGE(ITEM("p/c") ITEM("p/folder/") ITEM("q/outside")),
          PAGE(ITEM("p/b") "<IsTruncated>true</IsTruncated>"),
          PAGE(ITEM("p/b") MORE), PAGE(ITEM("p/b") MORE));
    assert_int_equal(
        objstore_list(script_store, "", "a", count_entry, &n, &msg), 0);
    assert_int_equal(n, 2);
    assert_int_equal(objstore_list(script_store, "", "", count_entry, &n, &msg),
                     ERR_IO);
    assert_int_equal(objstore_list(script_store, "", "", count_entry, &n, &msg),
                     ERR_IO);
    assert_contains(finish(),
                    "/bucket?continuation-token=a%2F%2B%3D&list-type=2&");
    assert_contains(requests, "&prefix=p%2F&start-after=p%2Fa ");
}

#define UPLOAD(key, id, time)                                                  \
    "<Upload><Key>" key "</Key><UploadId>" id                                  \
    "</UploadId><Initiated>2000-01-01T" time ".000Z</Initiated></Upload>"

static void test_only_old_uploads_in_the_prefix_are_aborted(void **state)
{
    (void)state;
    START(HTTP(200, "Date: Sat, 01 Jan 2000 12:00:00 GMT\r\n",
               "<ListMultipartUploadsResult>" UPLOAD("p/h/new", "1", "11:30:00")
                   UPLOAD("p/other", "2", "01:00:00")
                       UPLOAD("p/h/no-id", "", "01:00:00")
                           UPLOAD("p/h/old", "3",
                                  "10:30:00") "</ListMultipartUploadsResult>"),
          HTTP(204, "", ""));
    assert_int_equal(objstore_abort_uploads(script_store, "h/", 3600, &msg), 0);
    assert_contains(finish(), "DELETE /bucket/p/h/old?uploadId=3 ");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_transient_failures_are_retried),
        cmocka_unit_test(test_upload_has_a_checksum),
        cmocka_unit_test(test_another_writer_is_a_conflict),
        cmocka_unit_test(test_lost_response_is_not_a_conflict),
        cmocka_unit_test(test_unconditional_write_checks_the_name_first),
        cmocka_unit_test(test_only_a_conditional_write_suggests_the_flag),
        cmocka_unit_test(test_permanent_failures_are_explained),
        cmocka_unit_test(test_profile_region_that_the_server_refuses),
        cmocka_unit_test(test_silent_server),
        cmocka_unit_test(test_read_resumes),
        cmocka_unit_test(test_read_refuses_a_wrong_continuation),
        cmocka_unit_test(test_listing_is_complete_or_an_error),
        cmocka_unit_test(test_only_old_uploads_in_the_prefix_are_aborted),
    };

    /* Also removes inherited proxy settings. */
    if (clearenv() != 0 || setenv("AWS_ACCESS_KEY_ID", "KEYID", 1) != 0 ||
        setenv("AWS_SECRET_ACCESS_KEY", "SECRET", 1) != 0 ||
        setenv("AWS_SESSION_TOKEN", "TOKEN", 1) != 0)
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
