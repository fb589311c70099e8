/* Declares what the routes' files share: responses, and jobs for the loop. */
#ifndef CHORAD_ROUTES_INTERNAL_H
#define CHORAD_ROUTES_INTERNAL_H

#include "chorad/routes.h"

#include <pthread.h>

/* The page that a shard's connections were shown last. */
struct page {
    struct shared *text; /* NULL: none yet */
    uint64_t turn_ns;    /* of the shard's turn it was made in */
};

struct surface {
    struct routes *routes;
    enum routes_surface which;
    struct http_service service;
};

struct routes {
    struct routes_config config;
    struct surface surfaces[ROUTES_SURFACES];
    struct gateway *gateway;    /* NULL: there is none */
    struct mvcc_reader *reader; /* the loop's */
    unsigned shards_n;
    struct page *pages;   /* by shard */
    pthread_mutex_t lock; /* of what follows */
    pthread_cond_t returned;
    unsigned away; /* errands */
    bool stopping;
};

static inline struct surface *surface_of(const struct http_exchange *x)
{
    return http_arg(x);
}

/* ---- reply.c: from what was found out to an answer ------------------- */

struct reply {
    unsigned status;
    const char *content_type;
    const char *allow; /* for 405 */
    bool nosniff;
    bool is_private;       /* no other origin may read it */
    struct buf body;       /* with one of the two bodies */
    struct shared *shared; /* held */
};

/* Answers, and empties the reply. */
void reply_send(struct http_exchange *x, struct reply *reply);
void reply_close(struct reply *reply);

/* Responds with 307 and returns true if the path is not canonical. */
bool redirect_if_needed(struct http_exchange *x, bool has_gateway);

/* A text and a newline, as Go's http.Error has it. */
void reply_error(struct reply *reply, unsigned status, const char *text);
/* As Go's mux does for an unknown path. */
void reply_not_found(struct reply *reply);

/* ---- loop_job.c: what is asked on the loop ----------------------------- */

/*  shard: route_job_start -> loop: run ... route_job_done -> shard: answered
 *
 * The request may end meanwhile; the errand comes back all the same. */
struct route_job {
    /* Set by who starts it. On the loop; calls route_job_done now or later. */
    void (*run)(struct route_job *job);
    struct reply reply;
    struct node_barrier barrier; /* for `run` to use */

    /* The errand's own. */
    struct routes *routes;
    struct http_exchange *x; /* NULL: nobody waits any more */
    struct shard *shard;
    struct node_task there;
    struct shard_task back;
};

/* Takes the errand over, which is from mem_alloc. */
void route_job_start(struct route_job *job, struct http_exchange *x);
void route_job_done(struct route_job *job);
/* The request ends. */
void route_job_forget(struct http_exchange *x);

/* ---- access.c -------------------------------------------------------- */

/* False: the host isn't one of --host-whitelist, the request was answered. */
bool access_check(struct http_exchange *x);
/* The same for the gateway, whose callers have a token or are nobody. */
bool access_check_gateway(struct http_exchange *x);
/* Before the answer: it says whose pages may read it in a browser. */
void access_admit_origin(struct http_exchange *x);

/* ---- the routes ------------------------------------------------------ */

void info_version(struct http_exchange *x);
void info_vars(struct http_exchange *x);

#endif
