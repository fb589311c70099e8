/* Whether names match: hosts, and the addresses that clients connect from. */
#include "tls_fixture.h"

#include "net/tls/internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
/* After the standard ones it needs. */
#include <cmocka.h>

/* ---- names --------------------------------------------------------------- */

static struct tls_identity identity_of(char *dns_name)
{
    static char *names[1];

    names[0] = dns_name;
    return (struct tls_identity){.common_name = (char[]){""},
                                 .dns_names = {names, 1}};
}

static void hosts_match_as_in_go(void **state)
{
    static const struct {
        const char *name;
        const char *host;
        bool match;
    } cases[] = {
        {"a.example", "a.example", true},
        {"a.example", "A.eXample", true},
        {"a.example", "a.example.", true},
        {"a.example.", "a.example", false},
        {"a.example", "b.example", false},
        {"*.example", "a.example", true},
        {"*.example", "b.a.example", false},
        {"*.example", "example", false},
        {"*.example", ".example", false},
        {"a*.example", "ab.example", false},
        {"a*.example", "a*.example", true},
        {"*", "example", false},
        {"a.*.example", "a.b.example", false},
        {"a_b.example", "a_b.example", true},
        {"-a.example", "-a.example", true},
        {"*.b-c.example", "a.b-c.example", true},
        {"", "", false},
        {".", ".", false},
        {"a b", "A b", true},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char *name = mem_strdup(cases[i].name);
        struct tls_identity identity = identity_of(name);

        if ((names_check_host(&identity, cases[i].host, NULL) == 0) !=
            cases[i].match)
            fail_msg("%s and %s", cases[i].name, cases[i].host);
        free(name);
    }
}

static void addresses_match_by_value(void **state)
{
    char *own[] = {(char[]){"10.0.0.1"}, (char[]){"fd00::1"}};
    struct tls_identity identity = {.common_name = (char[]){""},
                                    .ip_addresses = {own, 2}};
    struct errmsg msg = {""};

    (void)state;
    assert_int_equal(names_check_host(&identity, "10.0.0.1", NULL), 0);
    assert_int_equal(names_check_host(&identity, "::ffff:10.0.0.1", NULL), 0);
    assert_int_equal(names_check_host(&identity, "fd00:0::0001", NULL), 0);
    assert_int_equal(names_check_host(&identity, "[fd00::1]", NULL), 0);
    assert_int_equal(names_check_host(&identity, "fd00::2", &msg), ERR_INVALID);
    assert_string_equal(msg.text, "x509: certificate is valid for 10.0.0.1, "
                                  "fd00::1, not fd00::2");
}

static void of_many_names_the_number_is_told(void **state)
{
    struct tls_identity identity = {.common_name = (char[]){""}};
    struct errmsg msg = {""};

    (void)state;
    for (int i = 0; i < 100; i++)
        list_add(&identity.dns_names, "a.example", 9);
    assert_int_equal(names_check_host(&identity, "b", &msg), ERR_INVALID);
    assert_string_equal(
        msg.text,
        "x509: certificate is valid for 100 names, but none matched b");
    list_close(&identity.dns_names);
}

/* ---- where calls come from ----------------------------------------------- */

struct address_case {
    const char *dns_names[3];
    const char *ip;      /* in the certificate, or NULL */
    const char *name;    /* of 127.0.0.1, or NULL */
    const char *address; /* of the certificate's names, or NULL */
    const char *error;   /* of the look-up, or NULL */
    const char *want;    /* NULL: let in */
};

static void check_address(const struct address_case *c, bool skip)
{
    struct context context = {.settings = {.skip_client_san_verify = skip}};
    struct tls_identity identity = {.common_name = (char[]){"x"}};
    struct tls_session session = {.context = &context, .identity = &identity};
    struct tls_lookups lookups = {.error = c->error};
    struct errmsg msg = {""};
    int err;

    for (int i = 0; i < 3 && c->dns_names[i] != NULL; i++)
        list_add(&identity.dns_names, c->dns_names[i], strlen(c->dns_names[i]));
    if (c->ip != NULL)
        list_add(&identity.ip_addresses, c->ip, strlen(c->ip));
    if (c->name != NULL)
        list_add(&lookups.names, c->name, strlen(c->name));
    if (c->address != NULL)
        list_add(&lookups.addresses, c->address, strlen(c->address));
    err = tls_check_address(&session, "127.0.0.1", NULL, &msg);
    if (err == ERR_AGAIN)
        err = tls_check_address(&session, "127.0.0.1", &lookups, &msg);
    if (c->want == NULL || skip) {
        assert_int_equal(err, 0);
    } else {
        assert_int_equal(err, ERR_INVALID);
        assert_string_equal(msg.text, c->want);
    }
    list_close(&identity.dns_names);
    list_close(&identity.ip_addresses);
    list_close(&lookups.names);
    list_close(&lookups.addresses);
}

static void calls_come_from_where_the_certificate_says(void **state)
{
    static const struct address_case cases[] = {
        {{NULL}, NULL, NULL, NULL, NULL, NULL},
        {{NULL}, "127.0.0.1", NULL, NULL, NULL, NULL},
        {{NULL},
         "127.0.0.9",
         NULL,
         NULL,
         NULL,
         "x509: certificate is valid for 127.0.0.9, not 127.0.0.1"},
        {{"a"}, "127.0.0.1", NULL, NULL, NULL, NULL},
        {{"a"},
         "127.0.0.9",
         NULL,
         NULL,
         NULL,
         "tls: \"127.0.0.1\" does not match any of DNSNames [\"a\"]"},
        {{"a", "b"},
         NULL,
         "c",
         "127.0.0.2",
         "lookup b on 10.0.0.2:53: no such host",
         "tls: \"127.0.0.1\" does not match any of DNSNames [\"a\" \"b\"] "
         "(lookup b on 10.0.0.2:53: no such host)"},
        {{"a", "b"}, NULL, "b.", NULL, NULL, NULL},
        {{"a", "b"}, NULL, NULL, "127.0.0.1", NULL, NULL},
        {{"*.example"}, NULL, "c.b.example.", NULL, NULL, NULL},
        {{"*.example"},
         NULL,
         "example",
         NULL,
         NULL,
         "tls: \"127.0.0.1\" does not match any of DNSNames [\"*.example\"]"},
        {{"b"},
         NULL,
         "a.b",
         NULL,
         NULL,
         "tls: \"127.0.0.1\" does not match any of DNSNames [\"b\"]"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        check_address(&cases[i], false);
        check_address(&cases[i], true);
    }
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(hosts_match_as_in_go),
        cmocka_unit_test(addresses_match_by_value),
        cmocka_unit_test(of_many_names_the_number_is_told),
        cmocka_unit_test(calls_come_from_where_the_certificate_says),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
