/* Parses --auth-token, and issues and identifies tokens of the selected
 * type. */
#include "tokens.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"
#include "internal.h"
#include "simple_tokens.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The default of etcd's --auth-token-ttl. */
#define SIMPLE_TTL_S 300

/* ---- configuration ---- */

struct jwt_setting {
    const char *name;
    const char **value;
};

static int take_setting(char *option, const struct jwt_setting *settings,
                        size_t n, struct errmsg *msg)
{
    char *value = strchr(option, '=');

    if (value == NULL || strchr(value + 1, '=') != NULL)
        return err_set(msg, ERR_INVALID,
                       "--auth-token: \"%s\" is not of the form name=value",
                       option);
    *value++ = '\0';
    for (size_t i = 0; i < n; i++) {
        if (strcmp(option, settings[i].name) != 0)
            continue;
        if (*settings[i].value != NULL)
            return err_set(msg, ERR_INVALID,
                           "--auth-token: option %s is given twice", option);
        *settings[i].value = value;
        return 0;
    }
    log_warn("ignored an unknown --auth-token option",
             LOG_STR("option", option));
    return 0;
}

static int open_jwt(char *rest, struct jwt **out, struct errmsg *msg)
{
    struct jwt_options options = {NULL, NULL, NULL, NULL};
    const struct jwt_setting settings[] = {
        {"sign-method", &options.method},
        {"pub-key", &options.public_key},
        {"priv-key", &options.private_key},
        {"ttl", &options.ttl},
    };
    size_t n = sizeof(settings) / sizeof(settings[0]);
    char *option;

    while ((option = strsep(&rest, ",")) != NULL) {
        int err = take_setting(option, settings, n, msg);

        if (err < 0)
            return err;
    }
    for (size_t i = 0; i < n; i++)
        if (*settings[i].value == NULL)
            *settings[i].value = "";
    return jwt_open(&options, out, msg);
}

int auth_tokens_open(const char *options, uint64_t simple_ttl_s,
                     struct auth_tokens **out, struct errmsg *msg)
{
    struct auth_tokens *tokens = mem_zalloc(sizeof(*tokens));
    char *copy = mem_strdup(options);
    char *rest = copy;
    const char *kind = strsep(&rest, ",");
    int err = 0;

    /* A TTL that could overflow in nanoseconds also gets the default. */
    if (simple_ttl_s == 0 || simple_ttl_s > UINT64_MAX / NS_PER_S / 2)
        simple_ttl_s = SIMPLE_TTL_S;
    if (strcmp(kind, "simple") == 0)
        tokens->simple = simple_tokens_new(simple_ttl_s * NS_PER_S);
    else if (strcmp(kind, "jwt") == 0)
        err = open_jwt(rest, &tokens->jwt, msg);
    else if (kind[0] != '\0')
        err = err_set(
            msg, ERR_INVALID,
            "--auth-token: unknown token type \"%s\"; use simple or jwt", kind);
    free(copy);
    if (err < 0)
        auth_tokens_close(tokens);
    else
        *out = tokens;
    return err;
}

void auth_tokens_close(struct auth_tokens *tokens)
{
    if (tokens == NULL)
        return;
    simple_tokens_free(tokens->simple);
    jwt_close(tokens->jwt);
    free(tokens);
}

/* ---- issuing tokens ---- */

bool auth_signs(const struct auth *auth)
{
    return auth->tokens->jwt != NULL;
}

int auth_sign(const struct auth *auth, struct bytes name, uint64_t rev,
              uint64_t wall_ns, struct buf *out)
{
    return jwt_sign(auth->tokens->jwt, name, rev, wall_ns, out);
}

