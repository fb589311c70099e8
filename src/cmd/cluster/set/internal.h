/* Declares what the files of "chorad cluster set" share. */
#ifndef CHORAD_CMD_CLUSTER_SET_INTERNAL_H
#define CHORAD_CMD_CLUSTER_SET_INTERNAL_H

#include "chorad/config.h"
#include "cmd/cluster/set.h"
#include "cmd/cluster/survey.h"

#define SET_DATABASE_SIZE "etcd_mvcc_db_total_size_in_bytes"

struct set_options {
    bool skip_backup_check;
    const char *timeout;
    bool force;
    struct site_options site;
};

/* The settings before or after the change. */
struct settings_version {
    struct buf text;
    struct env_list variables;
    struct config config;
    struct buf drop_in;
};

struct set_command {
    const struct set_options *options;
    struct site site;
    struct survey survey;
    struct env_list given; /* by flag; an empty value removes the setting */
    struct settings_version old;
    struct settings_version new;
    uint64_t timeout_ns;
    /* A given flag had a value that plausible_check refuses. */
    bool corrects_harm;
    /* A warning has been printed that forbids calling the result healthy. */
    bool is_unverified;
};

/* ---- files.c ---- */

/* Reads the saved settings, edits a copy, and checks that the member can use the copy. It
 * forks, as preflight_check does. */
int set_prepare(struct set_command *set, struct errmsg *msg);
bool set_changes_files(const struct set_command *set);
/* Replaces the files of one version by those of the other. */
int set_save(const struct set_command *set, const struct settings_version *from,
             const struct settings_version *to, struct errmsg *msg);
void settings_version_close(struct settings_version *version);

/* ---- checks.c ---- */

/* Fails if the member would ignore a given value, or if that does harm. Sets corrects_harm. */
int set_check_values(struct set_command *set, struct errmsg *msg);
/* Fails if the cluster would have no quorum while this host's member restarts. */
int set_check_quorum(const struct survey *survey, struct errmsg *msg);
/* Fails if a given quota leaves the databases no room. Passes if the cluster does not respond. */
int set_check_quota(struct set_command *set, struct errmsg *msg);
/* Fails if the running member reports an edit of its settings that is not among the given ones. */
int set_check_other_edits(const struct set_command *set, struct errmsg *msg);

/* ---- result.c ---- */

/* `metrics` is a member's page, or NULL. */
bool set_reports_settings(const char *metrics);
bool set_runs_with_flag(const struct set_command *set, const char *metrics,
                        const char *flag);
/* Fails unless this host's member runs with the given flags. ERR_UNSUPPORTED: that is unknown. */
int set_check_in_effect(const struct set_command *set, struct errmsg *msg);
/* Makes a write through this host's member, which changes no key. An alarm is no error. */
int set_check_write(const struct survey *survey, struct errmsg *msg);
/* Needs survey_run, and is false if that has failed. */
bool set_has_alarm(const struct survey *survey);

/* ---- restart.c ---- */

/* Saves the new settings and restarts the service, or else leaves the old ones. */
int set_restart(struct set_command *set, struct errmsg *msg);

#endif
