/* Implements "chorad certs client", which issues an application's certificate. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/pki.h"

#include <stdlib.h>
#include <string.h>

static int check_user(const char *dir, const char *user, struct errmsg *msg)
{
    if (user[0] == '\0' || user[0] == '.' || strchr(user, '/') != NULL ||
        strcmp(user, "ca") == 0)
        return err_set(msg, ERR_INVALID,
                       "\"%s\" cannot name the files: it must not be empty or "
                       "\"ca\", start with a dot, or contain a slash",
                       user);
    if (certs_has_file(dir, user, "pem") || certs_has_file(dir, user, "key"))
        return err_set(msg, ERR_EXISTS,
                       "%s/%s.pem or its key already exists; remove both or "
                       "choose another --out",
                       dir, user);
    return 0;
}

/* The application also needs the CA's certificate, to verify the members. */
static int copy_ca_cert(const char *dir, const struct buf *cert,
                        struct errmsg *msg)
{
    char *path = mem_printf("%s/ca.pem", dir);
    struct buf present = {0};
    int err = file_read(path, PKI_FILE_MAX_BYTES, &present, msg);

    if (err == ERR_NOTFOUND)
        err = file_write_atomic(path, cert->data, cert->len, 0644, msg);
    else if (err == 0 && bytes_cmp(bytes_of(present.data, present.len),
                                   bytes_of(cert->data, cert->len)) != 0)
        err = err_set(msg, ERR_EXISTS,
                      "%s is another CA's certificate; choose another --out",
                      path);
    buf_close(&present);
    free(path);
    return err;
}

int certs_client_run(const struct options *options)
{
    const char *user = options->args[0];
    const char *dir = options->out;
    struct errmsg msg = {""};
    struct tls_pair ca = {0};
    int64_t lifetime_s = 0;
    int err = certs_lifetime(options, &lifetime_s, &msg);
    struct tls_validity period = pki_period(lifetime_s);
    const struct tls_request request = {.common_name = user,
                                        .uses = TLS_USE_CLIENT,
                                        .from_s = period.from_s,
                                        .until_s = period.until_s};

    if (err == 0)
        err = check_user(dir, user, &msg);
    if (err == 0)
        err = certs_read_ca(options, &ca, &msg);
    if (err == 0)
        err = file_make_dirs(dir, &msg);
    if (err == 0)
        err = copy_ca_cert(dir, &ca.cert, &msg);
    if (err == 0)
        err = pki_issue(dir, user, &request, &ca, &msg);
    tls_pair_close(&ca);
    if (err < 0)
        return tool_fail(&msg);
    (void)printf(
        "Wrote %s.pem and %s.key to %s, with a copy of ca.pem. They identify "
        "the user %s.\n",
        user, user, dir, user);
    return EXIT_OK;
}
