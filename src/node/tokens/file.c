/* Saves the digests of simple tokens in the store's directory, and restores them at
 * startup. A restore from a snapshot or backup replaces that directory, and so ends all
 * logins.
 *
 * Changes are appended without a sync, because their loss only makes clients log in again.
 * The file is rewritten at each new auth revision, and when it has doubled. */
#include "node/tokens.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/data_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#define TOKEN_FILE_MAX ((size_t)256 << 20)
/* A small file may grow by this much before it is rewritten. */
#define GROWTH_BYTES ((size_t)256 << 10)

static struct auth_time token_time_now(void)
{
    return (struct auth_time){clock_mono_ns(), clock_wall_ns()};
}

/* ---- saving: any thread, with the lock ---- */

static int append_token_frames(const char *path, const struct buf *frames,
                               struct errmsg *msg)
{
    int fd = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
    int err;

    if (fd < 0)
        return err_errno(msg, errno, "open %s", path);
    err = file_write_all(fd, frames->data, frames->len, msg);
    (void)close(fd);
    return err;
}

static int write_token_file(struct token_file *file, struct errmsg *msg)
{
    uint64_t revision = auth_revision(file->auth);
    bool rewrites = revision != file->revision || file->bytes == 0 ||
                    file->bytes > 2 * file->rewritten_bytes + GROWTH_BYTES;
    struct buf frames = {0};
    int err = 0;

    if (rewrites)
        file->cursor = (struct auth_cursor){0};
    auth_save_tokens(file->auth, &file->cursor, token_time_now(), &frames);
    if (rewrites) {
        if (frames.len > 0)
            err = file_write_atomic(file->path, frames.data, frames.len, 0600,
                                    msg);
        else if (file->bytes > 0 || file->revision == 0)
            err = file_remove_tree(file->path, msg);
        file->bytes = file->rewritten_bytes = frames.len;
    } else if (frames.len > 0) {
        err = append_token_frames(file->path, &frames, msg);
        file->bytes += frames.len;
    }
    file->revision = err < 0 ? 0 : revision;
    buf_close(&frames);
    return err;
}

/* After a failure only the periodic save tries again, so that the store's
 * flushes do not wait for a rewrite each. */
static void save_token_file(struct token_file *file, bool is_periodic)
{
    struct errmsg msg = {""};

    if (!atomic_load(&file->is_restored) || !auth_enabled(file->auth))
        return;
    CHECK(pthread_mutex_lock(&file->lock) == 0);
    if (is_periodic || !file->has_failed) {
        int err = write_token_file(file, &msg);

        if (err < 0 && !file->has_failed)
            log_warn("failed to save the digests of auth tokens; clients may "
                     "have to log in again after a restart. Check the disk",
                     LOG_STR("error", msg.text));
        file->has_failed = err < 0;
    }
    CHECK(pthread_mutex_unlock(&file->lock) == 0);
}

void token_file_save(struct token_file *file)
{
    save_token_file(file, false);
}

static void run_token_save(struct node_work *work)
{
    save_token_file(container_of(work, struct token_file, work), true);
}

/* ---- on the loop ---- */

static void end_token_save(struct node_work *work)
{
    container_of(work, struct token_file, work)->is_working = false;
}

void token_file_init(struct token_file *file, struct engine *engine)
{
    *file = (struct token_file){
        .engine = engine,
        .work = {run_token_save, end_token_save, NODE_QUEUE_CLEANUP}};
    CHECK(pthread_mutex_init(&file->lock, NULL) == 0);
}

void token_file_close(struct token_file *file)
{
    pthread_mutex_destroy(&file->lock);
    buf_close(&file->loaded);
    free(file->path);
}

static void end_token_restore(struct token_file *file)
{
    file->awaiting = bytes_of(NULL, 0);
    buf_close(&file->loaded);
    atomic_store(&file->is_restored, true);
}

void token_file_restore(struct token_file *file)
{
    if (file->awaiting.len == 0 ||
        file->restored_revision == auth_revision(file->auth))
        return;
    file->restored_revision = auth_revision(file->auth);
    file->awaiting =
        auth_restore_tokens(file->auth, file->awaiting, token_time_now());
    if (file->awaiting.len == 0)
        end_token_restore(file);
}

void token_file_open(struct token_file *file, const struct domain *domain)
{
    struct errmsg msg = {""};
    int err;

    if (auth_token_ttl_ns(domain->auth) == 0)
        return;
    file->auth = domain->auth;
    file->path = mem_strdup(data_path(domain->dir, "tokens").text);
    err = file_read(file->path, TOKEN_FILE_MAX, &file->loaded, &msg);
    if (err < 0 && err != ERR_NOTFOUND)
        log_warn("failed to read the digests of auth tokens; clients may have "
                 "to log in again",
                 LOG_STR("error", msg.text));
    file->awaiting = bytes_of(file->loaded.data, file->loaded.len);
    if (file->awaiting.len == 0)
        end_token_restore(file);
    token_file_restore(file);
}

void token_file_check(struct token_file *file, uint64_t now_ns)
{
    if (file->auth == NULL)
        return;
    /* A member that has caught up has passed every revision of its own history.
     * Whatever still waits belongs to entries that a recovery has discarded. */
    if (file->awaiting.len > 0 && engine_is_serving(file->engine))
        end_token_restore(file);
    if (!auth_enabled(file->auth) || file->is_working ||
        now_ns - file->worked_ns < tokens_interval_ns(file->auth))
        return;
    file->is_working = true;
    file->worked_ns = now_ns;
    engine_work(file->engine, &file->work);
}
