/* Declares the functions for single members and their JSON. */
#ifndef CHORAD_CLUSTER_MEMBER_H
#define CHORAD_CLUSTER_MEMBER_H

#include "chorad/cluster.h"

char **strings_copy(char *const *list);
void strings_free(char **list);

/* Append the two JSON objects that describe a member: name and clientURLs, without
 * empty fields; and peerURLs and isLearner. */
void json_append_attributes(struct buf *out,
                            const struct cluster_member *member);
void json_append_raft_attributes(struct buf *out,
                                 const struct cluster_member *member);

/* Initializes `member` from JSON. ERR_INVALID: the JSON is invalid or has no id. */
int member_from_json(struct bytes json, struct cluster_member *member);

#endif
