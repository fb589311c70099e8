/* Implements the rules for certificates, network exposure and backups. */
#include "internal.h"

#include <math.h>

#define DAY_S 86400.0
#define CERTIFICATE_WARNING_S (14 * DAY_S)
#define CERTIFICATE_CRITICAL_S (2 * DAY_S)
#define BACKUP_LAG_MAX_S 60
#define BACKUP_UNVERIFIED_MAX_S (7 * DAY_S)

void rule_certificates(struct diagnosis *d)
{
    double left_s = d->member->facts[DOCTOR_CERT_EXPIRY];
    bool uses_tls = strncmp(d->member->endpoint.text, "https:", 6) == 0;

    if ((!uses_tls && isnan(left_s)) ||
        !diagnosis_knows(d, DOCTOR_CERT_EXPIRY) ||
        left_s >= CERTIFICATE_WARNING_S)
        return;
    diagnosis_report(
        d,
        (struct finding){
            left_s < CERTIFICATE_CRITICAL_S ? DOCTOR_CRITICAL : DOCTOR_WARNING,
            diagnosis_format(d, "A certificate or CRL %s %.1f days%s.",
                             left_s < 0 ? "expired" : "expires in",
                             fabs(left_s) / DAY_S, left_s < 0 ? " ago" : ""),
            "Replace the file; the member reloads it. If chorad made the "
            "CA, move the member's old certificates away and issue new ones.",
            diagnosis_format(d, "chorad certs --out certs --members %s",
                             diagnosis_shell_word(d, &d->member->name))});
}

static void check_plain_url(struct diagnosis *d, const struct doctor_text *url,
                            const char *consequence)
{
    diagnosis_report(
        d, (struct finding){
               DOCTOR_WARNING,
               diagnosis_format(d, "%s has no TLS, so %s.", url->text,
                                consequence),
               "Create certificates, apply the settings that the command "
               "prints, and use https:// in the URLs of every member.",
               "chorad certs --out certs --members NAME,..."});
}

/* Members are usually configured alike, so one URL stands for all. */
void rule_tls(struct diagnosis *d)
{
    const struct doctor_text *client = NULL;
    const struct doctor_text *peer = NULL;

    if (d->cluster->members_unknown)
        diagnosis_skip(d, "the member list is not available");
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

/* Client certificates also authenticate, except on a URL without TLS. */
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
        diagnosis_skip(d, "the cluster did not report whether it is enabled");
    if (d->cluster->auth != DOCTOR_AUTH_OFF)
        return;
    for (size_t i = 0; i < d->cluster->member_count && url == NULL; i++)
        url = find_open_url(&d->cluster->members[i]);
    if (url == NULL)
        return;
    diagnosis_report(
        d, (struct finding){
               DOCTOR_WARNING,
               diagnosis_format(d,
                                "Authentication is disabled, and %s needs no "
                                "client certificate. Any client can read and "
                                "write all keys.",
                                url),
               "Set --client-cert-auth, or create users for the clients and "
               "then enable authentication.",
               "etcdctl user add root && etcdctl auth enable"});
}

struct backup_state {
    size_t enabled;
    size_t disabled;
    double lag_s;      /* the highest of any member */
    double verified_s; /* Unix time; 0: never */
    double started_s;  /* of the oldest process */
};

static struct backup_state summarize_backup(
    const struct doctor_cluster *cluster)
{
    struct backup_state state = {.lag_s = NAN, .started_s = cluster->now_s};

    for (size_t i = 0; i < cluster->member_count; i++) {
        const double *facts = cluster->members[i].facts;

        state.disabled += facts[DOCTOR_BACKUP_ENABLED] == 0;
        if (facts[DOCTOR_BACKUP_ENABLED] != 1)
            continue;
        state.enabled++;
        state.lag_s = fmax(state.lag_s, facts[DOCTOR_BACKUP_LAG]);
        state.verified_s =
            fmax(state.verified_s, facts[DOCTOR_BACKUP_VERIFIED]);
        state.started_s = fmin(state.started_s, facts[DOCTOR_STARTED]);
    }
    return state;
}

void rule_backup(struct diagnosis *d)
{
    struct backup_state state = summarize_backup(d->cluster);
    double unverified_s =
        d->cluster->now_s -
        (state.verified_s > 0 ? state.verified_s : state.started_s);

    if (state.enabled + state.disabled == 0)
        diagnosis_skip(d, "the metric chorad_backup_enabled is not available");
    if (state.disabled > 0)
        diagnosis_report(
            d,
            (struct finding){
                DOCTOR_WARNING,
                diagnosis_format(
                    d, "Continuous backup is disabled on %zu of %zu members.",
                    state.disabled, state.enabled + state.disabled),
                "Set the same --backup-url on every member.",
                "echo ETCD_BACKUP_URL=s3://BUCKET/PREFIX" THEN_RESTART});
    if (state.lag_s > BACKUP_LAG_MAX_S)
        diagnosis_report(
            d, (struct finding){
                   DOCTOR_CRITICAL,
                   diagnosis_format(
                       d, "The writes of the last %.0f s are not backed up.",
                       state.lag_s),
                   "The leader's log gives the reason. Check the backup "
                   "target and its credentials.",
                   "journalctl -u chorad -g backup -n 20"});
    if (unverified_s > BACKUP_UNVERIFIED_MAX_S)
        diagnosis_report(
            d, (struct finding){
                   DOCTOR_WARNING,
                   diagnosis_format(
                       d, "The backup has not been verified for %.0f days.",
                       unverified_s / DAY_S),
                   "Verify it now, and then at least once a week.",
                   "chorad backup verify --backup-url URL"});
}
