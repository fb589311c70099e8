/* Chooses the backup settings of a run, and connects the backup's checks to its steps. */
#include "backup.h"

#include "checks/rules.h"
#include "chorad/base/check.h"
#include "node/internal.h"
#include "part.h"
#include "plants/plant.h"
#include "run.h"
#include "system/disk.h"
#include "system/member.h"

#define CREDENTIALS_FILE OUTSIDE_DIR "/credentials"
#define CA_FILE OUTSIDE_DIR "/ca.pem"
#define COMMAND_RETRY_MS 2000

_Static_assert(SIM_OUTSIDE == 8, "OUTSIDE_DIR names the slot");

struct node_backup_config backup_config;
struct life *auditor;

static bool auditing;
static bool has_clone;
static bool keys_differ;
static bool keeps_settings;

/* An outage of a few seconds then causes a gap. */
static void choose_short_wal(void)
{
    backup_config.max_wal_bytes = 1;
    member_settings.segment_bytes = DISK_PAGE;
    member_settings.snapshot_count = 10;
    member_settings.catchup_entries = 5;
}

/* All S3 options are given, so that the real environment has no influence. */
static void choose_backup(void)
{
    static const char *const recipients[] = {"age1first", "age1second"};

    if (!plant_part_chance(
            FOCUS_BACKUP | FOCUS_BACKUP_GAPS | FOCUS_BACKUP_LOSSES, 333))
        return;
    backup_config = (struct node_backup_config){
        .url = sim_chance(500) ? "s3://bucket/prefix"
                               : "file://" OUTSIDE_DIR "/share",
        .s3_endpoint = sim_chance(500) ? "https://s3.invalid"
                                       : "https://{bucket}.s3.invalid",
        .s3_region = "sim-1",
        .s3_ca_file = CA_FILE,
        .s3_credentials_file = CREDENTIALS_FILE,
        .recipients = recipients,
        .recipient_count = sim_chance(300) ? 2 : 0,
    };
    keys_differ = backup_config.recipient_count > 0 && sim_chance(500);
    backup_config.segment_interval_ns = sim_between(150, 1000) * SIM_MS;
    backup_config.base_interval_ns = sim_between(2, 15) * SIM_S;
    backup_config.retention_ns =
        sim_chance(500) ? sim_between(1, 15) * SIM_S : 0;
    backup_config.max_wal_bytes = (uint64_t)1 << 30;
    if (plant_chance(FOCUS_BACKUP_GAPS, 400))
        choose_short_wal();
}

static void configure_backup(struct life *life, struct node_config *config)
{
    /* A clone in the location would change the history ids that disaster.c compares. */
    if (!rules_have_ended() || keeps_settings)
        config->backup = backup_config;
    if (keys_differ && config->backup.url != NULL)
        config->backup.recipient_count = 1 + life->slot % 2;
}

bool backup_keys_differ(void)
{
    return keys_differ;
}

struct objstore *backup_store_open(void)
{
    const struct objstore_options options = {
        .endpoint = backup_config.s3_endpoint,
        .region = backup_config.s3_region,
        .ca_file = backup_config.s3_ca_file,
        .credentials_file = backup_config.s3_credentials_file,
        .retry_ms = COMMAND_RETRY_MS,
    };
    struct objstore *store;
    struct errmsg msg;

    SIM_RULE(objstore_open(&store, backup_config.url, &options, &msg) == 0,
             "cannot open the backup location: %s", msg.text);
    return store;
}

static void make_file(const char *path, const char *text)
{
    struct file *file = disk_make(path, false);

    disk_write_at(file, text, strlen(text), 0);
    disk_sync(file);
}

static void *run_auditor(void *arg)
{
    (void)arg;
    while (auditing) {
        claims_audit();
        task_sleep(sim_between(SIM_MS, SIM_S));
    }
    return NULL;
}

static void start_backup(void)
{
    if (backup_config.url == NULL)
        return;
    sim_say("backups go to %s", backup_config.url);
    (void)disk_make(OUTSIDE_DIR, true);
    make_file(CA_FILE, "");
    make_file(IDENTITY_FILE, "");
    make_file(CREDENTIALS_FILE, "aws_access_key_id = sim-id # a comment\n"
                                "aws_secret_access_key = \"sim-secret\"\n");
    disk_sync(disk_find(OUTSIDE_DIR));
    disk_faults(SIM_OUTSIDE)->sync_ns = sim_between(1, 20) * SIM_MS;
    auditor = run_new_process(SIM_OUTSIDE);
    auditing = true;
    timeline_start();
    faults_start();
    operator_start();
    task_start(auditor, run_auditor, NULL);
}

static const char *backup_unsettled(void)
{
    const struct life *leader = member_leader();
    struct backup_status status;

    if (backup_config.url == NULL)
        return NULL;
    if (leader == NULL || !claims_ok(leader, &status))
        return "the backup's status is not ok";
    if (claims_audited_ns(&status) < losses_latest_ns())
        return "no audit has followed the backup's latest loss";
    if (status.lag_entries > 0)
        return "the backup lacks entries";
    return operator_is_busy() ? "a backup command has not finished" : NULL;
}

static void run_final_drill(void *history)
{
    claims_audit();
    operator_final_drill(*(uint64_t *)history);
}

static void verify_backup(void)
{
    uint64_t history;

    if (backup_config.url == NULL)
        return;
    /* Leadership may have moved to a preferred member during the other checks. */
    run_await(backup_unsettled);
    auditing = false;
    share_lose_power();
    history = standing_identity(member_leader()->node->standing)->history;
    CHECK(run_task(auditor, run_final_drill, &history));
    claims_judge();
    judge_restores();
    has_clone = sim_chance(200);
    if (has_clone)
        clone_run();
}

SIM_PART(backup_part) = {
    .choose = choose_backup,
    .start = start_backup,
    .end_faults = faults_end,
    .unsettled = backup_unsettled,
    .verify = verify_backup,
    .configure = configure_backup,
};

/* ---- a cluster that is restored from the backup ---- */

bool backup_is_restorable(void)
{
    return !has_clone && claims_restorable_index() > 0;
}

static void run_audit(void *arg)
{
    (void)arg;
    claims_audit();
}

uint64_t backup_promised_index(void)
{
    CHECK(run_task(auditor, run_audit, NULL));
    claims_judge();
    return claims_restorable_index();
}

void backup_keep_settings(void)
{
    keeps_settings = true;
}

static void run_restore_end(void *history)
{
    operator_restore_end(*(uint64_t *)history);
}

void backup_verify_new_history(uint64_t old_history)
{
    uint64_t history;

    run_await(backup_unsettled);
    history = standing_identity(member_leader()->node->standing)->history;
    SIM_RULE(history != old_history,
             "a restored cluster continues the old history");
    CHECK(run_task(auditor, run_restore_end, &history));
    claims_judge();
    judge_restores();
}
