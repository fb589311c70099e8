/* Defines the internal state of the membership. */
#ifndef CHORAD_CLUSTER_INTERNAL_H
#define CHORAD_CLUSTER_INTERNAL_H

#include "member.h"
#include <string.h>

struct cluster {
    struct store *store;
    struct cluster_member *members; /* sorted by id */
    size_t len;
    uint64_t *removed; /* sorted */
    size_t removed_len;
    struct cluster_list vacancies; /* in no order */
    char *version;
    char *storage_version;
    char *downgrade; /* the target; NULL: none */
};

static inline struct bytes text_bytes(const char *s)
{
    return bytes_of(s, strlen(s));
}

/* NULL if there is none of that id. */
struct cluster_member *members_find(const struct cluster *cluster, uint64_t id);
/* Takes over what the member owns. */
void members_insert(struct cluster *cluster, struct cluster_member member);
/* No effect if there is none. */
void members_remove(struct cluster *cluster, uint64_t id);
void removed_add(struct cluster *cluster, uint64_t id);

/* The key a member's record has: its id. */
void member_print_key(char out[17], uint64_t id);
/* Writes the member's record. */
void member_persist(struct cluster *cluster,
                    const struct cluster_member *member);
/* Writes a removed member's record: REMOVED_VALUE, or its JSON for a vacancy. */
#define REMOVED_VALUE "removed"
void removed_persist(struct cluster *cluster, uint64_t id, const char *value);

/* ---- vacancy.c ---- */

/* No effect unless the value of the removed member's record is a vacancy. */
void vacancy_load(struct cluster *cluster, uint64_t id, struct bytes value);
void vacancy_open(struct cluster *cluster, const struct cluster_member *member);
void vacancy_close(struct cluster *cluster, char *const *urls);
/* After a member is added or promoted: closes its vacancy unless it is a learner that
 * is still to become a voter. */
void vacancy_fill(struct cluster *cluster, const struct cluster_member *member);

#endif
