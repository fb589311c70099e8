/* Opens the engine's WAL, and writes the records that do not come from Raft. */
#include "internal.h"

int engine_open_wal(struct engine *engine, const char *dir,
                    const struct wal_options *options,
                    struct wal_contents *contents, struct errmsg *msg)
{
    return wal_open(&engine->wal, dir, options, contents, msg);
}

int engine_create_wal(struct engine *engine, const char *dir,
                      const struct wal_options *options,
                      const struct wal_metadata *metadata, struct errmsg *msg)
{
    return wal_create(&engine->wal, dir, options, metadata, msg);
}

void engine_abandon_wal(struct engine *engine)
{
    (void)wal_close(engine->wal, NULL);
    engine->wal = NULL;
}

int engine_write_wal(struct engine *engine, const struct wal_batch *batch,
                     struct errmsg *msg)
{
    int err = wal_append(engine->wal, batch, msg);

    return err == 0 ? wal_sync(engine->wal, msg) : err;
}

int engine_start_wal_writer(struct engine *engine, struct errmsg *msg)
{
    return wal_writer_start(&engine->writer, engine->wal, msg);
}

void engine_submit_wal_job(struct engine *engine, struct wal_job *job)
{
    wal_writer_submit(engine->writer, job);
}

bool engine_has_wal(const struct engine *engine)
{
    return engine->wal != NULL;
}

struct wal *engine_wal(const struct engine *engine)
{
    return engine->wal;
}
