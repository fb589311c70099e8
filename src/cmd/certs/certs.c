/* Implements "chorad certs", which generates a cluster's TLS certificates.
 *
 *   <out>/ca.pem, ca.key           the CA and its signing key
 *         client.pem, client.key   for etcdctl and other clients
 *         <member>/server.pem, server.key, peer.pem, peer.key
 *
 * A later run with the same directory adds members, and signs their
 * certificates with the existing CA. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/quote.h"
#include "chorad/managed.h"
#include "chorad/pki.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HOSTS_MAX 64

struct certs_options {
    const char *out;
    const char *members;
    const char *host;
    uint64_t days;
};

struct certs {
    const char *out;
    struct tls_list members;
    struct tls_list hosts;
    int64_t lifetime_s;
    struct tls_pair ca;
    struct errmsg *msg;
};

/* ---- lists of names ------------------------------------------------------ */

/* Splits `text` at its commas, in place. The names in `out` point into it. */
static int split_names(char *text, const char *flag, struct tls_list *out,
                       struct errmsg *msg)
{
    char *rest = text;
    char *name;

    while ((name = strsep(&rest, ",")) != NULL) {
        if (name[0] == '\0' || name[0] == '.' || strpbrk(name, "/ ") != NULL)
            return err_set(
                msg, ERR_INVALID,
                "--%s: \"%s\" is not a valid name: it must not be empty, start "
                "with a dot, or contain a slash or a space",
                flag, name);
        if (out->n == HOSTS_MAX)
            return err_set(msg, ERR_INVALID, "--%s: more than %d names", flag,
                           HOSTS_MAX);
        out->items[out->n++] = name;
    }
    return 0;
}

/* ---- certificates -------------------------------------------------------- */

static int find_ca(struct certs *certs)
{
    /* The CA is valid ten times as long as the certificates, because replacing
     * it requires a change on every machine. */
    struct tls_validity period = pki_period(10 * certs->lifetime_s);
    const struct tls_request request = {
        .common_name = "chorad CA",
        .uses = TLS_USE_CA,
        .from_s = period.from_s,
        .until_s = period.until_s,
    };
    int err = 0;

    if (!certs_has_file(certs->out, "ca", "pem") &&
        !certs_has_file(certs->out, "ca", "key"))
        err = pki_issue(certs->out, "ca", &request, NULL, certs->msg);
    return err < 0 ? err : pki_read(certs->out, "ca", &certs->ca, certs->msg);
}

/* Returns why the printed settings would not work with an existing certificate, or NULL. */
static const char *find_flaw(const struct certs *certs, struct bytes cert,
                             const struct tls_list *hosts)
{
    struct tls_cert_facts facts;

    if (tls_inspect(cert, NULL, &facts, NULL) < 0)
        return "cannot be read as a certificate. Remove it and its key, and "
               "run the command again";
    if (facts.validity.until_s < clock_wall_s())
        return "has expired. Run \"chorad certs renew\"";
    if (tls_inspect(cert, &certs->ca, &facts, NULL) == 0 &&
        !facts.signed_by_ca && !facts.signed_by_replaced_ca)
        return "is not signed by this CA. To replace it, remove it and its "
               "key, and run the command again";
    if (!tls_is_valid_for(cert, hosts))
        return "lacks a name of --members or --host. To add the name, remove "
               "the certificate and its key, and run the command again";
    return NULL;
}

static void report_kept(const struct certs *certs, const char *file,
                        const struct tls_list *hosts)
{
    char *path = mem_printf("%s/%s.pem", certs->out, file);
    struct buf cert = {0};
    const char *flaw =
        file_read(path, PKI_FILE_MAX_BYTES, &cert, NULL) < 0
            ? "cannot be read"
            : find_flaw(certs, bytes_of(cert.data, cert.len), hosts);

    (void)fprintf(stderr, "Kept %s with its names and expiry.\n", path);
    if (flaw != NULL)
        (void)fprintf(stderr, "Warning: %s %s.\n", path, flaw);
    buf_close(&cert);
    free(path);
}

/* Keeps an existing certificate, whose key may have been moved to its host. */
static int issue_cert(const struct certs *certs, const char *file,
                      const char *common_name, const struct tls_list *hosts)
{
    struct tls_validity period = pki_period(certs->lifetime_s);
    /* Member certificates are also client certificates: members present them
     * when they dial each other, and etcd's gateway does when it dials its own
     * member. */
    const struct tls_request request = {
        .common_name = common_name,
        .hosts = *hosts,
        .uses = hosts->n > 0 ? TLS_USE_SERVER | TLS_USE_CLIENT : TLS_USE_CLIENT,
        .from_s = period.from_s,
        .until_s = period.until_s,
    };

    if (certs_has_file(certs->out, file, "pem")) {
        report_kept(certs, file, hosts);
        return 0;
    }
    if (certs_has_file(certs->out, file, "key"))
        return err_set(certs->msg, ERR_EXISTS,
                       "%s/%s.key exists without its certificate; remove it or "
                       "choose another --out",
                       certs->out, file);
    return pki_issue(certs->out, file, &request, &certs->ca, certs->msg);
}

/* Returns the hosts for a member's certificates: its name, the --host values
 * and, if those include localhost, the loopback addresses. */
