/* Keeps one certificate for each user: the one whose expiry matters. Pure. */
#ifndef CHORAD_CERTIFICATE_TABLE_H
#define CHORAD_CERTIFICATE_TABLE_H

#include "chorad/credentials.h"

/* Further users are ignored. Each is a series of a metric. */
#define CERTIFICATE_TABLE_MAX 10000
/* A certificate is replaced by one that expires later once it has been unused this long. */
#define CERTIFICATE_REPLACED_S 25
/* Otherwise it counts as in use for this long, so that a daily job stays listed. */
#define CERTIFICATE_UNUSED_S ((uint64_t)25 * 3600)

struct certificate_entry {
    struct certificate_record record; /* a zero byte follows the user */
    uint64_t used_s;
    /* Of a certificate that is not kept, and has another CA. It counts until `other_until_s`. */
    uint64_t other_ca_id;
    uint64_t other_until_s;
};

/* Sorted by user. Zeroed memory is empty. */
struct certificate_table {
    struct certificate_entry *entries;
    size_t n;
    size_t cap;
};

/* These copy the record, unless its user is empty or not UTF-8. The first keeps the newest one
 * of each user, and the second the one that expires first. */
void certificate_table_note_issue(struct certificate_table *table,
                                  const struct certificate_record *record);
void certificate_table_keep_earliest(struct certificate_table *table,
                                     const struct certificate_record *record);
/* Keeps the one that expires first among those in use. `now_s` is monotonic. */
void certificate_table_note_use(struct certificate_table *table,
                                const struct certificate_record *record,
                                uint64_t now_s);
/* Returns whether the user has used a certificate within CERTIFICATE_REPLACED_S, and sets *ca_id
 * to its CA, or to 0 if there are several. `is_revoked` is about the entry's record. */
bool certificate_entry_ca_in_use(const struct certificate_entry *entry,
                                 bool is_revoked, uint64_t now_s,
                                 uint64_t *ca_id);
void certificate_table_forget_unused(struct certificate_table *table,
                                     uint64_t now_s);
void certificate_table_close(struct certificate_table *table);

#endif
