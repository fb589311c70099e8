/* Stores invitations as files on the inviting host. The "chorad cluster"
 * commands and the running member share these files, and lock their directory
 * for every access. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/dir_list.h"
#include "chorad/base/file.h"
#include "chorad/base/file_lock.h"
#include "chorad/pki.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

/* Without the suffix, a member name that ends with ".tmp" could collide with a
 * temporary file of file_write_atomic. */
#define SUFFIX ".json"
#define LOCK_ATTEMPTS 200
#define LOCK_PAUSE_NS 10000000

struct invitations {
    char *dir;
    char *path; /* of the named invitation */
    int lock_fd;
};

/* Call unlock_invitations even after an error. The wait for the lock is
 * bounded, because a suspended command that holds it must not block the
 * member's shutdown. */
static int lock_invitations(struct invitations *all, const char *dir,
                            const char *name, struct errmsg *msg)
{
    int err;

    all->dir = mem_printf("%s/invitations", dir);
    all->path = mem_printf("%s/%s" SUFFIX, all->dir, name);
    all->lock_fd = -1;
    err = file_make_dirs(all->dir, msg);
    if (err < 0)
        return err;
    for (int i = 0; i < LOCK_ATTEMPTS; i++) {
        err = file_lock(all->dir, O_DIRECTORY, &all->lock_fd, msg);
        if (err != ERR_BUSY)
            break;
        (void)nanosleep(&(struct timespec){.tv_nsec = LOCK_PAUSE_NS}, NULL);
    }
    return err;
}

static void unlock_invitations(struct invitations *all)
{
    if (all->lock_fd >= 0)
        (void)close(all->lock_fd);
    free(all->dir);
    free(all->path);
}

static int read_invitation(const char *dir, const char *name,
                           struct managed_invitation *out, struct errmsg *msg)
{
    char *file = mem_printf("%s" SUFFIX, name);
    struct buf text = {0};
    int err = managed_file_read(dir, file, &text, msg);

    if (err == 0 &&
        managed_invitation_decode(bytes_of(text.data, text.len), out) < 0)
        err = err_set(msg, ERR_CORRUPT,
                      "%s/%s is damaged; invite that name again, or revoke it",
                      dir, file);
    buf_close(&text);
    free(file);
    return err;
}

static int write_invitation(const struct invitations *all,
                            const struct managed_invitation *invitation,
                            struct errmsg *msg)
{
    struct buf text = {0};
    int err;

    managed_invitation_encode(invitation, &text);
    err = file_write_atomic(all->path, text.data, text.len, 0600, msg);
    buf_close(&text);
    return err;
}

/* Until this host has switched, a joiner can verify it only with the old CA, which must not
 * protect the new keys. */
static int check_no_next_key(const char *dir, struct errmsg *msg)
{
    struct tls_pair cas = {0};
    struct tls_pair next = {0};
    struct tls_ca_ids ids = {0};
    int err = pki_read(dir, "ca", &cas, msg);

    if (err == 0)
        err = tls_bundle_cas(bytes_of(cas.cert.data, cas.cert.len), &ids, msg);
    if (err == 0 && ids.next != 0 &&
        tls_choose_cas(&cas, (struct tls_ca_choice){.signer = ids.next}, &next,
                       NULL) == 0)
        err = err_set(msg, ERR_INVALID,
                      "this host cannot invite another until it has switched "
                      "to its new CAs, because only the old ones would protect "
                      "the new keys. Run \"chorad cluster rotate-ca switch\" "
                      "or \"cancel\" first");
    tls_pair_close(&next);
    tls_pair_close(&cas);
    return err;
}

int managed_invite(const char *dir, const char *name, int64_t expires_s,
                   struct managed_token *out, struct errmsg *msg)
{
    struct managed_invitation invitation = {.expires_s = expires_s};
    struct invitations all;
    struct managed_host host;
    struct buf ca = {0};
    int err = lock_invitations(&all, dir, name, msg);

