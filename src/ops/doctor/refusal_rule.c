/* Names the clients that the members have recently refused.
 *
 * These are notes, which change no exit status: a refusal may be just what the operator wants,
 * and anyone who reaches a port can cause one. For the same reason, no advice here would help
 * an intruder or lock an application out. */
#include "internal.h"

#include "chorad/host_identity.h"

#include <math.h>
#include <string.h>

#define REFUSED_USERS_SHOWN 5 /* for each reason */
#define REFUSED_ADDRESSES_SHOWN 4

#define IF_IT_IS_YOURS " If that is your application, "
#define RENEW_ADVICE                                                           \
    "\"chorad app renew\" issues one, unless you use your own CA."

static const struct {
    const char *cause;
    const char *advice;
} refusal_texts[REFUSAL_REASONS] = {
    [REFUSAL_REVOKED] =
        {"its certificate has been revoked", IF_IT_IS_YOURS
         "give it the folder that \"chorad app renew\" has "
         "written since the revocation, and restart it. If it has been "
         "removed, \"chorad app add\" writes that folder."},
    [REFUSAL_ON_CRL] = {"its certificate is on a revocation list",
                        IF_IT_IS_YOURS "restart it with a new key and a new "
                                       "certificate. " RENEW_ADVICE},
    [REFUSAL_EXPIRED] = {"its certificate has expired", IF_IT_IS_YOURS
                         "restart it with a new certificate. " RENEW_ADVICE},
    [REFUSAL_NOT_YET_VALID] = {"its certificate is not valid yet",
                               " Compare the clocks of the members and of the "
                               "host that has issued it."},
    [REFUSAL_NAME_NOT_ALLOWED] =
        {"its certificate has none of the allowed names",
         IF_IT_IS_YOURS "check --client-cert-allowed-hostname and its "
                        "certificate."},
    [REFUSAL_NO_USER] = {"the user has been deleted or has never existed",
                         IF_IT_IS_YOURS
                         "stop it, or add it with \"chorad app add\" and give "
                         "it the new folder."},
    [REFUSAL_UNTRUSTED] =
        {"its certificate is of a CA that is unknown, replaced or expired",
         IF_IT_IS_YOURS
         "restart it with a certificate of the current CA. " RENEW_ADVICE},
    [REFUSAL_WRONG_PASSWORD] =
        {"its password is wrong or has been revoked",
         IF_IT_IS_YOURS "restart it with the current password. After a "
                        "revocation, that is in the folder that \"chorad app "
                        "renew\" writes."},
    [REFUSAL_LOGIN_NO_USER] = {"it logs in as a user that does not exist",
                               IF_IT_IS_YOURS
                               "stop it, correct its user name, or add it with "
                               "\"chorad app add\"."},
    [REFUSAL_TOKEN] =
        {"its token has expired or has been revoked",
         " That is harmless if the client then logs in again. If your "
         "application keeps failing, restart it with the current password. "
         "After a revocation, \"chorad app renew\" writes that, and after a "
         "removal, \"chorad app add\"."},
};

/* The refusals for one reason and one user, at all members. */
struct refused_user {
    const char *name;
    double count;
    double age_s;
    member_set members;
    const char *addresses[REFUSED_ADDRESSES_SHOWN];
    size_t address_count;
    bool has_more_addresses;
};

struct refused_users {
    struct refused_user items[REFUSED_USERS_SHOWN];
    size_t count;
    double others; /* refusals that are in no item */
};

static void add_refused_address(struct refused_user *user, const char *address)
{
    for (size_t i = 0; i < user->address_count; i++)
        if (strcmp(user->addresses[i], address) == 0)
            return;
    if (address[0] != '\0' && user->address_count < REFUSED_ADDRESSES_SHOWN)
        user->addresses[user->address_count++] = address;
    else
        user->has_more_addresses = true;
}

static void merge_refusal(struct refused_users *all,
                          const struct doctor_refusal *row, member_set member)
{
    struct refused_user *user = all->items;

    while (user < all->items + all->count && strcmp(user->name, row->user) != 0)
        user++;
    if (user == all->items + REFUSED_USERS_SHOWN ||
        (row->user[0] == '\0' && row->address[0] == '\0')) {
        all->others += row->count;
        return;
    }
    if (user == all->items + all->count)
        all->items[all->count++] =
            (struct refused_user){.name = row->user, .age_s = row->age_s};
    user->count += row->count;
    user->age_s = fmin(user->age_s, row->age_s);
    user->members |= member;
    add_refused_address(user, row->address);
}

static const char *introduce_name(enum refusal_reason reason)
{
    if (reason == REFUSAL_TOKEN)
        return "A client on a connection of the user";
    return refusal_name_is_claimed(reason) ? "A client that gives the name"
                                           : "The user";
}

static const char *describe_refused(struct diagnosis *d,
                                    enum refusal_reason reason,
                                    const struct refused_user *user)
{
    const char *advice = refusal_texts[reason].advice;
    const char *text = "A client";
    char host[MANAGED_NAME_SIZE];

    if (host_identity_parse(user->name, host))
        advice =
            " That name belongs to a managed host. Unless the host has been "
            "removed, run \"chorad doctor\" there.";
    if (user->name[0] != '\0')
        text = diagnosis_format(d, "%s \"%s\"", introduce_name(reason),
                                user->name);
    for (size_t i = 0; i < user->address_count; i++)
        text = diagnosis_format(d, "%s%s %s", text, i == 0 ? " at" : ",",
                                user->addresses[i]);
    return diagnosis_format(
        d, "%s%s was refused %s by %s, last %.0f s ago: %s.%s", text,
        user->has_more_addresses && user->address_count > 0
            ? " and other addresses"
            : "",
        user->count == 1 ? "once"
                         : diagnosis_format(d, "%.0f times", user->count),
        set_names(d, user->members), user->age_s, refusal_texts[reason].cause,
        advice);
}

static void note_refusals(struct diagnosis *d, enum refusal_reason reason)
{
    struct refused_users all = {0};

    for (size_t m = 0; m < d->cluster->member_count; m++) {
        const struct doctor_member *member = &d->cluster->members[m];

        for (size_t i = 0; i < member->clients.refusal_count; i++)
            if (member->clients.refusals[i].reason == reason)
                merge_refusal(&all, &member->clients.refusals[i],
                              set_of(d, member));
    }
    for (size_t i = 0; i < all.count; i++)
        diagnosis_note(d, describe_refused(d, reason, &all.items[i]));
    if (all.others > 0)
        diagnosis_note(
            d, diagnosis_format(d,
                                "In %.0f further case%s, a client was refused "
                                "because %s. The server logs have the details.",
                                all.others, all.others == 1 ? "" : "s",
                                refusal_texts[reason].cause));
}

void diagnosis_skip_unnoted_members(struct diagnosis *d)
{
    for (member_set rest = set_where(d, member_responds); rest != 0;) {
        d->member = set_take(d, &rest);
        if (d->member->clients.skipped != NULL)
            diagnosis_skip(d, d->member->clients.skipped);
        else if (d->member->clients.error.text[0] != '\0')
            diagnosis_fail(d, d->member->clients.error.text);
        else if (d->member->clients.lacks_notes)
            diagnosis_skip(d, "the member's release does not report this");
    }
    d->member = NULL;
}

void rule_refused_clients(struct diagnosis *d)
{
    diagnosis_skip_unnoted_members(d);
    for (enum refusal_reason reason = 0; reason < REFUSAL_REASONS; reason++)
        note_refusals(d, reason);
}
