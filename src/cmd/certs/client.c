/* Implements "chorad certs client", which issues an application's certificate. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/base/units.h"
#include "chorad/managed_admin.h"
#include "chorad/pki.h"
#include "rpc_auth.pb-c.h"

#include <stdlib.h>
#include <string.h>

#define ROLE_TIMEOUT_NS ((int64_t)(3 * NS_PER_S))
#define USER_CHARACTERS_MAX 64

static int check_user(const char *dir, const char *user, struct errmsg *msg)
{
    size_t characters = 0;

    for (const char *at = user; *at != '\0'; at++)
        characters += (*at & 0xc0) != 0x80; /* not a UTF-8 continuation */
    if (user[0] == '\0' || user[0] == '.' || strchr(user, '/') != NULL ||
        strcmp(user, "ca") == 0)
        return err_set(msg, ERR_INVALID,
                       "\"%s\" cannot name the files: it must not be empty or "
                       "\"ca\", start with a dot, or contain a slash",
                       user);
    if (characters > USER_CHARACTERS_MAX)
        return err_set(msg, ERR_INVALID,
                       "a name in a certificate has at most %d characters; "
                       "choose a shorter one",
                       USER_CHARACTERS_MAX);
    if (certs_has_file(dir, user, "pem") || certs_has_file(dir, user, "key"))
        return err_set(msg, ERR_EXISTS,
                       "%s/%s.pem or its key already exists; remove both or "
                       "choose another --out",
                       dir, user);
    return 0;
}

int certs_copy_ca(const char *dir, const struct tls_pair *ca,
                  struct errmsg *msg)
{
    char *path = mem_printf("%s/ca.pem", dir);
    struct buf bundle = {0};
    int err = file_read(path, PKI_FILE_MAX_BYTES, &bundle, msg);
    size_t old_len = bundle.len;

    if (err == ERR_NOTFOUND)
        err = file_write_atomic(path, ca->cert.data, ca->cert.len, 0644, msg);
    else if (err == 0 &&
             !tls_extend_bundle(&bundle, bytes_of(ca->cert.data, ca->cert.len)))
        err = err_set(msg, ERR_EXISTS,
                      "%s is another CA's certificate; choose another --out, "
                      "or remove the file if that CA has been replaced",
                      path);
    if (err == 0 && bundle.len > old_len) {
        err = file_write_atomic(path, bundle.data, bundle.len, 0644, msg);
        if (err == 0)
            (void)printf("Added a CA to %s. Copy that file to the clients.\n",
                         path);
    }
    buf_close(&bundle);
    free(path);
    return err;
}

/* Asks this host's member whether `user` has the root role. `dir` is the
 * cluster directory. */
static int ask_has_root_role(const char *dir, const char *user, bool *out,
                             struct errmsg *msg)
{
    struct managed_admin_config config = {.dir = dir,
                                          .timeout_ns = ROLE_TIMEOUT_NS};
    Etcdserverpb__AuthUserGetRequest request =
        ETCDSERVERPB__AUTH_USER_GET_REQUEST__INIT;
    const Etcdserverpb__AuthUserGetResponse *found;
    ProtobufCMessage *response = NULL;
    struct managed_host host;
    struct admin *admin;
    char *url;
    int err = managed_host_read(dir, &host, msg);

    if (err < 0)
        return err;
    url = managed_url(host.address, host.port);
    config.endpoints = url;
    request.name = mem_strdup(user);
    err = managed_admin_open(&config, &admin, msg);
    if (err == 0)
        err = admin_call(admin, "Auth/UserGet", &request.base,
                         &etcdserverpb__auth_user_get_response__descriptor,
                         &response, msg);
    found = (const void *)response;
    for (size_t i = 0; err == 0 && i < found->n_roles; i++)
        *out |= strcmp(found->roles[i], "root") == 0;
    admin_close(admin);
    free(request.name);
    free(url);
    return err == ERR_USER_NOT_FOUND ? 0 : err;
}

static void warn_of_administrator(const char *ca_dir, const char *user)
{
    bool is_admin =
        strcmp(user, "root") == 0 ||
        strncmp(user, HOST_IDENTITY_PREFIX, strlen(HOST_IDENTITY_PREFIX)) == 0;
    struct errmsg msg = {""};

    if (!is_admin && managed_file_exists(ca_dir, MANAGED_HOST) &&
        ask_has_root_role(ca_dir, user, &is_admin, &msg) < 0)
        (void)fprintf(
            stderr,
            "Warning: cannot check whether %s is an administrator: %s\n", user,
            msg.text);
    if (is_admin)
        (void)fprintf(stderr,
                      "Warning: %s is an administrator's identity, so this "
                      "certificate gives full access to the cluster. Give each "
                      "application a user of its own, without the root role.\n",
                      user);
    else if (strcmp(user, "client") == 0 && certs_has_file(ca_dir, user, "pem"))
        (void)fprintf(stderr,
                      "Warning: this certificate has the same access as "
                      "%s/client.pem, which is usually an administrator's.\n",
                      ca_dir);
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
    /* A --gateway certificate has no common name, so that it identifies no
     * user. It still needs a subject, so the user's name becomes its
     * organization. */
    const struct tls_request request = {
        .organization = options->gateway ? user : NULL,
        .common_name = options->gateway ? NULL : user,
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
        err = certs_copy_ca(dir, &ca, &msg);
    if (err == 0 && !options->gateway)
        warn_of_administrator(certs_ca_dir(options), user);
    if (err == 0)
        err = pki_issue(dir, user, &request, &ca, &msg);
    tls_pair_close(&ca);
    if (err < 0)
        return tool_fail(&msg);
    (void)printf(
        "Wrote %s.pem and %s.key to %s, with a copy of ca.pem. They identify "
        "%s %s.\n",
        user, user, dir,
        options->gateway ? "no user, so the client also needs the password of"
                         : "the user",
        user);
    return EXIT_OK;
}
