/* Makes a directory of the simulated disk behave as a network share. Faults strike where
 * an object is published and where a listing starts. */
#include "backup.h"

#include "node/backup/internal.h"
#include "node/internal.h"
#include "ops/backup/objstore/dir.h"
#include "system/disk.h"
#include "system/member.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

static bool may_be_uploading(const struct life *life)
{
    if (life == NULL || life->node == NULL)
        return false;
    return !life->up || life->node->uploader->log.thread.running ||
           life->node->uploader->base_job.thread.running;
}

/* The disk would not report the loss of unsynced data to a writer that continues. */
void share_lose_power(void)
{
    for (unsigned slot = 0; slot < SIM_SLOTS; slot++)
        if (may_be_uploading(member_at(slot)->life))
            return;
    sim_say("the backup location loses power");
    disk_crash(SIM_OUTSIDE);
}

static enum request_outcome await_share(void)
{
    struct request_fate fate = faults_draw();

    if (fate.delay_ns > 0)
        task_sleep(fate.delay_ns);
    return fate.outcome;
}

/* Returns an errno value. */
static int publish(const char *from, const char *to)
{
    enum request_outcome outcome = await_share();
    int errnum;

    if (outcome == REQUEST_REJECTED)
        return ENOSPC;
    if (outcome == REQUEST_UNREACHABLE)
        return EIO;
    errnum = disk_find(to) != NULL ? EEXIST : disk_rename(from, to);
    if (outcome == REQUEST_SERVED || (errnum != 0 && errnum != EEXIST))
        return errnum;
    /* The NFS client gives up, or repeats the request and finds its own result. */
    return sim_chance(500) ? EIO : EEXIST;
}

/* The share has no RENAME_NOREPLACE in every second run. */
SIM_WRAP(int, renameat2, int from_dir, const char *from, int to_dir,
         const char *to, unsigned flags)
{
    (void)from_dir;
    (void)to_dir;
    (void)flags;
    errno = sim.seed % 2 == 0 ? EINVAL : publish(from, to);
    return errno == 0 ? 0 : -1;
}

/* The disk has no hard links. A rename is equivalent for the only caller, which removes
 * the old name next. */
SIM_WRAP(int, link, const char *from, const char *to)
{
    errno = publish(from, to);
    return errno == 0 ? 0 : -1;
}

/* The disk keeps no times. Runs are short, so every file is new by the share's clock. */
SIM_WRAP(int, fstatat, int dir, const char *path, struct stat *st, int flags)
{
    int fd = openat(dir, path, O_RDONLY);

    (void)flags;
    if (fd < 0)
        return -1;
    (void)fstat(fd, st);
    st->st_mtime = (time_t)(machine_wall_ns(SIM_OUTSIDE) / SIM_S);
    return close(fd);
}

/* The disk keeps no owners, and a run must not depend on the user who starts it. */
SIM_WRAP(void, objstore_act_as_owner, struct objstore *store)
{
    (void)store;
}

SIM_WRAP(int, objstore_dir_list, struct objstore *store,
         struct objstore_listing *listing, struct errmsg *msg)
{
    if (await_share() != REQUEST_SERVED)
        return err_errno(msg, EIO, "list %s", store->location);
    return __real_objstore_dir_list(store, listing, msg);
}
