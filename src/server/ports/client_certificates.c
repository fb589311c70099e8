/* Connects the clients' certificates with the cluster's records (chorad/credentials.h).
 *
 * Locks are taken in this order: the metrics registry, the table, and then the roles. */
#include "client_certificates.h"

#include "chorad/auth_notes.h"
#include "chorad/base/clock.h"
#include "chorad/base/metrics.h"
#include "chorad/base/units.h"
#include "chorad/certificate_table.h"
#include "chorad/host_identity.h"
#include "chorad/pki.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

struct client_certificates {
    struct certificate_check check;
    struct auth *auth;
    struct tls *tls;
    pthread_mutex_t lock;
    struct certificate_table in_use;
};

/* Hosts renew their own certificates, and commands issue theirs for one run. */
static bool renews_itself(const struct certificate_record *record)
{
    return record->number == REVOCATION_NUMBER_MAX ||
           bytes_has_prefix(record->user,
                            bytes_of_string(HOST_IDENTITY_PREFIX));
}

static bool is_revoked_now(struct auth *auth,
                           const struct certificate_record *record)
{
    return certificate_is_revoked(record, auth_revocation(auth, record->user));
}

static int check_client_certificate(void *arg,
                                    const struct tls_identity *identity,
                                    struct errmsg *msg)
{
    struct client_certificates *certificates = arg;
    struct certificate_record record = pki_client_record(identity);

    if (is_revoked_now(certificates->auth, &record))
        return err_set(msg, ERR_INVALID,
                       "the certificate of the user \"%.*s\" has been revoked; "
                       "issue a new one with \"chorad app renew\"",
                       (int)MIN(record.user.len, 64),
                       (const char *)record.user.data);
    if (renews_itself(&record))
        return 0;
    pthread_mutex_lock(&certificates->lock);
    certificate_table_note_use(&certificates->in_use, &record,
                               clock_mono_ns() / NS_PER_S);
    pthread_mutex_unlock(&certificates->lock);
    return 0;
}

static void note_refused_certificate(void *arg, enum tls_refusal refusal,
                                     const struct tls_identity *names,
                                     struct bytes address)
{
    static const enum refusal_reason reasons[] = {
        [TLS_REFUSED_UNTRUSTED] = REFUSAL_UNTRUSTED,
        [TLS_REFUSED_EXPIRED] = REFUSAL_EXPIRED,
        [TLS_REFUSED_EARLY] = REFUSAL_NOT_YET_VALID,
        [TLS_REFUSED_NAME] = REFUSAL_NAME_NOT_ALLOWED,
        [TLS_REFUSED_BY_CRL] = REFUSAL_ON_CRL,
        [TLS_REFUSED_BY_CHECK] = REFUSAL_REVOKED};
    struct client_certificates *certificates = arg;

    auth_note_refusal(certificates->auth,
                      (struct client_refusal){reasons[refusal],
                                              pki_client_record(names).user,
                                              address},
                      clock_mono_ns() / NS_PER_S);
}

/* ---- metrics ---- */

static void add_issued_role(void *issued, struct bytes role)
{
    struct certificate_record record;

    if (certificate_parse_role(role, &record))
        certificate_table_note_issue(issued, &record);
}

static void add_unrevoked(struct auth *auth, struct certificate_table *to,
                          const struct certificate_table *from)
{
    for (size_t i = 0; i < from->n; i++) {
        const struct certificate_record *record = &from->entries[i].record;

        if (!is_revoked_now(auth, record))
            certificate_table_keep_earliest(to, record);
    }
}

static void list_expiries(struct client_certificates *certificates,
                          bool only_due, struct metric_series_list *list)
{
    struct certificate_table issued = {0};
    struct certificate_table all = {0};
    int64_t now_s = clock_wall_s();

    auth_roles_with_prefix(certificates->auth, CERTIFICATE_ROLE_PREFIX,
                           add_issued_role, &issued);
    add_unrevoked(certificates->auth, &all, &issued);
    pthread_mutex_lock(&certificates->lock);
    certificate_table_forget_unused(&certificates->in_use,
                                    clock_mono_ns() / NS_PER_S);
    add_unrevoked(certificates->auth, &all, &certificates->in_use);
    pthread_mutex_unlock(&certificates->lock);
    for (size_t i = 0; i < all.n; i++) {
        const struct certificate_record *record = &all.entries[i].record;

        if (!only_due || certificate_is_due(record, now_s))
            metric_list_series(
                list,
                (struct metric_label){"user", (const char *)record->user.data},
                (double)record->until_s - (double)now_s);
    }
    certificate_table_close(&issued);
    certificate_table_close(&all);
}

