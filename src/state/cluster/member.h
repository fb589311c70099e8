/* Declares the functions for single members and their JSON. */
#ifndef CHORAD_CLUSTER_MEMBER_H
#define CHORAD_CLUSTER_MEMBER_H

#include "chorad/cluster.h"

char **strings_copy(char *const *list);
void strings_free(char **list);

/* {"name":...,"clientURLs":[...]}, without what is empty; and with peerURLs
 * and isLearner: the two halves of a member. */
void json_append_attributes(struct buf *out,
                            const struct cluster_member *member);
void json_append_raft_attributes(struct buf *out,
                                 const struct cluster_member *member);

/* A whole member into fresh memory. ERR_INVALID: not such JSON, or no id. */
int member_from_json(struct bytes json, struct cluster_member *member);

#endif
