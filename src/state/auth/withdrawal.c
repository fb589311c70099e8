/* Counts the changes that may take access from a caller, and finds revocations. */
#include "internal.h"

#include "chorad/credentials.h"
#include <stdlib.h>

const _Atomic uint64_t *auth_withdrawals(const struct auth *auth)
{
    return &auth->withdrawals;
}

uint64_t auth_count_withdrawal(struct auth *auth)
{
    return atomic_fetch_add(&auth->withdrawals, 1) + 1;
}

void auth_narrow_all(struct auth *auth)
{
    auth->narrowed_at = auth_count_withdrawal(auth);
}

void auth_narrow_role(struct auth *auth, struct bytes role)
{
    uint64_t count = auth_count_withdrawal(auth);

    for (size_t i = 0; i < auth->users.n; i++) {
        struct user *user = (struct user *)(void *)auth->users.items[i];

        if (user_has_role(user, role))
            user->stamps.narrowed_at = count;
    }
}

void auth_note_new_role(struct auth *auth, struct bytes role)
{
    struct revocation revocation;
    struct user *user;
    uint64_t count;

    if (!revocation_parse_role(role, &revocation))
        return;
    count = auth_count_withdrawal(auth);
    user = named_find(&auth->users, revocation.user);
    if (user != NULL)
        user->stamps.revoked_at = count;
}

/* A snapshot does not show whether a user was created again or has changed its password. This
 * assumes the latter, which must end no call. */
void auth_carry_stamps(struct auth *auth, const struct auth *before)
{
    auth_narrow_all(auth);
    for (size_t i = 0; i < auth->users.n; i++) {
        struct user *user = (struct user *)(void *)auth->users.items[i];
        const struct user *old = named_find(&before->users, user->named.name);

        if (old != NULL)
            user->stamps = old->stamps;
        else
            user->stamps.created_at = auth->narrowed_at;
    }
    for (size_t i = 0; i < auth->roles.n; i++)
        if (named_find(&before->roles, auth->roles.items[i]->name) == NULL)
            auth_note_new_role(auth, auth->roles.items[i]->name);
}

enum auth_loss auth_loss_since(struct auth *auth,
                               const struct auth_holder *holder,
                               uint64_t checked_at)
{
    enum auth_loss loss = AUTH_LOST_NOTHING;
    const struct user *user;

    auth_lock_read(auth);
    user = named_find(&auth->users, holder->name);
    if (user == NULL)
        loss = AUTH_LOST_USER;
    else if (holder->has_token && user->stamps.revoked_at > holder->since)
        loss = AUTH_LOST_LOGIN;
    else if (holder->has_token && user->stamps.created_at > holder->since)
        loss = AUTH_LOST_USER;
    else if (user->stamps.narrowed_at > checked_at ||
             auth->narrowed_at > checked_at)
        loss = AUTH_LOST_SOME;
    auth_unlock(auth);
    return loss;
}

static void find_revocation(void *arg, struct bytes role)
{
    struct revocation *latest = arg;
    struct revocation found;

    if (revocation_parse_role(role, &found) &&
        is_same_name(found.user, latest->user) && found.number > latest->number)
        latest->number = found.number;
}

uint64_t auth_revocation(struct auth *auth, struct bytes user)
{
    struct revocation latest = {user, 0};
    char *prefix = mem_printf(REVOCATION_ROLE_PREFIX "%.*s:", (int)user.len,
                              (const char *)user.data);

    auth_roles_with_prefix(auth, prefix, find_revocation, &latest);
    free(prefix);
    return latest.number;
}
