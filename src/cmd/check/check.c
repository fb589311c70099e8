/* Implements "chorad check": verifies pages and checksums first, then the
 * contents. */
#include "cmd/check.h"

#include "chorad/base/file.h"
#include "chorad/data_dir.h"

#include <inttypes.h>
#include <json-c/json.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct check_options {
    struct data_dirs dirs;
    const char *write_out;
    bool progress;
};

/* Unless `quiet` is set, prints each problem immediately, because checking a
 * large store can take a long time. */
void check_found(struct check *c, const char *fmt, ...)
{
    char text[600];
    va_list args;

    va_start(args, fmt);
    (void)vsnprintf(text, sizeof(text), fmt, args);
    va_end(args);
    /* The output is limited, because one lost page can affect thousands of
     * records. */
    if (c->n < CHECK_REPORTED_MAX) {
        c->problems =
            mem_realloc(c->problems, (c->n + 1) * sizeof(c->problems[0]));
        c->problems[c->n] = mem_strdup(text);
        if (!c->quiet)
            (void)printf("damaged: %s\n", text);
    }
    c->n++;
}

/* ---- the store's pages ---- */

static int damaged_record(void *arg, const char *what)
{
    check_found(arg, "%s", what);
    return 0;
}

static int report_pages(void *arg, uint64_t done, uint64_t total)
{
    struct check *c = arg;

    progress_meter_at(&c->meter, done, total, done);
    return 0;
}

/* Returns false if the store must not be opened. */
static bool check_pages(struct check *c)
{
    struct store_verify config = {.records = true,
                                  .damaged = damaged_record,
                                  .progress = report_pages,
                                  .arg = c};
    struct errmsg msg = {""};
    int err;

    tool_progress_meter(&c->meter, c->progress, "checking pages");
    err = store_verify(c->place.kv_dir, &config, &msg);
    progress_meter_end(&c->meter);
    if (err < 0)
        check_found(c, "%s", msg.text);
    return err == 0;
}

void check_store(struct check *c)
{
    struct store_config config = {.dir = c->place.kv_dir};
    struct errmsg msg = {""};
    uint64_t term;

    if (store_open(&config, &c->place.store, &msg) < 0) {
        check_found(c, "%s", msg.text);
        return;
    }
    store_consistent_index(c->place.store, &c->applied, &term);
    check_keys(c);
    check_buckets(c);
}

int check_directory(struct check *c, const struct data_dirs *dirs,
                    struct errmsg *msg)
{
    int lock = -1;
    bool sound;
    int err = place_name(&c->place, dirs, msg);

    if (err == 0)
        err = place_lock(&c->place, &lock, msg);
    if (err < 0)
        return err;
    /* LMDB does not validate pages and can crash on a damaged one, so chorad's
     * own reader verifies them first. */
    c->is_store_lost = continuity_store_is_lost(c->place.kv_dir);
    sound = !c->is_store_lost && check_pages(c);
    /* store_open takes the lock itself, and fails if a member has started in
     * between. */
    (void)close(lock);
    if (sound)
        check_store(c);
    if (c->is_store_lost && !c->accepts_lost_store)
        check_found(c, "%s/data.mdb is missing or empty", c->place.kv_dir);
    c->is_store_sound = c->n == 0;
    /* The WAL is checked even if the store is damaged, because it is stored
     * separately and may allow a repair. */
    check_wal(c);
    return 0;
}

void check_close(struct check *c)
{
    for (uint64_t i = 0; i < c->n && i < CHECK_REPORTED_MAX; i++)
        free(c->problems[i]);
    free(c->problems);
    place_close(&c->place);
}

/* ---- the result ---- */

