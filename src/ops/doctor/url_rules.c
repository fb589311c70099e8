/* Implements the rules for client and peer URLs. */
#include "internal.h"

#include "chorad/base/url_compare.h"

#include <inttypes.h>
#include <stdlib.h>

bool doctor_urls_have(const char *list, const char *urls)
{
    char *copy = mem_strdup(list);
    char *url = mem_printf("%.*s", (int)strcspn(urls, ","), urls);
    bool found = false;

    for (char *rest = copy; rest != NULL && !found;)
        found = url_same(strsep(&rest, ","), url);
    free(url);
    free(copy);
    return found;
}

static bool includes_urls(const char *list, const char *urls)
{
    while (doctor_urls_have(list, urls)) {
        urls = strchr(urls, ',');
        if (urls == NULL)
            return true;
        urls++;
    }
    return false;
}

bool doctor_urls_equal(const char *a, const char *b)
{
    return includes_urls(a, b) && includes_urls(b, a);
}

/* A dead endpoint is reported only if all members respond. Otherwise it
 * probably belongs to a member that is down. */
void rule_endpoints(struct diagnosis *d)
{
    const char *dead = d->cluster->dead_endpoint.text;
    member_set rest = set_where(d, member_responds);

    if (dead[0] != '\0' && !d->cluster->members_unknown &&
        (set_where(d, member_exists) & ~rest) == 0)
        diagnosis_report(
            d, (struct finding){
                   DOCTOR_WARNING,
                   diagnosis_format(d,
                                    "All members respond, but one of the "
                                    "endpoints does not (%s).",
                                    dead),
                   "If its member was removed on purpose, take it out of the "
                   "clients' endpoints. Otherwise check the URL, and read the "
                   "server logs for the removal.",
                   NULL});
    while ((d->member = set_take(d, &rest)) != NULL)
        if (d->member->foreign_url.text[0] != '\0')
            diagnosis_report(
                d, remedy_change_settings(
                       d,
                       (struct finding){
                           DOCTOR_WARNING,
                           diagnosis_format(d,
                                            "It advertises %s, but another "
                                            "member responds there.",
                                            d->member->foreign_url.text),
                           "Set --advertise-client-urls to its own URL. "
                           "Clients that discover the members never reach it.",
                           NULL},
                       set_of(d, d->member), NULL));
}

/* Returns another member that advertises the peer URL at which the current
 * member is registered, or NULL. */
static const struct doctor_member *find_url_owner(const struct diagnosis *d)
{
    member_set others = set_where(d, member_exists) & ~set_of(d, d->member);
    const struct doctor_member *other;

    while ((other = set_take(d, &others)) != NULL)
        if (member_is_misregistered(other) &&
            doctor_urls_have(other->advertised_peer_urls.text,
                             d->member->peer_urls.text))
            break;
    return other;
}

static bool listens_on_port_of(struct diagnosis *d, const char *urls)
{
    const char *listened = diagnosis_setting(d, d->member, "listen-peer-urls");
    const char *port = strrchr(urls, ':');

    return listened != NULL && port != NULL &&
           strstr(diagnosis_format(d, "%s,", listened),
                  diagnosis_format(d, "%s,", port)) != NULL;
}

/* Reports that the member's registered and advertised peer URLs differ, even if
 * its peers are connected: open connections can hide a wrong URL until a
 * restart. `failing` has the members that are not connected to it. */
static void report_misregistered(struct diagnosis *d, member_set failing)
{
    const struct doctor_member *member = d->member;
    const struct doctor_member *owner = find_url_owner(d);
    const char *advertised = member->advertised_peer_urls.text;
    const char *move = remedy_set_address(d);
    const char *update =
        diagnosis_format(d, "etcdctl member update %" PRIx64 " --peer-urls=%s",
                         member->id, remedy_word(d, advertised));
    struct finding finding = {
        DOCTOR_WARNING,
        diagnosis_format(d, "It is registered at %s, but advertises %s.",
                         member->peer_urls.text, advertised),
        diagnosis_format(d,
                         "If the registered URL is right, set it in "
                         "--initial-advertise-peer-urls. Otherwise run \"%s\".",
                         update),
        NULL};

    if (move != NULL)
        finding.remedy = diagnosis_format(
            d,
            "If the registered URL is right, set it in "
            "--initial-advertise-peer-urls.%s%s",
            remedy_where_to_set(d, set_of(d, member)), remedy_how_to_move(d));
    if (owner != NULL) {
        finding.remedy = diagnosis_format(
            d,
            "The registered URL belongs to %s. If their data directories were "
            "swapped, stop both and swap them back. Otherwise correct both "
            "URLs with \"etcdctl member update\".",
            diagnosis_name(d, owner));
    } else if (listens_on_port_of(d, advertised) &&
               (!listens_on_port_of(d, member->peer_urls.text) ||
                (failing != 0 && set_linked(d, member, LINK_UP) == 0))) {
        finding.remedy = "Unless a proxy forwards the registered URL, register "
                         "the advertised one.";
        finding.command =
            move != NULL ? move
                         : remedy_etcdctl(
                               d, set_where(d, member_exists),
                               diagnosis_format(d, "%s" ETCDCTL_WAIT, update));
    }
    diagnosis_report(d, finding);
}

/* If the connections of a member that is cut off fail in both directions, that is reported
 * only for this member. */
void rule_peers(struct diagnosis *d)
{
    member_set failing =
        set_linked(d, d->member, LINK_DOWN) & ~set_where(d, member_is_cut_off);

    if (member_is_misregistered(d->member))
        report_misregistered(d, failing);
    else if (failing != 0)
        diagnosis_report(
            d, (struct finding){
                   DOCTOR_WARNING,
                   diagnosis_format(
                       d, "%s cannot connect to its peer URL %s.%s",
                       set_names(d, failing), d->member->peer_urls.text,
                       member_is_cut_off(d, d->member)
                           ? " It has no leader, but other members have one."
                           : ""),
                   diagnosis_format(
                       d,
                       "Their server logs give the reason. Check this member's "
                       "--listen-peer-urls, the peer certificates and the "
                       "firewall.%s",
                       remedy_how_to_move(d)),
                   NULL});
}
