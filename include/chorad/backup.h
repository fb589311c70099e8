/* Defines the format of continuous backups, and decides from a listing what can be
 * restored and what has expired. Pure: callers do the I/O, zstd and age.
 *
 * Terms
 *   history    One cluster's log from its founding, restore or recovery; see identity.h.
 *   parent     The history that a restored or recovered cluster has replaced.
 *   base       The state at one Raft index: an etcd snapshot with its SHA-256 trailer.
 *   manifest   Describes a base and is written after it. A base without one is ignored.
 *   segment    Consecutive committed Raft entries of all types, empty ones included.
 *   mark       An index, the revision after it, and a time by which it was applied.
 *   chain      A base and the segments up to the next base.
 *   range      Consecutive chains without a gap: every index in it can be restored.
 *
 * Names, relative to the backup URL. Numbers are 16 lower-case hexadecimal digits, and
 * times are milliseconds since 1970. The catalogue is built from the names alone.
 *
 *   HISTORY/base/FIRST-LAST-REVISION-TIME.v1.db.zst[.age]   FIRST = LAST = its index
 *   HISTORY/base/FIRST-LAST-REVISION-TIME.v1.manifest       the numbers of its base
 *   HISTORY/base/FIRST-LAST-REVISION-TIME.v1.verified       base FIRST was replayed up
 *                                                           to LAST; TIME says when
 *   HISTORY/base/FIRST-LAST-REVISION-TIME.v1.needs-base     the log reached LAST; a base
 *                                                           before LAST, or the one with
 *                                                           FIRST and TIME, is not enough;
 *                                                           REVISION is 0 if a leader wrote it
 *   HISTORY/log/FIRST-LAST-REVISION-TIME.v1.log             the numbers of its last mark
 *   HISTORY/log/FIRST-LAST-REVISION-TIME.v1.gap             entries that were given up
 *   HISTORY/base/replaced                                   a later history names it as parent
 *   HISTORY/conflict                                        two clusters wrote to it
 *
 * A base is a zstd stream, optionally inside an age file. The last two markers are text
 * for the operator. Every other object is an envelope.
 * Its integers are big-endian u64, except the two u32 at 88:
 *
 *     0  "CHORADBK"      48  last           96  HashKV revision (0: none)
 *     8  version         56  revision      104  HashKV compact revision
 *    16  kind            64  time          112  plain size
 *    24  flags (1: age)  72  previous term 120  stored size
 *    32  history         80  term          128  number of marks
 *    40  first           88  keys, HashKV  136  SHA-256 of the contents, 32 bytes
 *   168  marks: index, revision, time
 *        body: a segment's entries as a zstd stream, optionally inside an age file
 *              a manifest's settings, or nothing
 *        SHA-256 of all preceding bytes
 *
 *   keys:      a fingerprint of the recipients; 0 if there are none or they are unknown
 *   entry:     term u64 | type u8 | length u32 | data
 *   settings:  retention u64 | parent u64 | parent index u64 | recipients as text
 *
 * Invariants
 *   1. An object never changes. Keys, values and users appear only in bases and bodies.
 *   2. Segments continue across bases. They may overlap if the shared entries are equal.
 *   3. A segment's marks ascend, and only its last mark is at or after its last entry.
 *      That mark may lie beyond the segment, so a writer can cut between two marks.
 *   4. Later formats keep the first 16 bytes and the ".vN" in the names. */
#ifndef CHORAD_BACKUP_H
#define CHORAD_BACKUP_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"
#include "chorad/raft.h"

#include <stdbool.h>
#include <stdint.h>

#define BACKUP_VERSION 1
#define BACKUP_NAME_MAX 128
#define BACKUP_SHA256_SIZE 32
/* A member takes a mark at most this long after it applied an entry. */
#define BACKUP_MARK_INTERVAL_MS 100
/* Readers hold one envelope and its entries in memory, and refuse more than this. A
 * writer should end a segment after a few megabytes. */
#define BACKUP_ENVELOPE_MAX ((size_t)2 << 30)

