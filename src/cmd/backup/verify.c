/* Implements "chorad backup verify". Each chain (a base and the log after it)
 * is restored into a temporary store and replayed up to the next base, whose
 * manifest must describe the result. If the run finds no problem, it uploads
 * markers for the verified chains, which retention and the leader's metrics
 * read. If the newest chain fails, it uploads a marker that makes the leader
 * take a new base.
 *
 * Pruning may run at the same time, so the history is listed again after a
 * chain fails, and before the markers for verified chains are uploaded. If a
 * failed chain was pruned, the verification restarts. If a chain that passed
 * was pruned, or is about to expire, it gets no marker. */
#include "cmd/backup.h"
#include "verify_report.h"

#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/units.h"

#include <stdlib.h>

#define ATTEMPTS_MAX 3

struct verify_options {
    bool progress;
    struct backup_options backup;
    bool newest;
    bool dry_run;
    const char *write_out;
};

struct verification {
    const struct verify_options *options;
    struct backup_location location;
    struct verify_report report;
    bool must_restart; /* `location` has a new listing to verify */
    struct buf
        markers; /* of struct backup_object, for the chains that passed */
};

/* Returns the next chain if this chain's log reaches its base, or else NULL. */
static const struct backup_chain *successor_of(const struct backup_history *h,
                                               const struct backup_chain *chain)
{
    return chain + 1 < h->chains + h->chain_count &&
                   chain[1].base.first <= chain->end.index
               ? chain + 1
               : NULL;
}

static int replay_chain(struct verification *v,
                        const struct backup_chain *chain,
                        struct replay_status *status, struct errmsg *msg)
{
    const struct backup_chain *next = successor_of(v->location.history, chain);
    struct replay_config config;
    struct replay *replay;
    char *dir;
    int err = tool_make_temp_dir("verify", &dir, msg);

    if (err < 0)
        return err;
    config = location_replay_config(&v->location, dir);
    config.check_hashes = true;
    err = replay_open(&config, chain, &replay, msg);
    if (err == 0)
        err = next != NULL
                  ? replay_to_base(replay, next, msg)
                  : replay_run(replay, (struct backup_target){BACKUP_TO_LATEST},
                               msg);
    *status = replay_status(replay);
    replay_close(replay);
    progress_meter_end(&v->location.meter);
    (void)file_remove_tree(dir, NULL);
    free(dir);
    return err;
}

/* ERR_CORRUPT if the chain ends where an object was lost, or at any gap that no
 * newer base follows. */
static int check_chain_end(const struct backup_history *h,
                           const struct backup_chain *chain, struct errmsg *msg)
{
    const struct backup_range *range = backup_range_of(h, chain);

    if (successor_of(h, chain) != NULL || range->gap == BACKUP_GAP_NONE)
        return 0;
    /* A gap that the leader has recorded remains until retention removes it, so
     * it is only a warning once a newer base exists. */
    if (range->gap == BACKUP_GAP_MISSING ||
        range == &h->ranges[h->range_count - 1])
        return backup_describe_gap(range, msg);
    if (range->gap == BACKUP_GAP_RECORDED) {
        (void)backup_describe_gap(range, msg);
        (void)fprintf(stderr, "Warning: %s\n", msg->text);
    }
    return 0;
}

/* ---- markers ---- */

static void add_verified_marker(struct verification *v,
                                const struct backup_chain *chain,
                                struct backup_mark reached)
{
    const struct backup_object marker = {.kind = BACKUP_VERIFIED,
                                         .history = chain->base.history,
                                         .first = chain->base.first,
                                         .last = reached.index,
                                         .revision = reached.revision,
                                         .time_ms =
                                             clock_wall_ns() / NS_PER_MS};

    buf_append(&v->markers, &marker, sizeof(marker));
}

/* Writes the newest marker first. Retention keeps the newest verified chain,
 * and would otherwise keep an older one in the meantime. */
static int write_verified_markers(const struct verification *v,
                                  const struct backup_relisting *now,
                                  struct errmsg *msg)
{
    const struct backup_object *markers = (const void *)v->markers.data;

