/* Tracks what each data directory has promised to other members: its term, its vote and
 * its acknowledged entries. A member must know them after any restart.
 *
 * Some losses leave no trace on the disk, such as a directory that was rolled back. After
 * one, Raft cannot be safe if a forgotten promise matters. Only then does the run end as
 * an unavoidable loss. Two faults are no such losses:
 *
 * - A store that does not open. Its member knows that it cannot check its WAL.
 * - A clone, unless it stands in for an absent original (faults/clone.h). */
#ifndef SIM_PROMISES_H
#define SIM_PROMISES_H

#include "sim.h"

struct raft_message;
struct store;

/* The WAL in this slot suffers a loss that its member cannot be expected to notice. The
 * next startup on it may know less than was promised. */
void promises_may_forget(unsigned slot);
/* An earlier store is put back. It opens, so the member no longer knows that its WAL was
 * beside one that did not. */
void promises_store_replaced(unsigned slot);
/* A process has opened the store in this slot. NULL: it is too damaged to open. */
void promises_store_opened(unsigned slot, struct store *store);
/* A clone of this directory has sent the message in place of its absent original, and a
 * peer has accepted it. Neither process knows what the other has promised. */
void promises_clone_sent(uint64_t directory, const struct raft_message *m);
/* Returns the id of the directory that an open life runs on. */
uint64_t promises_directory(const struct life *life);
bool promises_were_forgotten(const struct life *life);

/* Check a life when it opens, before it sends a message, and after each turn. */
void promises_booted(const struct life *life);
void promises_sent(const struct life *life, const struct raft_message *m);
void promises_step(const struct life *life);
/* The life has served a client, or would. */
void promises_served(const struct life *life);
/* A leader has counted its own log up to `index`. */
void promises_logged(const struct life *life, uint64_t term, uint64_t index);

/* This member leads in a term that has had a leader. Ends the run without a fault if a
 * directory has voted for both, and could not know that. */
void promises_excuse_second_leader(uint64_t term, uint64_t id);
/* The life leads without the committed entry of this term and index. Ends the run without
 * a fault if a directory acknowledged that entry, forgot it, and voted for the life. */
void promises_excuse_lost_entry(const struct life *life, uint64_t term,
                                uint64_t index);

#endif
