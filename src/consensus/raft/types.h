/* Declares lists of messages and entries that own their elements. */
#ifndef RAFT_TYPES_H
#define RAFT_TYPES_H

#include "chorad/raft.h"

/* Zeroed memory is an empty list. */
struct messages {
    struct raft_message *items;
    size_t count;
    size_t cap;
};

/* Appends the message and takes over its references. */
void messages_push(struct messages *list, const struct raft_message *message);
/* Closes the messages, keeps the memory of the list. */
void messages_clear(struct messages *list);
void messages_close(struct messages *list);

/* Returns true for response types, whose sender must be in the configuration. */
bool message_is_response(enum raft_message_type type);
/* Both of these include pre-votes. */
bool message_is_vote_request(enum raft_message_type type);
bool message_is_vote_response(enum raft_message_type type);

/* Returns a malloc'ed copy with a new reference on each entry; NULL if `count` is
 * 0. */
struct raft_entry *entries_copy(const struct raft_entry *entries, size_t count);

#endif
