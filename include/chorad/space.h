/* Attributes the database's bytes to prefixes, and limits the bytes under a prefix.
 *
 * Terms
 *   usage   The bytes of the live and the history records under a prefix (mvcc.h).
 *   folder  The start of a key, up to the first separator after a given prefix.
 *   limit   A role without permissions, whose name has a prefix and a number of bytes:
 *
 *               space-limit:/jobs/=100000000
 *
 *           In the prefix, "%" and all bytes but printable ASCII are written as %XX. Roles
 *           are replicated and restored, only root can change them, and etcd and every
 *           release can store them.
 *   folder  A limit whose role ends in ":each", which earlier releases ignore:
 *   limit
 *               space-limit:/agents/=1000000:each
 *
 *           Every folder directly under its prefix inherits the limit, and so does every key
 *           there that is in no folder, unless a limit has exactly that folder or key as its
 *           prefix. The separator is "/", and the prefix ends with it.
 *
 * Invariants
 *   1. A limit decides only whether the receiving member proposes a write. Applying an
 *      entry never reads it, so members cannot diverge.
 *   2. A write is admitted only if it fits every limit of its keys, given the writes that
 *      this member has applied. Writes in flight can therefore exceed a limit.
 *   3. The limits are derived from the roles, and the usage from the index. Nothing else
 *      is stored, and the memory does not grow with the number of folders. Of several
 *      roles of one kind for one prefix, the lowest limit applies. */
#ifndef CHORAD_SPACE_H
#define CHORAD_SPACE_H

#include "chorad/auth.h"
#include "chorad/mvcc.h"

/* ---- folders.c: the largest folders under a prefix; pure ---- */

/* Longer names are cut off, so keys that differ only after that share a row. */
#define SPACE_NAME_MAX 1024
#define SPACE_ROWS_MAX 1000

/* A folder, or a key that has no further separator. */
struct space_row {
    struct buf name;
    struct mvcc_usage usage;
};

/* The caller sets the first three fields, which are borrowed, and zeroes the others. */
struct space_folders {
    struct bytes prefix;
    struct bytes separator; /* empty: there are no folders */
    size_t rows_max;        /* at most SPACE_ROWS_MAX */

    /* Complete after space_folders_end. */
    struct space_row *rows; /* the largest first */
    size_t n;
    uint64_t smaller_rows; /* those that did not fit */
    struct mvcc_usage smaller;
    struct mvcc_usage total;

    struct space_row open;
};

/* Adds a key with the prefix. Keys must be ascending. A separator at the very start of a
 * key ends no folder, so that the first level has "/a/" and "/b/" rather than "/". */
void space_folders_add(struct space_folders *folders, struct bytes key,
                       struct mvcc_usage usage);
void space_folders_end(struct space_folders *folders);
void space_folders_close(struct space_folders *folders);

/* ---- remainder.c: any thread ---- */

/* With the folders' total, the first two fields add up to size.total. */
struct space_remainder {
    struct mvcc_usage outside; /* the keys without the prefix */
    /* Free and partly empty pages, the store's own bytes for each record, and the other
     * buckets, such as leases and users. */
    uint64_t overhead_bytes;
    uint64_t lease_bytes; /* an estimate of the leases' part of the overhead */
    struct store_size size;
};
struct space_remainder space_remainder(struct mvcc *mvcc, struct store *store,
                                       const struct space_folders *folders,
                                       size_t leases);

/* ---- limit_role.c: the names of the roles; pure ---- */

#define SPACE_LIMIT_ROLE_PREFIX "space-limit:"

/* Appends the prefix as it is written in a role's name, without a terminator. */
void space_escape_prefix(struct buf *out, struct bytes prefix);
/* What a role's limit applies to. */
enum space_scope { SPACE_WHOLE_PREFIX, SPACE_EACH_FOLDER };

/* Returns whether a role with that scope can have the prefix. */
bool space_scope_accepts(enum space_scope scope, struct bytes prefix);
/* Returns the role's name, which may exceed AUTH_NAME_MAX. The caller frees it. */
char *space_limit_role(struct bytes prefix, enum space_scope scope,
                       uint64_t limit_bytes);
/* Sets the results, of which `prefix` is never empty. ERR_INVALID: the role is no limit. */
int space_limit_parse_role(struct bytes role, struct buf *prefix,
                           enum space_scope *scope, uint64_t *limit_bytes);

/* ---- limits.c, admit.c and refusal.c: any thread ---- */

struct space_limits;

/* Follows the roles of `auth`, and exports the limits' metrics. Both arguments must
 * outlive the result. */
struct space_limits *space_limits_open(struct auth *auth, struct mvcc *mvcc);
/* Accepts NULL. */
void space_limits_close(struct space_limits *limits);

/* Returns whether there is any limit. It normally takes no lock. */
bool space_limits_exist(struct space_limits *limits);

struct space_put {
    struct bytes key;
    size_t value_len;
    bool
        keeps_value; /* ignore_value: the new record repeats the current value */
};

/* The state of one limit. */
struct space_limit {
    struct bytes prefix; /* or the folder or key that has inherited the limit */
    uint64_t limit_bytes;
    uint64_t used_bytes;
    size_t
        inherited_len; /* of the folder limit's prefix; 0: the limit is not inherited */
    /* Only in a space_limit_list. */
    uint64_t refusals; /* by this member */
    /* The limit leaves almost nothing, or too little for a write that this member has refused
     * in the last ten minutes. */
    bool is_refusing;
    uint64_t refused_bytes; /* of that write, or 0 */
};

struct space_refusal {
    struct space_limit limit; /* its prefix points into a put's key */
    uint64_t added_bytes;
    bool fits_without_history;
};

/* Checks puts that would be applied together, and sorts them. ERR_SPACE_LIMIT sets
 * `refusal`. If one of their folders is nearly full, `nearly_full` is set to its limit. */
int space_limits_admit(struct space_limits *limits, struct space_put *puts,
                       size_t n, struct space_refusal *refusal,
                       struct space_limit *nearly_full);
/* Gives a folder with an inherited limit its metrics, if a slot is free. `refused_bytes` is 0 if
 * the write was admitted. */
void space_limits_track(struct space_limits *limits,
                        const struct space_limit *limit,
                        uint64_t refused_bytes);
/* Counts and logs a refusal, and returns its text for the client, which the caller frees. If a
 * compaction could free enough, it no longer waits for slow watchers. */
char *space_limits_report(struct space_limits *limits,
                          const struct space_refusal *refusal);

/* ---- limit_list.c: worker threads ---- */

/* Of the nearly full folders of one folder limit, a list has this many of the fullest. */
#define SPACE_FULL_FOLDERS_MAX 100

struct space_folder_limit {
    struct bytes prefix;
    uint64_t limit_bytes;
    uint64_t
        full_folders; /* at 90% or more, including those that are not listed */
};

/* Both arrays are in the order of their prefixes, which are distinct. */
struct space_limit_list {
    struct space_limit *limits;
    size_t n;
    struct space_folder_limit *folder_limits;
    size_t n_folder_limits;

    size_t cap;
    size_t cap_folder_limits;
    struct arena arena;
};

/* Lists the limits that apply to any key with `prefix`. An inherited limit is listed if its
 * folder is nearly full, refuses writes, or has the whole prefix. The search for such folders
 * measures at most `steps_max` of them. The caller closes the list. */
void space_limits_list(struct space_limits *limits, struct bytes prefix,
                       size_t steps_max, struct space_limit_list *list);
void space_limit_list_close(struct space_limit_list *list);

#endif
