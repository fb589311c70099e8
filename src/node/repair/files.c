/* Reads and writes the files that a repair needs when the store is unreadable.
 *
 *   member/repair/peers     the members that can send a store, in the JSON of GET /members
 *   member/repair/pending   requests a repair; its text is only for operators
 *   member/repair/done      `pending` after the repair, until the CORRUPT alarm is gone
 *   member/repair/history   the Unix time of each completed repair, as big-endian u64 */
#include "internal.h"

#include "chorad/base/be.h"
#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/units.h"
#include "chorad/data_dir.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FILE_MAX_BYTES ((size_t)4 << 20)
#define DAY_S 86400

uint64_t repair_free_bytes(const struct node_config *config)
{
    struct data_path dir = data_path(config->data_dir, DATA_SNAP);
    int fd = open(dir.text, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    uint64_t bytes = fd >= 0 ? file_free_bytes(fd) : UINT64_MAX;

    if (fd >= 0)
        (void)close(fd);
    return bytes;
}

/* Returns an empty buffer if the file cannot be read. */
static struct buf read_repair_file(const struct node_config *config,
                                   const char *name)
{
    struct buf text = {0};

    (void)file_read(data_path(config->data_dir, name).text, FILE_MAX_BYTES,
                    &text, NULL);
    return text;
}

static int write_repair_file(const struct node_config *config, const char *name,
                             struct bytes text, struct errmsg *msg)
{
    struct data_path path = data_path(config->data_dir, name);
    int err =
        file_make_dirs(data_path(config->data_dir, DATA_REPAIR).text, msg);

    return err < 0
               ? err
               : file_write_atomic(path.text, text.data, text.len, 0600, msg);
}

static bool repair_file_exists(const struct node_config *config,
                               const char *name)
{
    return file_exists(data_path(config->data_dir, name).text);
}

bool repair_is_pending(const struct node_config *config)
{
    return config->repair_limit > 0 &&
           repair_file_exists(config, DATA_REPAIR_PENDING);
}

bool repair_is_done(const struct node_config *config)
{
    return repair_file_exists(config, DATA_REPAIR_DONE);
}

int repair_write_marker(const struct node_config *config, const char *reason,
                        struct errmsg *msg)
{
    return write_repair_file(config, DATA_REPAIR_PENDING,
                             bytes_of_string(reason), msg);
}

static int remove_repair_file(const struct node_config *config,
                              const char *name, struct errmsg *msg)
{
    struct data_path path = data_path(config->data_dir, name);

    return file_exists(path.text) ? file_remove_durably(path.text, msg) : 0;
}

int repair_remove_marker(const struct node_config *config, struct errmsg *msg)
{
    return remove_repair_file(config, DATA_REPAIR_PENDING, msg);
}

int repair_forget_done(const struct node_config *config, struct errmsg *msg)
{
    return remove_repair_file(config, DATA_REPAIR_DONE, msg);
}

int repair_mark_done(const struct node_config *config, struct errmsg *msg)
{
    return file_rename_durably(
        data_path(config->data_dir, DATA_REPAIR_PENDING).text,
        data_path(config->data_dir, DATA_REPAIR_DONE).text, msg);
}

int repair_undo_rename(const struct node_config *config, struct errmsg *msg)
{
    struct data_path kv = data_path(config->data_dir, DATA_STORE);
    struct data_path damaged = data_store_beside(kv.text, ".damaged");
    bool has_store;
    int err;

    if (!repair_file_exists(config, DATA_REPAIR_PENDING) ||
        !file_exists(damaged.text))
        return 0;
    err = data_store_exists(kv.text, &has_store, msg);
    return err < 0 || has_store
               ? err
               : data_store_move_in(damaged.text, kv.text, msg);
}

struct cluster_list repair_read_peers(const struct node_config *config)
{
    struct buf text = read_repair_file(config, DATA_REPAIR_PEERS);
    struct cluster_list peers = {0};

    if (text.len > 0 &&
        cluster_list_read(bytes_of(text.data, text.len), &peers) < 0)
        peers = (struct cluster_list){0};
    buf_close(&text);
    return peers;
}

int repair_write_peers(const struct node_config *config, const char *json,
                       size_t n, struct errmsg *msg)
{
    struct buf old = read_repair_file(config, DATA_REPAIR_PEERS);
    struct bytes text = bytes_of_string(json);
    bool same = old.len == 0
                    ? n == 0
                    : bytes_cmp(text, bytes_of(old.data, old.len)) == 0;
    int err =
        same ? 0 : write_repair_file(config, DATA_REPAIR_PEERS, text, msg);

    buf_close(&old);
    return err;
}

struct repair_history repair_read_history(const struct node_config *config)
{
    struct buf times = read_repair_file(config, DATA_REPAIR_HISTORY);
    struct repair_history history = {.total = times.len / 8};
    uint64_t now_s = clock_wall_ns() / NS_PER_S;

    for (size_t i = 0; i < history.total; i++) {
        history.last_s = be_get_u64(times.data + i * 8);
        /* A time up to a day in the future also counts, because the clock may
         * have been set back. */
        if (history.last_s + DAY_S > now_s && history.last_s < now_s + DAY_S)
            history.last_day++;
    }
    buf_close(&times);
    return history;
}

int repair_add_to_history(const struct node_config *config, struct errmsg *msg)
{
    struct buf times = read_repair_file(config, DATA_REPAIR_HISTORY);
    uint8_t now[8];
    int err;

    times.len -= times.len % sizeof(now);
    be_put_u64(now, clock_wall_ns() / NS_PER_S);
    buf_append(&times, now, sizeof(now));
    err = write_repair_file(config, DATA_REPAIR_HISTORY,
                            bytes_of(times.data, times.len), msg);
    buf_close(&times);
    return err;
}
