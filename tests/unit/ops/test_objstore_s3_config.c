/* Tests the S3 settings, credentials, signatures and XML decoder. Nothing here opens a
 * connection. */
#include "ops/backup/objstore/s3_config.h"
#include "ops/backup/objstore/s3_credentials.h"
#include "ops/backup/objstore/s3_sign.h"
#include "ops/backup/objstore/s3_xml.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static struct errmsg msg;

static int clear_environment(void **state)
{
    (void)state;
    return clearenv() != 0 || setenv("AWS_ACCESS_KEY_ID", "id", 1) != 0 ||
           setenv("AWS_SECRET_ACCESS_KEY", "hidden", 1) != 0;
}

/* `want` is NULL if the settings are invalid. */
static void assert_bucket_url(const char *location, const char *endpoint,
                              const char *want)
{
    struct s3_config config;
    int err =
        s3_config_init(&config, location,
                       &(struct objstore_options){.endpoint = endpoint}, &msg);

    assert_int_equal(err, want != NULL ? 0 : ERR_INVALID);
    if (want != NULL)
        assert_string_equal(config.bucket_url, want);
    else
        assert_null(strstr(msg.text, "hidden"));
    s3_config_close(&config);
}

static void test_bucket_url(void **state)
{
    (void)state;
    assert_bucket_url("b/p", NULL, "https://b.s3.us-east-1.amazonaws.com");
    assert_int_equal(setenv("AWS_DEFAULT_REGION", "cn-north-1", 1), 0);
    assert_bucket_url("b", "", "https://b.s3.cn-north-1.amazonaws.com.cn");
    assert_int_equal(setenv("AWS_REGION", "eu-west-1\r\n", 1), 0);
    assert_bucket_url("a.b", NULL, "https://s3.eu-west-1.amazonaws.com/a.b");
    assert_int_equal(setenv("AWS_ENDPOINT_URL", "http://[::1]:9000/", 1), 0);
    assert_bucket_url("b", NULL, "http://[::1]:9000/b");
    assert_int_equal(
        setenv("AWS_ENDPOINT_URL_S3", "https://{bucket}.example", 1), 0);
    assert_bucket_url("b", NULL, "https://b.example");
    assert_bucket_url("b", "https://option.example",
                      "https://option.example/b");
    assert_bucket_url("b", "host:9000", NULL);
    assert_bucket_url("b", "https://user:hidden@host", NULL);
    assert_bucket_url("user:hidden@b/p", NULL, NULL);
    assert_bucket_url("b/p?secret=hidden", NULL, NULL);
    assert_bucket_url("b/../other", NULL, NULL);
}

static void test_credentials_files(void **state)
{
    const char *const valid[] = {
        "[p]\naws_access_key_id=id\naws_secret_access_key=a#b=",
        "\xef\xbb\xbf[p] \r\nAWS_Access_Key_Id = id "
        "\r\n\r\naws_secret_access_key = a#b= # new\r\n",
        "aws_access_key_id=\u200bid\naws_secret_access_key=a#b=\u00a0",
        "[p]\naws_access_key_id: id\naws_secret_access_key:a#b=",
        "[ p ]\naws_session_token =\n "
        "aws_access_key_id=id\n\taws_secret_access_key=a#b=",
        "[p]\nregion =\n  aws_access_key_id=id\n  aws_secret_access_key=a#b=",
        "aws_access_key_id=id\naws_secret_access_key=a#b=\naws_security_token="
        "x",
        "export AWS_ACCESS_KEY_ID='id'\rAWS_SECRET_ACCESS_KEY=\"a#b=\"\r",
        ("[default]\naws_session_token=x\n[profile p]\naws_access_key_id=id\n"
         "aws_secret_access_key=a#b=\n;aws_session_token=x\n[q]\naws_access_"
         "key_id=x\n"),
    };
    const char *const invalid[] = {
        "", "[q]\naws_access_key_id=id\naws_secret_access_key=hidden",
        "aws_access_key_id=id\naws_secret_access_key=hidden\xc2\xa0x"};
    struct s3_credentials got;

    (void)state;
    for (size_t i = 0; i < sizeof(valid) / sizeof(valid[0]); i++) {
        assert_int_equal(
            s3_credentials_parse(
                &got, (struct s3_ini){bytes_of_string(valid[i])}, "p", &msg),
            0);
        assert_string_equal(got.key_id, "id");
        assert_string_equal(got.secret, "a#b=");
        assert_null(got.token);
        s3_credentials_close(&got);
    }
    for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++) {
        assert_int_equal(
            s3_credentials_parse(
                &got, (struct s3_ini){bytes_of_string(invalid[i])}, "p", &msg),
            ERR_INVALID);
        assert_null(strstr(msg.text, "hidden"));
        s3_credentials_close(&got);
    }
}

