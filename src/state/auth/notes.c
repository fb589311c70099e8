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
    struct named_list deleted_roles; /* of struct deleted_role */
    size_t deleted_bytes;            /* of their names */
};

struct deleted_role {
    struct named named; /* its arena is unused */
    bool is_dropped;    /* until the end of the current change */
    uint8_t name[];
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
    named_list_close(&notes->deleted_roles, free);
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
    struct auth_notes *notes = auth->notes;
    bool is_noted;
    size_t at;

    pthread_mutex_lock(&notes->lock);
    at = named_place(&notes->deleted_roles, role, &is_noted);
    if (!is_noted &&
        notes->deleted_bytes + role.len <= DELETED_ROLES_BYTES_MAX &&
        is_missing_restriction(auth, role)) {
        struct deleted_role *note = mem_zalloc(sizeof(*note) + role.len);

        memcpy(note->name, role.data, role.len);
        note->named.name = bytes_of(note->name, role.len);
        named_insert(&notes->deleted_roles, at, &note->named);
        notes->deleted_bytes += role.len;
    }
    pthread_mutex_unlock(&notes->lock);
}

void auth_list_deleted_roles(struct auth *auth, struct buf *list)
{
    const struct named_list *own = &auth->notes->deleted_roles;

    pthread_mutex_lock(&auth->notes->lock);
    for (size_t i = 0; i < own->n; i++)
        record_list_add(list, own->items[i]->name);
    pthread_mutex_unlock(&auth->notes->lock);
}

/* Frees the dropped notes from index `from` to before `to`. Needs the notes' lock. */
static void free_dropped_roles(struct auth_notes *notes, size_t from, size_t to)
{
    struct named_list *list = &notes->deleted_roles;
    size_t kept = from;

    for (size_t i = from; i < to; i++) {
        struct deleted_role *note = (void *)list->items[i];

        if (note->is_dropped) {
            notes->deleted_bytes -= note->named.name.len;
            free(note);
        } else {
            list->items[kept++] = &note->named;
        }
    }
    if (kept == to)
        return;
    memmove(list->items + kept, list->items + to,
            (list->n - to) * sizeof(struct named *));
    list->n -= to - kept;
}

void auth_forget_deleted_roles(struct auth *auth, const struct buf *list)
{
    struct auth_notes *notes = auth->notes;
    struct bytes rest = bytes_of(list->data, list->len);
    struct bytes role;

    pthread_mutex_lock(&notes->lock);
    while (record_list_next(&rest, &role)) {
        struct deleted_role *note = named_find(&notes->deleted_roles, role);

        if (note != NULL)
            note->is_dropped = true;
    }
    free_dropped_roles(notes, 0, notes->deleted_roles.n);
    pthread_mutex_unlock(&notes->lock);
}

/* Among the roles with that start, drops those that `waiver` covers, or if that is NULL, those
 * that have been replaced. */
static void prune_deleted_roles(struct auth *auth, struct bytes start,
                                const struct restriction *waiver)
{
    const struct named_list *list = &auth->notes->deleted_roles;
    bool is_noted;
    size_t from;
    size_t to;

    pthread_mutex_lock(&auth->notes->lock);
    from = named_place(list, start, &is_noted);
    for (to = from;
         to < list->n && bytes_has_prefix(list->items[to]->name, start); to++) {
        struct deleted_role *note = (void *)list->items[to];

        note->is_dropped =
            waiver != NULL
                ? restriction_is_replaced_by(waiver, note->named.name)
                : !is_missing_restriction(auth, note->named.name);
    }
    free_dropped_roles(auth->notes, from, to);
    pthread_mutex_unlock(&auth->notes->lock);
}

void auth_notes_see_role(struct auth *auth, struct bytes role)
{
    struct restriction added;

    if (restriction_parse_role(role, &added))
        prune_deleted_roles(auth, added.stem, NULL);
}

void auth_notes_see_waiver(struct auth *auth, struct bytes name)
{
    struct restriction waiver;

    if (restriction_parse_waiver(name, &waiver))
        prune_deleted_roles(auth, waiver.stem, &waiver);
}

/* A limit that a snapshot lacks is not noted, because the snapshot does not show waivers. */
void auth_notes_see_all_roles(struct auth *auth,
                              const struct named_list *before)
{
    struct restriction old;

    prune_deleted_roles(auth, bytes_of("", 0), NULL);
    for (size_t i = 0; i < before->n; i++)
        if (restriction_parse_role(before->items[i]->name, &old) &&
            old.kind != RESTRICTION_LIMIT)
            auth_note_deleted_role(auth, before->items[i]->name);
}
