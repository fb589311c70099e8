/* Declares the job and endpoint types that the console's files share. */
#ifndef CHORAD_CONSOLE_INTERNAL_H
#define CHORAD_CONSOLE_INTERNAL_H

#include "caller.h"
#include "chorad/base/list.h"
#include "chorad/console.h"
#include "chorad/grpc.h"
#include "chorad/json.h"
#include "guard.h"
#include "json_out.h"
#include "spans.h"

#include <pthread.h>
#include <stdatomic.h>

#define CONSOLE_THREADS 2
/* Keys may be as long as requests: an answer ends behind so many bytes of them,
 * however few they are. */
#define RESPONSE_KEY_BYTES ((size_t)1024 * 1024)

struct job;

/* What an exchange's user begins with. Called on its shard. */
struct responder {
    void (*closed)(struct responder *responder);
    void (*drained)(struct responder *responder); /* may be NULL */
    /* All of the request is there; not for one that is answered already. */
    void (*asked)(struct responder *responder);
};

/* One to get a file by. */
#define TICKETS_MAX 64
#define TICKETS_OF_ONE_MAX 16
#define TICKET_CHARS 32
struct ticket {
    char text[TICKET_CHARS + 1];
    struct buf owner;   /* job->owner */
    struct buf token;   /* whose it is */
    struct buf request; /* what it is for, as it was asked */
    bool of_keys;       /* not a snapshot */
    uint64_t end_ns;    /* 0: there is none */
};

struct console_thread {
    struct console *console;
    pthread_t id;
    struct mvcc_reader *reader;
    struct job *job; /* whose turn it is; NULL: nobody's */
};

struct console {
    struct console_config config;
    struct guard_names names;
    struct http_service service;
    struct auth *auth;
    struct mvcc *mvcc;
    struct times *times;
    struct samples *samples;
    struct live *live;
    struct attempts *attempts;

    struct list admin_requests; /* the loop's, with other members */
    size_t n_admin_requests;

    pthread_mutex_t lock; /* of what follows */
    pthread_cond_t changed;
    struct list waiting; /* jobs that want a turn */
    size_t n_jobs;       /* all that aren't answered */
    bool stopping;
    struct ticket tickets[TICKETS_MAX];
    struct console_thread threads[CONSOLE_THREADS];
    pthread_t ticker;
    pthread_cond_t ticker_stopping;
    bool ticker_done;
};

/* ---- job.c: a request that is answered by the console's threads --------- */

/*  shard: asked -> a thread: run, run, ... -> shard: answered
 *           ^                                      |
 *           `--- the client has taken a piece -----'
 *
 * In turns of a few milliseconds, one after the other for all jobs, so that a
 * quick one doesn't wait for a long one. */
struct job {
    struct responder responder;
    struct console *console;
    const struct endpoint *endpoint;
    struct arena arena; /* for `run` */

    /* The request. */
    struct json_object *request;
    struct json_object *asked; /* by json_in.c: that, or an object inside it */
    const char *peer;          /* its address, without the port */
    struct bytes owner;        /* the user, or that where there is none */
    struct caller caller;      /* as of the present turn */

    /* For `run`. */
    struct mvcc_reader *reader; /* the thread's */
    uint64_t turn_end_ns;
    int64_t rev; /* to read at */
    void *state; /* NULL in the first turn; in the arena */
    /* Set by `run`: another turn is wanted, at once, or when this function, which
     * is called on the loop, has called job_resume. */
    bool goes_on;
    void (*on_loop)(struct job *job);
    /* `text` is a piece of the answer: `reply` sends it, and `run` is called anew
     * when the client takes more. Meanwhile the job is the exchange's alone. */
    bool in_pieces;
    struct json_object *response;
    struct errmsg msg; /* "": the table has the error's text */

    int err;

    /* The job's own. */
    struct buf body;
    struct buf text; /* the answer's */
    bool started;
    bool begun;       /* a piece has been sent */
    atomic_bool gone; /* the client has hung up */
    struct list link;
    struct node_task there;
    struct http_exchange *x; /* the shard's; NULL: nobody waits any more */
    struct shard *shard;
    struct shard_task back;
};

struct endpoint {
    const char *name; /* behind /console/v1/, or a whole path */
    /* A turn: fills `response`, an empty object at first, or sets `goes_on`. */
    int (*run)(struct job *job);
    /* Frees what `state` holds beside the arena; may be NULL. */
    void (*end)(struct job *job);
    bool for_anybody; /* also for those who aren't logged in */
    bool changes;     /* something: not where the console only reads */
    /* Instead of the answer's text, on the shard; may be NULL. May take `state`
     * over. */
    void (*reply)(struct job *job);
};

/* The exchange's, until it is closed. */
struct job *job_new(struct http_exchange *x, struct console *console,
                    const struct endpoint *endpoint);
