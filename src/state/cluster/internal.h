/* Defines the internal state of the membership. */
#ifndef CHORAD_CLUSTER_INTERNAL_H
#define CHORAD_CLUSTER_INTERNAL_H

#include "member.h"
#include <string.h>

#define REMOVED_UNKNOWN_MAX 16

struct cluster {
    struct store *store;            /* NULL: changes stay in memory */
    struct cluster_member *members; /* sorted by id */
    size_t len;
    uint64_t *removed; /* sorted */
    size_t removed_len;
    struct cluster_list vacancies; /* in no order */
    struct cluster_list refused;   /* oldest first; only in memory */
    /* The latest ids that were removed without being members here, as a ring in memory. */
    uint64_t removed_unknown[REMOVED_UNKNOWN_MAX];
    size_t removed_unknown_count;
    char *version;
    char *storage_version;
    char *downgrade; /* the target; NULL: none */
};

static inline struct bytes text_bytes(const char *s)
{
    return bytes_of(s, strlen(s));
}

/* Returns the member with that id, or NULL. */
struct cluster_member *members_find(const struct cluster *cluster, uint64_t id);
/* Inserts the member, and takes ownership of its strings. */
void members_insert(struct cluster *cluster, struct cluster_member member);
/* Removes the member and its record, if it exists. */
void members_remove(struct cluster *cluster, uint64_t id);
void removed_add(struct cluster *cluster, uint64_t id);

/* Write and delete a record, if the membership has a store. */
void record_put(struct cluster *cluster, enum store_bucket bucket,
                const char *key, struct bytes value);
void record_delete(struct cluster *cluster, enum store_bucket bucket,
                   const char *key);
/* Formats the key of a member's record: its id in hex. */
void member_print_key(char out[17], uint64_t id);
/* Writes the member's record. */
void member_persist(struct cluster *cluster,
                    const struct cluster_member *member);
/* Writes a removed member's record: REMOVED_VALUE, or its JSON for a vacancy. */
#define REMOVED_VALUE "removed"
void removed_persist(struct cluster *cluster, uint64_t id, const char *value);

/* ---- refused.c ---- */

/* Returns the refused member with that id, or NULL. */
struct cluster_member *refused_find(const struct cluster *cluster, uint64_t id);
void refused_forget(struct cluster *cluster, uint64_t id);

/* ---- vacancy.c ---- */

/* Adds a vacancy if the removed member's record describes one. */
void vacancy_load(struct cluster *cluster, uint64_t id, struct bytes value);
/* Stores a vacancy for a member that is removed, unless its URLs already have one. */
void vacancy_open(struct cluster *cluster, const struct cluster_member *member);
/* Removes every vacancy that has one of the peer URLs. */
void vacancy_close(struct cluster *cluster, char *const *urls);
/* Closes the vacancy of a member that was added or promoted, unless the member is a
 * learner that still has to become a voter. */
void vacancy_fill(struct cluster *cluster, const struct cluster_member *member);

#endif
