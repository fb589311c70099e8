/* Declarations shared by the files of the rejoin module. */
#ifndef CHORAD_NODE_REJOIN_INTERNAL_H
#define CHORAD_NODE_REJOIN_INTERNAL_H

#include "chorad/base/units.h"
#include "node/rejoin.h"

/* Both paths end with the cluster id in hexadecimal. The request's body is the joiner
 * as a member's JSON, and so is the response to REJOIN_CONFIRM. */
#define REJOIN_REQUEST "/chorad/rejoin/request/"
#define REJOIN_CONFIRM "/chorad/rejoin/confirm/"

/* Statuses of REJOIN_REQUEST. The first two have a line with the leader's identity,
 * followed by the member list; the others have a reason. */
enum {
    REJOIN_FINISHED = 200,
    REJOIN_LEARNER = 202,
    REJOIN_REMOVED = 410,
    REJOIN_OTHER_CLUSTER = 412,
    REJOIN_NOT_LEADER = 421, /* the body may be the leader's member record */
    REJOIN_WAIT = 503,
};

#define REJOIN_LOG_EVERY_NS (10 * NS_PER_S)
#define REJOIN_BODY_MAX ((size_t)64 << 10)

/* ---- serve.c ---- */

void rejoin_respond(struct peers_request *request, unsigned status,
                    const char *text);
/* `prefix` and the cluster id; malloc'ed. */
char *rejoin_path(const struct rejoin *rejoin, const char *prefix);
/* ERR_INVALID unless the JSON has peer URLs. The caller closes `member` in any case. */
int rejoin_read_member(struct bytes json, struct cluster_member *member);

/* ---- leader.c ---- */

void rejoin_lead(struct rejoin *rejoin, struct peers_request *request,
                 struct bytes body);

#endif