static void assert_signature(struct s3_message *message, const char *token,
                             const char *want)
{
    struct s3_credentials credentials = {mem_strdup("KEYID"),
                                         mem_strdup("SECRET"),
                                         s3_setting(token, NULL, NULL)};

    s3_sign(message, &credentials, "eu-west-1", 1709251198);
    assert_string_equal(
        strstr(message->headers[message->n_headers - 1], "Signature="), want);
    s3_message_close(message);
    s3_credentials_close(&credentials);
}

/* botocore 1.43 computed the signatures, for 2024-02-29T23:59:58Z. */
static void test_signature(void **state)
{
    struct s3_message list = {
        .method = "GET",
        .url = "https://b.s3.example:443/"
               "?continuation-token=a%2F%2B%3D&list-type=2&prefix=a%20b%2B"};
    struct s3_message put = {
        .method = "PUT",
        .url = "http://[::1]:9000/b/a%20b%2Bc?partNumber=1&uploadId=x%2By",
        .body = bytes_of_string("body")};

    (void)state;
    assert_signature(
        &list, NULL,
        "Signature="
        "4251d7d901241bfe6ef3a222b62754fdd43683ecc1e4c517388fc45a365d4888");
    s3_message_add(&put, "If-None-Match: *");
    s3_message_add(&put, "Content-Type: application/octet-stream");
    s3_message_add(&put, "Content-MD5: hBotaJrYa9FhFEdFPCLG/A==");
    assert_signature(
        &put, "TOKEN",
        "Signature="
        "f9682b84c0a8ae213cacfc53237d9fb1dfabe0842bd26b698dbb1014d00acef8");
}

static int64_t decode_expiration(const char *json)
{
    char *body = mem_printf(
        "{\"AccessKeyId\":\"a\",\"SecretAccessKey\":\"b\",\"Expiration\":%s}",
        json);
    struct s3_credentials credentials;
    int64_t ms = 0;
    int err = s3_role_decode(S3_ROLE_CONTAINER, bytes_of_string(body),
                             &credentials, &ms, &msg);

    s3_credentials_close(&credentials);
    free(body);
    return err < 0 ? err : ms;
}

static void test_expiration(void **state)
{
    (void)state;
    assert_int_equal(decode_expiration("\"2024-02-29T23:59:58Z\""),
                     1709251198000);
    assert_int_equal(
        decode_expiration("\"2024-03-01T01:29:58.123456789+01:30\""),
        1709251198123);
    assert_int_equal(decode_expiration("\"2024-02-29T23:59:58\""), ERR_IO);
    assert_int_equal(decode_expiration("null"), ERR_IO);
}

static int parse_repeated(const char *head, const char *text, size_t n,
                          const char *tail)
{
    struct s3_document document;
    struct buf xml = {0};
    int err;

    buf_printf(&xml, "%s", head);
    for (size_t i = 0; i < n; i++)
        buf_printf(&xml, "%s", text);
    buf_printf(&xml, "%s", tail);
    err = s3_document_parse(&document, bytes_of(xml.data, xml.len));
    s3_document_close(&document);
    buf_close(&xml);
    return err;
}

static void test_xml_limits(void **state)
{
    (void)state;
    for (size_t over = 0; over < 2; over++) {
        int want = over ? ERR_MALFORMED : 0;

        assert_int_equal(parse_repeated("<a>", "<Contents/>",
                                        S3_XML_ITEMS_MAX + over, "</a>"),
                         want);
        assert_int_equal(parse_repeated("<a><Code>", "x",
                                        S3_XML_TEXT_MAX + over, "</Code></a>"),
                         want);
        assert_int_equal(parse_repeated(" ", "<!DOCTYPE a>", over, "<a/>"),
                         want);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_bucket_url, clear_environment),
        cmocka_unit_test(test_credentials_files),
        cmocka_unit_test(test_signature),
        cmocka_unit_test(test_expiration),
        cmocka_unit_test(test_xml_limits),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
