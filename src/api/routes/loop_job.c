/* Errands: what a request wants to know of the loop. The request may end while
 * its errand is away; a stop waits for those that are, since they point to the
 * routes. */
#include "internal.h"

#include <stdlib.h>

static void count_returned(struct routes *routes)
{
    pthread_mutex_lock(&routes->lock);
    routes->away--;
    pthread_cond_broadcast(&routes->returned);
    pthread_mutex_unlock(&routes->lock);
}

/* A stop that has begun refuses what would leave now, and waits for what has
 * left. */
static bool count_leaving(struct routes *routes)
{
    bool leaves;

    pthread_mutex_lock(&routes->lock);
    leaves = !routes->stopping;
    routes->away += leaves;
    pthread_mutex_unlock(&routes->lock);
    return leaves;
}

static void on_back(struct shard_task *back)
{
    struct errand *errand = container_of(back, struct errand, back);
    struct routes *routes = errand->routes;

    /* Else the request has ended meanwhile, and its exchange is gone. */
    if (errand->x != NULL) {
        http_set_user(errand->x, NULL);
        reply_send(errand->x, &errand->reply);
    }
    reply_close(&errand->reply);
    free(errand);
    count_returned(routes);
}

static void on_loop(struct node_task *there)
{
    struct errand *errand = container_of(there, struct errand, there);

    errand->run(errand);
}

void errand_start(struct errand *errand, struct http_exchange *x)
{
    struct surface *surface = surface_of(x);

    errand->routes = surface->routes;
    if (!count_leaving(errand->routes)) {
        reply_error(&errand->reply, 503, "server stopped");
        reply_send(x, &errand->reply);
        free(errand);
        return;
    }
    errand->x = x;
    errand->shard = http_shard(x);
    errand->there.run = on_loop;
    errand->back.run = on_back;
    http_set_user(x, errand);
    node_run(errand->routes->config.node, &errand->there);
}

/* The loop doesn't touch the exchange: it is its shard's, and may have
 * ended. */
void errand_done(struct errand *errand)
{
    shard_post(errand->shard, &errand->back);
}

void errand_forget(struct http_exchange *x)
{
    struct errand *errand = http_user(x);

    if (errand != NULL)
        errand->x = NULL;
}
