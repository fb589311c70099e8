/* Reads and writes the files that a repair needs when the store is unreadable.
 *
 *   member/repair/peers     the possible sources, in the JSON of GET /members
 *   member/repair/pending   the marker; its text is for the operator only
 *   member/repair/done      the renamed marker, until the member's alarm is disarmed
 *   member/repair/history   the Unix time of each completed repair, as big-endian u64 */
#include "internal.h"

#include "chorad/base/be.h"
#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/units.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PEERS "repair/peers"
#define MARKER "repair/pending"
#define DONE "repair/done"
#define HISTORY "repair/history"
#define FILE_MAX_BYTES ((size_t)4 << 20)
#define DAY_S 86400

char *repair_path(const struct node_config *config, const char *name)
{
    return mem_printf("%s/member/%s", config->data_dir, name);
}

uint64_t repair_free_bytes(const struct node_config *config)
{
    char *dir = repair_path(config, "snap");
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    uint64_t bytes = fd >= 0 ? file_free_bytes(fd) : UINT64_MAX;

    if (fd >= 0)
        (void)close(fd);
    free(dir);
    return bytes;
}

/* Empty if the file cannot be read. */
static struct buf read_repair_file(const struct node_config *config,
                                   const char *name)
{
    char *path = repair_path(config, name);
    struct buf text = {0};

    (void)file_read(path, FILE_MAX_BYTES, &text, NULL);
    free(path);
    return text;
}

static int write_repair_file(const struct node_config *config, const char *name,
                             struct bytes text, struct errmsg *msg)
{
    char *dir = repair_path(config, "repair");
    char *path = repair_path(config, name);
    int err = file_make_dirs(dir, msg);

    if (err == 0)
        err = file_write_atomic(path, text.data, text.len, 0600, msg);
    free(path);
    free(dir);
    return err;
}

static bool repair_file_exists(const struct node_config *config,
                               const char *name)
{
    char *path = repair_path(config, name);
    bool exists = file_exists(path);

    free(path);
    return exists;
}

bool repair_is_pending(const struct node_config *config)
{
    return config->repair_limit > 0 && repair_file_exists(config, MARKER);
}

bool repair_is_done(const struct node_config *config)
{
    return repair_file_exists(config, DONE);
}

int repair_write_marker(const struct node_config *config, const char *reason,
                        struct errmsg *msg)
{
    return write_repair_file(config, MARKER, bytes_of_string(reason), msg);
}

static int remove_repair_file(const struct node_config *config,
                              const char *name, struct errmsg *msg)
{
    char *dir = repair_path(config, "repair");
    char *path = repair_path(config, name);
    int err = 0;

    if (file_exists(path)) {
        err = file_remove_tree(path, msg);
        if (err == 0)
            err = file_sync_dir(dir, msg);
    }
    free(path);
    free(dir);
    return err;
}

int repair_remove_marker(const struct node_config *config, struct errmsg *msg)
{
    return remove_repair_file(config, MARKER, msg);
}

int repair_forget_done(const struct node_config *config, struct errmsg *msg)
{
    return remove_repair_file(config, DONE, msg);
}

static int rename_in(const struct node_config *config, const char *dir_name,
                     const char *from_name, const char *to_name,
                     struct errmsg *msg)
{
    char *dir = repair_path(config, dir_name);
    char *from = repair_path(config, from_name);
    char *to = repair_path(config, to_name);
    int err = rename(from, to) == 0 ? file_sync_dir(dir, msg)
                                    : err_errno(msg, errno, "rename %s", from);

    free(to);
    free(from);
    free(dir);
    return err;
}

int repair_mark_done(const struct node_config *config, struct errmsg *msg)
{
    return rename_in(config, "repair", MARKER, DONE, msg);
}

int repair_undo_rename(const struct node_config *config, struct errmsg *msg)
{
    if (!repair_file_exists(config, MARKER) ||
        repair_file_exists(config, "kv") ||
        !repair_file_exists(config, "kv.damaged"))
        return 0;
    return rename_in(config, "", "kv.damaged", "kv", msg);
}

struct cluster_list repair_read_peers(const struct node_config *config)
{
    struct buf text = read_repair_file(config, PEERS);
    struct cluster_list peers = {0};

    if (text.len > 0 &&
        cluster_list_read(bytes_of(text.data, text.len), &peers) < 0)
        peers = (struct cluster_list){0};
    buf_close(&text);
    return peers;
}

int repair_write_peers(const struct node_config *config,
                       const struct cluster_list *peers, struct errmsg *msg)
{
    struct buf old = read_repair_file(config, PEERS);
    char *json = cluster_list_json(peers->members, peers->n);
    struct bytes text = bytes_of_string(json);
    bool same = old.len == 0
                    ? peers->n == 0
                    : bytes_cmp(text, bytes_of(old.data, old.len)) == 0;
    int err = same ? 0 : write_repair_file(config, PEERS, text, msg);

    free(json);
    buf_close(&old);
    return err;
}

struct repair_history repair_read_history(const struct node_config *config)
{
    struct buf times = read_repair_file(config, HISTORY);
    struct repair_history history = {.total = times.len / 8};
    uint64_t now_s = clock_wall_ns() / NS_PER_S;

    for (size_t i = 0; i < history.total; i++) {
        history.last_s = be_get_u64(times.data + i * 8);
        /* Also a time slightly in the future: the clock may have been set back. */
        if (history.last_s + DAY_S > now_s && history.last_s < now_s + DAY_S)
            history.last_day++;
    }
    buf_close(&times);
    return history;
}

int repair_add_to_history(const struct node_config *config, struct errmsg *msg)
{
    struct buf times = read_repair_file(config, HISTORY);
    uint8_t now[8];
    int err;

    times.len -= times.len % sizeof(now);
    be_put_u64(now, clock_wall_ns() / NS_PER_S);
    buf_append(&times, now, sizeof(now));
    err = write_repair_file(config, HISTORY, bytes_of(times.data, times.len),
                            msg);
    buf_close(&times);
    return err;
}
