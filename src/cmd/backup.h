/* Declares what the commands that read a continuous backup share. */
#ifndef CHORAD_CMD_BACKUP_H
#define CHORAD_CMD_BACKUP_H

#include "chorad/replay.h"
#include "cmd/backup_flags.h"
#include "cmd/offline.h"

#include <json-c/json.h>

/* Zeroed memory is an empty list. */
struct backup_keys {
    char *paths[FLAG_LIST_MAX + 1]; /* ends with NULL */
    int fds[FLAG_LIST_MAX];         /* of a copy in memory, or -1 */
    size_t count;
};

/* Close the keys after an error too. */
int backup_keys_open(struct backup_keys *keys, const struct flag_list *files,
                     struct errmsg *msg);
void backup_keys_close(struct backup_keys *keys);

struct backup_location {
    const struct backup_options *options;
    bool progress; /* as for tool_progress_meter */
    struct backup_keys keys;
    struct objstore *store;
    struct backup_catalog catalog;
    const struct backup_history *history; /* after location_choose_history */
    struct progress_meter meter;
};

/* Whether --backup-url or its variable is set. */
bool location_is_given(const struct backup_options *options);

/* Opens and lists the location that the flags or ETCD_BACKUP_* specify. Close it after
 * an error too. */
int location_open(struct backup_location *location,
                  const struct backup_options *options, bool progress,
                  struct errmsg *msg);
void location_close(struct backup_location *location);

/* Takes --history, or else the default one. Reports on stderr if there are others. */
int location_choose_history(struct backup_location *location,
                            struct errmsg *msg);

struct backup_relisting {
    struct backup_catalog catalog;
    const struct backup_history *history;
    /* A chain has lost no object if its base is at this index or later. */
    uint64_t intact_from;
};

/* Lists the chosen history again and compares it with the location's listing. ERR_CORRUPT
 * if an object is gone that retention cannot have removed. Close the catalogue after an
 * error too. */
int location_relist(const struct backup_location *location,
                    struct backup_relisting *out, struct errmsg *msg);

/* Reads --to-revision, --to-time and --to-index, of which at most one may be given. */
int location_read_target(const struct target_options *options,
                         struct backup_target *target, struct errmsg *msg);

/* For a replay of the chosen history in `dir`, with a progress bar. Call
 * progress_meter_end on the location's meter before printing. */
struct replay_config location_replay_config(struct backup_location *location,
                                            const char *dir);

/* Adds "index", "revision" and "time" to `out`, or to a new object. */
void backup_mark_add_json(json_object *out, struct backup_mark mark);
json_object *backup_mark_json(struct backup_mark mark);
/* Returns the id as a string, or NULL for 0. */
json_object *backup_history_json(uint64_t history);
/* Prints the object on one line and frees it. */
void backup_json_print(json_object *object);

struct restore_later;
struct restore_request;

/* Adds what the end of `history` knows about access, and the end of each history that descends
 * from it. `history` may be NULL. No base before `first_index` is used; UINT64_MAX means that
 * the history's end is the restored point. Uses a temporary folder in `dir`. Failures are
 * only noted in `later`. */
void location_read_later(struct backup_location *location,
                         const struct backup_history *history,
                         uint64_t first_index, const char *dir,
                         struct restore_later *later);
/* Notes the histories that end after all those that were read. */
void location_note_unread(const struct backup_location *location,
                          struct restore_later *later);

/* Restores the target from the location request->from, which replaces options->url, and
 * prints the restored point. Chooses the new revision unless request->is_bump_given.
 * With a hook, a target before the default history is looked up in its parents, and the
 * caller reports the new revision and how to start the member. */
int backup_restore(const struct restore_request *request,
                   const struct backup_options *options,
                   struct backup_target target, struct errmsg *msg);

extern const struct command backup_list_command;
extern const struct command backup_verify_command;
extern const struct command backup_prune_command;

#endif