/* What `on_loop` had to find out is there, or job->err says why not. */
void job_resume(struct job *job);
void job_add_body(struct job *job, struct bytes part);
/* Before the request has come: whose it is, instead of what its head says. */
void job_set_token(struct job *job, struct bytes token);
void jobs_open(struct console *console);
void jobs_stop(struct console *console);

/* What the threads do with a job. False: it is over, with its text or `err`. */
bool job_turn(struct job *job, struct mvcc_reader *reader);
void job_free(struct job *job);

/* The turn is over: `run` is to return soon. */
bool job_is_due(const struct job *job);

/* ---- json_in.c: what a request says ----------------------------------------- */

/* Each returns what a member of the request says, or what stands for one that
 * isn't there. The first that can't be is in job->err and job->msg, to be looked
 * at when all have been asked for. Bytes live as long as the job. */

/* "name", or "name64" in base64; empty where there is neither. */
struct bytes ask_bytes(struct job *job, const char *name);
struct bytes ask_text(struct job *job, const char *name, const char *unset);
struct ask_limits {
    int64_t min;
    int64_t max;
    int64_t unset;
};
int64_t ask_number(struct job *job, const char *name, struct ask_limits limits);
bool ask_bool(const struct job *job, const char *name);
/* A revision that can be read; the current one for 0 or none. */
int64_t ask_rev(struct job *job, const char *name);
/* Fails the job with "<name> must be <what>", unless it has already failed. */
void ask_refuse(struct job *job, const char *name, const char *what);

/* ---- view.c: the store, as the caller may see it -------------------------- */

/* The keys of the span that the caller may read, at job->rev, in order; as
 * mvcc_range: MVCC_ENOUGH from `visit` ends it. */
int view_range(struct job *job, struct span span, enum mvcc_want want,
               mvcc_visit_cb visit, void *arg);
/* How many they are; counting ends behind about `enough`. */
int view_count(struct job *job, struct span span, int64_t enough,
               int64_t *count);
/* The last key of the span, all of whose keys begin with the prefix; `key` is
 * empty where there is none. Of keys that differ only behind 512 bytes it may be
 * another than the last. */
int view_last(struct job *job, struct span span, struct bytes prefix,
              struct buf *key);
/* What is stored of a key that may be read: its row but for k, and the first
 * `piece` bytes of its value where that isn't 0. Says nothing of one that isn't
 * there. */
int view_row(struct job *job, struct bytes key, struct json_object *row,
             size_t piece);
/* The last compaction's revision; 0 before the first. */
int64_t view_compacted(const struct job *job);
/* The key may be read. */
bool view_has(const struct job *job, struct bytes key);
/* The folder that a key below the prefix is in, with the separator at its end;
 * NULL data for a key right below the prefix. */
struct bytes view_folder(struct bytes prefix, struct bytes sep,
                         struct bytes key);

/* ---- the endpoints -------------------------------------------------------- */

int session_run(struct job *job);
int tree_run(struct job *job);
int search_run(struct job *job);
void search_end(struct job *job);
int history_run(struct job *job);
int changes_run(struct job *job);
void changes_end(struct job *job);
int times_run(struct job *job);
int samples_run(struct job *job);
int load_run(struct job *job);
void load_end(struct job *job);
int cluster_run(struct job *job);
void cluster_end(struct job *job);
int member_defrag_run(struct job *job);
int member_lead_run(struct job *job);
/* Nobody waits for other members any more. Any thread, once no new ones begin. */
void admin_requests_stop(struct console *console);
int space_run(struct job *job);
void space_end(struct job *job);
int permit_run(struct job *job);
int ticket_run(struct job *job);
int live_run(struct job *job);
void live_end(struct job *job);
void live_reply(struct job *job);

/* ---- login.c: /v3/auth/authenticate, with a delay after failures ---------- */

extern const struct endpoint login_endpoint;

/* ---- transfer.c: the keys below a prefix, as a file ------------------------- */

int transfer_run(struct job *job);
void transfer_end(struct job *job);
void transfer_reply(struct job *job);

/* ---- download.c: GET /console/v1/export ----------------------------------- */

void download_new(struct http_exchange *x, struct console *console);
void downloads_close(struct console *console);

/* ---- ticker.c -------------------------------------------------------------- */

void ticker_open(struct console *console);
void ticker_stop(struct console *console);

/* ---- page.c: files ---------------------------------------------------- */

void page_respond(struct http_exchange *x);

/* ---- respond.c: fields that all answers have ------------------------------ */

void respond_secure(struct http_exchange *x);
/* {"code", "message"} */
void respond_error(struct http_exchange *x, unsigned status, int grpc_code,
                   const char *text);
void respond_failure(struct http_exchange *x, int err,
                     const struct errmsg *msg);
/* 503 with the reason, and with `repair_percent` during a repair. */
void respond_unavailable(struct http_exchange *x, const char *reason);
void respond_json(struct http_exchange *x, struct bytes json);

#endif
