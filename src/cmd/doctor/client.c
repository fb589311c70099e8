/* Collects the facts about this machine's side of the connection: the client certificate,
 * a CA that can renew certificates, and the flags that etcdctl needs as well. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/base/quote.h"
#include "chorad/managed.h"
#include "chorad/pki.h"

#include <libgen.h>
#include <stdlib.h>
#include <unistd.h>

static void add_etcdctl_variable(struct buf *out, const char *name,
                                 const char *value)
{
    const char *inherited = getenv(name);

    if (value == NULL || value[0] == '\0' ||
        (inherited != NULL && strcmp(inherited, value) == 0))
        return;
    buf_printf(out, " %s=", name);
    quote_shell_word(out, bytes_of_string(value));
}

/* Returns the variables that give etcdctl the same connection settings. The
 * password is never printed, so etcdctl prompts for one that was given as a
 * flag. */
static const char *etcdctl_variables(struct tool_connection *connection,
                                     const struct connection_options *options)
{
    const struct client_config *config = &connection->config;
    const char *user = getenv("ETCDCTL_USER");
    struct buf out = {0};
    const char *text;

    /* etcdctl would prefer the SRV records to the endpoints of a remedy. */
    if (getenv("ETCDCTL_DISCOVERY_SRV") != NULL)
        buf_printf(&out, " ETCDCTL_DISCOVERY_SRV=");
    add_etcdctl_variable(&out, "ETCDCTL_CACERT", config->ca_file);
    add_etcdctl_variable(&out, "ETCDCTL_CERT", config->cert_file);
    add_etcdctl_variable(&out, "ETCDCTL_KEY", config->key_file);
    if (config->skip_verify)
        add_etcdctl_variable(&out, "ETCDCTL_INSECURE_SKIP_TLS_VERIFY", "true");
    if (config->user != NULL &&
        (user == NULL || strcmp(user, options->user.text) != 0))
        add_etcdctl_variable(&out, "ETCDCTL_USER",
                             quote_login(&connection->arena,
                                         bytes_of_string(config->user), false)
                                 .marked);
    buf_append(&out, "", 1);
    text = arena_strdup(&connection->arena, (char *)out.data);
    buf_close(&out);
    return text;
}

/* Returns the real directory of the file, or NULL. */
static const char *directory_of(struct tool_connection *connection,
                                const char *file)
{
    char *path = file != NULL ? realpath(file, NULL) : NULL;
    const char *dir =
        path != NULL ? arena_strdup(&connection->arena, dirname(path)) : NULL;

    free(path);
    return dir;
}

const char *doctor_host_dir(struct tool_connection *connection)
{
    const char *dir = directory_of(connection, connection->config.ca_file);

    return dir != NULL && (managed_file_exists(dir, MANAGED_HOST) ||
                           managed_file_exists(dir, MANAGED_PEERS))
               ? dir
               : NULL;
}

static bool is_signed_by(const char *path, const struct tls_pair *ca)
{
    struct tls_cert_facts facts;

    return pki_inspect(path, ca, &facts, NULL) == 0 && facts.signed_by_ca;
}

static void find_renewable(struct tool_connection *connection,
                           const struct tls_pair *ca,
                           struct doctor_cluster *cluster)
{
    const char *cert_file = connection->config.cert_file;
    const char *cert_dir = directory_of(connection, cert_file);

    cluster->client_cert_in_ca_dir = cert_dir != NULL &&
                                     strcmp(cert_dir, cluster->ca_dir) == 0 &&
                                     is_signed_by(cert_file, ca);
    for (size_t i = 0; i < cluster->member_count; i++) {
        char *path = mem_printf("%s/%s/server.pem", cluster->ca_dir,
                                cluster->members[i].name.text);

        cluster->members[i].in_ca_dir = is_signed_by(path, ca);
        free(path);
    }
}

void doctor_collect_client(struct tool_connection *connection,
                           const struct connection_options *options,
                           struct doctor_cluster *cluster)
{
    const char *cert_file = connection->config.cert_file;
    const char *dir = directory_of(connection, connection->config.ca_file);
    struct tls_cert_facts facts;
    struct tls_pair ca = {0};
    const struct doctor_dates dates = doctor_check_own_dates(connection, "");

    if (dates.is_of_ca) {
        cluster->ca_problem = dates.problem;
        cluster->ca_remedy = dates.remedy;
    }
    cluster->etcdctl_variables = etcdctl_variables(connection, options);
    if (cert_file != NULL && pki_inspect(cert_file, NULL, &facts, NULL) == 0) {
        cluster->client_cert_expiry_s = (double)facts.validity.until_s;
        cluster->client_cert_lifetime_s =
            (double)(facts.validity.until_s - facts.validity.from_s);
    }
    if (dir != NULL && doctor_host_dir(connection) != NULL) {
        char *admin = mem_printf("%s/admin.pem", dir);

        cluster->on_managed_host = true;
        cluster->client_cert_is_hosts = cert_file != NULL &&
                                        connection->config.user == NULL &&
                                        file_is_same(cert_file, admin);
        free(admin);
    } else if (dir != NULL && access(dir, W_OK) == 0 &&
               pki_read(dir, "ca", &ca, NULL) == 0) {
        cluster->ca_dir = dir;
        find_renewable(connection, &ca, cluster);
    }
    tls_pair_close(&ca);
}