/* Uses json-c for escaping, because the problems contain key and file names. */
static void print_check_json(const struct check *c)
{
    json_object *out = json_object_new_object();
    json_object *problems = json_object_new_array();

    for (uint64_t i = 0; i < c->n && i < CHECK_REPORTED_MAX; i++)
        json_object_array_add(problems, json_object_new_string(c->problems[i]));
    json_object_object_add(out, "sound", json_object_new_boolean(c->n == 0));
    json_object_object_add(out, "damages", json_object_new_uint64(c->n));
    json_object_object_add(out, "problems", problems);
    json_object_object_add(out, "records", json_object_new_uint64(c->records));
    json_object_object_add(out, "keys", json_object_new_uint64(c->keys));
    json_object_object_add(out, "revision", json_object_new_int64(c->revision));
    json_object_object_add(out, "segments",
                           json_object_new_uint64(c->segments));
    json_object_object_add(out, "firstEntry",
                           json_object_new_uint64(c->first_entry));
    json_object_object_add(out, "lastEntry",
                           json_object_new_uint64(c->last_entry));
    json_object_object_add(out, "commit", json_object_new_uint64(c->commit));
    json_object_object_add(out, "applied", json_object_new_uint64(c->applied));
    (void)puts(json_object_to_json_string_ext(out, JSON_C_TO_STRING_PLAIN));
    json_object_put(out);
}

static void print_check_text(const struct check *c, bool is_superseded)
{
    (void)printf("store: %" PRIu64 " records of %" PRIu64
                 " keys up to revision %" PRId64 ", entry %" PRIu64 "\n",
                 c->records, c->keys, c->revision, c->applied);
    (void)printf("WAL: %zu segments, entries %" PRIu64 " to %" PRIu64
                 ", committed up to %" PRIu64 "\n",
                 c->segments, c->first_entry, c->last_entry, c->commit);
    if (c->n == 0)
        (void)puts("nothing is damaged");
    else if (is_superseded)
        (void)printf("%" PRIu64 " problem(s) found\n", c->n);
    else
        (void)printf("%" PRIu64
                     " problem(s) found: restore the member from a backup, or "
                     "remove it from the cluster and add it again\n",
                     c->n);
    if (c->n > 0 && c->is_store_sound && c->applied > 0 && !is_superseded)
        (void)printf("The database is intact. If no other member has the data, "
                     "run `chorad snapshot restore --skip-hash-check %s "
                     "--data-dir NEW_DIR`\n",
                     c->place.data_dir);
}

static int check_run(const struct invocation *call)
{
    const struct check_options *options = call->options;
    struct errmsg msg = {""};
    struct check c = {
        .progress = options->progress,
        /* With JSON output, stdout must have only the final object. */
        .quiet = strcmp(options->write_out, "json") == 0,
    };
    bool is_superseded;
    int err;

    if (!print_knows(options->write_out))
        return EXIT_BAD_USAGE;
    err = check_directory(&c, &options->dirs, &msg);
    is_superseded =
        err == 0 && c.is_store_sound &&
        snap_dir_warn_if_newer(data_path(c.place.data_dir, DATA_SNAP).text,
                               c.place.wal_dir, c.applied);
    if (err == 0 && c.quiet)
        print_check_json(&c);
    else if (err == 0)
        print_check_text(&c, is_superseded);
    check_close(&c);
    if (err < 0)
        return tool_fail(&msg);
    return c.n == 0 ? EXIT_OK : EXIT_DAMAGED;
}

static const struct flag check_flags[] = {
    DATA_DIR_FLAGS(check_options, dirs),
    FIELDS_FORMAT_FLAG(check_options, write_out),
    PROGRESS_FLAG(check_options, progress),
    FLAGS_END,
};

static const char check_help[] =
    "Reports each problem and its location. Exit status: 0 no problems, 1\n"
    "the check could not run, 3 problems found.";

const struct command check_command = {
    .name = "check",
    .args = "",
    .brief =
        "verify all checksums and the consistency of the WAL and the store",
    .help = check_help,
    .flags = check_flags,
    .options_size = sizeof(struct check_options),
    .run = check_run,
};