/* A header, one mark and the checksum. */
#define BACKUP_SEGMENT_MIN (168 + 24 + BACKUP_SHA256_SIZE)

/* ---- name.c ---- */

/* The numbers are stored. */
enum backup_kind {
    BACKUP_BASE = 1,
    BACKUP_MANIFEST = 2,
    BACKUP_VERIFIED = 3,
    BACKUP_SEGMENT = 4,
    BACKUP_GAP = 5,
    BACKUP_NEEDS_BASE = 6,
};

/* Whether the kind is in the folder "log/". */
static inline bool backup_is_log(enum backup_kind kind)
{
    return kind == BACKUP_SEGMENT || kind == BACKUP_GAP;
}

/* What a name specifies. All numbers but the history are below 2^63. */
struct backup_object {
    enum backup_kind kind;
    bool encrypted; /* part of the name for bases only */
    uint64_t history;
    uint64_t first;
    uint64_t last;
    uint64_t revision;
    uint64_t time_ms;
    uint64_t size; /* from the listing; not part of the name */
};

struct backup_name {
    char text[BACKUP_NAME_MAX];
};

struct backup_name backup_name_of(const struct backup_object *object);

/* The prefix that lists a history's objects of that kind, and the others in the same
 * folder: "HISTORY/base/" or "HISTORY/log/". Kind 0 gives "HISTORY/". */
struct backup_name backup_prefix_of(uint64_t history, enum backup_kind kind);

/* The name of a history's conflict marker, which is not a `struct backup_object`. */
struct backup_name backup_conflict_name(uint64_t history);

/* The same for the marker that asks a history's cluster whether it still runs. A leader
 * deletes it. */
struct backup_name backup_replaced_name(uint64_t history);

/* A checksum of a location's URL, for identity.h. Never 0. */
uint64_t backup_url_sum(const char *url);

/* ERR_NOTFOUND: not an object of this location, for example one of a nested location.
 * ERR_UNSUPPORTED: a newer format. After both, out->history is that of the name's first
 * component, or 0. */
int backup_name_parse(const char *name, struct backup_object *out);

/* ---- envelope.c ---- */

struct backup_mark {
    uint64_t index;
    uint64_t revision;
    uint64_t time_ms;
};

/* A result of mvcc_hash_kv, or one of mvcc_hashes. Verification compares it if the
 * replayed store computes that revision's hash with the same compact revision. */
struct backup_hash {
    uint32_t hash;
    int64_t revision; /* 0: none */
    int64_t compact_revision;
};

/* What the cluster records in a manifest. */
struct backup_settings {
    bool recorded;         /* false: the rest is zero */
    uint64_t retention_ms; /* 0: nothing is pruned */
    uint64_t parent;       /* 0: none or unknown */
    /* The parent is replaced only while it has its marker and no later entry. */
    uint64_t parent_index;
    char recipients
        [256]; /* for messages: printable, and cut off if it is longer */
};

/* Markers need only `object`. Fields that a kind does not use are zero. */
struct backup_envelope {
    /* `encrypted`: the body, or the manifest's base. */
    struct backup_object object;
    uint32_t keys;                   /* see the format above */
    struct backup_settings settings; /* manifest */
    uint64_t previous_term;  /* segment: of entry first - 1; 0 if unknown */
    uint64_t term;           /* of entry `last` */
    struct backup_hash hash; /* manifest; optional in a segment */
    /* Of the entries, or of the snapshot with its trailer. */
    uint64_t plain_size;
    uint64_t stored_size; /* manifest: of the base object */
    /* Manifest: of the base object. Segment: of the entries before compression, so that
     * a leader without the private key can compare them with its log. */
    uint8_t sha256[BACKUP_SHA256_SIZE];
    struct bytes marks; /* segment: from backup_put_mark */
    struct bytes body; /* segment: from backup_put_entry, then zstd, then age */
};

void backup_put_mark(struct buf *marks, struct backup_mark mark);
void backup_put_entry(struct buf *entries, const struct raft_entry *entry);

