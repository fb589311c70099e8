/* Checks which CAs a libcurl transfer trusts, also if a NULL option selects libcurl's built-in
 * location, as it does from version 8.21 on. */
#include "tls_fixture.h"

#include "chorad/base/clock.h"
#include "chorad/libcurl.h"

#include <netinet/in.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>
/* cmocka.h needs the standard headers above. */
#include <cmocka.h>

static CURLcode (*real_setopt)(CURL *, CURLoption, ...);

static const char *path_of(const char *name)
{
    return tls_fixture_path(&tls_files, name);
}

/* Every argument of the options in use fits a pointer. */
static CURLcode setopt_with_built_ins(CURL *easy, CURLoption option, ...)
{
    const void *value;
    va_list arguments;

    va_start(arguments, option);
    value = va_arg(arguments, const void *);
    va_end(arguments);
    if (value == NULL &&
        (option == CURLOPT_CAPATH || option == CURLOPT_PROXY_CAPATH))
        value = libcurl.default_ca_dir;
    if (value == NULL &&
        (option == CURLOPT_CAINFO || option == CURLOPT_PROXY_CAINFO))
        value = libcurl.default_ca_file;
    return real_setopt(easy, option, value);
}

/* Writes the CA NAME.pem, and its certificate NAME-server.pem for 127.0.0.1. */
static void make_ca(const char *name)
{
    struct tls_request request = tls_fixture_request(name, TLS_USE_SERVER);
    struct tls_request ca_request = {.common_name = name,
                                     .uses = TLS_USE_CA,
                                     .from_s = clock_wall_s() - FIXTURE_DAY,
                                     .until_s = clock_wall_s() + FIXTURE_DAY};
    char *hosts[] = {(char[]){"127.0.0.1"}};
    char *file = mem_printf("%s.pem", name);
    char *server = mem_printf("%s-server", name);
    struct tls_pair ca = {0};

    assert_int_equal(tls_issue(&ca_request, NULL, &ca, NULL), 0);
    tls_fixture_write(&tls_files, file, ca.cert.data, ca.cert.len);
    request.common_name = server;
    request.hosts = (struct tls_list){hosts, 1};
    request.from_s = ca_request.from_s;
    request.until_s = ca_request.until_s;
    tls_fixture_issue(&tls_files, server, &request, &ca);
    tls_pair_close(&ca);
    free(file);
    free(server);
}

static void install_built_in_ca(void)
{
    FILE *file = fopen(path_of("built-in.pem"), "re");
    X509 *ca = PEM_read_X509(file, NULL, NULL, NULL);
    char *link =
        mem_printf("%s/%08lx.0", path_of("cas"), X509_subject_name_hash(ca));

    assert_int_equal(mkdir(path_of("cas"), 0700), 0);
    assert_int_equal(symlink(path_of("built-in.pem"), link), 0);
    libcurl.default_ca_file = path_of("built-in.pem");
    libcurl.default_ca_dir = path_of("cas");
    assert_int_equal(fclose(file), 0);
    X509_free(ca);
    free(link);
}

struct tls_server {
    int listener;
    SSL_CTX *context;
    bool has_request;
};

static void *serve_one_client(void *arg)
{
    struct tls_server *server = arg;
    int fd = accept4(server->listener, NULL, NULL, SOCK_CLOEXEC);
    SSL *ssl = SSL_new(server->context);
    char first;

    server->has_request = SSL_set_fd(ssl, fd) == 1 && SSL_accept(ssl) == 1 &&
                          SSL_read(ssl, &first, 1) == 1;
    SSL_free(ssl);
    (void)close(fd);
    return NULL;
}

/* Returns the server's URL, which the caller frees. */
static char *open_server(struct tls_server *server, const char *ca)
{
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof(address);
    char *cert = mem_printf("%s/%s-server.pem", tls_files.dir, ca);
    char *key = mem_printf("%s/%s-server.key", tls_files.dir, ca);

    server->context = SSL_CTX_new(TLS_server_method());
    assert_int_equal(SSL_CTX_use_certificate_chain_file(server->context, cert),
                     1);
    assert_int_equal(
        SSL_CTX_use_PrivateKey_file(server->context, key, SSL_FILETYPE_PEM), 1);
    server->listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(server->listener, (void *)&address, len), 0);
    assert_int_equal(listen(server->listener, 1), 0);
    assert_int_equal(getsockname(server->listener, (void *)&address, &len), 0);
    free(cert);
    free(key);
    return mem_printf("https://127.0.0.1:%d", ntohs(address.sin_port));
}

/* Returns whether a server or a proxy with a certificate of `ca` receives a request. */
static bool is_trusted(const char *ca, bool is_proxy, const char *ca_file)
{
    struct tls_server server = {0};
    char *url = open_server(&server, ca);
    CURL *easy = libcurl.curl_easy_init();
    pthread_t thread;

    assert_true(libcurl_set_cas(easy, ca_file, false));
    assert_int_equal(real_setopt(easy, CURLOPT_URL, url), CURLE_OK);
    assert_int_equal(real_setopt(easy, CURLOPT_NOPROXY, ""), CURLE_OK);
    assert_int_equal(real_setopt(easy, CURLOPT_PROXY, is_proxy ? url : ""),
                     CURLE_OK);
    assert_int_equal(pthread_create(&thread, NULL, serve_one_client, &server),
                     0);
    (void)libcurl.curl_easy_perform(easy);
    libcurl.curl_easy_cleanup(easy);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_int_equal(close(server.listener), 0);
    SSL_CTX_free(server.context);
    free(url);
    return server.has_request;
}

static void a_ca_file_replaces_the_servers_cas_only(void **state)
{
    const char *own = path_of("own.pem");

    (void)state;
    assert_int_equal(libcurl_load(NULL), 0);
    make_ca("own");
    make_ca("built-in");
    make_ca("system");
    install_built_in_ca();
    assert_int_equal(setenv("SSL_CERT_FILE", path_of("system.pem"), 1), 0);
    assert_int_equal(setenv("SSL_CERT_DIR", path_of("missing"), 1), 0);
    real_setopt = libcurl.curl_easy_setopt;
    for (int is_recent = 0; is_recent < 2; is_recent++) {
        libcurl.curl_easy_setopt =
            is_recent ? setopt_with_built_ins : real_setopt;
        assert_true(is_trusted("own", false, own));
        assert_false(is_trusted("built-in", false, own));
        assert_false(is_trusted("system", false, own));
        assert_false(is_trusted("own", true, own));
        assert_true(is_trusted("built-in", true, own));
        assert_true(is_trusted("system", true, own));
        assert_true(is_trusted("built-in", false, NULL));
        assert_true(is_trusted("system", false, NULL));
        assert_false(is_trusted("own", false, NULL));
    }
    libcurl.has_same_openssl = false;
    assert_true(is_trusted("own", false, own));
    assert_false(is_trusted("built-in", false, own));
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        TLS_TEST(a_ca_file_replaces_the_servers_cas_only),
    };

    (void)signal(SIGPIPE, SIG_IGN);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
