/* Warns if a prefix that "chorad app add" has granted may reach other keys than were meant. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/key_prefix.h"
#include "chorad/base/quote.h"
#include "chorad/base/units.h"
#include "chorad/codec.h"
#include "cmd/space.h"
#include "cmd/typed_prefix.h"

#include <string.h>
#include <sys/param.h>

/* These bound the output and the time in a cluster that has a user for each of many agents.
 * Each user costs two requests, so only a prefix with a slip is compared with all of them. */
#define NAMED_MAX 5
#define ROUTINE_USERS_MAX 100
#define SEARCH_NS (10 * NS_PER_S)
/* The time is checked between steps. */
#define USERS_PER_STEP 128

struct overlap_search {
    struct app_session *s;
    const struct app_request *request;
    bool is_doubtful[FLAG_LIST_MAX]; /* for each prefix */
    bool is_shared[FLAG_LIST_MAX];
    bool has_slip;
    size_t found;
};

enum overlap {
    OVERLAP_NONE,
    OVERLAP_PART, /* the permission has some of the prefix's keys */
    OVERLAP_SAME,
    OVERLAP_WIDER, /* it has all of them, and others */
};

/* Compares the ends of two ranges. A single zero byte is later than all keys. */
static int compare_ends(struct bytes a, struct bytes b)
{
    bool a_is_open = a.len == 1 && a.data[0] == 0;
    bool b_is_open = b.len == 1 && b.data[0] == 0;

    return a_is_open || b_is_open ? a_is_open - b_is_open : bytes_cmp(a, b);
}

static enum overlap find_overlap(const Authpb__Permission *permission,
                                 struct bytes prefix)
{
    struct bytes key = codec_bytes(permission->key);
    struct bytes end = codec_bytes(permission->range_end);
    struct buf prefix_end = {0};
    int starts = bytes_cmp(key, prefix);
    int ends;

    if (end.len == 0 || starts > 0)
        return bytes_has_prefix(key, prefix) ? OVERLAP_PART : OVERLAP_NONE;
    if (compare_ends(end, prefix) <= 0)
        return OVERLAP_NONE;
    key_prefix_end(&prefix_end, prefix);
    ends = compare_ends(end, bytes_of(prefix_end.data, prefix_end.len));
    buf_close(&prefix_end);
    if (ends < 0)
        return OVERLAP_PART;
    return starts == 0 && ends == 0 ? OVERLAP_SAME : OVERLAP_WIDER;
}

static const char *word_of(struct app_session *s, struct bytes text)
{
    return arena_take_string(&s->arena, quote_shell_text(text));
}

/* Returns, for example, "read and write the prefix /shop/". */
static const char *describe_permission(struct app_session *s,
                                       const Authpb__Permission *permission)
{
    const char *access =
        permission->permtype == AUTHPB__PERMISSION__TYPE__READ ? "read"
        : permission->permtype == AUTHPB__PERMISSION__TYPE__WRITE
            ? "write"
            : "read and write";
    const char *what = admin_is_prefix(permission) ? "the prefix"
                       : permission->range_end.len > 0
                           ? "a range that begins at"
                           : "the key";

    return arena_take_string(
        &s->arena, mem_printf("%s %s %s", access, what,
                              word_of(s, codec_bytes(permission->key))));
}

/* etcdctl would take a word that starts with a dash for a flag. */
static void print_withdrawal(struct app_session *s, struct bytes prefix)
{
    bool has_dash = bytes_has_prefix(prefix, bytes_of_string("-"));

    (void)fprintf(stderr,
                  "To take %s away from %s, run: etcdctl role "
                  "revoke-permission %s%s %s%s\n",
                  word_of(s, prefix), s->shown, has_dash ? "--prefix -- " : "",
                  s->shown, word_of(s, prefix), has_dash ? "" : " --prefix");
}

/* ---- other applications ---- */

static void compare_with_permission(struct overlap_search *search,
                                    const char *user,
                                    const Authpb__Permission *permission)
{
    struct app_session *s = search->s;
    const struct flag_list *prefixes = search->request->prefixes;

    for (size_t i = 0; i < prefixes->count; i++) {
        struct bytes prefix = bytes_of_string(prefixes->items[i]);
        enum overlap overlap = find_overlap(permission, prefix);

        /* Agents share a prefix on purpose, so one line is enough. */
        if (overlap == OVERLAP_SAME && search->is_shared[i])
            continue;
        search->is_shared[i] |= overlap == OVERLAP_SAME;
        search->is_doubtful[i] |= overlap == OVERLAP_PART;
        if (overlap != OVERLAP_NONE && search->found++ < NAMED_MAX)
            app_caution("the prefix %s %s the application %s, which may %s.",
                        word_of(s, prefix),
                        overlap == OVERLAP_PART   ? "covers keys of"
                        : overlap == OVERLAP_SAME ? "is shared with at least"
                                                  : "is also open to",
                        word_of(s, bytes_of_string(user)),
                        describe_permission(s, permission));
    }
}

