/* Multiplexes many timers over one libuv timer, so that their owners need not
 * close handles asynchronously. */
#include "net.h"
#include "chorad/base/check.h"
#include "chorad/base/mem.h"
#include "chorad/base/queue.h"
#include <stdlib.h>

static void on_net_clock(uv_timer_t *clock);

static void on_clock_closed(uv_handle_t *handle)
{
    net_handle_closed(handle->data);
}

/* Closes the libuv timer if the net is closing and no timer is pending. Returns
 * true if it is closed or closing. */
static bool close_clock(struct net *net)
{
    if (!net->closing || net->timers.len > 0)
        return false;
    if (!uv_is_closing((uv_handle_t *)&net->clock))
        uv_close((uv_handle_t *)&net->clock, on_clock_closed);
    return true;
}

static void set_net_clock(struct net *net)
{
    const struct heap_node *min = heap_min(&net->timers);
    uint64_t now = net_now_ms(net);
    int err;

    if (min == NULL) {
        (void)uv_timer_stop(&net->clock);
        return;
    }
    err = uv_timer_start(&net->clock, on_net_clock,
                         min->key > now ? min->key - now : 0, 0);
    CHECK(err == 0);
}

static void on_net_clock(uv_timer_t *clock)
{
    struct net *net = clock->data;
    uint64_t now = net_now_ms(net);
    struct heap_node *min;

    while ((min = heap_min(&net->timers)) != NULL && min->key <= now) {
        struct net_timer *timer = container_of(min, struct net_timer, node);
        /* The timer was postponed after it was placed in the heap. */
        if (timer->at_ms > now) {
            heap_set(&net->timers, min, timer->at_ms);
            continue;
        }
        heap_remove(&net->timers, min);
        timer->inside = false;
        timer->due(timer);
    }
    if (!close_clock(net))
        set_net_clock(net);
}

void net_init(struct net *net, uv_loop_t *loop)
{
    int err;

    *net = (struct net){.loop = loop};
    net->scratch = mem_alloc(NET_SCRATCH);
    err = uv_timer_init(loop, &net->clock);
    CHECK(err == 0);
    net->clock.data = net;
    net->handles = 1;
    net_workers_open(net);
    resolver_open(&net->dialed_names, net);
    resolver_open(&net->inbound_names, net);
}

void net_close(struct net *net, void (*closed)(struct net *net))
{
    CHECK(!net->closing);
    net->closing = true;
    net->closed = closed;
    resolver_close(&net->dialed_names);
    resolver_close(&net->inbound_names);
    pool_stop(net->workers.queries);
    /* Pending 0 ms timers free objects that could not be freed inside a
     * callback. The libuv timer stays open until they have fired. */
    (void)close_clock(net);
}

static void on_wake_closed(uv_handle_t *handle)
{
    struct net *net = handle->data;

    heap_close(&net->timers);
    free(net->scratch);
    net->scratch = NULL;
    net->closed(net);
}

/* `workers.wake` is not counted: it is closed last, when no job can finish any
 * more. */
void net_handle_closed(struct net *net)
{
    CHECK(net->handles > 0);
    if (--net->handles > 0)
        return;
    CHECK(net->closing && net->timers.len == 0);
    net_workers_close(net, on_wake_closed);
}

void net_timer_set(struct net *net, struct net_timer *timer, uint64_t in_ms)
{
    timer->at_ms = net_now_ms(net) + in_ms;
    /* A postponed timer keeps its earlier heap key. on_net_clock corrects the
     * key when that time comes. */
    if (timer->inside && timer->at_ms >= timer->node.key)
        return;
    if (!timer->inside)
        heap_node_init(&timer->node);
    timer->inside = true;
    heap_set(&net->timers, &timer->node, timer->at_ms);
    if (heap_min(&net->timers) == &timer->node)
        set_net_clock(net);
}

void net_timer_stop(struct net *net, struct net_timer *timer)
{
    if (!timer->inside)
        return;
    heap_remove(&net->timers, &timer->node);
    timer->inside = false;
}
