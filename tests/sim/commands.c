/* Implements commands.h. */
#include "commands.h"

#include "chorad/base/check.h"
#include "chorad/base/file.h"
#include "chorad/snapshot.h"
#include "cmd/recover/internal.h"
#include "cmd/snapshot.h"
#include "node/internal.h"
#include "run.h"
#include "volume.h"

#include <stdlib.h>

#define OPERATOR_SLOT (SIM_SLOTS - 1)

static char plan_path[] = "/sim/7/plan.json";
static char snapshot_path[] = "/sim/7/snapshot.db";

static struct options options_for(const struct member *m)
{
    return (struct options){
        .data_dir = volume_data_dir(m->slot),
        .wal_dir = member_settings.wal_volume ? volume_wal_dir(m->slot) : NULL,
    };
}

static void write_file(const char *path, struct buf *contents)
{
    CHECK(file_write_atomic(path, contents->data, contents->len, 0600, NULL) ==
          0);
    buf_close(contents);
}

struct invocation {
    int (*run)(const struct options *options);
    struct options options;
    int exit_code;
    char *output;
};

static void call_command(void *arg)
{
    struct invocation *command = arg;

    command->exit_code = command->run(&command->options);
}

/* The C library allows assignments to its standard streams. */
static void run_command(struct invocation *command, unsigned slot)
{
    FILE *real_out = stdout;
    FILE *real_err = stderr;
    size_t len;

    stdout = stderr = open_memstream(&command->output, &len);
    CHECK(stdout != NULL);
    (void)run_task(run_new_process(slot), call_command, command);
    CHECK(fclose(stdout) == 0);
    stdout = real_out;
    stderr = real_err;
    sim_say("a command at %u prints:\n%s", slot, command->output);
}

/* ---- recover ------------------------------------------------------------ */

struct planning {
    unsigned slots;
    struct recovered result;
};

static void make_plan(void *arg)
{
    struct planning *planning = arg;
    struct recovery_plan *plan = mem_zalloc(sizeof(*plan));
    struct member *members[SIM_SLOTS];
    struct errmsg msg = {""};
    struct buf text = {0};

    for (unsigned i = 0; i < SIM_SLOTS; i++) {
        struct options options = options_for(member_at(i));
        struct check check;

        if ((planning->slots >> i & 1) == 0)
            continue;
        members[plan->count] = member_at(i);
        SIM_RULE(recover_inspect(&check, &options,
                                 &plan->reports[plan->count++], &msg) == 0,
                 "recover inspect fails at %u: %s", i, msg.text);
        check_close(&check);
    }
    SIM_RULE(recovery_choose(plan, &msg) == 0, "recover plan fails: %s: %s",
             msg.text, plan->reports[0].problem);
    planning->result = (struct recovered){
        members[plan->chosen], recovery_assess(plan).loss != RECOVERY_MAY_LOSE};
    recovery_format_plan(plan, &text);
    write_file(plan_path, &text);
    free(plan);
}

struct recovered command_recover(unsigned slots)
{
    struct planning planning = {.slots = slots};
    struct invocation apply = {.run = recover_apply_run};
    char *args[] = {plan_path};

    (void)run_task(run_new_process(OPERATOR_SLOT), make_plan, &planning);
    apply.options = options_for(planning.result.chosen);
    apply.options.confirm = apply.options.backup.mark_compacted = true;
    apply.options.args = args;
    apply.options.n_args = 1;
    run_command(&apply, planning.result.chosen->slot);
    SIM_RULE(apply.exit_code == 0, "recover apply fails: %s", apply.output);
    free(apply.output);
    return planning.result;
}

/* ---- snapshots ---------------------------------------------------------- */

static int append_image(void *image, struct bytes bytes)
{
    buf_append(image, bytes.data, bytes.len);
    return 0;
}

static void save_snapshot(void *arg)
{
    struct store *store = arg;
    struct buf image = {0};
    struct snapshot_sink sink = {.write = append_image, .arg = &image};
    struct store_reader *reader;
    struct errmsg msg = {""};

    CHECK(store_flush_wait(store) == 0);
    CHECK(store_reader_open(store, &reader) == 0);
    CHECK(store_read_begin(reader) == 0);
    SIM_RULE(snapshot_write(reader, &sink, &msg) == 0, "no snapshot: %s",
             msg.text);
    store_read_end(reader);
    store_reader_close(reader);
    write_file(snapshot_path, &image);
}

int64_t command_save_snapshot(struct life *life)
{
    int64_t revision = mvcc_revision(life->node->domain.mvcc);

    CHECK(run_task(life, save_snapshot, life->node->domain.store));
    return revision;
}

bool command_restore(const struct member *m)
{
    struct invocation restore = {.run = restore_run, .options = options_for(m)};
    char *args[] = {snapshot_path};
    struct buf cluster = {0};

    for (unsigned i = 0; i < member_settings.first_members; i++)
        buf_printf(&cluster, "%s%s=%s", i > 0 ? "," : "", member_name(i),
                   member_urls(i)[0]);
    buf_append(&cluster, "", 1);
    restore.options.name = member_name(m->slot);
    restore.options.initial_cluster = (const char *)cluster.data;
    restore.options.initial_cluster_token = "restored";
    restore.options.initial_advertise_peer_urls = member_urls(m->slot)[0];
    restore.options.skip_hash_check = true;
    restore.options.args = args;
    restore.options.n_args = 1;
    run_command(&restore, m->slot);
    buf_close(&cluster);
    free(restore.output);
    return restore.exit_code == 0;
}