static int compare_with_accounts(struct overlap_search *search,
                                 struct admin_names users)
{
    struct app_session *s = search->s;
    struct app_accounts accounts;
    int err = app_read_accounts(s, &users, &accounts);

    for (size_t i = 0; i < accounts.count; i++) {
        const struct app_account *account = &accounts.items[i];

        if (strcmp(account->user, s->name) == 0)
            continue;
        for (size_t k = 0; k < account->grants.count; k++)
            compare_with_permission(search, account->user,
                                    account->grants.items[k]);
    }
    return err;
}

static int compare_with_users(struct overlap_search *search)
{
    struct app_session *s = search->s;
    uint64_t until_ns = clock_mono_ns() + SEARCH_NS;
    struct admin_names users = {0};
    int err = admin_list_users(s->admin, &users, &s->msg);

    if (!search->has_slip && users.count > ROUTINE_USERS_MAX)
        users.count = ROUTINE_USERS_MAX;
    for (size_t i = 0; i < users.count && err == 0; i += USERS_PER_STEP) {
        if (clock_mono_ns() > until_ns)
            err = err_set(&s->msg, ERR_TOOBIG,
                          "there was time for only %zu of %zu users", i,
                          users.count);
        else
            err = compare_with_accounts(
                search,
                (struct admin_names){users.items + i,
                                     MIN(users.count - i, USERS_PER_STEP)});
    }
    if (search->found > NAMED_MAX)
        app_caution(
            "at least %zu more permissions overlap; see \"chorad app list\".",
            search->found - NAMED_MAX);
    return err;
}

/* ---- the application's other permissions ---- */

/* Returns whether the operator may believe that the request has replaced the permission. A wider
 * prefix that may only be read is the usual way to share keys, so it does not count. */
static bool seems_replaced(const struct app_request *request,
                           const Authpb__Permission *permission)
{
    struct bytes key = codec_bytes(permission->key);
    bool writes = permission->permtype != AUTHPB__PERMISSION__TYPE__READ;
    bool has_slip =
        admin_is_prefix(permission) && prefix_find_slip(key) != PREFIX_PLAIN;

    for (size_t i = 0; i < request->prefixes->count; i++) {
        enum overlap overlap = find_overlap(
            permission, bytes_of_string(request->prefixes->items[i]));

        if (overlap == OVERLAP_SAME ? writes && request->read_only
                                    : (overlap != OVERLAP_NONE && has_slip) ||
                                          (overlap == OVERLAP_WIDER &&
                                           (writes || request->read_only)))
            return true;
    }
    return false;
}

static int check_kept_role(struct overlap_search *search, char *role)
{
    struct app_session *s = search->s;
    bool is_own = strcmp(role, s->name) == 0;
    struct app_grants grants;
    int err = app_read_grants(s, &(struct admin_names){&role, 1}, &grants);

    for (size_t i = 0; i < grants.count; i++) {
        const Authpb__Permission *kept = grants.items[i];
        struct bytes key = codec_bytes(kept->key);

        if ((is_own && app_is_requested(search->request->prefixes, kept)) ||
            !seems_replaced(search->request, kept))
            continue;
        app_caution("%s may still %s, because its role %s keeps that "
                    "permission.",
                    s->shown, describe_permission(s, kept),
                    word_of(s, bytes_of_string(role)));
        if (!is_own || !admin_is_prefix(kept))
            continue;
        print_withdrawal(s, key);
        if (prefix_find_slip(key) != PREFIX_PLAIN &&
            admin_find_space_limit(&s->roles, key, &(uint64_t){0}))
            space_print_removal((struct admin_limited){.prefix = key});
    }
    return err;
}

void app_check_prefixes(struct app_session *s,
                        const struct app_request *request)
{
    const struct flag_list *prefixes = request->prefixes;
    struct overlap_search search = {.s = s, .request = request};
    int err;

    for (size_t i = 0; i < prefixes->count; i++) {
        search.is_doubtful[i] =
            prefix_warn_of_slip(bytes_of_string(prefixes->items[i])) !=
            PREFIX_PLAIN;
        search.has_slip |= search.is_doubtful[i];
    }
    err = compare_with_users(&search);
    for (size_t i = 0; i < prefixes->count; i++) {
        struct bytes prefix = bytes_of_string(prefixes->items[i]);

        if (search.is_doubtful[i])
            print_withdrawal(s, prefix);
        if (search.is_doubtful[i] && request->has_limit)
            space_print_removal((struct admin_limited){.prefix = prefix});
    }
    for (size_t i = 0; i < s->user_roles.count && err == 0; i++)
        err = check_kept_role(&search, s->user_roles.items[i]);
    if (err < 0)
        app_caution("cannot compare the prefixes with all other permissions: "
                    "%s. See \"chorad app list\".",
                    s->msg.text);
}
