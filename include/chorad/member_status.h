/* Encodes and decodes the response to GET /chorad/status on the peer port. Pure.
 *
 * Members of different releases exchange it, and the defragmentation lock and the release
 * of WAL segments depend on it. docs/reference/formats.md states what may change. */
#ifndef CHORAD_MEMBER_STATUS_H
#define CHORAD_MEMBER_STATUS_H

#include "chorad/doctor.h"

#define MEMBER_STATUS_PATH "/chorad/status"
#define MEMBER_STATUS_BYTES_MAX ((size_t)16 << 10)
#define MEMBER_STATUS_LIST_MAX 8

/* The rules that a member enforces although etcd and older releases can store them. */
#define FEATURE_SPACE_LIMITS "space-limits"
#define FEATURE_FOLDER_LIMITS "folder-limits"
#define FEATURE_REVOCATIONS "client-revocations"
#define MEMBER_STATUS_FEATURES                                                 \
    {                                                                          \
        FEATURE_SPACE_LIMITS, FEATURE_REVOCATIONS, FEATURE_FOLDER_LIMITS       \
    }

/* A member's part in --auto-defrag. */
enum defrag_claim { DEFRAG_NONE, DEFRAG_WANTED, DEFRAG_CLAIMED };

/* In both structs, a field that the sender omitted is zero or NULL. Times are Unix times
 * in milliseconds. */
struct backup_status {
    const char *state;
    const char *url;
    const char *error; /* only a leader has one */
    bool encrypted;
    uint64_t history;
    uint64_t history_term;
    uint64_t shipped_index; /* followers release their WAL up to this entry */
    uint64_t lag_entries;
    uint64_t lag_ms;
    uint64_t base_index;
    uint64_t base_time;
    uint64_t verified_time;
    uint64_t audit_age_ms; /* since the start of the latest complete audit */
    uint64_t gaps;
    uint64_t conflicts;
};

struct member_status {
    const char *version; /* of etcd's API */
    const char *release; /* of chorad */
    const char *role;
    const char *features[MEMBER_STATUS_LIST_MAX + 1]; /* ends with NULL */

    /* A member that is repairing its store reports none of the fields after these. */
    bool repairing;
    uint64_t repair_percent;

    uint64_t term;
    uint64_t index; /* the commit index */
    uint64_t applied;
    uint64_t stored; /* the last applied entry that its store has on disk */
    uint64_t rev;
    uint64_t db_size;
    uint64_t db_in_use;
    uint64_t quota; /* 0: none */
    uint64_t started;
    uint64_t now;
    const char *console_urls[MEMBER_STATUS_LIST_MAX + 1]; /* ends with NULL */
    bool has_facts;
    double facts[DOCTOR_FACT_COUNT]; /* NAN: unknown */
    const char *details;             /* the text of a struct doctor_details */
    bool peer_url_unregistered;
    enum defrag_claim defrag;
    bool has_backup;
    struct backup_status backup;

    struct json_object *json; /* owns the strings of a decoded status */
};

/* Appends the status as JSON. The strings are borrowed. */
void member_status_encode(const struct member_status *status, struct buf *out);

/* Decodes an untrusted response. Ignores unknown fields and fields of another type.
 * Returns ERR_MALFORMED, with a zeroed status, unless `body` is a chorad member's status.
 * The caller closes the status in either case. */
int member_status_decode(struct bytes body, struct member_status *status);
void member_status_close(struct member_status *status);

#endif
