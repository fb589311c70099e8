/* Defines how a cluster records its clients' certificates and their revocations. Pure.
 *
 * Both records are roles without permissions. Roles are replicated and restored, only root
 * can change them, and etcd and every release can store them.
 *
 *   revoked-client:USER:NUMBER
 *   client-cert:USER:NUMBER:FROM:UNTIL:user|gateway[:CA]
 *
 * A certificate has the number of its user's latest revocation at the time of issue, as the
 * organizational unit "chorad-revocation-NUMBER" of its subject. Without that, it has 0.
 *
 * Invariants
 *   1. A certificate is revoked if its user has a revocation with a higher number. No clock
 *      takes part in that decision.
 *   2. A renewal keeps the subject, so it cannot revive a certificate.
 *   3. A revocation names no key and no user record, so it outlasts the user.
 *   4. The record of a certificate only informs about its expiry and its CA. It grants nothing.
 *   5. A restore can lose the record of a certificate, which still works. */
#ifndef CHORAD_CREDENTIALS_H
#define CHORAD_CREDENTIALS_H

#include "chorad/base/mem.h"

#define REVOCATION_ROLE_PREFIX "revoked-client:"
#define CERTIFICATE_ROLE_PREFIX "client-cert:"
#define REVOCATION_UNIT_PREFIX "chorad-revocation-"

/* No revocation has a higher number. It is for certificates that never leave a process. */
#define REVOCATION_NUMBER_MAX ((uint64_t)INT64_MAX)

struct revocation {
    struct bytes user;
    uint64_t number;
};

/* Times are seconds since 1970. */
struct certificate_record {
    struct bytes user;
    uint64_t number;
    uint64_t from_s;
    uint64_t until_s;
    uint64_t ca_id; /* of its issuer, as in struct tls_ca_ids; 0: unknown */
    bool
        is_gateway; /* the user is its organization, and it has no common name */
};

/* The caller frees the results. The user must not contain a zero byte. */
char *revocation_role(struct revocation revocation);
char *revocation_unit(uint64_t number);
char *certificate_role(const struct certificate_record *record);

/* Both return false for any other role. The user points into `role`. */
bool revocation_parse_role(struct bytes role, struct revocation *out);
bool certificate_parse_role(struct bytes role, struct certificate_record *out);
/* Returns 0 for any other unit. */
uint64_t revocation_parse_unit(const char *unit);

/* Returns the number for a new revocation. It follows the clock, so that it also exceeds the
 * numbers of revocations that a restore has lost. */
uint64_t revocation_next_number(uint64_t latest, uint64_t now_ms);

/* Implements invariant 1. `revocation` is the number of the user's latest one, or 0. */
static inline bool certificate_is_revoked(
    const struct certificate_record *record, uint64_t revocation)
{
    return record->number < revocation;
}

/* Writes 32 random hexadecimal digits. Not pure: it reads the kernel's random numbers. */
#define CREDENTIALS_PASSWORD_SIZE 33
void credentials_new_password(char out[CREDENTIALS_PASSWORD_SIZE]);

/* Returns whether record `a` replaces record `b` of the same user. */
bool certificate_is_newer(const struct certificate_record *a,
                          const struct certificate_record *b);

/* Returns whether less than 30 days, and less than a third of its lifetime, are left. */
bool certificate_is_due(const struct certificate_record *record, int64_t now_s);

/* ---- what the members accept ---- */

#define CREDENTIALS_CAS_MAX 64

/* The facts about a cluster that decide whether a record still describes a certificate. */
struct credentials_trust {
    uint64_t restored_ms; /* of the last restore or recovery; 0: none */
    size_t ca_count;      /* 0: the CAs of clients are unknown */
    uint32_t ca_ids[CREDENTIALS_CAS_MAX];
};

/* Returns the time that a Raft term encodes (node/startup/first_term.c), or 0. */
uint64_t credentials_restored_ms(uint64_t term);

/* Returns whether the members are known to refuse the certificate's CA. */
bool certificate_is_untrusted(const struct certificate_record *record,
                              const struct credentials_trust *trust);

/* Returns whether the recorded certificate is revoked, but a restore may have lost the record of
 * its replacement. `revocation` is the number of the user's latest one. */
bool certificate_may_be_replaced(const struct certificate_record *record,
                                 uint64_t revocation,
                                 const struct credentials_trust *trust);

/* ---- lists of records: the name of one role on each line ---- */

/* Appends a role to the struct buf `list`, unless its name is not printable. */
void record_list_add(void *list, struct bytes role);
/* Takes the next role from the start of `list`. Returns false at its end. */
bool record_list_next(struct bytes *list, struct bytes *role);
/* Returns the number of the user's latest revocation, or 0. */
uint64_t record_list_find_revocation(struct bytes list, struct bytes user);
/* Appends the roles of `known` that a cluster with the roles `present` should get: each user's
 * latest revocation and certificate if they are later than the cluster's, and any other role
 * that it lacks. `missing` must be empty. */
void record_list_find_missing(struct bytes known, struct bytes present,
                              struct buf *missing);
/* Appends the roles of `list` that `removed` lacks, each once. Both functions keep the order of
 * their first list, and take O(n log n) time. */
void record_list_subtract(struct bytes list, struct bytes removed,
                          struct buf *out);

#endif
