/* Runs a pending repair of the store on an event loop of its own. */
#include "repair_phase.h"

#include "chorad/base/check.h"
#include "chorad/repair.h"
#include "server/ports/listen.h"

#include <unistd.h>

struct repair_phase {
    struct repair *repair; /* NULL once it has ended */
    struct listeners *listeners;
    int err;
};

static void take_repair_peer(struct repair_phase *phase, int fd, bool secure)
{
    if (phase->repair != NULL)
        repair_add_connection(phase->repair, fd, secure);
    else
        (void)close(fd);
}

static void on_plain_repair_peer(void *arg, int fd)
{
    take_repair_peer(arg, fd, false);
}

static void on_secure_repair_peer(void *arg, int fd)
{
    take_repair_peer(arg, fd, true);
}

static void on_repair_listeners_closed(void *arg)
{
    (void)arg;
}

static void on_repair_ended(void *arg, int err)
{
    struct repair_phase *phase = arg;

    phase->repair = NULL;
    phase->err = err;
    listeners_close(phase->listeners, on_repair_listeners_closed, NULL);
}

int server_repair(const struct config *config, struct node_config *node,
                  struct errmsg *msg)
{
    struct repair_phase phase = {0};
    uv_loop_t loop;
    int err;

    CHECK(uv_loop_init(&loop) == 0);
    phase.listeners = server_open_listeners(config, &loop);
    err = server_listen_for_peers(
        config, phase.listeners,
        (struct listener_target){.take = on_plain_repair_peer, .arg = &phase},
        (struct listener_target){.take = on_secure_repair_peer, .arg = &phase},
        msg);
    if (err < 0 ||
        repair_start(&loop, node, on_repair_ended, &phase, &phase.repair) < 0)
        on_repair_ended(&phase, ERR_CANCELED);
    CHECK(uv_run(&loop, UV_RUN_DEFAULT) == 0);
    CHECK(uv_loop_close(&loop) == 0);
    if (phase.err < 0)
        repair_progress_reset(false);
    node->repair_failed = phase.err < 0;
    return err;
}
