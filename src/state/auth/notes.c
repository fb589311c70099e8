/* Keeps the refused clients and the deleted restrictions. The notes' lock is taken before that
 * of the roles. */
#include "internal.h"

#include "chorad/auth_notes.h"
#include "chorad/base/check.h"
#include "chorad/credentials.h"
#include "chorad/restriction.h"

#include <stdlib.h>
#include <string.h>

#define DELETED_ROLES_BYTES_MAX ((size_t)1 << 20)

struct auth_notes {
    pthread_mutex_t lock;
    struct refusal_table refusals;
    struct buf deleted_roles;
};

struct auth_notes *auth_notes_new(void)
{
    struct auth_notes *notes = mem_zalloc(sizeof(*notes));

    CHECK(pthread_mutex_init(&notes->lock, NULL) == 0);
    return notes;
}

void auth_notes_free(struct auth_notes *notes)
{
    refusal_table_close(&notes->refusals);
    buf_close(&notes->deleted_roles);
    pthread_mutex_destroy(&notes->lock);
    free(notes);
}

/* ---- refusals ---- */

struct recorded_user {
    struct bytes name;
    bool is_found;
};

static void match_recorded_user(void *arg, struct bytes role)
{
    struct recorded_user *user = arg;
    struct certificate_record record;

    user->is_found |= certificate_parse_role(role, &record) &&
                      is_same_name(record.user, user->name);
}

static bool cluster_knows_name(struct auth *auth, struct bytes name)
{
    struct recorded_user user = {name, false};
    char *prefix;

    if (name.len == 0 || name.len > AUTH_NAME_MAX ||
        memchr(name.data, '\0', name.len) != NULL)
        return false;
    if (auth_user_exists(auth, name) || auth_revocation(auth, name) > 0)
        return true;
    prefix = mem_printf(CERTIFICATE_ROLE_PREFIX "%.*s:", (int)name.len,
                        (const char *)name.data);
    auth_roles_with_prefix(auth, prefix, match_recorded_user, &user);
    free(prefix);
    return user.is_found;
}

void auth_note_refusal(struct auth *auth, struct client_refusal refusal,
                       uint64_t now_s)
{
    if (refusal_name_is_claimed(refusal.reason) &&
        !cluster_knows_name(auth, refusal.user))
        refusal.user = bytes_of("", 0);
    pthread_mutex_lock(&auth->notes->lock);
    refusal_table_add(&auth->notes->refusals, refusal, now_s);
    pthread_mutex_unlock(&auth->notes->lock);
}

void auth_visit_refusals(struct auth *auth, uint64_t now_s, refusal_cb visit,
                         void *arg)
{
    pthread_mutex_lock(&auth->notes->lock);
    refusal_table_visit(&auth->notes->refusals, now_s, visit, arg);
    pthread_mutex_unlock(&auth->notes->lock);
}

/* ---- deleted roles ---- */

struct replacement_search {
    struct restriction old;
    bool is_found;
};

static void match_replacement(void *arg, struct bytes role)
{
    struct replacement_search *search = arg;

    search->is_found |= restriction_is_replaced_by(&search->old, role);
}

static bool is_missing_restriction(struct auth *auth, struct bytes role)
{
    struct replacement_search search = {0};
    char *stem;

    if (!restriction_parse_role(role, &search.old))
        return false;
    stem = mem_printf("%.*s", (int)search.old.stem.len,
                      (const char *)search.old.stem.data);
    auth_roles_with_prefix(auth, stem, match_replacement, &search);
    free(stem);
    return !search.is_found;
}

void auth_note_deleted_role(struct auth *auth, struct bytes role)
{
    struct buf *list = &auth->notes->deleted_roles;

    pthread_mutex_lock(&auth->notes->lock);
    if (list->len + role.len < DELETED_ROLES_BYTES_MAX &&
        is_missing_restriction(auth, role) && !restriction_list_has(list, role))
        record_list_add(list, role);
    pthread_mutex_unlock(&auth->notes->lock);
}

void auth_list_deleted_roles(struct auth *auth, struct buf *list)
{
    const struct buf *own = &auth->notes->deleted_roles;

    pthread_mutex_lock(&auth->notes->lock);
    buf_append(list, own->data, own->len);
    pthread_mutex_unlock(&auth->notes->lock);
}

/* Drops the roles that are in `dismissed`, and those with that start that have been replaced. */
static void prune_deleted_roles(struct auth *auth, const struct buf *dismissed,
                                struct bytes start)
{
    struct buf *list = &auth->notes->deleted_roles;
    struct buf kept = {0};
    struct bytes rest;
    struct bytes role;

    pthread_mutex_lock(&auth->notes->lock);
    rest = bytes_of(list->data, list->len);
    while (record_list_next(&rest, &role))
        if (!restriction_list_has(dismissed, role) &&
            (!bytes_has_prefix(role, start) ||
             is_missing_restriction(auth, role)))
            record_list_add(&kept, role);
    buf_close(list);
    *list = kept;
    pthread_mutex_unlock(&auth->notes->lock);
}

void auth_forget_deleted_roles(struct auth *auth, const struct buf *list)
{
    prune_deleted_roles(auth, list, bytes_of("", 0));
}

void auth_notes_see_role(struct auth *auth, struct bytes role)
{
    struct restriction added;

    if (restriction_parse_role(role, &added))
        prune_deleted_roles(auth, &(struct buf){0}, added.stem);
}

void auth_notes_see_all_roles(struct auth *auth)
{
    prune_deleted_roles(auth, &(struct buf){0}, bytes_of("", 0));
}
