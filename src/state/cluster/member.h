/* Declares the functions for single members and their JSON. */
#ifndef CHORAD_CLUSTER_MEMBER_H
#define CHORAD_CLUSTER_MEMBER_H

#include "chorad/cluster.h"

/* The field that cluster_learner_json adds. */
#define CONTEXT_MAX_LEARNERS "choradMaxLearners"

/* The most members that are accepted in a list from a peer or a file. */
#define MEMBERS_MAX 4096

char **strings_copy(char *const *list);
void strings_free(char **list);

/* Closes a member of the list and removes it. */
void member_list_drop(struct cluster_list *list, struct cluster_member *member);

/* Append the two JSON objects that describe a member: name and clientURLs, without
 * empty fields; and peerURLs and isLearner. */
void json_append_attributes(struct buf *out,
                            const struct cluster_member *member);
void json_append_raft_attributes(struct buf *out,
                                 const struct cluster_member *member);

/* Closes the member and returns an error if `err` is one, or if the id is missing.
 * Otherwise sets omitted fields to empty values, so that other code need not check for
 * NULL. */
int member_complete(struct cluster_member *member, int err);
/* Initializes `member` from JSON. ERR_INVALID: the JSON is invalid or has no id. */
int member_from_json(struct bytes json, struct cluster_member *member);

#endif
