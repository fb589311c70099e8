/* One end of a TLS connection by chorad's module: connects to a port of
 * 127.0.0.1 and is there the listener's side or the caller's. Says "hello" as a
 * caller, and gives back what it hears as a listener. Prints how it went: "ok
 * ..." with what is known of the other side, or the reason.
 *
 *    tls_chorad PORT server|client NAME=VALUE...
 *    tls_chorad 0 files NAME=VALUE...     whether the files are fine
 *    tls_chorad 0 hosts                   which "name host" of the input match
 */
#include "net/tls/internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/file.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static struct tls_settings settings;
static const char *host = "localhost";
static char *allowed[1];
static char *suites[1];

static void set_option(char *option)
{
    char *value = strchr(option, '=');
    const struct {
        const char *name;
        const char **to;
    } texts[] = {
        {"cert", &settings.cert_file},
        {"key", &settings.key_file},
        {"ca", &settings.trusted_ca_file},
        {"crl", &settings.crl_file},
        {"min", &settings.min_version},
        {"max", &settings.max_version},
        {"host", &host},
    };

    CHECK(value != NULL);
    *value++ = '\0';
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
        if (strcmp(option, texts[i].name) == 0)
            *texts[i].to = value;
    if (strcmp(option, "cn") == 0) {
        allowed[0] = value;
        settings.allowed_cns = (struct tls_list){allowed, 1};
    } else if (strcmp(option, "hostname") == 0) {
        allowed[0] = value;
        settings.allowed_hostnames = (struct tls_list){allowed, 1};
    } else if (strcmp(option, "suite") == 0) {
        suites[0] = value;
        settings.cipher_suites = (struct tls_list){suites, 1};
    }
}

static int connect_to(const char *port)
{
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_port = htons((uint16_t)atoi(port)),
                                  .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int fd = socket(AF_INET, SOCK_STREAM, 0);

    CHECK(connect(fd, (struct sockaddr *)&address, sizeof(address)) == 0);
    return fd;
}

static void put_to_socket(void *arg, struct bytes ciphertext)
{
    (void)file_write_all(*(int *)arg, ciphertext.data, ciphertext.len, NULL);
}

static int run(struct tls_session *session, int fd, bool is_client)
{
    char hello[] = "hello";
    struct iovec piece = {hello, sizeof(hello) - 1};
    int err = ERR_AGAIN;
    uint8_t cipher[4096];
    uint8_t plain[4096];
    ssize_t n = 0;

    do {
        struct bytes in = bytes_of(cipher, (size_t)n);
        size_t len = 0;

        if (err == ERR_AGAIN) {
            err = tls_handshake(session, &in);
            if (err == 0 && is_client)
                err = tls_write(session, &piece, 1);
        }
        if (err == ERR_AGAIN)
            continue;
        if (err == 0)
            err = tls_read(session, &in, plain, sizeof(plain), &len);
        if (len > 0) {
            piece = (struct iovec){plain, len};
            if (!is_client)
                err = tls_write(session, &piece, 1);
            tls_finish(session);
            return err;
        }
    } while (err != ERR_INVALID && (n = read(fd, cipher, sizeof(cipher))) > 0);
    return ERR_INVALID;
}

static int match_hosts(void)
{
    char name[64];
    char asked[64];

    while (scanf("%63s %63s", name, asked) == 2) {
        char *names[] = {name};
        const struct tls_identity identity = {.common_name = (char[]){""},
                                              .dns_names = {names, 1}};
        struct errmsg msg = {"fine"};

        (void)names_check_host(&identity, asked, &msg);
        (void)printf("%s %s %s\n", name, asked, msg.text);
    }
    return 0;
}

int main(int argc, char *argv[])
{
    bool is_client = strcmp(argv[2], "client") == 0;
    int64_t now_s = (int64_t)(clock_wall_ns() / 1000000000);
    struct errmsg msg = {""};
    struct tls_session *session;
    struct tls *tls;
    int fd;

    if (strcmp(argv[2], "hosts") == 0)
        return match_hosts();
    settings.http2 = true;
    settings.client_only = is_client;
    for (int i = 3; i < argc; i++)
        set_option(argv[i]);
    if (tls_open(&settings, now_s, &tls, &msg) < 0) {
        (void)printf("%s\n", msg.text);
        return 0;
    }
    if (strcmp(argv[2], "files") == 0) {
        (void)puts("fine");
        tls_close(tls);
        return 0;
    }
    fd = connect_to(argv[1]);
    session =
        is_client ? tls_connect(tls, host, now_s) : tls_accept(tls, now_s);
    tls_output(session, put_to_socket, &fd);
    if (run(session, fd, is_client) < 0) {
        const char *reason = tls_reason(session);

        (void)printf("%s\n", reason != NULL ? reason : "EOF");
    } else {
        const struct tls_identity *identity = tls_identity(session);

        (void)printf(
            "ok cn=%s h2=%d %s\n",
            identity != NULL ? identity->common_name : "",
            tls_speaks_http2(session),
            SSL_CIPHER_standard_name(SSL_get_current_cipher(session->ssl)));
    }
    /* A reset would overtake the alert. */
    (void)shutdown(fd, SHUT_WR);
    while (read(fd, &(char){0}, 1) > 0)
        continue;
    (void)close(fd);
    tls_session_close(session);
    tls_close(tls);
    return 0;
}
