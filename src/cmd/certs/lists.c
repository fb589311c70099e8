/* Collects the revocation lists that "chorad certs renew" must respect. */
#include "internal.h"

#include "chorad/base/dir_list.h"
#include "chorad/base/file.h"
#include "chorad/base/trim.h"
#include "chorad/managed.h"
#include "chorad/pki.h"
#include "cmd/member_settings.h"

#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

static bool has_extension(const char *path, const char *wanted)
{
    const char *extension = strrchr(path, '.');

    return extension != NULL && strcasecmp(extension, wanted) == 0;
}

static bool is_named_as_list(const char *path)
{
    const char *slash = strrchr(path, '/');
    const char *name = slash != NULL ? slash + 1 : path;

    return has_extension(path, ".crl") || strcasecmp(name, "crl.pem") == 0 ||
           strcasecmp(name, "crl.der") == 0;
}

int certs_add_file(struct crl_set *lists, const char *path, bool *is_list,
                   struct errmsg *msg)
{
    static const char marker[] = "X509 CRL-----";
    bool must_be_list = is_named_as_list(path);
    struct buf data = {0};
    struct stat st;
    int err;

    *is_list = false;
    /* A broken link with a list's name is an error of the read. */
    if (stat(path, &st) != 0 ? !must_be_list
                             : !S_ISREG(st.st_mode) || st.st_size == 0)
        return 0;
    err = file_read(path, CRL_FILE_BYTES_MAX, &data, msg);
    if (err == 0 && data.len > 0) {
        const struct bytes content = bytes_of(data.data, data.len);

        crl_set_add_certificates(lists, content);
        err = crl_set_add_lists(lists, path, content, msg);
        *is_list = err == 0;
        /* A user's certificate can have the name crl.pem, and a note can quote the marker. */
        must_be_list =
            (memmem(data.data, data.len, marker, strlen(marker)) != NULL &&
             (has_extension(path, ".pem") ||
              bytes_has_prefix(trim_text(content),
                               bytes_of_string("-----")))) ||
            (must_be_list &&
             tls_inspect(content, NULL, &(struct tls_cert_facts){0}, NULL) < 0);
    }
    buf_close(&data);
    if (err < 0 && must_be_list)
        return err_wrap(msg, err,
                        "nothing was renewed, because a revocation list cannot "
                        "be read; repair the file, or move it away");
    return 0;
}

int certs_add_directory(struct crl_set *lists, const char *dir,
                        struct errmsg *msg)
{
    struct dir_list list;
    int err = dir_list_read(&list, dir, msg);

    if (err < 0)
        return err_wrap(msg, err, "cannot search for revocation lists");
    for (size_t i = 0; i < list.count && err == 0; i++) {
        char *path = mem_printf("%s/%s", dir, list.entries[i].name);
        bool is_list;

        err = certs_add_file(lists, path, &is_list, msg);
        free(path);
    }
    dir_list_close(&list);
    return err;
}

static bool trusts_ca(const struct config_tls *tls, const struct tls_pair *ca)
{
    struct buf trusted = {0};
    bool is_same =
        file_read(tls->trusted_ca_file, PKI_FILE_MAX_BYTES, &trusted, NULL) ==
            0 &&
        tls_extend_bundle(&trusted, bytes_of(ca->cert.data, ca->cert.len));

    buf_close(&trusted);
    return is_same;
}

/* The host's member may have nothing to do with this CA. Its list then must not stop a renewal. */
static int add_configured_list(struct crl_set *lists,
                               const struct config_tls *tls,
                               const struct tls_pair *ca, struct errmsg *msg)
{
    struct buf data = {0};
    int err;

    if (tls->crl_file[0] == '\0')
        return 0;
    err = file_read(tls->crl_file, CRL_FILE_BYTES_MAX, &data, msg);
    if (err == 0)
        err = crl_set_add_lists(lists, tls->crl_file,
                                bytes_of(data.data, data.len), msg);
    buf_close(&data);
    if (err < 0 && trusts_ca(tls, ca))
        return err_wrap(msg, err,
                        "nothing was renewed, because the member's revocation "
                        "list cannot be read; repair it, or run this as root");
    if (err < 0)
        (void)fprintf(stderr,
                      "Warning: cannot check the member's revocation list: %s. "
                      "Do not hand out a renewal of a certificate on it.\n",
                      msg->text);
    return 0;
}

static int add_lists_of_member(struct crl_set *lists,
                               const struct member_settings *member,
                               const struct tls_pair *ca, struct errmsg *msg)
{
    int err;

    if (member == NULL)
        return 0;
    if (member_settings_check(member, msg) < 0) {
        (void)fprintf(stderr,
                      "Warning: cannot check whether the member has a "
                      "revocation list: %s\n",
                      msg->text);
        return 0;
    }
    err = add_configured_list(lists, &member->config.client_tls, ca, msg);
    return err < 0
               ? err
               : add_configured_list(lists, &member->config.peer_tls, ca, msg);
}

/* A managed host's --dir contains the directory of its CA. */
static struct member_settings *find_member_of_ca(const char *ca_dir)
{
    char *path = realpath(ca_dir, NULL);
    const char *parent = path != NULL ? dirname(path) : NULL;
    struct member_settings *member =
        parent != NULL && managed_file_exists(ca_dir, MANAGED_HOST)
            ? member_settings_find(parent)
            : NULL;

    free(path);
    return member;
}

int certs_add_known_lists(struct crl_set *lists, const char *ca_dir,
                          const struct member_settings *member,
                          const struct tls_pair *ca, struct errmsg *msg)
{
    struct member_settings *owner = find_member_of_ca(ca_dir);
    int err = certs_add_directory(lists, ca_dir, msg);

    if (err == 0)
        err = add_lists_of_member(lists, member, ca, msg);
    if (err == 0)
        err = add_lists_of_member(lists, owner, ca, msg);
    member_settings_free(owner);
    return err;
}
