/* Selects members by their state. */
#include "internal.h"

#include "chorad/base/defaults.h"

/* etcd refuses proposals while its applied index lags its commit index by more
 * than this many entries. */
#define LAG_MAX_ENTRIES 5000

_Static_assert(DOCTOR_MEMBERS_MAX <= 64,
               "a member_set has one bit for each member");

member_set set_of(const struct diagnosis *d, const struct doctor_member *member)
{
    return (member_set)1 << (member - d->cluster->members);
}

member_set set_where(const struct diagnosis *d, member_test test)
{
    member_set set = 0;

    for (size_t i = 0; i < d->cluster->member_count; i++)
        set |= (member_set)test(d, &d->cluster->members[i]) << i;
    return set;
}

member_set set_linked(const struct diagnosis *d, const struct doctor_member *to,
                      enum peer_link link)
{
    member_set set = 0;

    for (size_t i = 0; i < d->cluster->member_count; i++)
        set |= (member_set)(doctor_link(&d->cluster->members[i], to) == link)
               << i;
    return d->cluster->members_unknown ? 0 : set;
}

size_t set_count(member_set set)
{
    return (size_t)__builtin_popcountll(set);
}

const struct doctor_member *set_take(const struct diagnosis *d, member_set *set)
{
    const struct doctor_member *first;

    if (*set == 0)
        return NULL;
    first = &d->cluster->members[__builtin_ctzll(*set)];
    *set &= *set - 1;
    return first;
}

const char *set_names(struct diagnosis *d, member_set set)
{
    const char *names = "";

    while (set != 0)
        names =
            diagnosis_format(d, "%s%s%s", names, names[0] != '\0' ? ", " : "",
                             diagnosis_name(d, set_take(d, &set)));
    return names;
}

bool member_exists(const struct diagnosis *d,
                   const struct doctor_member *member)
{
    (void)d;
    return !member->unlisted;
}

bool member_votes(const struct diagnosis *d, const struct doctor_member *member)
{
    (void)d;
    return !member->learner && !member->unlisted;
}

bool member_responds(const struct diagnosis *d,
                     const struct doctor_member *member)
{
    (void)d;
    return member->reachable;
}

bool member_has_leader(const struct diagnosis *d,
                       const struct doctor_member *member)
{
    (void)d;
    return member->facts[DOCTOR_HAS_LEADER] > 0;
}

bool member_is_cut_off(const struct diagnosis *d,
                       const struct doctor_member *member)
{
    member_set led = set_where(d, member_has_leader);

    return member->reachable && member->facts[DOCTOR_HAS_LEADER] == 0 &&
           led != 0 && (set_linked(d, member, LINK_DOWN) & led) == led;
}

/* The kernel accepts connections for a frozen process, so gRPC gives up in the TLS handshake. */
bool member_is_silent(const struct diagnosis *d,
                      const struct doctor_member *member)
{
    static const char *const signs[] = {"deadline", "timed out", "timeout",
                                        "handshake read failed"};
    bool is_silent = false;

    for (size_t i = 0; i < sizeof(signs) / sizeof(signs[0]); i++)
        is_silent |= strcasestr(member->error.text, signs[i]) != NULL;
    return is_silent && strcasestr(member->error.text, "refused") == NULL &&
           !member_responds(d, member);
}

bool member_never_started(const struct diagnosis *d,
                          const struct doctor_member *member)
{
    (void)d;
    return member->name.text[0] == '\0';
}

bool member_recovers(const struct diagnosis *d,
                     const struct doctor_member *member)
{
    (void)d;
    return member->facts[DOCTOR_REPAIRING] > 0 ||
           member->facts[DOCTOR_REJOINING] > 0;
}

double member_election_timeout_s(const struct doctor_member *member)
{
    double timeout_s = member->facts[DOCTOR_ELECTION_TIMEOUT];

    return timeout_s > 0 ? timeout_s : 1;
}

bool member_is_stalled(const struct diagnosis *d,
                       const struct doctor_member *member)
{
    (void)d;
    return member->facts[DOCTOR_DISK_STALL] > member_election_timeout_s(member);
}

bool member_lags(const struct diagnosis *d, const struct doctor_member *member)
{
    return member->facts[DOCTOR_APPLIED] + LAG_MAX_ENTRIES <
           (double)d->cluster->commit_index;
}

/* A member that has not set --initial-advertise-peer-urls reports the default
 * URL, so that URL does not count as a mismatch. Whether a host name matches an
 * address is left to the member (DOCTOR_URLS_MATCH), because the doctor may
 * have another view of DNS. */
bool member_is_misregistered(const struct doctor_member *member)
{
    const char *advertised = member->advertised_peer_urls.text;
    const char *registered = member->peer_urls.text;

    return advertised[0] != '\0' && registered[0] != '\0' &&
           strcmp(advertised, DEFAULT_PEER_URL) != 0 &&
           !(member->facts[DOCTOR_URLS_MATCH] > 0) &&
           !doctor_urls_equal(advertised, registered);
}

static bool may_fail_to_start(const double *facts)
{
    return facts[DOCTOR_DATA_FREE] < WAL_FILE_BYTES ||
           facts[DOCTOR_WAL_FREE] < WAL_FILE_BYTES ||
           facts[DOCTOR_FREE_INODES] < FREE_INODES_MIN ||
           facts[DOCTOR_STORE_DAMAGE] > 0 || facts[DOCTOR_WAL_DAMAGE] > 0 ||
           facts[DOCTOR_CERT_EXPIRY] < 0;
}

bool member_is_sound(const struct diagnosis *d,
                     const struct doctor_member *member)
{
    return member->reachable && !member->unlisted &&
           member_has_leader(d, member) && !member_recovers(d, member) &&
           !member_is_stalled(d, member) && !member_lags(d, member) &&
           !may_fail_to_start(member->facts) &&
           !member_would_not_start(d, member) &&
           !member_is_misregistered(member) &&
           set_linked(d, member, LINK_DOWN) == 0;
}
