/* Declares what the routes' files share: responses, and jobs for the loop. */
#ifndef CHORAD_ROUTES_INTERNAL_H
#define CHORAD_ROUTES_INTERNAL_H

#include "chorad/routes.h"

#include <pthread.h>

/* A shard's cached /metrics page. */
struct page {
    struct shared *text; /* NULL: none yet */
    uint64_t turn_ns;    /* time of the loop iteration that built it */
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
    struct mvcc_reader *reader; /* main loop only */
    unsigned shards_n;
    struct page *pages;   /* by shard */
    pthread_mutex_t lock; /* guards the fields below */
    pthread_cond_t returned;
    unsigned away; /* pending route jobs */
    bool stopping;
};

static inline struct surface *surface_of(const struct http_exchange *x)
{
    return http_arg(x);
}

/* ---- reply.c: HTTP responses ---- */

struct reply {
    unsigned status;
    const char *content_type;
    const char *allow; /* for 405 */
    bool nosniff;
    bool is_private;       /* no other origin may read it */
    struct buf body;       /* the body, unless `shared` is set */
    struct shared *shared; /* owns a reference */
};

/* Sends the reply and clears it. */
void reply_send(struct http_exchange *x, struct reply *reply);
void reply_close(struct reply *reply);

/* Responds with 307 and returns true if the path is not canonical. */
bool redirect_to_canonical_path(struct http_exchange *x, bool has_gateway);

/* Sets the status, and a body of `text` and a newline, like Go's http.Error. */
void reply_error(struct reply *reply, unsigned status, const char *text);
/* Sets the 404 response of Go's ServeMux. */
void reply_not_found(struct reply *reply);

/* ---- loop_job.c: work on the main loop ---- */

/*  shard: route_job_start -> loop: run ... route_job_done -> shard: response
 *
 * The job returns to its shard even if the request has closed meanwhile. */
struct route_job {
    /* Set by the caller. Runs on the main loop, and calls route_job_done now or
     * later. */
    void (*run)(struct route_job *job);
    struct reply reply;
    struct node_barrier barrier; /* for `run` to use */

    /* Private to loop_job.c. */
    struct routes *routes;
    struct http_exchange *x; /* NULL: the request has closed */
    struct shard *shard;
    struct loop_task there;
    struct loop_task back;
};

/* Starts the job and takes ownership of it. It must come from mem_alloc. */
void route_job_start(struct route_job *job, struct http_exchange *x);
void route_job_done(struct route_job *job);
/* Detaches a closing request from its pending job, if it has one. */
void route_job_forget(struct http_exchange *x);

/* ---- access.c -------------------------------------------------------- */

/* Responds with 421 and returns false if --host-whitelist rejects the host.
 * Requests over TLS always pass. */
bool access_check(struct http_exchange *x);
/* Responds with 400 and returns false if auth is enabled and the client certificate
 * has a common name. The gateway authenticates only by token. */
bool access_check_gateway(struct http_exchange *x);
/* Adds the CORS headers if --cors allows the origin. Call it before responding. */
void access_admit_origin(struct http_exchange *x);

/* ---- the routes ------------------------------------------------------ */

void info_version(struct http_exchange *x);
void info_vars(struct http_exchange *x);

#endif