/* Appends the object. ERR_INVALID if backup_decode would refuse it. */
int backup_encode(const struct backup_envelope *envelope, struct buf *out,
                  struct errmsg *msg);

/* Checks the object, and that it is the one that `expected` names. `out` borrows from
 * `data`. ERR_CORRUPT, or ERR_UNSUPPORTED for a newer format with a valid checksum. The
 * caller adds the name to the message. */
int backup_decode(struct bytes data, const struct backup_object *expected,
                  struct backup_envelope *out, struct errmsg *msg);

size_t backup_mark_count(const struct backup_envelope *segment);
struct backup_mark backup_mark_at(const struct backup_envelope *segment,
                                  size_t i);

/* Checks a segment's decompressed body: its size and SHA-256, the number of entries
 * and their terms. ERR_CORRUPT. */
int backup_check_entries(const struct backup_envelope *segment,
                         struct bytes entries, struct errmsg *msg);

/* Takes the first entry off `entries`. The entry borrows its data and has no index.
 * False if no whole entry is left. */
bool backup_take_entry(struct bytes *entries, struct raft_entry *out);

/* ---- catalog.c, ranges.c ---- */

struct backup_chain {
    struct backup_object base;
    struct backup_mark end; /* of the range that the chain is part of */
    uint64_t verified_ms;   /* of its newest verification; 0: none */
    uint64_t verified_index;
};

enum backup_gap_cause {
    BACKUP_GAP_NONE,
    BACKUP_GAP_RECORDED, /* the leader gave the entries up */
    BACKUP_GAP_EXPIRED,  /* retention kept only the verified chain before it */
    BACKUP_GAP_PENDING,  /* a base was uploaded before the log reached it */
    BACKUP_GAP_MISSING,  /* an object was lost */
};

struct backup_range {
    struct backup_mark from;
    struct backup_mark to;
    /* Whether the history continues after `to`, and the object that shows it: the gap
     * marker, the next segment or base, or a marker or manifest that names a later entry. */
    enum backup_gap_cause gap;
    struct backup_object after_gap;
};

/* All arrays ascend by index. */
struct backup_history {
    uint64_t id;
    const struct backup_object *objects; /* of all kinds */
    size_t object_count;
    struct backup_chain *chains;
    size_t chain_count;
    struct backup_range *ranges;
    size_t range_count;
    /* The highest index, revision and time of any segment, gap or complete base. */
    struct backup_mark head;
    uint64_t verified_ms; /* the newest of its chains */
    uint64_t bytes;
    struct backup_name newer; /* an object in a newer format, or "" */
    bool has_conflict;        /* it has a conflict marker */
    bool has_replaced_marker;
    bool needs_base; /* a marker of that kind applies to the newest base */
    bool failed_verification; /* and a verification wrote one of those */
    /* Of the newest manifest, if backup_list could read it. */
    struct backup_settings settings;
};

/* Zeroed memory is an empty catalogue. It takes 56 bytes per object. */
struct backup_catalog {
    struct backup_history *histories; /* by head.time_ms, oldest first */
    size_t history_count;
    struct buf objects;
};

/* Adds one name of a listing, in any order. Ignores names that are not objects.
 * ERR_TOOBIG beyond 4 million objects or 4,096 histories. */
int backup_catalog_add(struct backup_catalog *catalog, const char *name,
                       uint64_t size, struct errmsg *msg);
/* Fills in the histories. Call it once, after the last name. */
void backup_catalog_finish(struct backup_catalog *catalog);
void backup_catalog_close(struct backup_catalog *catalog);

/* The first history with a conflict marker, or NULL. */
const struct backup_history *backup_catalog_find_conflict(
    const struct backup_catalog *catalog);

/* With id 0, the default history: the only one that no other has replaced. There is none
 * if any history has a conflict marker. NULL if there is no such history. */
const struct backup_history *backup_catalog_find(
    const struct backup_catalog *catalog, uint64_t id);

/* Returns a history that has replaced this one, or NULL. */
const struct backup_history *backup_catalog_successor(
    const struct backup_catalog *catalog, const struct backup_history *history);

