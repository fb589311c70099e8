/* Implements the rules for network exposure. */
#include "internal.h"

static void check_plain_url(struct diagnosis *d, const struct doctor_text *url,
                            const char *consequence)
{
    diagnosis_report(
        d,
        (struct finding){
            DOCTOR_WARNING,
            diagnosis_format(d, "%s has no TLS, so %s.", url->text,
                             consequence),
            remedy_in_compose(
                d,
                diagnosis_format(
                    d,
                    "Listen only on loopback, or use https:// URLs%s. Change "
                    "one member at a time.%s",
                    doctor_is_managed(d->cluster)
                        ? ""
                        : " with certificates from \"chorad certs\"",
                    remedy_where_to_set(d, set_where(d, member_responds))),
                COMPOSE_TLS),
            NULL});
}

/* Members are usually configured alike, so at most one client URL and one peer
 * URL are reported. */
void rule_tls(struct diagnosis *d)
{
    const struct doctor_text *client = NULL;
    const struct doctor_text *peer = NULL;

    if (d->cluster->members_unknown)
        diagnosis_fail(d, "the member list is not available");
    for (size_t i = d->cluster->member_count; i-- > 0;) {
        const struct doctor_member *member = &d->cluster->members[i];

        if (member->plain_client_url.text[0] != '\0')
            client = &member->plain_client_url;
        if (member->plain_peer_url.text[0] != '\0')
            peer = &member->plain_peer_url;
    }
    if (client != NULL)
        check_plain_url(d, client,
                        "keys and passwords cross the network in "
                        "clear text");
    if (peer != NULL)
        check_plain_url(d, peer,
                        "any host that reaches it can act as a member");
}

/* Returns a client URL that other hosts can use without a client certificate,
 * or NULL if none is known. */
static const char *find_open_url(const struct doctor_member *member)
{
    if (member->plain_client_url.text[0] != '\0')
        return member->plain_client_url.text;
    if (member->public_url.text[0] != '\0' &&
        member->facts[DOCTOR_CLIENT_CAS] == 0)
        return member->public_url.text;
    return NULL;
}

void rule_authentication(struct diagnosis *d)
{
    const char *url = NULL;

    if (d->cluster->auth == DOCTOR_AUTH_UNKNOWN)
        diagnosis_fail(d, "the cluster did not report whether it is enabled");
    if (d->cluster->auth == DOCTOR_AUTH_UNSUPPORTED)
        diagnosis_skip(d, "the server has no AuthStatus call");
    if (d->cluster->auth != DOCTOR_AUTH_OFF)
        return;
    if (doctor_is_managed(d->cluster)) {
        report_managed_auth_off(d);
        return;
    }
    for (size_t i = 0; i < d->cluster->member_count && url == NULL; i++)
        url = find_open_url(&d->cluster->members[i]);
    if (url == NULL)
        return;
    diagnosis_report(
        d,
        (struct finding){
            DOCTOR_WARNING,
            diagnosis_format(d,
                             "Authentication is disabled, and %s needs no "
                             "client certificate. Any client can read and "
                             "write all keys.",
                             url),
            remedy_in_compose(
                d,
                "Set --client-cert-auth, or create users for the clients and "
                "then enable authentication.",
                COMPOSE_AUTH),
            NULL});
}