    for (size_t i = v->markers.len / sizeof(*markers); i > 0; i--) {
        const struct backup_envelope marker = {.object = markers[i - 1]};
        int err;

        if (marker.object.first < now->intact_from ||
            backup_chain_is_expiring(now->history, marker.object.first,
                                     clock_wall_ns() / NS_PER_MS))
            continue;
        err = backup_put(v->location.store, &marker, msg);
        if (err < 0 && err != ERR_EXISTS)
            return err_wrap(msg, err,
                            "failed to record the verification (--dry-run "
                            "verifies without write access)");
    }
    return 0;
}

static int record_verification(struct verification *v, struct errmsg *msg)
{
    struct backup_relisting now;
    int err = location_relist(&v->location, &now, msg);

    if (err == 0) {
        err = write_verified_markers(v, &now, msg);
    } else if (err == ERR_CORRUPT) {
        verify_report_problem(&v->report, msg->text);
        err = 0;
    }
    backup_catalog_close(&now.catalog);
    return err;
}

static void ask_for_base(const struct verification *v,
                         const struct backup_chain *chain)
{
    struct errmsg msg;

    if (!v->options->dry_run &&
        backup_mark_needs_base(v->location.store, &chain->base,
                               chain->end.index, true, &msg) < 0)
        (void)fprintf(stderr,
                      "Warning: cannot ask the leader for a new base: %s\n",
                      msg.text);
}

/* ---- the history ---- */

/* Lists the history again after a chain has failed. Returns 0 if pruning can
 * explain the failure; v->location then has the new listing, and `chain`
 * dangles. Otherwise returns the error to report. */
static int recheck_failure(struct verification *v,
                           const struct backup_chain *chain, int failure,
                           struct errmsg *msg)
{
    struct backup_relisting now;
    struct errmsg cause;
    int err = location_relist(&v->location, &now, &cause);

    if (err == 0 && chain->base.first < now.intact_from) {
        backup_catalog_close(&v->location.catalog);
        v->location.catalog = now.catalog;
        v->location.history = now.history;
        v->must_restart = true;
        return 0;
    }
    backup_catalog_close(&now.catalog);
    if (err == ERR_CORRUPT && failure == ERR_NOTFOUND)
        return err_set(msg, err, "%s", cause.text);
    if (err < 0)
        (void)fprintf(stderr, "Warning: %s\n", cause.text);
    return failure;
}

static int verify_chain(struct verification *v,
                        const struct backup_chain *chain, struct errmsg *msg)
{
    const struct backup_history *h = v->location.history;
    struct replay_status status = {0};
    int err = replay_chain(v, chain, &status, msg);

    if (err == 0)
        err = check_chain_end(h, chain, msg);
    if (err == 0) {
        verify_report_chain(&v->report, chain, &status);
        add_verified_marker(v, chain, status.at);
        return 0;
    }
    if (err != ERR_CORRUPT && err != ERR_MALFORMED && err != ERR_TOOBIG &&
        err != ERR_NOTFOUND)
        return err;
    err = recheck_failure(v, chain, err, msg);
    /* ERR_NOTFOUND may refer to a local file, so it does not count as a problem
     * of the backup. */
    if (err == 0 || err == ERR_NOTFOUND)
        return err;
    verify_report_problem(&v->report, msg->text);
    if (chain == &h->chains[h->chain_count - 1])
        ask_for_base(v, chain);
    return 0;
}

/* Returns whether pruning explains a listed manifest without a base. Pruning
 * deletes the manifest before its base, so the manifest must be gone by now. */
static bool is_pruned(const struct verification *v,
                      const struct backup_object *base)
{
    const struct backup_history *h = v->location.history;
    struct backup_envelope manifest;
    struct errmsg msg;

    return base->first < backup_newest_chain(h)->base.first &&
           backup_get_manifest(v->location.store, base, &manifest, &msg) ==
               ERR_NOTFOUND;
}

