/* Decides whether two members belong to the same history. Only the functions
 * that take a directory do I/O.
 *
 * Member and cluster ids are derived from flags, so a member that lost its data, or a
 * cluster that was founded again, has the same ids as before. Raft would count its
 * vote although it has forgotten what it acknowledged.
 *
 * Terms
 *   directory id   A random number, created with a member's WAL.
 *   origin         The revision at which a history began: 1 if the cluster was
 *                  founded empty, or the revision of the restored snapshot. 0
 *                  is unknown. Other restores store a number with the top bit
 *                  set: a hash of the restored state for a backup or a data
 *                  directory, and a random number for a managed cluster or with
 *                  `restored_ms`.
 *   history id     A name for the history, chosen by its first leader. A recovery
 *                  changes it. It plays no part in the comparison below.
 *
 * Algorithm
 *   Each member keeps a table from member ids to directory ids, its own included, and
 *   sends it with every peer request and stream. Two members conflict if their origins
 *   differ, or if their tables differ for any member. Members that conflict exchange
 *   no messages. Otherwise each adds the other's entries to its table. While a member
 *   has `restored_ms`, it also conflicts with one that has keys of an unknown origin.
 *
 *   A peer is new until its Raft log has an entry from a leader. A member without a leader
 *   defers an unknown new peer until it reaches a majority of the voters, whose tables may
 *   show that the peer was emptied. A minority could otherwise record the second directory,
 *   and split the voters into two halves that refuse each other.
 *
 * Invariants
 *   - An entry never changes. It is dropped only when its member is removed.
 *   - A member stores a peer's entry durably before it accepts that peer's messages.
 *   Two foundings that both elected a leader each had a majority. The majorities share
 *   a member id, with different directory ids, so the two never merge.
 *   - A member with data takes a history id only from a peer whose table lists it. A
 *     cluster that has removed the member may have been recovered without its data.
 *
 * The text form is a line of name=value fields with hexadecimal values. A name that is
 * a number is a member id. Unknown names are ignored.
 *
 *   origin=1 history=9f3c term=2 revision=3e8 unapplied=0 8e9e05c52164694d=77d0 ...
 *
 * The file <wal-dir>/identity has that line, preceded by version=1 and forced=0|1 and
 * followed by crc=<CRC-32C of the bytes before "crc="> and a newline. The fields
 * first=1, forced-history=1, maybe-copy=1, alone=1, lost=1, unchecked=1 and removed=1 are
 * present only while they are set, and so are restored-ms, parent, parent-index, backup-url,
 * backup-history and backup-encrypted=1. The file never has the field new=1, and only the file
 * has saves, restored-sum, startup-ms, idle-ms, idle-index and idle-term.
 *
 * The store's directory has a copy of the file, which ties the store to its history when
 * the WAL is on another volume, and replaces a missing or older file. A restore writes one
 * without entries there, which has the same origin as the WAL's file. */
#ifndef CHORAD_IDENTITY_H
#define CHORAD_IDENTITY_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"
#include "chorad/data_dir.h"

#include <stdbool.h>
#include <stdint.h>

#define IDENTITY_MEMBERS_MAX 64
#define IDENTITY_TEXT_MAX 4096
/* For `restored_ms`: a peer has newer data. Every other restore is later than this time. */
#define IDENTITY_RESTORE_ABANDONED 1

struct identity_entry {
    uint64_t member;
    uint64_t directory; /* 0: a founder that has not reported yet */
};

/* The time since which the WAL has ended with this entry. */
struct identity_idle {
    uint64_t since_ms; /* on the wall clock */
    uint64_t index;
    uint64_t term;
};

