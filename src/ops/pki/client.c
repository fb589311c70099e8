/* Issues and describes the certificates of clients (chorad/credentials.h). */
#include "chorad/pki.h"

#include "chorad/base/file.h"

#include <stdlib.h>
#include <sys/param.h>

#define NAME_CHARACTERS_MAX 64

int pki_check_client_name(const char *user, struct errmsg *msg)
{
    size_t characters = 0;

    for (const char *at = user; *at != '\0'; at++)
        characters += (*at & 0xc0) != 0x80; /* not a UTF-8 continuation */
    if (characters <= NAME_CHARACTERS_MAX)
        return 0;
    return err_set(msg, ERR_INVALID,
                   "a name in a certificate has at most %d characters; "
                   "choose a shorter one",
                   NAME_CHARACTERS_MAX);
}

/* A gateway certificate has no common name, so that it identifies no user. It still needs a
 * subject, so the user's name becomes its organization. */
int pki_issue_client(const char *dir, const char *name,
                     struct certificate_record *record, int64_t lifetime_s,
                     const struct tls_pair *ca, struct errmsg *msg)
{
    struct tls_validity period = pki_period(lifetime_s);
    char *user = mem_printf("%.*s", (int)record->user.len,
                            (const char *)record->user.data);
    char *unit = record->number > 0 ? revocation_unit(record->number) : NULL;
    const struct tls_request request = {
        .organization = record->is_gateway ? user : NULL,
        .unit = unit,
        .common_name = record->is_gateway ? NULL : user,
        .uses = TLS_USE_CLIENT,
        .from_s = period.from_s,
        .until_s = period.until_s};
    struct tls_ca_ids cas = {0};
    int err = tls_bundle_cas(bytes_of(ca->cert.data, ca->cert.len), &cas, msg);

    if (err == 0)
        err = pki_issue(dir, name, &request, ca, msg);
    record->ca_id = cas.signer;
    record->from_s = (uint64_t)MAX(period.from_s, 0);
    record->until_s = (uint64_t)period.until_s;
    free(unit);
    free(user);
    return err;
}

struct certificate_record pki_client_record(const struct tls_identity *identity)
{
    bool is_gateway = identity->common_name[0] == '\0';
    const struct tls_list *owners = &identity->organizations;
    struct certificate_record record = {
        .user = bytes_of_string(is_gateway && owners->n > 0
                                    ? owners->items[owners->n - 1]
                                    : identity->common_name),
        .from_s = (uint64_t)MAX(identity->validity.from_s, 0),
        .until_s = (uint64_t)MAX(identity->validity.until_s, 0),
        .ca_id = identity->ca_id,
        .is_gateway = is_gateway};

    for (size_t i = 0; i < identity->units.n; i++)
        record.number =
            MAX(record.number, revocation_parse_unit(identity->units.items[i]));
    return record;
}

struct client_reading {
    struct arena *arena;
    struct certificate_record record;
};

static void keep_client_record(void *arg, const struct tls_identity *identity)
{
    struct client_reading *reading = arg;
    struct bytes *user = &reading->record.user;

    reading->record = pki_client_record(identity);
    user->data = arena_dup(reading->arena, user->data, user->len + 1);
}

bool pki_read_client(const char *path, struct arena *arena,
                     struct certificate_record *out)
{
    struct client_reading reading = {.arena = arena};
    struct buf cert = {0};

    if (file_read(path, PKI_FILE_MAX_BYTES, &cert, NULL) == 0)
        tls_visit_identity(bytes_of(cert.data, cert.len), keep_client_record,
                           &reading);
    buf_close(&cert);
    *out = reading.record;
    return out->user.len > 0;
}

/* tls_inspect checks that the key of its second argument fits the certificate. */
bool pki_is_signed_pair(const char *dir, const char *name,
                        const struct tls_pair *ca)
{
    struct tls_pair pair = {0};
    struct tls_cert_facts facts;
    bool is_valid = pki_read(dir, name, &pair, NULL) == 0;
    struct bytes cert = bytes_of(pair.cert.data, pair.cert.len);

    is_valid = is_valid && tls_inspect(cert, &pair, &facts, NULL) == 0 &&
               tls_inspect(cert, ca, &facts, NULL) == 0 && facts.signed_by_ca;
    tls_pair_close(&pair);
    return is_valid;
}
