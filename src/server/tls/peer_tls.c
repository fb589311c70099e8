/* Validates the TLS settings of the peer URLs, and loads their certificates. */
#include "peer_tls.h"

#include "chorad/base/log.h"

#include <stdlib.h>
#include <string.h>

static const struct certificates_kind members = {
    .folder = "peer",
    .starting = "starting with peer TLS",
    .ignoring_auto = "ignoring peer auto TLS since certs given",
    .not_renewed = "failed to renew peer self-signed certs",
    .reloaded = "reloaded certificates for members",
    .auto_checks_none =
        "--peer-auto-tls does not verify peer certificates: "
        "--peer-client-cert-auth, --peer-trusted-ca-file, --peer-crl-file, "
        "--peer-cert-allowed-cn and --peer-cert-allowed-hostname need "
        "--peer-cert-file and --peer-key-file",
    .cert_flag = "peer-cert-file",
    .client_cert_flag = "peer-client-cert-file",
    .ca_flag = "peer-trusted-ca-file",
    .crl_flag = "peer-crl-file",
};

/* As in etcd, these warnings apply only to http URLs. */
static void warn_of_plain_peer(const struct config_tls *tls,
                               const struct url *url, bool certificate)
{
    if (certificate)
        log_warn("scheme is HTTP while key and cert files are present; "
                 "ignoring key and cert files",
                 LOG_STR("peer-url", url->text));
    if (tls->client_cert_auth)
        log_warn("scheme is HTTP while --peer-client-cert-auth is enabled; "
                 "ignoring client cert auth for this URL",
                 LOG_STR("peer-url", url->text));
}

/* Checks that the settings have a certificate for every TLS peer URL, and sets
 * *secure if there is such a URL. */
static int check_peer_urls(const struct config *c,
                           const struct tls_settings *settings, bool *secure,
                           struct errmsg *msg)
{
    const struct url_list *urls = &c->listen_peer_urls;
    int err = 0;

    for (size_t i = 0; i < urls->n && err == 0; i++) {
        const struct url *url = &urls->items[i];
        char *address;

        if (url->scheme == URL_HTTP)
            warn_of_plain_peer(&c->peer_tls, url,
                               settings->cert_file[0] != '\0');
        if (!url_has_tls(url))
            continue;
        *secure = true;
        address = url_authority(url);
        err = tls_check_listener(settings, TLS_PEERS, address, msg);
        free(address);
    }
    return err;
}

/* A member that listens without TLS may still need TLS to dial other members,
 * for example while the cluster switches to or from TLS. */
static bool dials_with_tls(const struct config *c,
                           const struct tls_settings *settings)
{
    return settings->cert_file[0] != '\0' || settings->key_file[0] != '\0' ||
           settings->client_cert_file[0] != '\0' ||
           settings->trusted_ca_file[0] != '\0' ||
           strstr(c->initial_cluster, "https://") != NULL ||
           strstr(c->initial_cluster, "unixs://") != NULL ||
           c->discovery.srv[0] != '\0';
}

static int open_for_members(const struct config *c, struct certificates **s,
                            const char **stage, struct errmsg *msg)
{
    struct tls_settings *settings;
    bool secure = false;
    int err;

    *stage = "failed to get peer self-signed certs";
    err = certificates_prepare(&members, c, &c->peer_tls, &c->listen_peer_urls,
                               s, msg);
    if (err < 0)
        return err;
    *stage = "discovery failed";
    settings = certificates_settings(*s);
    err = check_peer_urls(c, settings, &secure, msg);
    if (err == 0 && !secure && !dials_with_tls(c, settings))
        return 0;
    settings->client_only = !secure;
    /* With --peer-auto-tls, each member signs its own certificate, so there is
     * no CA to verify it against. */
    settings->skip_server_verify = certificates_are_auto(*s);
    if (err == 0)
        err = certificates_open(*s, msg);
    if (err < 0)
        log_error(secure ? "creating peer listener failed" : "bootstrap failed",
                  LOG_STR("error", msg->text));
    return err;
}

int peer_tls_open(const struct config *config, struct certificates **out,
                  const char **stage, struct errmsg *msg)
{
    struct certificates *s;
    int err = open_for_members(config, &s, stage, msg);

    if (certificates_tls(s) == NULL) {
        certificates_close(s);
        s = NULL;
    }
    *out = s;
    return err;
}
