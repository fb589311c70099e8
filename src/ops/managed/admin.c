/* Opens an admin client that authenticates as the user root with a temporary
 * certificate. */
#include "internal.h"

#include "chorad/credentials.h"
#include "chorad/managed_admin.h"
#include "chorad/pki.h"

#include <stdlib.h>

#define ROOT_LIFETIME_S ((int64_t)24 * 3600)

struct root_credentials {
    struct client_config client;
    char *ca_file;
    struct memory_file cert;
    struct memory_file key;
};

static int issue_root(struct root_credentials *out, const char *dir,
                      struct errmsg *msg)
{
    struct tls_validity period = pki_period(ROOT_LIFETIME_S);
    /* The command must work after "chorad app revoke root". */
    char *unit = revocation_unit(REVOCATION_NUMBER_MAX);
    const struct tls_request request = {.common_name = "root",
                                        .unit = unit,
                                        .uses = TLS_USE_CLIENT,
                                        .from_s = period.from_s,
                                        .until_s = period.until_s};
    struct tls_pair ca = {0};
    struct tls_pair root = {0};
    int err = pki_read(dir, "ca", &ca, msg);

    if (err == 0)
        err = tls_issue(&request, &ca, &root, msg);
    if (err == 0)
        err = memory_file_open(&out->cert,
                               bytes_of(root.cert.data, root.cert.len), msg);
    if (err == 0)
        err = memory_file_open(&out->key, bytes_of(root.key.data, root.key.len),
                               msg);
    tls_pair_close(&ca);
    tls_pair_close(&root);
    free(unit);
    return err;
}

static void release_root(void *arg)
{
    struct root_credentials *root = arg;

    memory_file_close(&root->cert);
    memory_file_close(&root->key);
    free(root->ca_file);
    free(root);
}

int managed_admin_open(const struct managed_admin_config *config,
                       struct admin **out, struct errmsg *msg)
{
    struct root_credentials *root = mem_zalloc(sizeof(*root));
    int err;

    root->cert.fd = -1;
    root->key.fd = -1;
    root->ca_file = mem_printf("%s/ca.pem", config->dir);
    root->client = (struct client_config){.cert_file = root->cert.path,
                                          .key_file = root->key.path,
                                          .ca_file = root->ca_file};
    *out = admin_new(&(struct admin_config){.client = &root->client,
                                            .timeout_ns = config->timeout_ns,
                                            .canceled = config->canceled,
                                            .release = release_root,
                                            .arg = root});
    err = issue_root(root, config->dir, msg);
    return err < 0 ? err : admin_connect(*out, config->endpoints, msg);
}
