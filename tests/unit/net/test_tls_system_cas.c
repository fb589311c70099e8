/* Checks when the system's CAs are loaded. */
#include "tls_fixture.h"

#include "net/tls/internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
/* cmocka.h needs the standard headers above. */
#include <cmocka.h>

static int count_trusted(const struct tls_settings *settings)
{
    struct tls *tls = tls_fixture_tls(settings);
    struct context *context = tls_context(tls);
    int count = sk_X509_OBJECT_num(X509_STORE_get0_objects(context->store));

    context_unref(context);
    tls_close(tls);
    return count;
}

static void loaded_only_if_a_certificate_can_be_verified(void **state)
{
    struct tls_settings settings = tls_fixture_server(&tls_files);

    (void)state;
    assert_int_equal(setenv("SSL_CERT_FILE", settings.trusted_ca_file, 1), 0);
    settings.trusted_ca_file = NULL;
    settings.client_cert_auth = false;
    assert_int_equal(count_trusted(&settings), 1);
    settings.skip_server_verify = true;
    assert_int_equal(count_trusted(&settings), 0);
    settings.client_cert_auth = true;
    assert_int_equal(count_trusted(&settings), 1);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        TLS_TEST(loaded_only_if_a_certificate_can_be_verified),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
