/* Implements "chorad certs renew", which signs the certificates of a directory again. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/pki.h"

#include <errno.h>
#include <fts.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

struct certs_renew_options {
    struct signing_options signing;
};

struct renewal {
    struct tls_pair ca;
    struct certs_cluster cluster;
    struct crl_set *lists;
    struct buf paths; /* of const char *: the .pem files that are not lists */
    struct arena arena;
    int64_t lifetime_s;
    size_t renewed;
    size_t skipped;
};

static bool is_revoked_file(struct renewal *renewal, const char *path)
{
    struct certificate_record record;

    return pki_read_client(path, &renewal->arena, &record) &&
           certificate_is_revoked(
               &record,
               admin_find_credentials(&renewal->cluster.roles, record.user)
                   .revocation);
}

static int check_unlisted(const struct renewal *renewal, const char *path,
                          struct errmsg *why)
{
    struct buf cert = {0};
    int err = file_read(path, PKI_FILE_MAX_BYTES, &cert, why);
    const char *list =
        err == 0 ? crl_set_find(renewal->lists, bytes_of(cert.data, cert.len))
                 : NULL;

    buf_close(&cert);
    if (list != NULL)
        return err_set(why, ERR_INVALID,
                       "its key is revoked by the list %s; remove the "
                       "certificate and its key, and "
                       "issue new ones",
                       list);
    return err;
}

static int renew_file(struct renewal *renewal, const char *path,
                      struct errmsg *msg)
{
    struct certificate_record record;
    struct tls_cert_facts facts;
    struct errmsg why = {"another CA has signed it"};
    int err = pki_inspect(path, &renewal->ca, &facts, &why);

    if (err == 0 && facts.is_ca)
        return 0;
    if (err == 0 && is_revoked_file(renewal, path))
        err =
            err_set(&why, ERR_INVALID,
                    "it is revoked; issue a new one with \"chorad app renew\"");
    if (err == 0)
        err = check_unlisted(renewal, path, &why);
    if (err < 0 || !(facts.signed_by_ca || facts.signed_by_replaced_ca)) {
        (void)fprintf(stderr, "Skipped %s: %s.\n", path, why.text);
        renewal->skipped++;
        return 0;
    }
    err = pki_renew(path, &renewal->ca, renewal->lifetime_s,
                    &(struct tls_list){0}, msg);
    if (err == 0) {
        (void)printf("Renewed %s\n", path);
        renewal->renewed++;
    }
    if (err == 0 && pki_read_client(path, &renewal->arena, &record))
        certs_cluster_record(&renewal->cluster, &record);
    return err;
}

static int compare_entries(const FTSENT **a, const FTSENT **b)
{
    return strcmp((*a)->fts_name, (*b)->fts_name);
}

/* A link can lead to a list or to a directory of lists, but a renewal would replace the link. */
static int read_entry(struct renewal *renewal, const FTSENT *entry,
                      struct errmsg *msg)
{
    const char *extension = strrchr(entry->fts_name, '.');
    struct stat target;
    bool is_list;
    int err = certs_add_file(renewal->lists, entry->fts_path, &is_list, msg);

    if (err == 0 && entry->fts_info == FTS_SL &&
        stat(entry->fts_path, &target) == 0 && S_ISDIR(target.st_mode))
        return certs_add_directory(renewal->lists, entry->fts_path, msg);
    if (entry->fts_info == FTS_F && !is_list && extension != NULL &&
        strcmp(extension, ".pem") == 0) {
        const char *path = arena_strdup(&renewal->arena, entry->fts_path);

        buf_append(&renewal->paths, (const void *)&path, sizeof(path));
    }
    return err;
}

static int read_tree(struct renewal *renewal, const char *dir,
                     struct errmsg *msg)
{
    char *roots[] = {mem_strdup(dir), NULL};
    FTS *tree = fts_open(roots, FTS_COMFOLLOW | FTS_PHYSICAL | FTS_NOCHDIR,
                         compare_entries);
    const FTSENT *entry;
    int err = tree == NULL ? err_errno(msg, errno, "cannot list %s", dir) : 0;

    while (err == 0 && (entry = fts_read(tree)) != NULL) {
        if (entry->fts_info == FTS_DNR || entry->fts_info == FTS_ERR ||
            entry->fts_info == FTS_NS)
            err = err_errno(msg, entry->fts_errno, "cannot read %s",
                            entry->fts_path);
        else if (entry->fts_info == FTS_F || entry->fts_info == FTS_SL)
            err = read_entry(renewal, entry, msg);
    }
    if (tree != NULL)
        (void)fts_close(tree);
    free(roots[0]);
    return err;
}