    if (err == 0)
        err = managed_host_read(dir, &host, msg);
    if (err == 0)
        err = managed_file_read(dir, "ca.pem", &ca, msg);
    if (err == 0)
        err = check_no_next_key(dir, msg);
    if (err == 0) {
        (void)snprintf(out->name, sizeof(out->name), "%s", name);
        memcpy(out->address, host.address, sizeof(out->address));
        out->port = host.port;
        managed_digest(bytes_of(ca.data, ca.len), out->fingerprint);
        managed_random(out->secret);
        managed_digest(bytes_of_string(out->secret), invitation.secret_digest);
        err = write_invitation(&all, &invitation, msg);
    }
    unlock_invitations(&all);
    buf_close(&ca);
    return err;
}

int managed_revoke_invitation(const char *dir, const char *name,
                              struct errmsg *msg)
{
    struct invitations all;
    int err = lock_invitations(&all, dir, name, msg);

    if (err == 0 && unlink(all.path) != 0)
        err = err_errno(msg, errno, "remove %s", all.path);
    if (err == 0)
        err = file_sync_dir(all.dir, msg);
    unlock_invitations(&all);
    return err;
}

int managed_revoke_invitations(const char *dir, struct errmsg *msg)
{
    struct invitations all;
    int err = lock_invitations(&all, dir, "", msg);

    if (err == 0)
        err = file_remove_durably(all.dir, msg);
    unlock_invitations(&all);
    return err;
}

int managed_list_invitations(const char *dir,
                             void (*visit)(const char *name,
                                           const struct managed_invitation *),
                             struct errmsg *msg)
{
    struct invitations all;
    struct dir_list list = {0};
    int err = lock_invitations(&all, dir, "", msg);

    if (err == 0)
        err = dir_list_read(&list, all.dir, msg);
    for (size_t i = 0; i < list.count && err == 0; i++) {
        char *name = list.entries[i].name;
        char *suffix = strrchr(name, '.');
        struct managed_invitation invitation;

        if (suffix == NULL || strcmp(suffix, SUFFIX) != 0)
            continue;
        *suffix = '\0';
        err = read_invitation(all.dir, name, &invitation, msg);
        if (err == 0)
            visit(name, &invitation);
    }
    dir_list_close(&list);
    unlock_invitations(&all);
    return err;
}

static bool has_digest(const char *text, const char digest[MANAGED_HEX_SIZE])
{
    char actual[MANAGED_HEX_SIZE];

    managed_digest(bytes_of_string(text), actual);
    return CRYPTO_memcmp(actual, digest, MANAGED_HEX_SIZE) == 0;
}

/* Returns the reason to refuse the request, or NULL. The secret is checked
 * first, so a client without it learns nothing about the invitation. */
static const char *find_refusal(const struct managed_invitation *invitation,
                                const struct managed_request *request)
{
    if (!has_digest(request->secret, invitation->secret_digest))
        return "the token is wrong, revoked, replaced or for another name";
    if (clock_wall_s() >= invitation->expires_s)
        return "the token has expired";
    if (invitation->claim_digest[0] != '\0' &&
        !has_digest(request->claim, invitation->claim_digest))
        return "another host has already used the token";
    return NULL;
}

int managed_redeem(const char *dir, const struct managed_request *request,
                   struct errmsg *msg)
{
    struct managed_invitation invitation = {0};
    struct invitations all;
    int err = lock_invitations(&all, dir, request->name, msg);

    if (err == 0)
        err = read_invitation(all.dir, request->name, &invitation, msg);
    /* A missing invitation has an empty digest, which matches no secret, so it
     * is refused like a wrong secret. */
    if (err == 0 || err == ERR_NOTFOUND) {
        const char *refusal = find_refusal(&invitation, request);

        managed_digest(bytes_of_string(request->claim),
                       invitation.claim_digest);
        err = refusal != NULL
                  ? err_set(msg, ERR_PERMISSION_DENIED, "%s", refusal)
                  : write_invitation(&all, &invitation, msg);
    }
    unlock_invitations(&all);
    return err;
}
