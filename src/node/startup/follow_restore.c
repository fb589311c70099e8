/* Takes part in a restore that was made on another member (node/other_clusters.h). */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/data_dir.h"

#include <sys/param.h>

/* Opening a WAL can write to it, so its modification time counts only if it has new entries.
 * fdatasync need not store that time, but those entries were written after the previous startup. */
static struct identity_idle boot_idle(const struct boot *boot)
{
    uint64_t index = wal_contents_last(&boot->log);
    uint64_t now_ms = clock_wall_ns() / NS_PER_MS;
    struct identity_idle idle = {boot->wal_modified_ms, index,
                                 wal_contents_term(&boot->log, index)};
    const struct identity_idle *saved = &boot->identity.idle;

    if (!boot_has_data(boot) || boot_log_is_empty(boot))
        idle.since_ms =
            startup_is(&boot->facts, WAL_DAMAGED) ? boot->wal_modified_ms : 0;
    else if (saved->index == idle.index && saved->term == idle.term)
        idle.since_ms = saved->since_ms;
    else if (boot->identity.startup_ms <= now_ms)
        idle.since_ms = MAX(idle.since_ms, boot->identity.startup_ms);
    return idle;
}

int boot_note_idle(const struct boot *boot, struct errmsg *msg)
{
    const struct startup *startup = boot->startup;
    struct identity_idle idle = boot_idle(boot);

    startup->other_clusters->idle_since_ms = idle.since_ms;
    if (!startup->config->follows_restores)
        return 0;
    /* The clock may be wrong now rather than then, so the time is kept. */
    if (idle.since_ms > clock_wall_ns() / NS_PER_MS)
        log_warn(
            "the WAL is from the future, so this member follows no restore "
            "until it has had a leader",
            LOG_U64("modified-unix-ms", idle.since_ms),
            LOG_STR("remedy", "correct the clock if it is behind. Otherwise, "
                              "move this member's data away before a restore"));
    return standing_note_idle(startup->standing, idle, msg);
}

char *boot_describe_member(const struct boot *boot)
{
    uint64_t now_ms = clock_wall_ns() / NS_PER_MS;
    struct member_view view = {
        .idle_ms = compare_age_ms(boot_idle(boot).since_ms, now_ms),
        .pending_id = boot->saved.self,
        .has_empty_log = !boot_has_data(boot),
        .follows_restores = true,
    };

    if (boot_has_data(boot) || boot_is_interrupted_join(boot)) {
        view.identity = boot->identity;
        view.term = boot->log.hard_state.term;
        view.member_id = boot->log.metadata.node_id;
        view.cluster_id = boot->log.metadata.cluster_id;
    }
    return member_view_format(&view, boot->startup->config->peer_urls);
}

/* A founder's first entries would match the restored member's, so the leader would never send
 * its data. The identity of a joiner that has received nothing yet may already be accepted. */
bool boot_is_interrupted_join(const struct boot *boot)
{
    return boot->startup->config->follows_restores &&
           startup_is(&boot->facts, WAL_NONE) &&
           engine_has_wal(boot->startup->engine) && boot->identity.n > 0 &&
           boot->identity.origin != 1;
}

/* rejoin.pending keeps the emptied member from founding a cluster if the restored one is
 * unreachable after the restart. It has the id that the restored cluster lists, unlike that of a
 * rejoin, which shows that the member has not used this id yet. */
int boot_yield_to_restore(const struct boot *boot, struct errmsg *msg)
{
    const struct node_config *config = boot->startup->config;
    const struct data_old_move move = {.data_dir = config->data_dir,
                                       .wal_dir = config->wal_dir,
                                       .mover = DATA_MOVER_SERVER};
    struct data_old_name name;
    int err = data_old_move_aside(&move, &name, msg);

    if (err < 0)
        return err;
    log_warn(
        "moved the data from before the restore aside",
        LOG_STR("path", data_path(config->data_dir, name.text).text),
        LOG_STR("remedy", "delete it once you have checked the restored data"));
    boot->start->self =
        report_listed_at(&boot->report.members, config->peer_urls)->id;
    return rejoin_write_pending(config, boot->start, msg);
}
