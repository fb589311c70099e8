/* Keeps a member's audit log, searches it, and merges the results of all members with the
 * revisions in the store.
 *
 * Terms
 *
 *   record    A request and its result, as an AuditRecord (proto/chorad_audit.proto).
 *   line      A record as one line of JSON.
 *   kind      Puts, deletes, administration, refusals, rare puts or rare deletes. Each kind
 *             has its own queue, its own files and its own share of the log's size.
 *   rare      A change that is not routine (rare.c). Its line is among the puts or the
 *             deletes like any other, and the rare puts or rare deletes have a copy.
 *   gap       Lines that were lost. A line with the event "gap" takes their place.
 *   position  A record's revision, or else the revision after which it was made.
 *   timeline  The cluster's history ID. A restore starts a new one, and may reuse revisions.
 *
 * Algorithm
 *
 *   audit_write formats a line into the queue of its kind. The audit thread appends the
 *   queues to the files, rotates these, and runs the searches. It does not sync the files.
 *
 * Invariants
 *
 *   1. Only the audit thread touches the disk, and it holds no lock meanwhile. No caller
 *      waits for it, except audit_close for a bounded time.
 *   2. A line that is not written is counted, and becomes part of a gap.
 *   3. A line is printable text, and has no value, password or token.
 *   4. A search sees every line that was queued before it started, or says that it has not. */
#ifndef CHORAD_AUDIT_H
#define CHORAD_AUDIT_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"
#include "chorad/codec.h"
#include "chorad/mvcc.h"
#include "chorad_audit.pb-c.h"

#define AUDIT_PUTS CHORAD__AUDIT_KIND__PUTS
#define AUDIT_DELETES CHORAD__AUDIT_KIND__DELETES
#define AUDIT_ADMIN CHORAD__AUDIT_KIND__ADMIN
#define AUDIT_REFUSALS CHORAD__AUDIT_KIND__REFUSALS
#define AUDIT_RARE_PUTS CHORAD__AUDIT_KIND__RARE_PUTS
#define AUDIT_RARE_DELETES CHORAD__AUDIT_KIND__RARE_DELETES
#define AUDIT_KINDS 6

#define AUDIT_OP_PUT CHORAD__AUDIT_KEY__OP__PUT
#define AUDIT_OP_DELETE CHORAD__AUDIT_KEY__OP__DELETE
#define AUDIT_OP_READ CHORAD__AUDIT_KEY__OP__READ
#define AUDIT_OP_CHANGE CHORAD__AUDIT_KEY__OP__CHANGE
#define AUDIT_OPS 4

#define AUDIT_EXPIRY_METHOD "LeaseExpiry"
#define AUDIT_REMOVAL_EVENT "removal"
#define AUDIT_LIMIT_DEFAULT 100
#define AUDIT_LIMIT_MAX 1000
/* The largest encoded AuditMember. */
#define AUDIT_RESULT_BYTES_MAX ((size_t)8 << 20)

/* protobuf-c's fields are not const. Nothing here writes through them. */
static inline char *audit_text(const char *text)
{
    return (char *)(uintptr_t)text;
}

static inline ProtobufCBinaryData audit_binary(struct bytes bytes)
{
    return (ProtobufCBinaryData){bytes.len, (uint8_t *)(uintptr_t)bytes.data};
}

static inline int64_t audit_position(const Chorad__AuditRecord *record)
{
    return record->revision != 0 ? record->revision : record->after_revision;
}

/* Returns whether the record's request has a range of keys, such as a prefix. */
static inline bool audit_names_range(const Chorad__AuditRecord *record)
{
    return record->request[0] != '\0' &&
           strstr(record->request, "range_end:") != NULL;
}

/* Returns the kind that has the copies of AUDIT_PUTS or AUDIT_DELETES. */
static inline Chorad__AuditKind audit_rare_kind(Chorad__AuditKind kind)
{
    return kind == AUDIT_PUTS ? AUDIT_RARE_PUTS : AUDIT_RARE_DELETES;
}

/* Reverses audit_rare_kind, and returns the other kinds as they are. */
static inline Chorad__AuditKind audit_plain_kind(Chorad__AuditKind kind)
{
    if (kind == AUDIT_RARE_PUTS)
        return AUDIT_PUTS;
    return kind == AUDIT_RARE_DELETES ? AUDIT_DELETES : kind;
}

/* ---- rare.c: tells rare changes from routine ones; pure ---- */

/* The recent changes of each key, in 2 MiB. Set `seed` to a secret, and zero the rest. */
struct audit_series {
    uint64_t seed;
    struct series_set *sets;
};

/* A revision that a client has created. */
struct audit_revision {
    const struct mvcc_change *changes; /* as from mvcc_txn_changes */
    size_t n;
    const char *user;
    const char *address;
    const char *method;
    bool has_range;  /* the request names a range of keys */
    uint64_t now_ns; /* monotonic */
};

/* Counts the revision's changes, and returns whether any of them is rare. */
bool audit_series_add(struct audit_series *series,
                      const struct audit_revision *revision);
void audit_series_close(struct audit_series *series);