static void list_all_expiries(void *arg, struct metric_series_list *list)
{
    list_expiries(arg, false, list);
}

static void list_due_expiries(void *arg, struct metric_series_list *list)
{
    list_expiries(arg, true, list);
}

/* An open connection is checked more often than CERTIFICATE_REPLACED_S, so it stays listed. */
static void list_cas_in_use(void *arg, struct metric_series_list *list)
{
    struct client_certificates *certificates = arg;
    uint64_t now_s = clock_mono_ns() / NS_PER_S;

    pthread_mutex_lock(&certificates->lock);
    for (size_t i = 0; i < certificates->in_use.n; i++) {
        const struct certificate_entry *entry =
            &certificates->in_use.entries[i];
        const struct certificate_record *record = &entry->record;
        bool is_revoked = is_revoked_now(certificates->auth, record);
        uint64_t ca_id;

        if (certificate_entry_ca_in_use(entry, is_revoked, now_s, &ca_id))
            metric_list_series(
                list,
                (struct metric_label){"user", (const char *)record->user.data},
                (double)ca_id);
    }
    pthread_mutex_unlock(&certificates->lock);
}

static void list_untrusted(void *arg, struct metric_series_list *list)
{
    struct client_certificates *certificates = arg;
    struct certificate_table issued = {0};
    struct credentials_trust trust = {0};

    trust.ca_count = tls_trusted_ca_ids(certificates->tls, trust.ca_ids,
                                        CREDENTIALS_CAS_MAX);
    auth_roles_with_prefix(certificates->auth, CERTIFICATE_ROLE_PREFIX,
                           add_issued_role, &issued);
    for (size_t i = 0; i < issued.n; i++) {
        const struct certificate_record *record = &issued.entries[i].record;

        if (certificate_is_untrusted(record, &trust) &&
            !is_revoked_now(certificates->auth, record))
            metric_list_series(
                list,
                (struct metric_label){"user", (const char *)record->user.data},
                1);
    }
    certificate_table_close(&issued);
}

struct client_certificates *client_certificates_open(struct auth *auth,
                                                     struct tls *tls)
{
    struct client_certificates *certificates =
        mem_zalloc(sizeof(*certificates));

    certificates->check =
        (struct certificate_check){.run = check_client_certificate,
                                   .refused = note_refused_certificate,
                                   .arg = certificates,
                                   .changes = auth_withdrawals(auth)};
    certificates->auth = auth;
    certificates->tls = tls;
    pthread_mutex_init(&certificates->lock, NULL);
    metric_list(METRIC_GAUGE, "chorad_client_certificate_expiry_seconds",
                "Seconds until a user's certificate expires: the latest "
                "issued, or an older one in use.",
                list_all_expiries, certificates);
    metric_list(
        METRIC_GAUGE, "chorad_client_certificate_renew_within_seconds",
        "Seconds until a user's certificate expires, if it is due for renewal.",
        list_due_expiries, certificates);
    metric_list(METRIC_GAUGE, "chorad_client_certificate_ca_id",
                "ID of the CA of the certificate that a user is connected "
                "with, or 0 for several CAs.",
                list_cas_in_use, certificates);
    if (tls != NULL)
        metric_list(METRIC_GAUGE, "chorad_client_certificate_untrusted",
                    "1 if this member does not trust the CA of the latest "
                    "certificate that was issued to a user.",
                    list_untrusted, certificates);
    return certificates;
}

void client_certificates_close(struct client_certificates *certificates)
{
    if (certificates == NULL)
        return;
    metric_forget(certificates);
    certificate_table_close(&certificates->in_use);
    pthread_mutex_destroy(&certificates->lock);
    free(certificates);
}

const struct certificate_check *client_certificates_check(
    const struct client_certificates *certificates)
{
    return &certificates->check;
}
