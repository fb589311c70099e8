/* Encodes and decodes, by hand, the raftpb messages of the WAL and the peer
 * transport: entries, hard state, configuration and snapshot metadata.
 *
 * The encoding is that of etcd 3.7: proto2 fields in field number order. Fields that
 * etcd always sets (term, index, vote, commit, auto_leave) are written even if 0. An
 * entry omits its type if 0, its data if absent, and its term and index if it is a
 * proposal. The decoder accepts the output of etcd 3.4 to 3.7: any field order,
 * explicit zeros, and packed or unpacked ids. It skips unknown fields.
 *
 *   Entry            type 1, term 2, index 3, data 4
 *   HardState        term 1, vote 2, commit 3
 *   ConfState        voters 1, learners 2, voters_outgoing 3,
 *                    learners_next 4, auto_leave 5
 *   SnapshotMetadata conf_state 1, index 2, term 3
 *   Snapshot         data 1, metadata 2
 *   Message          type 1, to 2, from 3, term 4, logTerm 5, index 6,
 *                    entries 7, commit 8, snapshot 9, reject 10,
 *                    rejectHint 11, context 12
 *
 * ConfChange and ConfChangeV2 are in raft.h. All functions are pure. The
 * *_put functions write exactly *_size bytes at `p`, which the caller must
 * have allocated, and return the end. The *_get functions return 0 or
 * ERR_CORRUPT and leave nothing allocated on error. */
#ifndef CHORAD_RAFTPB_H
#define CHORAD_RAFTPB_H

#include "chorad/base/mem.h"
#include "chorad/raft.h"
#include <stdint.h>

/* Maximum size of an Entry without the content of `data`, which is encoded last. */
#define RAFTPB_ENTRY_HEAD_MAX 40

size_t raftpb_entry_size(const struct raft_entry *entry);
/* Writes everything before the content of `data`: at most RAFTPB_ENTRY_HEAD_MAX
 * bytes. */
uint8_t *raftpb_entry_put_head(uint8_t *p, const struct raft_entry *entry);
uint8_t *raftpb_entry_put(uint8_t *p, const struct raft_entry *entry);
/* Decodes an Entry without copying: `entry->data` points into `in`. If it has a
 * payload, the entry takes a reference on `owner`. With a NULL `owner`, the caller
 * must keep `in` alive or copy the payload. */
int raftpb_entry_get(struct raft_entry *entry, struct bytes in,
                     struct shared *owner);

#define RAFTPB_HARD_STATE_MAX 33

uint8_t *raftpb_hard_state_put(uint8_t *p, const struct raft_hard_state *hs);
int raftpb_hard_state_get(struct raft_hard_state *hs, struct bytes in);

size_t raftpb_conf_state_size(const struct raft_conf_state *cs);
uint8_t *raftpb_conf_state_put(uint8_t *p, const struct raft_conf_state *cs);
/* Decodes a ConfState, with its ids sorted and deduplicated. The caller closes
 * `cs`. */
int raftpb_conf_state_get(struct raft_conf_state *cs, struct bytes in);

/* The size of a Snapshot, including its data, as sent in a Message. */
size_t raftpb_snapshot_size(const struct raft_snapshot *snapshot);
uint8_t *raftpb_snapshot_put(uint8_t *p, const struct raft_snapshot *snapshot);
/* Decodes a Snapshot and copies its data. The caller owns the reference. An empty
 * Snapshot, which older peers include in every message, decodes with index 0. */
int raftpb_snapshot_get(struct raft_snapshot **snapshot, struct bytes in);

/* ---- Message ------------------------------------------------------------- */

/* Maximum entries in a decoded message; more than any setting produces. Bounds the
 * memory that a hostile message can allocate. */
#define RAFTPB_ENTRIES_MAX (1U << 20)
/* Maximum sizes of the fields up to `index`, and of one entry's key, length and
 * head. */
#define RAFTPB_MESSAGE_HEAD_MAX 58
#define RAFTPB_MESSAGE_ENTRY_HEAD_MAX (RAFTPB_ENTRY_HEAD_MAX + 11)

size_t raftpb_message_size(const struct raft_message *message);
uint8_t *raftpb_message_put(uint8_t *p, const struct raft_message *message);
/* These encode a message in parts, so that payloads can be sent without copying: the
 * head, then each entry's head followed by its data, then the tail. */
uint8_t *raftpb_message_put_head(uint8_t *p,
                                 const struct raft_message *message);
uint8_t *raftpb_message_put_entry_head(uint8_t *p,
                                       const struct raft_entry *entry);
size_t raftpb_message_tail_size(const struct raft_message *message);
uint8_t *raftpb_message_put_tail(uint8_t *p,
                                 const struct raft_message *message);

/* Decodes a Message, which the caller closes. Context and snapshot are copied. The
 * entries point into `in` and have no owner; a caller that keeps them must set one.
 * Also returns ERR_UNSUPPORTED for an unknown message type, and ERR_TOOBIG. */
int raftpb_message_get(struct raft_message *message, struct bytes in);

#endif
