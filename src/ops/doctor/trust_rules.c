/* Implements the rules that all members trust the same CAs and revoke the same certificates. */
#include "internal.h"

#include <math.h>

struct trust_file {
    const char *flag;
    enum doctor_fact count;
    enum doctor_fact digest;
};

static member_set find_reporting(struct diagnosis *d,
                                 const struct trust_file *file)
{
    member_set rest = set_where(d, member_responds);
    const struct doctor_member *member;
    member_set set = 0;

    while ((member = set_take(d, &rest)) != NULL)
        if (!isnan(member->facts[file->digest]))
            set |= set_of(d, member);
    return set;
}

/* A member without TLS has nothing to report. */
static void note_silent_members(struct diagnosis *d, const char *what)
{
    member_set rest = set_where(d, member_responds);

    if (d->cluster->member_count < 2 && !doctor_is_managed(d->cluster))
        return;
    while ((d->member = set_take(d, &rest)) != NULL)
        if (!isnan(d->member->facts[DOCTOR_CERT_EXPIRY]) &&
            isnan(d->member->facts[DOCTOR_PEER_CA_DIGEST]))
            (void)diagnosis_knows_recent(d, DOCTOR_CLIENT_CA_DIGEST, what);
}

/* Removes the first member from the set, with all that have the same digest, and returns
 * them. */
static member_set take_equal(const struct diagnosis *d, member_set *set,
                             const struct trust_file *file)
{
    member_set rest = *set;
    const struct doctor_member *first = set_take(d, &rest);
    const struct doctor_member *other;
    member_set equal = set_of(d, first);

    while ((other = set_take(d, &rest)) != NULL)
        if (other->facts[file->digest] == first->facts[file->digest])
            equal |= set_of(d, other);
    *set &= ~equal;
    return equal;
}

/* Returns a sentence that starts with a space, or "" if the members agree. `unit` follows the
 * number of entries, unless it is NULL. */
static const char *describe_groups(struct diagnosis *d,
                                   const struct trust_file *file,
                                   const char *unit)
{
    member_set rest = find_reporting(d, file);
    const char *text = "";
    size_t groups = 0;

    for (; rest != 0; groups++) {
        member_set equal = take_equal(d, &rest, file);
        const char *names = set_names(d, equal);
        const double *facts = set_take(d, &equal)->facts;
        const char *content = "";

        if (facts[file->digest] == 0)
            content = " (none)";
        else if (unit != NULL)
            content =
                diagnosis_format(d, " (%.0f %s)", facts[file->count], unit);
        text = diagnosis_format(d, "%s%s%s%s", text, groups > 0 ? " and " : "",
                                names, content);
    }
    return groups > 1 ? diagnosis_format(d, " --%s differs between %s.",
                                         file->flag, text)
                      : "";
}

static bool is_rotating(const struct diagnosis *d,
                        const struct doctor_member *member)
{
    return member_responds(d, member) &&
           (member->facts[DOCTOR_NEXT_CA] > 0 ||
            member->facts[DOCTOR_PREVIOUS_CA] > 0);
}

void rule_cas(struct diagnosis *d)
{
    static const struct trust_file files[] = {
        {"trusted-ca-file", DOCTOR_CLIENT_CA_COUNT, DOCTOR_CLIENT_CA_DIGEST},
        {"peer-trusted-ca-file", DOCTOR_PEER_CA_COUNT, DOCTOR_PEER_CA_DIGEST}};
    member_set rotating = set_where(d, is_rotating);
    const char *differing =
        diagnosis_format(d, "%s%s", describe_groups(d, &files[0], NULL),
                         describe_groups(d, &files[1], NULL));

    note_silent_members(d, "its CAs");
    if (rotating != 0)
        diagnosis_report(
            d, (struct finding){
                   DOCTOR_WARNING,
                   diagnosis_format(d,
                                    "A CA rotation is unfinished, so the old "
                                    "CAs still give access. The old and the "
                                    "new ones are trusted on %s.",
                                    set_names(d, rotating)),
                   "Run \"chorad cluster rotate-ca\" on any host. It shows the "
                   "stage of each host, and the next step.",
                   NULL});
    else if (differing[0] != '\0')
        diagnosis_report(
            d,
            (struct finding){
                DOCTOR_WARNING,
                diagnosis_format(d,
                                 "The members trust different CAs, as in an "
                                 "unfinished CA rotation.%s",
                                 differing),
                diagnosis_format(
                    d,
                    "Give every member the same CAs, or one refuses "
                    "certificates that another accepts. Add a CA everywhere "
                    "before you remove one. A member reloads the file within 5 "
                    "seconds.%s",
                    doctor_is_managed(d->cluster)
                        ? " \"chorad cluster rotate-ca\" shows whether a host "
                          "has missed a rotation."
                        : ""),
                NULL});
}

void rule_revocation_lists(struct diagnosis *d)
{
    static const struct trust_file files[] = {
        {"client-crl-file", DOCTOR_CLIENT_CRL_COUNT, DOCTOR_CLIENT_CRL_DIGEST},
        {"peer-crl-file", DOCTOR_PEER_CRL_COUNT, DOCTOR_PEER_CRL_DIGEST}};
    const char *differing =
        diagnosis_format(d, "%s%s", describe_groups(d, &files[0], "revoked"),
                         describe_groups(d, &files[1], "revoked"));

    note_silent_members(d, "its revocation lists");
    if (differing[0] != '\0')
        diagnosis_report(
            d, (struct finding){
                   DOCTOR_WARNING,
                   diagnosis_format(d,
                                    "Some members accept a certificate that "
                                    "others have revoked.%s",
                                    differing),
                   diagnosis_format(
                       d,
                       "Copy the newest CRL to every member, which reloads the "
                       "file within 5 seconds. Where the flag is not set, set "
                       "it and restart the member.%s",
                       remedy_how_to_set(d, set_where(d, member_responds))),
                   NULL});
}
