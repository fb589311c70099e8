/* Formats the output of "chorad undo". */
#include "print.h"

#include "chorad/base/json_writer.h"
#include "chorad/base/quote.h"
#include "later.h"

#include <inttypes.h>
#include <stdio.h>

static const struct {
    const char *name;    /* in JSON */
    const char *label;   /* before a key */
    const char *planned; /* after a count, in a preview */
    const char *applied;
} actions[UNDO_ACTION_COUNT] = {
    [UNDO_UNCHANGED] = {"unchanged", "", "unchanged", "unchanged"},
    [UNDO_RESTORE] = {"restore", "restore", "to restore", "restored"},
    [UNDO_REVERT] = {"revert", "revert", "to revert", "reverted"},
    [UNDO_DELETE] = {"delete", "delete", "to delete", "deleted"},
    [UNDO_CREATED_SINCE] = {"created_since", "keep (created since)",
                            "created since", "created since"},
    [UNDO_CHANGED_SINCE] = {"changed_since", "skip (changed since)",
                            "changed since", "changed since"},
    [UNDO_UNCHECKED] = {"not_checked", "skip (not checked)", "not checked",
                        "not checked"},
    [UNDO_LEASE_GONE] = {"lease_gone", "skip (lease gone)",
                         "without their lease", "without their lease"},
    [UNDO_TOO_LARGE] = {"too_large", "skip (too large)", "too large",
                        "too large"},
};

static void write_and_close(struct buf *out)
{
    (void)fwrite(out->data, 1, out->len, stdout);
    buf_close(out);
}

void undo_print_begin(const struct undo_printer *printer)
{
    const struct undo_run *run = printer->run;
    struct buf out = {0};

    if (printer->json) {
        struct json_writer w = {.out = &out};

        json_begin_object(&w, NULL);
        json_write_key(&w, "prefix", "prefix64", run->cluster->prefix);
        json_write_i64(&w, "to_revision", run->target_revision);
        json_write_i64(&w, "until_revision", run->until_revision);
        json_write_i64(&w, "start_revision", printer->start_revision);
        json_write_string(&w, "source",
                          printer->from_backup ? "backup" : "history");
        if (printer->foreign_history != 0)
            json_write_hex(&w, "history", printer->foreign_history, 16);
        json_write_bool(&w, "applied", run->apply);
        json_begin_array(&w, "keys");
    } else {
        buf_printf(&out, "Comparing prefix ");
        quote_bytes(&out, run->cluster->prefix);
        buf_printf(&out,
                   " at revision %" PRId64
                   " (from the %s) with the current revision %" PRId64 ".\n",
                   run->target_revision,
                   printer->from_backup ? "backup" : "store",
                   printer->start_revision);
    }
    write_and_close(&out);
    /* The output is flushed now, because reversing a killed run requires the
     * start revision. */
    (void)fflush(stdout);
}

void undo_print_key(void *arg, enum undo_action action, struct bytes key,
                    int64_t lease)
{
    struct undo_printer *printer = arg;
    struct buf out = {0};

    if (printer->json) {
        struct json_writer w = {.out = &out};

        buf_printf(&out, "%s\n", printer->printed_keys > 0 ? "," : "");
        json_begin_object(&w, NULL);
        json_write_string(&w, "action", actions[action].name);
        json_write_key(&w, "key", "key64", key);
        if (lease != 0)
            json_write_hex(&w, "lease", (uint64_t)lease, 0);
        json_end_object(&w);
    } else {
        buf_printf(&out, "%-21s ", actions[action].label);
        quote_bytes(&out, key);
        if (lease != 0)
            buf_printf(&out, " lease %" PRIx64, (uint64_t)lease);
        buf_printf(&out, "\n");
    }
    printer->printed_keys++;
    write_and_close(&out);
}

static void append_json_end(struct buf *out, const struct undo_run *run,
                            const struct undo_result *result,
                            const struct errmsg *failure)
{
    struct json_writer w = {.out = out};

    buf_printf(out, "],\n");
    json_begin_object(&w, "counts");
    for (int i = 0; i < UNDO_ACTION_COUNT; i++)
        json_write_u64(&w, actions[i].name, result->counts[i]);
    json_end_object(&w);
    if (result->last_revision != 0) {
        json_begin_object(&w, "reverse");
        json_write_i64(&w, "to_revision", result->before_revision);
        json_write_i64(&w, "until_revision", result->last_revision);
        json_end_object(&w);
    }
    if (result->counts[UNDO_UNCHECKED] > 0)
        json_write_string(&w, "not_checked_reason", run->later->failure.text);
    if (failure != NULL)
        json_write_string(&w, "error", failure->text);
    json_end_object(&w);
    buf_printf(out, "\n");
}

