/* Creates gRPC channel credentials from certificate files, which gRPC reloads
 * when they change. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/tls.h"

#define REFRESH_S 10

static const char *text_or_null(const char *text)
{
    return text != NULL && text[0] != '\0' ? text : NULL;
}

/* The files are validated here, because gRPC would only report a failed
 * connection. */
int credentials_check(const struct client_config *config, struct errmsg *msg)
{
    const struct tls_settings settings = {
        .cert_file = config->cert_file,
        .key_file = config->key_file,
        .trusted_ca_file = config->ca_file,
        .skip_server_verify = config->skip_verify,
        .client_only = true,
    };
    struct tls *tls;
    int err = tls_open(&settings, clock_wall_s(), &tls, msg);

    if (err == 0)
        tls_close(tls);
    return err;
}

grpc_channel_credentials *credentials_new(const struct client_config *config,
                                          bool tls)
{
    const char *cert = text_or_null(config->cert_file);
    const char *ca = text_or_null(config->ca_file);
    grpc_tls_credentials_options *options;

    if (!tls)
        return core.grpc_insecure_credentials_create();
    if (ca == NULL && !config->skip_verify)
        ca = roots_path();
    options = core.grpc_tls_credentials_options_create();
    if (cert != NULL || ca != NULL) {
        grpc_tls_certificate_provider *files =
            core.grpc_tls_certificate_provider_file_watcher_create(
                text_or_null(config->key_file), cert, ca, REFRESH_S);

        core.grpc_tls_credentials_options_set_certificate_provider(options,
                                                                   files);
        core.grpc_tls_certificate_provider_release(files);
    }
    if (ca != NULL)
        core.grpc_tls_credentials_options_watch_root_certs(options);
    if (cert != NULL)
        core.grpc_tls_credentials_options_watch_identity_key_cert_pairs(
            options);
    if (config->skip_verify) {
        grpc_tls_certificate_verifier *any =
            core.grpc_tls_certificate_verifier_no_op_create();

        core.grpc_tls_credentials_options_set_certificate_verifier(options,
                                                                   any);
        core.grpc_tls_certificate_verifier_release(any);
        core.grpc_tls_credentials_options_set_verify_server_cert(options, 0);
        core.grpc_tls_credentials_options_set_check_call_host(options, 0);
    }
    return core.grpc_tls_credentials_create(options);
}