static void find_lost_bases(struct verification *v)
{
    const struct backup_history *h = v->location.history;

    for (size_t i = h->object_count; i-- > 0;) {
        char *text;

        if (backup_has_base(h, i) && v->options->newest)
            return;
        if (h->objects[i].kind != BACKUP_MANIFEST || backup_has_base(h, i) ||
            is_pruned(v, &h->objects[i]))
            continue;
        text = mem_printf("the base of %s is missing",
                          backup_name_of(&h->objects[i]).text);
        verify_report_problem(&v->report, text);
        free(text);
    }
}

static int verify_listed(struct verification *v, struct errmsg *msg)
{
    const struct backup_history *h = v->location.history;
    int err = backup_check_restorable(h, msg);

    if (err < 0)
        return err;
    find_lost_bases(v);
    for (size_t i = v->options->newest ? h->chain_count - 1 : 0;
         err == 0 && !v->must_restart && i < h->chain_count; i++)
        err = verify_chain(v, &h->chains[i], msg);
    return err;
}

/* Retention removes the oldest chains, which are verified first, so a restart repeats
 * little work. */
static int verify_history(struct verification *v, struct errmsg *msg)
{
    int err = verify_listed(v, msg);

    for (int attempts = 1; v->must_restart; attempts++) {
        if (attempts == ATTEMPTS_MAX)
            return err_set(msg, ERR_AGAIN,
                           "objects were pruned during each of %d attempts; "
                           "try again later, verify with --newest, or increase "
                           "--backup-retention",
                           attempts);
        (void)fputs("Objects were pruned during the verification; starting "
                    "again.\n",
                    stderr);
        verify_report_reset(&v->report);
        v->markers.len = 0;
        v->must_restart = false;
        err = verify_listed(v, msg);
    }
    if (err < 0 || json_object_array_length(v->report.problems) > 0 ||
        v->options->dry_run)
        return err;
    return record_verification(v, msg);
}

static int backup_verify_run(const struct invocation *call)
{
    const struct verify_options *options = call->options;
    struct verification v = {.options = options,
                             .report.as_json =
                                 strcmp(options->write_out, "json") == 0};
    struct errmsg msg = {""};
    int status;
    int err;

    if (!print_knows_report(options->write_out))
        return EXIT_BAD_USAGE;
    verify_report_reset(&v.report);
    err = location_open(&v.location, &options->backup, options->progress, &msg);
    if (err == 0)
        err = location_choose_history(&v.location, &msg);
    if (err == 0)
        err = verify_history(&v, &msg);
    status = err == 0 ? verify_report_print(&v.report, v.location.history->id)
                      : tool_fail(&msg);
    verify_report_close(&v.report);
    buf_close(&v.markers);
    location_close(&v.location);
    return status;
}

static const struct flag backup_verify_flags[] = {
    PROGRESS_FLAG(verify_options, progress),
    BACKUP_LOCATION_FLAGS(verify_options, backup),
    BACKUP_IDENTITY_FLAG(verify_options, backup),
    BACKUP_HISTORY_FLAG(verify_options, backup),
    {"newest", FLAG_IN(verify_options, newest), NULL, NULL,
     "Verify only the newest base and the log after it."},
    {"dry-run", FLAG_IN(verify_options, dry_run), NULL, NULL,
     "Change nothing in the backup location."},
    REPORT_FORMAT_FLAG(verify_options, write_out),
    FLAGS_END,
};

static const char backup_verify_help[] =
    "Restores each base in $TMPDIR, which needs twice the database's size,\n"
    "replays the log after it and records the success in the location. Exit\n"
    "status: 0 no problems, 1 the check could not run, 3 problems found.";

const struct command backup_verify_command = {
    .name = "backup verify",
    .args = "",
    .brief =
        "replay a continuous backup and compare it with the cluster's hashes",
    .help = backup_verify_help,
    .flags = backup_verify_flags,
    .options_size = sizeof(struct verify_options),
    .run = backup_verify_run,
};
