/* Declares the transport callbacks that track and report a repair's progress. */
#ifndef CHORAD_NODE_REPAIR_PROGRESS_H
#define CHORAD_NODE_REPAIR_PROGRESS_H

#include "node/repair.h"

const char *repair_progress_begin(void *arg,
                                  const struct raft_message *message);
void repair_progress_update(void *arg, uint64_t bytes);
/* GET /chorad/status */
void repair_progress_serve(void *arg, struct peers_request *request,
                           const struct peers_query *query);

#endif
