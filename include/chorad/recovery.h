/* Chooses the member from which a cluster that lost its quorum is rebuilt. Pure.
 *
 * Terms
 *   report   What `chorad recover inspect` found in one stopped member's directory.
 *   plan     The reports of the surviving members, and the one that was chosen.
 *
 * Algorithm
 *   Damaged directories and those that never had a leader are left out. The others
 *   must belong to one history. The log with the highest last term, and then the
 *   highest last index, is chosen, as in an election (Raft, section 5.4.1).
 *
 *   An acknowledged write is in the logs of a majority. If the inspected logs intersect
 *   every majority, one of them has the write, and then so has the chosen log. Exactly
 *   half of the voters intersect every majority too, but not those of the previous
 *   membership, which a leader uses until it has applied the change. A log whose
 *   identity has `wal_lost` can be chosen, but proves nothing.
 *
 * Both files are ASCII JSON objects with "format", "version" and "checksum". The
 * checksum is the CRC-32C of the object as this module writes it without that field,
 * so a change of white space, field order or text encoding does not affect it. */
#ifndef CHORAD_RECOVERY_H
#define CHORAD_RECOVERY_H

#include "chorad/base/err.h"
#include "chorad/identity.h"

#define RECOVERY_FILE_MAX ((size_t)2 << 20)
#define RECOVERY_MEMBERS_MAX IDENTITY_MEMBERS_MAX
#define RECOVERY_NAME_MAX 64

enum recovery_role {
    RECOVERY_VOTER,
    RECOVERY_LEARNER,
    RECOVERY_CHANGING, /* an unapplied entry gives it a vote or takes it away */
};

struct recovery_member {
    uint64_t id;
    enum recovery_role role;
    char name[RECOVERY_NAME_MAX];
};

/* Texts are printable ASCII; see recovery_set_text. */
struct recovery_report {
    uint64_t cluster_id; /* both are 0 if the WAL cannot be read */
    uint64_t member_id;
    uint64_t term;
    uint64_t last_term;
    uint64_t last_index;
    uint64_t commit;
    uint64_t applied;
    uint64_t revision;        /* of the store, at `applied` */
    char problem[400];        /* why it cannot be chosen; "" if it can */
    struct identity identity; /* zeroed if the directory has none */
    size_t member_count;
    struct recovery_member members[RECOVERY_MEMBERS_MAX];
};

/* Large: allocate it on the heap. */
struct recovery_plan {
    size_t count;
    size_t chosen;
    /* The revision at which the recovered member starts; earlier ones are compacted.
     * 0 keeps the revision, and is left out of the file. Set by
     * `chorad recover apply`. */
    uint64_t new_revision;
    struct recovery_report reports[RECOVERY_MEMBERS_MAX];
};

/* ---- plan.c ---- */

/* The member in the report's membership, or NULL. */
const struct recovery_member *recovery_find_member(
    const struct recovery_report *report, uint64_t id);

/* Whether the directory is sound and has had a leader or holds restored data. */
bool recovery_is_usable(const struct recovery_report *report);

/* Whether a's log would win an election against b's. */
bool recovery_is_ahead(const struct recovery_report *a,
                       const struct recovery_report *b);

/* Sets plan->chosen. ERR_NOTFOUND: no report is usable. ERR_INVALID: two usable
 * reports are of different histories or of the same member. */
int recovery_choose(struct recovery_plan *plan, struct errmsg *msg);

enum recovery_loss {
    RECOVERY_LOSES_NOTHING,
    RECOVERY_LOSES_NOTHING_IF_STABLE, /* unless the membership had just changed */
    RECOVERY_MAY_LOSE,
};

struct recovery_outcome {
    enum recovery_loss loss;
    size_t voters;    /* in the chosen member's membership */
    size_t inspected; /* voters among them whose logs count */
};

/* Estimates whether the plan can lose acknowledged writes. Call it after
 * recovery_choose. */
struct recovery_outcome recovery_assess(const struct recovery_plan *plan);
/* Whether the plan has a log of that member which proves what it acknowledged. */
bool recovery_has_log(const struct recovery_plan *plan, uint64_t id);

/* Sets plan->new_revision to at least `*bump` above the revision that the chosen log
 * leads to; 0 keeps the revision. If `bump` is NULL and writes may be lost, it is a
 * multiple of 10^9, and at least 10^9 above that of every report. After recovery_choose.
 * ERR_INVALID: it would overflow. */
int recovery_set_revision(struct recovery_plan *plan, const uint64_t *bump,
                          struct errmsg *msg);

/* ---- file_write.c, file_read.c ---- */

/* Copies as much as fits, with '?' for each byte that is not printable ASCII. */
void recovery_set_text(char *out, size_t size, const char *text);

/* Append the file's contents. */
void recovery_format_report(const struct recovery_report *report,
                            struct buf *out);
void recovery_format_plan(const struct recovery_plan *plan, struct buf *out);

/* Whether all fields that a file holds are equal. */
bool recovery_same_report(const struct recovery_report *a,
                          const struct recovery_report *b);

/* Accept UTF-8 and UTF-16, with or without a byte order mark. ERR_CORRUPT,
 * ERR_INVALID for the other kind of file, ERR_UNSUPPORTED for a newer version. */
int recovery_parse_report(struct bytes text, struct recovery_report *out,
                          struct errmsg *msg);
int recovery_parse_plan(struct bytes text, struct recovery_plan *out,
                        struct errmsg *msg);

#endif