/* ---- keys.c: the keys of a record; pure ---- */

/* Collects keys in bounded memory. It lists the first ones, and covers the others with one
 * range for each operation. Initialize it with {.arena = arena}, which gets the copies. */
struct audit_keys {
    struct arena *arena;
    Chorad__AuditKey **items;
    size_t n;
    size_t bytes; /* of the listed keys */
    Chorad__AuditKey *rest[AUDIT_OPS];
};

/* Adds a key, or with `end` a range in which `count` keys have changed. */
void audit_keys_add(struct audit_keys *keys, Chorad__AuditKey__Op op,
                    struct bytes key, struct bytes end, uint64_t count);
/* Adds the key of a change from mvcc_txn_changes. */
void audit_keys_add_change(struct audit_keys *keys,
                           const struct mvcc_change *change);
/* Adds the keys and ranges that an encoded request names, in all of its branches. */
void audit_keys_add_request(struct audit_keys *keys,
                            const ProtobufCMessageDescriptor *type,
                            struct bytes request);
/* Gives the keys to the record, and sets its kind to puts or deletes. */
void audit_keys_finish(const struct audit_keys *keys,
                       Chorad__AuditRecord *record);

/* Returns whether the record of a write has any key that was not only put. */
bool audit_has_deleted_key(const Chorad__AuditRecord *record);
/* Returns whether two keys or ranges have a key in common. */
bool audit_keys_overlap(const Chorad__AuditKey *a, const Chorad__AuditKey *b);
/* Returns the name of an operation in a line, such as "delete". */
const char *audit_op_name(Chorad__AuditKey__Op op);

/* ---- line.c, parse.c: pure ---- */

/* Appends the record as a JSON object. Its strings must be printable (quote_escape). */
void audit_format(struct buf *out, const Chorad__AuditRecord *record);
/* Appends a time as it is in a line: 2026-01-31T12:00:00.000Z. */
void audit_format_time(struct buf *out, uint64_t time_ms);
/* Reads a line into the arena. Returns NULL if it is damaged. */
Chorad__AuditRecord *audit_parse(struct bytes line, struct arena *arena);

/* ---- log.c: any thread ---- */

struct audit;

struct audit_config {
    const char *dir;
    uint64_t max_bytes; /* of all files */
    uint64_t member_id;
    uint32_t directory; /* as in a record */
    uint64_t timeline;  /* these two as for audit_set_position */
    int64_t revision;
    /* The member's data. The log yields free space to it if they share a file system. */
    const char *data_dir;
    const char *wal_dir;
    bool has_removed_members;
};

/* Starts the audit thread, which creates the directory. Copies `config`. A directory that
 * cannot be written is no error here, but causes warnings and a gap. */
int audit_open(const struct audit_config *config, struct audit **out,
               struct errmsg *msg);
/* Waits up to 2 s for the queued lines. All searches must have ended. Accepts NULL. */
void audit_close(struct audit *audit);

/* Sets the record's time, member and directory, and queues its line, and with `is_rare` a copy.
 * Many similar refusals are only counted, and get one line later. */
void audit_write(struct audit *audit, Chorad__AuditRecord *record);

/* Sets the free space below which no puts and refusals are kept, and the lower one for the
 * other kinds. */
void audit_set_reserve(struct audit *audit, uint64_t frequent_bytes,
                       uint64_t rare_bytes);

/* Sets the member's timeline and revision, for the lines of events. The difference between
 * those of a stop and the next start reveals a restore, or a time without the log. */
void audit_set_position(struct audit *audit, uint64_t timeline,
                        int64_t revision);

struct audit_search;

/* A search returns what it has found after this time, unless the disk hangs. */
#define AUDIT_SEARCH_MS 2000

/* Starts a search of this member's files, and copies `query`. Returns NULL if too many
 * searches are waiting. */
struct audit_search *audit_search_start(struct audit *audit,
                                        const Chorad__AuditQuery *query,
                                        uint64_t timeline);
/* Returns the encoded AuditMember, or NULL while the search runs. The search owns it. */
const struct buf *audit_search_result(struct audit *audit,
                                      const struct audit_search *search);
/* Frees a search, finished or not. Accepts NULL. */
void audit_search_end(struct audit *audit, struct audit_search *search);

/* ---- stored.c, merge.c: a worker thread ---- */

/* Returns the query's limit, with the default and the maximum applied. */
size_t audit_limit(const Chorad__AuditQuery *query);

/* Lists the store's revisions up to `revision` that match the query's keys and revisions,
 * as if they were the result of a member. */
Chorad__AuditMember *audit_search_store(struct mvcc_reader *reader,
                                        const Chorad__AuditQuery *query,
                                        int64_t revision, struct arena *arena);

/* Moves the records of response->members to the response, and adds the stored revisions that
 * none of them explains. The response's two revisions must be set. `query` is the one that the
 * members got. Pure. */
void audit_merge(const Chorad__AuditQuery *query,
                 const Chorad__AuditMember *stored,
                 Chorad__AuditResponse *response, struct arena *arena);

#endif
