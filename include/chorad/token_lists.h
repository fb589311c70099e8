/* Passes simple tokens between members, and to a member's next startup, as lists.
 *
 * A list has the tokens that have changed since an earlier list. It holds only their
 * digests, which do not work as tokens. Three rules make a list safe to merge:
 *
 *   - It adds tokens only at its own auth revision. Every revocation increments that
 *     revision, so a revoked token cannot come back.
 *   - Its times count from before it was made. A token that passes from member to member
 *     therefore never gains time.
 *   - The tokens that it adds are refused until auth_accept_copies. A restarted member does
 *     not know yet what was revoked while it was down.
 *
 *   list    u8 version (1), u8 has_more, u64 auth revision, u64 table, u64 change, tokens
 *   token   32 bytes digest, varint remaining milliseconds, varint length, user name
 *   file    frames
 *   frame   u32 CRC-32C of the rest, u32 length of the list, u64 wall clock in ns, list
 *
 * A u64 is big-endian and a u32 little-endian. All functions need simple tokens
 * (auth_token_ttl_ns), and do no I/O. */
#ifndef CHORAD_TOKEN_LISTS_H
#define CHORAD_TOKEN_LISTS_H

#include "chorad/auth.h"

/* The limits of one list. */
#define AUTH_LIST_TOKENS 1024
#define AUTH_LIST_BYTES ((size_t)AUTH_LIST_TOKENS * (64 + AUTH_NAME_MAX))

/* A position in one member's changes. Zero, or another table's, means the beginning. */
struct auth_cursor {
    uint64_t table;
    uint64_t change;
};

struct auth_list_head {
    uint64_t revision;
    struct auth_cursor next;
    bool has_more;
};

/* Appends a list of the tokens that have changed after `cursor`. Any thread. */
struct auth_list_head auth_list_tokens(struct auth *auth,
                                       struct auth_cursor cursor,
                                       uint64_t mono_ns, struct buf *out);

/* Merges a list that was requested at `asked_ns`. If head->revision is not this member's,
 * the list has only renewed known tokens. ERR_MALFORMED. Loop thread only. */
int auth_merge_tokens(struct auth *auth, struct bytes list, uint64_t asked_ns,
                      struct auth_list_head *head);

/* Call it once this member has caught up since its startup. */
void auth_accept_copies(struct auth *auth);

/* Returns a number that changes when this member discards all its tokens. It must then
 * read the other members' lists from the beginning. Loop thread only. */
uint64_t auth_token_table(const struct auth *auth);

/* ---- the file ---- */

struct auth_time {
    uint64_t mono_ns;
    uint64_t wall_ns;
};

/* Appends frames with all tokens that have changed after the cursor, and advances it.
 * Appends nothing if there are none. Any thread. */
void auth_save_tokens(struct auth *auth, struct auth_cursor *cursor,
                      struct auth_time now, struct buf *out);

/* Merges the leading frames of `file`, and returns the rest, which begins with the first
 * frame of a later auth revision. The time since a frame was saved counts as idle, and
 * a frame from the future is skipped. A damaged frame ends the file. Loop thread only. */
struct bytes auth_restore_tokens(struct auth *auth, struct bytes file,
                                 struct auth_time now);

#endif
