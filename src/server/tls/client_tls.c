/* Validates the TLS settings of the client, console and metrics URLs, and loads
 * their certificates. */
#include "client_tls.h"

#include "chorad/base/log.h"
#include "server/ports/client_ports.h"

static const struct certificates_kind clients = {
    .folder = "client",
    .covers_http_urls = true,
    .starting = "starting with client TLS",
    .ignoring_auto = "ignoring client auto TLS since certs given",
    .not_renewed = "failed to renew client self-signed certs",
    .reloaded = "reloaded certificates for clients",
    .auto_checks_none =
        "--auto-tls does not verify client certificates: --client-cert-auth, "
        "--trusted-ca-file, --client-crl-file and "
        "--client-cert-allowed-hostname need --cert-file and --key-file",
    .cert_flag = "cert-file",
    .client_cert_flag = "client-cert-file",
    .ca_flag = "trusted-ca-file",
    .crl_flag = "client-crl-file",
};

static bool is_plain(const struct url *url)
{
    return url->scheme == URL_HTTP || url->scheme == URL_UNIX;
}

static void warn_of_plain(const struct config *c, const struct url *url,
                          bool certificate)
{
    if (certificate)
        log_warn("scheme is http or unix while key and cert files are present; "
                 "ignoring key and cert files",
                 LOG_STR("client-url", url->text));
    if (c->client_tls.client_cert_auth)
        log_warn("scheme is http or unix while --client-cert-auth is enabled; "
                 "ignoring client cert auth for this URL",
                 LOG_STR("client-url", url->text));
}

/* Checks that the settings have a certificate for every TLS URL, and sets
 * *secure if there is such a URL. */
static int check_listen_urls(const struct config *c,
                             const struct tls_settings *settings, bool *secure,
                             struct errmsg *msg)
{
    const struct url_list *lists[] = {
        &c->listen_client_urls, &c->listen_client_http_urls,
        &c->listen_console_urls, &c->listen_metrics_urls};
    int err = 0;

    for (size_t i = 0; i < 4; i++)
        for (size_t j = 0; j < lists[i]->n && err == 0; j++) {
            const struct url *url = &lists[i]->items[j];
            bool metrics = lists[i] == &c->listen_metrics_urls;

            if (is_plain(url)) {
                if (!metrics)
                    warn_of_plain(c, url, settings->cert_file[0] != '\0');
                continue;
            }
            *secure = true;
            err = tls_check_listener(
                settings, metrics ? TLS_METRICS : TLS_CLIENTS, url->text, msg);
        }
    return err;
}

static int open_for_clients(const struct config *c, struct certificates **s,
                            const char **stage, struct errmsg *msg)
{
    struct tls_settings *settings;
    bool secure = false;
    int err;

    *stage = "failed to get client self-signed certs";
    err = certificates_prepare(&clients, c, &c->client_tls,
                               &c->listen_client_urls, s, msg);
    if (err < 0)
        return err;
    settings = certificates_settings(*s);
    settings->http2 = true;
    settings->serves_http = c->listen_client_http_urls.n == 0 ||
                            c->listen_metrics_urls.n > 0 ||
                            c->listen_console_urls.n > 0;
    *stage = "discovery failed";
    err = client_ports_check(c, msg);
    if (err == 0)
        err = check_listen_urls(c, settings, &secure, msg);
    if (err < 0 || !secure)
        return err;
    *stage = "listener failed";
    return certificates_open(*s, msg);
}

int client_tls_open(const struct config *config, struct certificates **out,
                    const char **stage, struct errmsg *msg)
{
    struct certificates *s;
    int err = open_for_clients(config, &s, stage, msg);

    if (certificates_tls(s) == NULL) {
        certificates_close(s);
        s = NULL;
    }
    *out = s;
    return err;
}