static struct tls_list hosts_of(const struct certs *certs, char *member,
                                char *room[HOSTS_MAX + 3])
{
    static char v4[] = "127.0.0.1";
    static char v6[] = "::1";
    struct tls_list hosts = {room, 0};
    bool is_local = false;

    hosts.items[hosts.n++] = member;
    for (size_t i = 0; i < certs->hosts.n; i++) {
        hosts.items[hosts.n++] = certs->hosts.items[i];
        is_local = is_local || strcmp(certs->hosts.items[i], "localhost") == 0;
    }
    if (is_local) {
        hosts.items[hosts.n++] = v4;
        hosts.items[hosts.n++] = v6;
    }
    return hosts;
}

static int issue_member(const struct certs *certs, char *member)
{
    char *room[HOSTS_MAX + 3];
    struct tls_list hosts = hosts_of(certs, member, room);
    char *dir = mem_printf("%s/%s", certs->out, member);
    char *server = mem_printf("%s/server", member);
    char *peer = mem_printf("%s/peer", member);
    int err = file_make_dirs(dir, certs->msg);

    if (err == 0)
        err = issue_cert(certs, server, member, &hosts);
    if (err == 0)
        err = issue_cert(certs, peer, member, &hosts);
    free(dir);
    free(server);
    free(peer);
    return err;
}

static int issue_all(struct certs *certs)
{
    const struct tls_list no_hosts = {0};
    int err = file_make_dirs(certs->out, certs->msg);

    if (err == 0)
        err = find_ca(certs);
    if (err == 0)
        err = issue_cert(certs, "client", "client", &no_hosts);
    for (size_t i = 0; i < certs->members.n && err == 0; i++)
        err = issue_member(certs, certs->members.items[i]);
    if (err == 0)
        certs_warn_of_ca_expiry(certs_ca_until_s(&certs->ca),
                                clock_wall_s() + certs->lifetime_s);
    return err;
}

/* ---- usage instructions ---- */

static char *shell_word(const char *text)
{
    return quote_shell_text(bytes_of_string(text));
}

static void print_use(const struct certs *certs)
{
    char *out = realpath(certs->out, NULL);
    char *dir = shell_word(out != NULL ? out : certs->out);
    char *name = shell_word(certs->members.items[0]);
    char *host = shell_word(certs->hosts.items[0]);
    bool is_v6 = strchr(host, ':') != NULL;

    (void)printf(
        "# Run this on each member, with that member's name:\nNAME=%s\n", name);
    (void)printf("export ETCD_CERT_FILE=%s/$NAME/server.pem\n"
                 "export ETCD_KEY_FILE=%s/$NAME/server.key\n"
                 "export ETCD_TRUSTED_CA_FILE=%s/ca.pem\n"
                 "export ETCD_CLIENT_CERT_AUTH=true\n",
                 dir, dir, dir);
    (void)printf("export ETCD_PEER_CERT_FILE=%s/$NAME/peer.pem\n"
                 "export ETCD_PEER_KEY_FILE=%s/$NAME/peer.key\n"
                 "export ETCD_PEER_TRUSTED_CA_FILE=%s/ca.pem\n"
                 "export ETCD_PEER_CLIENT_CERT_AUTH=true\n",
                 dir, dir, dir);
    (void)printf("# Use https:// in the member's URLs, then check it with:\n"
                 "etcdctl --endpoints https://%s%s%s:2379 --cacert %s/ca.pem "
                 "--cert %s/client.pem --key %s/client.key endpoint health\n",
                 is_v6 ? "[" : "", host, is_v6 ? "]" : "", dir, dir, dir);
    free(host);
    free(name);
    free(dir);
    free(out);
}

static int certs_run(const struct invocation *call)
{
    const struct certs_options *options = call->options;
    struct errmsg msg = {""};
    char *members[HOSTS_MAX];
    char *hosts[HOSTS_MAX];
    char *member_text = mem_strdup(options->members);
    char *host_text = mem_strdup(options->host);
    struct certs certs = {
        .out = options->out,
        .members = {members, 0},
        .hosts = {hosts, 0},
        .msg = &msg,
    };
    int err = split_names(member_text, "members", &certs.members, &msg);

    if (err == 0)
        err = split_names(host_text, "host", &certs.hosts, &msg);
    if (err == 0)
        err = certs_lifetime(options->days, &certs.lifetime_s, &msg);
    if (err == 0)
        err = issue_all(&certs);
    if (err == 0)
        print_use(&certs);
    tls_pair_close(&certs.ca);
    free(member_text);
    free(host_text);
    return err == 0 ? EXIT_OK : tool_fail(&msg);
}

static const struct flag certs_flags[] = {
    CERTS_OUT_FLAG(certs_options, out),
    {"members", FLAG_IN(certs_options, members), "NAME,...", "default",
     "Host names at which the members reach each other."},
    {"host", FLAG_IN(certs_options, host), "HOST,...", "localhost",
     "Additional host names and addresses at which clients reach the\n"
     "members."},
    CERTS_DAYS_FLAG(certs_options, days),
    FLAGS_END,
};

static const char certs_help[] =
    "Generates a CA, a server and a peer certificate for each member, and\n"
    "one client certificate, then prints the settings that use them.\n"
    "Existing files are kept: run it again with new member names to add\n"
    "certificates signed by the same CA. Keep ca.key secret, because it\n"
    "can sign new member and client certificates.";

const struct command certs_command = {
    .name = "certs",
    .args = "",
    .brief = "generate TLS certificates for a cluster",
    .help = certs_help,
    .flags = certs_flags,
    .options_size = sizeof(struct certs_options),
    .run = certs_run,
};