/* All lists are read before the first renewal. */
static int renew_tree(struct renewal *renewal,
                      const struct signing_options *options,
                      const struct member_settings *member, struct errmsg *msg)
{
    int err;

    renewal->lists = crl_set_new();
    err = read_tree(renewal, options->out, msg);
    if (err == 0)
        err = certs_add_known_lists(renewal->lists, certs_ca_dir(options),
                                    member, &renewal->ca, msg);
    for (size_t i = 0; err == 0 && i < renewal->paths.len / sizeof(char *); i++)
        err = renew_file(renewal,
                         ((const char **)(void *)renewal->paths.data)[i], msg);
    crl_set_free(renewal->lists);
    buf_close(&renewal->paths);
    return err;
}

/* A certificate stops working when its CA expires. */
static int check_ca_lasts(const struct renewal *renewal, struct errmsg *msg)
{
    const struct buf *cert = &renewal->ca.cert;
    struct tls_cert_facts facts;
    int err =
        tls_inspect(bytes_of(cert->data, cert->len), &renewal->ca, &facts, msg);

    if (err == 0 &&
        facts.validity.until_s < clock_wall_s() + renewal->lifetime_s)
        return err_set(msg, ERR_INVALID,
                       "the CA expires before the renewed certificates would; "
                       "pass fewer --days, or replace the CA");
    return err;
}

static int certs_renew_run(const struct invocation *call)
{
    const struct certs_renew_options *given = call->options;
    const struct signing_options *options = &given->signing;
    struct errmsg msg = {""};
    struct renewal renewal = {0};
    int err = certs_lifetime(options->days, &renewal.lifetime_s, &msg);

    if (err == 0)
        err = certs_read_ca(options, &renewal.ca, &msg);
    if (err == 0)
        err = check_ca_lasts(&renewal, &msg);
    if (err == 0) {
        certs_cluster_open(&renewal.cluster, options, &renewal.ca);
        err = renew_tree(&renewal, options, call->member, &msg);
        certs_cluster_close(&renewal.cluster);
        arena_close(&renewal.arena);
    }
    if (err == 0 && renewal.renewed == 0)
        err = err_set(&msg, ERR_NOTFOUND,
                      "%s holds no certificate of its CA that can be renewed",
                      options->out);
    /* The holder of a renewed certificate must also trust the CA that signed it. */
    if (err == 0 && certs_has_file(options->out, "ca", "pem") &&
        certs_copy_ca(options->out, &renewal.ca, &msg) < 0)
        (void)fprintf(stderr, "Warning: %s\n", msg.text);
    tls_pair_close(&renewal.ca);
    if (err < 0)
        return tool_fail(&msg);
    (void)puts("The keys are unchanged. Copy each certificate to its host.");
    return renewal.skipped > 0 ? EXIT_DAMAGED : EXIT_OK;
}

static void take_renewal_defaults(struct member_defaults *defaults, void *arg)
{
    struct certs_renew_options *options = arg;

    certs_take_defaults(defaults, &options->signing);
}

static const struct flag certs_renew_flags[] = {
    CERTS_OUT_FLAG(certs_renew_options, signing.out),
    CERTS_DAYS_FLAG(certs_renew_options, signing.days),
    SIGNING_FLAGS(certs_renew_options, signing),
    FLAGS_END,
};

static const char certs_renew_help[] =
    "Each certificate keeps its key and all its names. One that \"chorad app\n"
    "revoke\" has invalidated stays invalid. A key on a revocation list (CRL)\n"
    "is skipped if the list is in --out, beside the CA, or in the settings of\n"
    "this host's member. The command uses the cluster as \"chorad certs "
    "client\"\n"
    "does. Exit status:\n"
    "0 success, 1 failure, 3 some files were skipped.";

const struct command certs_renew_command = {
    .name = "certs renew",
    .args = "",
    .brief = "renew all certificates in a directory that the CA has signed",
    .help = certs_renew_help,
    .flags = certs_renew_flags,
    .options_size = sizeof(struct certs_renew_options),
    .take_defaults = take_renewal_defaults,
    .run = certs_renew_run,
};
