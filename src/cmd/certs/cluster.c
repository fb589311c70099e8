/* Finds the cluster that a CA belongs to, and records the certificates of its users there. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/base/units.h"
#include "chorad/managed_admin.h"
#include "chorad/pki.h"

#include <stdlib.h>

#define CALL_TIMEOUT_NS ((int64_t)(3 * NS_PER_S))

static int open_own_member(struct certs_cluster *cluster, const char *dir,
                           struct errmsg *msg)
{
    struct managed_admin_config config = {.dir = dir,
                                          .timeout_ns = CALL_TIMEOUT_NS};
    struct managed_host host;
    char *own_url;
    char *url;
    int err = managed_host_read(dir, &host, msg);

    if (err < 0)
        return err;
    own_url = managed_url(host.address, host.port);
    config.endpoints = url = tool_serving_host(dir, own_url);
    err = managed_admin_open(&config, &cluster->admin, msg);
    free(url);
    free(own_url);
    return err;
}

/* The shell's variables may be set for another cluster, which then has another CA. */
static bool names_cluster_of(const struct connection_options *options,
                             const struct tls_pair *ca)
{
    struct buf trusted = {0};
    bool is_same =
        tool_target(options).origin != FLAG_FROM_DEFAULT &&
        options->cacert.text != NULL &&
        file_read(options->cacert.text, PKI_FILE_MAX_BYTES, &trusted, NULL) ==
            0 &&
        tls_extend_bundle(&trusted, bytes_of(ca->cert.data, ca->cert.len));

    buf_close(&trusted);
    return is_same || options->member_access.endpoint != NULL ||
           flag_is_given(tool_target(options));
}

static int open_endpoints(struct certs_cluster *cluster,
                          const struct connection_options *options,
                          struct errmsg *msg)
{
    int err = tool_connection_init(&cluster->connection, options, msg);

    if (err < 0)
        return err;
    cluster->admin = tool_connection_admin(&cluster->connection);
    return admin_connect_configured(cluster->admin, msg);
}

void certs_cluster_open(struct certs_cluster *cluster,
                        const struct signing_options *options,
                        const struct tls_pair *ca)
{
    const char *dir = certs_ca_dir(options);
    struct errmsg msg = {""};
    int err;

    *cluster = (struct certs_cluster){0};
    if (managed_file_exists(dir, MANAGED_HOST))
        err = open_own_member(cluster, dir, &msg);
    else if (names_cluster_of(&options->connection, ca))
        err = open_endpoints(cluster, &options->connection, &msg);
    else
        return;
    if (err == 0)
        err = admin_list_roles(cluster->admin, &cluster->roles, &msg);
    if (err == 0)
        err = admin_list_users(cluster->admin, &cluster->users, &msg);
    cluster->is_known = err == 0;
    cluster->takes_records =
        err == 0 && admin_uses_simple_tokens(cluster->admin);
    if (err < 0)
        (void)fprintf(
            stderr,
            "Warning: cannot check the users and revocations, or record the "
            "expiry in the cluster: %s\n",
            msg.text);
}

void certs_cluster_close(struct certs_cluster *cluster)
{
    admin_close(cluster->admin);
    tool_connection_close(&cluster->connection);
}

/* The record decides which kind of certificate "chorad app renew" issues. A gateway client
 * cannot use the other kind. */
static int record_certificate(struct certs_cluster *cluster,
                              const struct certificate_record *record,
                              struct errmsg *msg)
{
    const struct admin_credentials known =
        admin_find_credentials(&cluster->roles, record->user);

    if (!cluster->takes_records)
        return err_set(msg, ERR_UNSUPPORTED,
                       "the cluster uses JWTs, which a record would outdate, "
                       "or the endpoint runs etcd or an older chorad");
    if (known.has_certificate && known.certificate.is_gateway &&
        !record->is_gateway)
        return err_set(msg, ERR_EXISTS,
                       "the recorded certificate is one for the gateway");
    return admin_record_certificate(cluster->admin, &cluster->roles, record,
                                    msg);
}

/* A host renews its own certificates, and a name without a user may be misspelled. */
void certs_cluster_record(struct certs_cluster *cluster,
                          const struct certificate_record *record)
{
    char *user = mem_printf("%.*s", (int)record->user.len,
                            (const char *)record->user.data);
    char host[MANAGED_NAME_SIZE];
    struct errmsg msg = {""};

    if (admin_names_have(&cluster->users, user) &&
        !host_identity_parse(user, host) &&
        record_certificate(cluster, record, &msg) < 0)
        (void)fprintf(stderr,
                      "Warning: cannot record the expiry in the cluster: %s. "
                      "\"chorad app list\" and the alert keep any "
                      "earlier date until you run \"chorad app renew\".\n",
                      msg.text);
    free(user);
}
