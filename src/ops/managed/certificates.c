/* Creates the CAs of a managed cluster, and issues and renews a host's certificates. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/crl_set.h"
#include "chorad/pki.h"

#include <stdlib.h>
#include <string.h>

/* Each certificate has only the uses that it needs. In particular, the server
 * certificate cannot log in as a client, and the admin certificate cannot
 * impersonate the join port. */
static const struct leaf {
    const char *name;
    const char *ca;
    unsigned uses;
} leaves[] = {
    {"server", "ca", TLS_USE_SERVER},
    {"admin", "ca", TLS_USE_CLIENT},
    {"peer", "peer-ca", TLS_USE_SERVER | TLS_USE_CLIENT},
};
#define LEAF_COUNT (sizeof(leaves) / sizeof(leaves[0]))

int managed_create_cas(const char *dir, struct errmsg *msg)
{
    struct tls_validity period = pki_period(MANAGED_CA_LIFETIME_S);
    struct tls_request request = {.common_name = "chorad client CA",
                                  .uses = TLS_USE_CA,
                                  .from_s = period.from_s,
                                  .until_s = period.until_s};
    int err = pki_issue(dir, "ca", &request, NULL, msg);

    request.common_name = "chorad peer CA";
    return err < 0 ? err : pki_issue(dir, "peer-ca", &request, NULL, msg);
}

int managed_issue(const char *dir, const struct managed_host *host,
                  const struct tls_list *hosts, struct errmsg *msg)
{
    struct tls_validity period = pki_period(host->lifetime_s);
    int err = 0;

    for (size_t i = 0; i < LEAF_COUNT && err == 0; i++) {
        const struct leaf *leaf = &leaves[i];
        struct tls_request request = {.common_name = host->identity,
                                      .uses = leaf->uses,
                                      .from_s = period.from_s,
                                      .until_s = period.until_s};
        char *path = mem_printf("%s/%s.pem", dir, leaf->name);
        struct tls_pair ca = {0};

        if ((leaf->uses & TLS_USE_SERVER) != 0)
            request.hosts = *hosts;
        err = pki_read(dir, leaf->ca, &ca, msg);
        if (err == 0 && !file_exists(path))
            err = pki_issue(dir, leaf->name, &request, &ca, msg);
        tls_pair_close(&ca);
        free(path);
    }
    return err;
}

/* Returns whether the certificate needs renewal. That includes a certificate
 * that is not yet valid, which may have been issued while the clock was ahead. */
static bool is_due(const struct tls_cert_facts *facts, int64_t lifetime_s)
{
    int64_t now_s = clock_wall_s();

    return !facts->signed_by_ca || now_s < facts->validity.from_s ||
           facts->validity.until_s - now_s < lifetime_s / 2;
}

/* A list that cannot be read may name the certificate. */
static bool may_be_listed(const char *list, struct bytes cert)
{
    struct crl_set *set = crl_set_new();
    struct buf data = {0};
    struct errmsg ignored = {""};
    bool is_listed =
        list[0] != '\0' &&
        (file_read(list, CRL_FILE_BYTES_MAX, &data, &ignored) < 0 ||
         crl_set_add_lists(set, list, bytes_of(data.data, data.len), &ignored) <
             0 ||
         crl_set_find(set, cert) != NULL);

    buf_close(&data);
    crl_set_free(set);
    return is_listed;
}

struct host_names {
    struct arena arena;
    struct buf items; /* of char * */
};

static void add_host_name(void *arg, const char *host)
{
    struct host_names *names = arg;
    char *const *items = (void *)names->items.data;
    char *copy;

    for (size_t i = 0; i < names->items.len / sizeof(char *); i++)
        if (strcmp(items[i], host) == 0)
            return;
    copy = arena_strdup(&names->arena, host);
    buf_append(&names->items, (const void *)&copy, sizeof(copy));
}

struct leaf_renewal {
    const char *dir;
    const struct managed_host *host;
    const struct leaf *leaf;
    struct tls_list hosts;
    const char *list;
};

/* A renewal has a new serial number, so it would make a revoked key valid again. */
static int replace_leaf_key(const struct leaf_renewal *renewal,
                            struct bytes cert, const struct tls_pair *ca,
                            struct errmsg *msg)
{
    struct tls_validity period = pki_period(renewal->host->lifetime_s);
    struct tls_request request = {.common_name = renewal->host->identity,
                                  .uses = renewal->leaf->uses,
                                  .from_s = period.from_s,
                                  .until_s = period.until_s};
    struct host_names names = {0};
    int err;

    tls_visit_hosts(cert, add_host_name, &names);
    for (size_t i = 0; i < renewal->hosts.n; i++)
        add_host_name(&names, renewal->hosts.items[i]);
    request.hosts = (struct tls_list){(void *)names.items.data,
                                      names.items.len / sizeof(char *)};
    err = pki_issue(renewal->dir, renewal->leaf->name, &request, ca, msg);
    buf_close(&names.items);
    arena_close(&names.arena);
    return err;
}

static int renew_leaf(const struct leaf_renewal *renewal, struct errmsg *msg)
{
    const char *dir = renewal->dir;
    const struct leaf *leaf = renewal->leaf;
    int64_t lifetime_s = renewal->host->lifetime_s;
    char *path = mem_printf("%s/%s.pem", dir, leaf->name);
    struct tls_pair ca = {0};
    struct buf text = {0};
    struct bytes cert;
    struct tls_cert_facts facts;
    int err = pki_read(dir, leaf->ca, &ca, msg);

    if (err == 0)
        err = file_read(path, PKI_FILE_MAX_BYTES, &text, msg);
    cert = bytes_of(text.data, text.len);
    if (err == 0)
        err = tls_inspect(cert, &ca, &facts, msg);
    if (err == 0 && (is_due(&facts, lifetime_s) ||
                     !tls_is_valid_for(cert, &renewal->hosts))) {
        err = may_be_listed(renewal->list, cert)
                  ? replace_leaf_key(renewal, cert, &ca, msg)
                  : pki_renew(path, &ca, lifetime_s, &renewal->hosts, msg);
        if (err == 0)
            log_info("renewed a certificate", LOG_STR("file", path));
    }
    if (err < 0)
        (void)err_wrap(msg, err, "%s", path);
    buf_close(&text);
    tls_pair_close(&ca);
    free(path);
    return err;
}

int managed_renew(const char *dir, const struct managed_host *host,
                  const struct tls_list *hosts, struct managed_lists lists,
                  struct errmsg *msg)
{
    int result = 0;

    for (size_t i = 0; i < LEAF_COUNT; i++) {
        const struct leaf *leaf = &leaves[i];
        const struct leaf_renewal renewal = {
            .dir = dir,
            .host = host,
            .leaf = leaf,
            .hosts = (leaf->uses & TLS_USE_SERVER) != 0 ? *hosts
                                                        : (struct tls_list){0},
            .list = strcmp(leaf->ca, "ca") == 0 ? lists.client : lists.peer};
        int err = renew_leaf(&renewal, msg);

        if (err < 0)
            result = err;
    }
    return result;
}
