/* Opens the engine's WAL, and writes the records that do not come from Raft. The engine
 * owns the WAL, and engine_shut closes it.
 * Only the main loop calls these functions, unless they are marked otherwise. */
#ifndef CHORAD_NODE_ENGINE_WAL_ACCESS_H
#define CHORAD_NODE_ENGINE_WAL_ACCESS_H

#include "chorad/wal.h"

struct engine;

/* ---- at startup, before the WAL writer runs ---- */

/* Like wal_open and wal_create. The engine must not have a WAL. */
int engine_open_wal(struct engine *engine, const char *dir,
                    const struct wal_options *options,
                    struct wal_contents *contents, struct errmsg *msg);
int engine_create_wal(struct engine *engine, const char *dir,
                      const struct wal_options *options,
                      const struct wal_metadata *metadata, struct errmsg *msg);
/* Closes the WAL, if there is one, so that its files can be removed or moved aside. An
 * error is ignored. */
void engine_abandon_wal(struct engine *engine);
/* Appends the batch and syncs it. It blocks. */
int engine_write_wal(struct engine *engine, const struct wal_batch *batch,
                     struct errmsg *msg);
/* Starts the WAL writer thread. From then on, only that thread appends. */
int engine_start_wal_writer(struct engine *engine, struct errmsg *msg);

/* ---- while the WAL writer runs ---- */

/* Queues the job behind Raft's appends, as wal_writer_submit does. */
void engine_submit_wal_job(struct engine *engine, struct wal_job *job);

/* ---- at any time ---- */

bool engine_has_wal(const struct engine *engine);
/* Returns the WAL or NULL, for holding, releasing, purging and scrubbing its segments. A
 * background job may call it too, because the WAL outlives the jobs. */
struct wal *engine_wal(const struct engine *engine);

#endif
