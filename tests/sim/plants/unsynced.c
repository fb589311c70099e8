/* Defines the plants in applying entries before their sync. */
#include "consensus/raft/log.h"
#include "node/engine.h"
#include "plant.h"
#include "sim.h"

PLANT(flush_passes_wal, "flush-passes-wal",
      "the store is flushed past the synced end of the WAL",
      "although its store had reached|has lost entries that the store",
      FOCUS_BAD_DISKS | FOCUS_WAL_VOLUME);
PLANT(change_before_sync, "change-before-sync",
      "a configuration change is applied before its sync",
      "entry->index <= synced");

SIM_WRAP(int, engine_await_wal, struct engine *engine, struct errmsg *msg)
{
    return flush_passes_wal.on ? 0 : __real_engine_await_wal(engine, msg);
}

SIM_WRAP(void, rlog_accept_unstable, struct rlog *log)
{
    __real_rlog_accept_unstable(log);
    if (change_before_sync.on)
        log->conf_index = 0;
}
