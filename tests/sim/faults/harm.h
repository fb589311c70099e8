/* Damages the data of members, and makes the mistakes of an operator. Any number of these
 * may hit one member, but a majority always keeps sound data, so no write may be lost.
 * disaster.c covers the loss of a majority. */
#ifndef SIM_HARM_H
#define SIM_HARM_H

#include "system/member.h"

enum harm_kind {
    HARM_FLIP_STORE,
    HARM_FLIP_WAL,
    HARM_ZERO_WAL,
    HARM_CUT_WAL,
    HARM_DROP_CACHE, /* the WAL loses its tail, and the store its header */
    HARM_EMPTY,
    HARM_UNMOUNT,
    HARM_ROLL_BACK,
    HARM_SWAP,
    HARM_CLONE,
    HARM_KINDS,
};

/* The exceptions to rule 8 of startup: an operator empties a member despite --auto-rejoin. */
enum dead_end {
    DEAD_END_FIRST_HISTORY,
    DEAD_END_UNPUBLISHED,
    DEAD_END_CANCELED_RECOVERY,
    DEAD_ENDS,
};

/* Draws the kinds of this run. Returns false if it has none. */
bool harm_choose(void);
bool harm_is_chosen(enum harm_kind kind);
/* Returns whether this run damages only stores. */
bool harm_is_repairable(void);
/* Returns whether the other members would have a sound majority after its removal. */
bool harm_allows_removal(const struct member *m);
/* Notes that the member may be unable to continue under its id. */
void harm_mark(struct member *m, const char *how);
/* A removed member is added under a new id, which has not been published yet. */
void harm_add_again(struct member *m);
/* Inflicts one, if the cluster can bear it now. */
void harm_strike(void);
/* A rejoin has moved this member's data to lost/. The operator may move it back. */
void harm_data_was_moved_aside(unsigned slot);
void harm_note_dead_end(const struct member *m, enum dead_end kind);
/* Returns those that this run has met, one bit for each kind. */
unsigned harm_dead_ends(void);
const char *harm_dead_end_text(enum dead_end kind);

#endif
