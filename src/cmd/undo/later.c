/* Searches the backup and the store for later deletes of the keys that undo would restore. */
#include "later.h"

#include <inttypes.h>

/* A watch fails when its member stops or its token expires. */
#define WATCH_ATTEMPTS 3

static int mark_backup_deletes(struct undo_later *later,
                               struct undo_watch *watch, struct errmsg *msg)
{
    struct undo_source *source = later->backup_deletes;
    const struct undo_kv *kv;

    undo_backup_rewind(source);
    for (;;) {
        int err = source->next(source, &kv, msg);

        if (err < 0)
            return err;
        if (kv == NULL)
            break;
        undo_watch_mark(watch, kv->key);
    }
    if (later->backup_revision > watch->revision)
        watch->revision = later->backup_revision;
    return 0;
}

/* Continues a search that has met a compaction. A watch can start at the compacted revision. */
static int search_backup(struct undo_later *later, struct undo_watch *watch,
                         struct errmsg *msg)
{
    struct undo_choice *choice = later->choice;
    int64_t needed_revision = watch->compact_revision - 1;
    int err = 0;

    if (!location_is_given(&choice->options->backup))
        return err_set(
            msg, ERR_COMPACTED,
            "pass --backup-url to read them from a continuous backup");
    if (later->backup_deletes == NULL) {
        later->backup_revision = choice->until_revision;
        err = undo_choose_history(choice, msg);
        if (err < 0)
            return err;
        err = undo_backup_open_deletes(
            &choice->location, choice->cluster->prefix, &later->backup_revision,
            needed_revision, &later->backup_deletes, msg);
    }
    if (err == 0 && later->backup_revision < needed_revision)
        err = err_set(msg, ERR_COMPACTED,
                      "the backup was read only up to revision %" PRId64
                      "; run the command again",
                      later->backup_revision);
    return err < 0 ? err : mark_backup_deletes(later, watch, msg);
}

/* Sets later->failure if the search cannot reach the cluster's current revision. Reading that
 * revision also moves the client to a live endpoint, and renews its token. */
static int search_later_deletes(struct undo_later *later,
                                struct undo_watch *watch, struct errmsg *msg)
{
    int failures = 0;

    if (watch->revision == 0)
        watch->revision = later->choice->until_revision;
    while (later->failure.text[0] == '\0') {
        struct errmsg why = {""};
        int64_t revision;
        int err = undo_read_revision(watch->cluster, &revision, msg);

        if (err < 0)
            return err_wrap(msg, err, "cannot check for later changes");
        err = undo_watch_catch_up(watch, revision, &why);
        if (err == 0)
            break;
        if (err == ERR_COMPACTED) {
            err = search_backup(later, watch, &why);
            if (err < 0)
                (void)err_set(&later->failure, err,
                              "the revisions before %" PRId64
                              " have been compacted: %s",
                              watch->compact_revision, why.text);
        } else if (++failures == WATCH_ATTEMPTS) {
            (void)err_set(&later->failure, err, "the watch has failed: %s",
                          why.text);
        }
    }
    return 0;
}

int undo_later_check(struct undo_later *later, struct undo_watch *watch,
                     size_t count, struct errmsg *msg)
{
    bool restores = false;
    int err;

    for (size_t i = 0; i < count; i++)
        restores |= watch->changes[i].action == UNDO_RESTORE;
    if (!restores)
        return 0;
    err = search_later_deletes(later, watch, msg);
    for (size_t i = 0; i < count && later->failure.text[0] != '\0'; i++)
        if (watch->changes[i].action == UNDO_RESTORE)
            watch->changes[i].action = UNDO_UNCHECKED;
    return err;
}