struct identity {
    uint64_t origin;
    /* continuity_sum_store of the restored store, or 0. Releases up to 0.4.0 drop it. */
    uint64_t restored_sum;
    /* The wall-clock time of a restore whose cluster the other members have yet to join, or 0. */
    uint64_t restored_ms;
    /* As of the last startup. A member follows only a later restore (node/other_clusters.h). */
    struct identity_idle idle;
    uint64_t startup_ms;   /* the wall-clock time of that startup, or 0 */
    uint64_t history;      /* 0: none has been chosen or learned yet */
    uint64_t history_term; /* in which it was chosen; the highest term wins */
    bool first; /* it is known that no recovery has preceded this history */
    bool forced_history; /* --force-new-cluster began this history */
    /* The history that this one has replaced, and its last entry then (chorad/backup.h). */
    uint64_t parent;
    uint64_t parent_index;
    /* A checksum of the URL at which this member has seen a backup, and its history. */
    uint64_t backup_url;
    uint64_t backup_history;
    bool backup_encrypted;
    /* These two only show the operator which side has data. */
    uint64_t revision;
    uint64_t unapplied; /* entries in the Raft log that may be committed */
    bool forced; /* --force-new-cluster is still set, and must be ignored */
    /* With that flag set, the member has been alone, and has not been reached at its
     * registered peer URL since. That URL may be stale. */
    bool was_alone;
    /* A startup has ignored that flag, and the member has not been reached there since. */
    bool maybe_copy;
    bool wal_lost; /* the WAL lacks something that this member acknowledged */
    /* No store showed how far the WAL must reach, and no leader has completed it since. */
    bool wal_unchecked;
    bool is_new;    /* the Raft log has no entry from a leader */
    bool removed;   /* this member has been removed from this history */
    uint64_t saves; /* orders two files with the same directory id */
    size_t n;       /* the first entry is the owner's */
    struct identity_entry entries[IDENTITY_MEMBERS_MAX];
};

/* The member's directory id, or 0. */
uint64_t identity_directory(const struct identity *identity, uint64_t member);

/* Adds an entry, or fills in one whose directory is 0. Returns whether the table
 * changed; it does not if it is full. */
bool identity_add(struct identity *identity, struct identity_entry entry);
void identity_remove(struct identity *identity, uint64_t member);

/* The first founder that has not reported yet, or 0. */
uint64_t identity_awaited(const struct identity *identity);
/* Removes the entries of founders that have not reported yet. */
void identity_stop_waiting(struct identity *identity);

enum identity_verdict {
    IDENTITY_SAME,
    IDENTITY_OTHER_DIRECTORY,
    IDENTITY_OTHER_ORIGIN,
};

/* With IDENTITY_OTHER_DIRECTORY, *member is the first member they disagree on. */
enum identity_verdict identity_compare(const struct identity *own,
                                       const struct identity *peer,
                                       uint64_t *member);

/* Whether both tables have a directory id for `member`, and these differ. */
bool identity_differs_for(const struct identity *a, const struct identity *b,
                          uint64_t member);

/* Whether the two do not conflict, and share a history id or a directory id. */
bool identity_is_related(const struct identity *a, const struct identity *b);

/* Whether a peer that `own` lists as removed must record that for good. --force-new-cluster
 * removes members without their majority, which may be intact and continue later. */
bool identity_proves_removal(const struct identity *own,
                             const struct identity *peer);

/* Copies the origin and the history of a peer that does not conflict. Returns
 * whether `own` changed. */
bool identity_adopt_history(struct identity *own, const struct identity *peer);

/* Appends the text form, without a terminating NUL. */
void identity_format(const struct identity *identity, struct buf *out);
/* ERR_MALFORMED, or ERR_TOOBIG for too many members. */
int identity_parse(struct bytes text, struct identity *out);

/* The same for the file. ERR_CORRUPT; ERR_UNSUPPORTED for a newer version. */
void identity_format_file(const struct identity *identity, struct buf *out);
int identity_parse_file(struct bytes text, struct identity *out);

/* Replaces the identity file in `dir`, durably. */
int identity_write_file(const char *dir, const struct identity *identity,
                        struct errmsg *msg);

/* Reads the identity file of `member`, or of any member if that is 0.
 * ERR_NOTFOUND: there is none. ERR_CORRUPT: it is
 * damaged or belongs to another member. *out is zeroed after any error. */
int identity_read_file(const char *wal_dir, uint64_t member,
                       struct identity *out, struct errmsg *msg);

/* Sets *dir to the directory with the current identity file of `member`, whose WAL is in
 * `wal_dir`. That is `wal_dir`, unless its file is missing or older than one in the data
 * directory, or `member` is 0. ERR_IO. ERR_INVALID if the file is missing and the store is
 * another member's. */
int identity_locate(const char *data_dir, const char *wal_dir, uint64_t member,
                    struct data_path *dir, struct errmsg *msg);

#endif