static void append_counts(struct buf *out, const struct undo_run *run,
                          const struct undo_result *result)
{
    buf_printf(out, "Keys: ");
    for (int i = UNDO_UNCHANGED + 1; i < UNDO_ACTION_COUNT; i++)
        if (result->counts[i] > 0)
            buf_printf(out, "%" PRIu64 " %s, ", result->counts[i],
                       run->apply ? actions[i].applied : actions[i].planned);
    buf_printf(out, "%" PRIu64 " unchanged.\n", result->counts[UNDO_UNCHANGED]);
}

/* Prints revision numbers, because the meaning of --to-time and --overwrite
 * depends on when the command runs. */
static void append_flags(struct buf *out, struct bytes prefix,
                         int64_t to_revision, int64_t until_revision)
{
    buf_printf(out, "  --prefix ");
    quote_shell_word(out, prefix);
    buf_printf(out, " --to-revision %" PRId64, to_revision);
    if (until_revision != 0)
        buf_printf(out, " --until-revision %" PRId64, until_revision);
}

static void append_later_advice(struct buf *out, const struct undo_run *run,
                                const uint64_t *counts)
{
    if (counts[UNDO_UNCHECKED] > 0)
        buf_printf(out,
                   "Some missing keys could not be checked for changes after "
                   "revision %" PRId64 ": %s.\n",
                   run->until_revision, run->later->failure.text);
    if (counts[UNDO_CHANGED_SINCE] + counts[UNDO_UNCHECKED] == 0)
        return;
    buf_printf(out,
               "The old value of a key that has changed after revision %" PRId64
               " may be outdated.\nTo restore all missing keys anyway, omit "
               "--until-revision%s. To discard all later\nwrites too, pass "
               "--overwrite instead. Preview either without --yes.\n",
               run->until_revision,
               run->only_deletes ? " and --only-deletes" : "");
}

static void append_advice(struct buf *out, const struct undo_printer *printer,
                          const struct undo_result *result)
{
    const struct undo_run *run = printer->run;
    const uint64_t *counts = result->counts;

    if (run->until_revision == 0 && printer->foreign_history == 0 &&
        counts[UNDO_CHANGED_SINCE] + counts[UNDO_CREATED_SINCE] > 0)
        buf_printf(out, "Existing keys are kept. To revert them too, add "
                        "--until-revision with the last\nrevision of the "
                        "mistake, or --overwrite to discard all later "
                        "writes.\n");
    if (run->later != NULL)
        append_later_advice(out, run, counts);
    if (counts[UNDO_TOO_LARGE] > 0)
        buf_printf(out, "To restore the large keys, raise the members' "
                        "--max-request-bytes.\n");
    if (counts[UNDO_RESTORE] + counts[UNDO_REVERT] + counts[UNDO_DELETE] == 0) {
        buf_printf(out, "There is nothing to write.\n");
    } else if (!run->apply) {
        buf_printf(out, "This is a preview. To apply it, run chorad undo "
                        "with:\n");
        append_flags(out, run->cluster->prefix, run->target_revision,
                     run->until_revision);
        if (run->only_deletes)
            buf_printf(out, " --only-deletes");
        if (printer->foreign_history != 0)
            buf_printf(out, " --history %016" PRIx64, printer->foreign_history);
        buf_printf(out, " --yes\n");
    }
}

void undo_print_end(const struct undo_printer *printer,
                    const struct undo_result *result,
                    const struct errmsg *failure)
{
    struct buf out = {0};

    if (printer->json) {
        append_json_end(&out, printer->run, result, failure);
        write_and_close(&out);
        return;
    }
    append_counts(&out, printer->run, result);
    if (failure == NULL)
        append_advice(&out, printer, result);
    if (result->last_revision != 0) {
        buf_printf(&out, "To reverse these writes, run chorad undo with:\n");
        append_flags(&out, printer->run->cluster->prefix,
                     result->before_revision, result->last_revision);
        buf_printf(&out, "\n");
    }
    write_and_close(&out);
}