size_t auth_new_prefix(const struct auth *auth, char out[AUTH_PREFIX_LEN])
{
    static const char letters[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
    uint8_t byte;

    if (auth->tokens->simple == NULL)
        return 0;
    for (size_t i = 0; i < AUTH_PREFIX_LEN;) {
        random_bytes(&byte, 1);
        /* 208 is the greatest multiple of 52 that fits into a byte, so all
         * letters are equally likely. */
        if (byte < 208)
            out[i++] = letters[byte % 52];
    }
    return AUTH_PREFIX_LEN;
}

int auth_assign(struct auth *auth, const struct auth_login *login,
                uint64_t mono_ns, struct buf *token)
{
    const struct user *user = named_find(&auth->users, login->name);
    struct auth_tokens *tokens = auth->tokens;
    struct auth_digest prefix = auth_digest_of(login->prefix);
    char number[24];
    struct bytes rest =
        bytes_of(number, (size_t)snprintf(number, sizeof(number), ".%" PRIu64,
                                          login->index));

    if (!auth_enabled(auth))
        return ERR_AUTH_NOT_ENABLED;
    if (user == NULL || user->no_password)
        return ERR_AUTH_FAILED;
    /* The member that received the request signs a JWT. The other members need
     * no record of it. */
    if (tokens->jwt != NULL)
        return 0;
    if (tokens->simple == NULL)
        return ERR_AUTH_FAILED;
    if (login->prefix_digest.len == sizeof(prefix))
        memcpy(prefix.bytes, login->prefix_digest.data, sizeof(prefix));
    else if (login->prefix_digest.len > 0)
        return ERR_AUTH_FAILED;
    buf_append(token, login->prefix.data, login->prefix.len);
    buf_append(token, rest.data, rest.len);
    if (login->age_ns >= tokens->simple->ttl_ns)
        return 0;
    simple_tokens_put(
        tokens->simple,
        &(struct token_record){.digest = token_digest_of_parts(&prefix, rest),
                               .user = login->name,
                               .expiry_ns = mono_ns + tokens->simple->ttl_ns -
                                            login->age_ns},
        login->is_dated ? TOKEN_LOGIN : TOKEN_UNDATED_LOGIN);
    return 0;
}

uint64_t auth_token_ttl_ns(const struct auth *auth)
{
    return auth->tokens->simple != NULL ? auth->tokens->simple->ttl_ns : 0;
}

/* A JWT cannot be removed. Deleting its user or changing the password only
 * makes its auth revision outdated. */
void tokens_forget_user(struct auth_tokens *tokens, struct bytes user)
{
    if (tokens->simple != NULL)
        simple_tokens_forget(tokens->simple, user);
}

void tokens_forget_all(struct auth_tokens *tokens)
{
    if (tokens->simple != NULL)
        simple_tokens_forget_all(tokens->simple);
}

void auth_expire_tokens(struct auth *auth, uint64_t mono_ns)
{
    if (auth->tokens->simple != NULL)
        simple_tokens_expire(auth->tokens->simple, mono_ns);
}

/* ---- identifying users ---- */

struct auth_who auth_who_named(const struct auth *auth, struct bytes name)
{
    struct auth_who who = {.rev = 0};

    if (name.len > AUTH_NAME_MAX)
        return who;
    who.rev = auth_revision(auth);
    who.len = name.len;
    if (name.len > 0)
        memcpy(who.name, name.data, name.len);
    return who;
}

struct bytes auth_bare_token(struct bytes value)
{
    static const char bearer[] = "Bearer ";
    size_t len = sizeof(bearer) - 1;

    if (value.len >= len && memcmp(value.data, bearer, len) == 0)
        return bytes_of(value.data + len, value.len - len);
    return value;
}

/* A JWT carries its own auth revision, which becomes outdated with the next change to a user
 * or role. As in etcd, it can then still use leases and the root role. It may be older than a
 * revocation, however, so a user that has one must log in again. The same holds for a JWT with
 * a higher revision, which may be from before a restore. */
static int identify_by_jwt(struct auth *auth, struct bytes token,
                           uint64_t wall_ns, struct auth_who *who)
{
    int err = jwt_identify(auth->tokens->jwt, token, wall_ns, who);

    if (err < 0 || who->rev == auth_revision(auth) ||
        auth_revocation(auth, auth_name(who)) == 0)
        return err;
    who->rev = 0;
    return ERR_AUTH_TOKEN;
}

int auth_identify(struct auth *auth, struct bytes token, uint64_t mono_ns,
                  uint64_t wall_ns, struct auth_who *who)
{
    struct auth_tokens *tokens = auth->tokens;

    who->rev = 0;
    if (tokens->jwt != NULL)
        return identify_by_jwt(auth, token, wall_ns, who);
    /* Read the revision before the lookup. Otherwise a token that is revoked
     * right after the lookup could get the newer revision and pass the
     * permission checks. */
    uint64_t rev = auth_revision(auth);
    if (tokens->simple == NULL ||
        !simple_tokens_find(tokens->simple, token, mono_ns, who))
        return ERR_AUTH_TOKEN;
    who->rev = rev;
    return 0;
}

/* A simple token contains the index of the entry before the one that issued it;
 * see tokens.h. */
bool auth_token_missing(struct auth *auth, struct bytes token, uint64_t mono_ns,
                        uint64_t *index)
{
    struct auth_who who;

    return auth->tokens->simple != NULL &&
           !simple_tokens_find(auth->tokens->simple, token, mono_ns, &who) &&
           simple_token_index(token, index) && ++*index != 0;
}

bool auth_token_pending(struct auth *auth, struct bytes token, uint64_t applied,
                        uint64_t mono_ns, uint64_t *index)
{
    return auth_token_missing(auth, token, mono_ns, index) && *index > applied;
}