/* NULL if the history is NULL or has no chain. */
static inline const struct backup_chain *backup_newest_chain(
    const struct backup_history *history)
{
    return history != NULL && history->chain_count > 0
               ? &history->chains[history->chain_count - 1]
               : NULL;
}

/* Whether history->objects[i] is a manifest whose base exists. */
bool backup_has_base(const struct backup_history *history, size_t i);

/* ---- plan.c ---- */

/* ERR_UNSUPPORTED if the history has an object in a newer format. */
int backup_check_format(const struct backup_history *history,
                        struct errmsg *msg);
/* The same, and ERR_NOTFOUND if it has no chain. */
int backup_check_restorable(const struct backup_history *history,
                            struct errmsg *msg);

/* Returns the range that contains the chain. */
const struct backup_range *backup_range_of(const struct backup_history *history,
                                           const struct backup_chain *chain);

struct backup_target {
    enum {
        BACKUP_TO_LATEST,
        BACKUP_TO_INDEX,
        BACKUP_TO_REVISION,
        BACKUP_TO_TIME, /* milliseconds since 1970 */
    } kind;
    uint64_t value;
};

/* Chooses the newest chain from which the target can be reached. A base that has the
 * target's revision may have later entries too, so it is the last choice. ERR_NOTFOUND: the
 * target is outside the history. ERR_CORRUPT: it is in or after a gap. ERR_UNSUPPORTED. */
int backup_plan(const struct backup_history *history,
                struct backup_target target, const struct backup_chain **out,
                struct errmsg *msg);

/* Returns the newest chain whose base has exactly this revision, or NULL. */
const struct backup_chain *backup_chain_at_revision(
    const struct backup_history *history, uint64_t revision);

/* Returns the text that precedes the name of `after_gap` in a message. */
const char *backup_gap_text(const struct backup_range *range);
/* Returns a clause that begins with a semicolon if waiting can close the gap, or else "". */
const char *backup_gap_advice(const struct backup_range *range);
/* ERR_CORRUPT, with a message that names the object after the range's gap. */
int backup_describe_gap(const struct backup_range *range, struct errmsg *msg);

/* The revision at which a restored cluster starts: a multiple of 10^9, and at least
 * 10^9 above every revision in the catalogue, to cover writes that were not shipped. */
uint64_t backup_raised_revision(const struct backup_catalog *catalog);

/* ---- time.c ---- */

/* "2026-01-31T12:00:00.000Z" */
struct backup_name backup_time_text(uint64_t time_ms);
/* "2026-01-31T13:00:00.000+0100 (CET)", in the process's time zone. */
struct backup_name backup_local_time_text(uint64_t time_ms);

/* Reads an RFC 3339 time, whose seconds are optional, or an age such as "-15m", "1d12h"
 * or "2 hours ago". A day has 24 hours. A time without a zone is in the process's zone.
 * ERR_INVALID, also for a time after `now_ms`, and for a local time that a change of the
 * zone's offset repeats or skips. */
int backup_time_parse(const char *text, uint64_t now_ms, uint64_t *time_ms,
                      struct errmsg *msg);

/* ---- retention.c ---- */

/* Rounds up, because a retention of 0 keeps everything. */
uint64_t backup_retention_ms(uint64_t retention_ns);

/* Returns whether the recorded retention lets a leader prune the chain that starts at that
 * index, now or soon. Such a chain must get no new verification marker: the leader may have
 * listed the history already, and would delete segments that the marker names. */
bool backup_chain_is_expiring(const struct backup_history *history,
                              uint64_t base_index, uint64_t now_ms);

/* Lists the objects that are not needed to restore any time from `cutoff_ms` on. The
 * newest chain and the verified part of the newest verified chain always stay, and so does
 * a whole history that has a newer format or needs a base. Delete them in the given order and stop at the
 * first error: the rest then shows no damage. The caller frees *out. */
size_t backup_expired(const struct backup_history *history, uint64_t cutoff_ms,
                      struct backup_object **out);

#endif
