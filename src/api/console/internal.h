/* Declares the job and endpoint types that the console's files share. */
#ifndef CHORAD_CONSOLE_INTERNAL_H
#define CHORAD_CONSOLE_INTERNAL_H

#include "caller.h"
#include "chorad/base/list.h"
#include "chorad/base/pool.h"
#include "chorad/connection.h"
#include "chorad/console.h"
#include "chorad/grpc.h"
#include "chorad/json.h"
#include "guard.h"
#include "json_out.h"
#include "spans.h"

#include <pthread.h>
#include <stdatomic.h>

#define CONSOLE_THREADS 2
/* A response is cut off after this many bytes of keys, however few keys that is: one
 * key can be as large as a request. */
#define RESPONSE_KEY_BYTES ((size_t)1024 * 1024)
/* The maximum and the default of the time that a request may spend on a scan. */
#define BUDGET_MAX_MS 2000
#define BUDGET_UNSET_MS 500

struct job;

/* The first member of an exchange's user data. The callbacks run on its shard. */
struct responder {
    void (*closed)(struct responder *responder);
    void (*drained)(struct responder *responder); /* may be NULL */
    /* The request is complete. Not called if a response has already been sent. */
    void (*received)(struct responder *responder);
};

/* A ticket authorizes one file download. */
#define TICKETS_MAX 64
#define TICKETS_OF_ONE_MAX 16
#define TICKET_CHARS 32
struct ticket {
    char text[TICKET_CHARS + 1];
    struct buf owner;   /* job->owner */
    struct buf token;   /* the user's auth token */
    struct buf request; /* the JSON request for the download */
    bool of_keys;       /* exports keys, not a snapshot */
    uint64_t end_ns;    /* expiry; 0: the slot is free */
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
    struct pool *pool;

    /* Pending requests to other members; main loop only. */
    struct list admin_requests;
    size_t n_admin_requests;

    pthread_mutex_t lock; /* guards the fields below */
    pthread_cond_t changed;
    size_t n_jobs; /* started, and not yet back on their shard */
    struct mvcc_reader
        *readers[CONSOLE_THREADS]; /* a stack of the unused ones */
    size_t n_readers;
    struct ticket tickets[TICKETS_MAX];
    pthread_t ticker;
    pthread_cond_t ticker_stopping;
    bool ticker_done;
};

/* ---- job.c: requests that run on the console's threads ---- */

/*  shard: request -> thread: run, run, ... -> shard: response
 *            ^                                       |
 *            `--- the client has read a chunk -------'
 *
 * Jobs run round-robin in time slices of a few milliseconds, so that a short job
 * does not wait for a long one. Owners take turns, and each uses one thread at a time. */
struct job {
    struct responder responder;
    struct console *console;
    const struct endpoint *endpoint;
    struct arena arena; /* for `run` */

    /* The request. */
    struct json_object *request;
    /* The object that json_in.c reads: `request`, or one inside it. */
    struct json_object *asked;
    const char *peer;     /* client address, without the port */
    struct bytes owner;   /* the user name, or else `peer` */
    struct caller caller; /* refreshed for each time slice */

    /* For `run`. */
    struct mvcc_reader *reader; /* for this time slice */
    uint64_t turn_end_ns;
    int64_t rev; /* to read at */
    void *state; /* in the arena; NULL in the first time slice */
    /* `run` sets `goes_on` to request another time slice. Or it sets `on_loop`,
     * which runs on the main loop; the job then continues after job_resume. */
    bool goes_on;
    void (*on_loop)(struct job *job);
    /* `text` is one chunk of the response. `reply` sends it, and `run` is called
     * again when the client can accept more. Until then, only the exchange refers to
     * the job. */
    bool in_pieces;
    struct json_object *response;
    struct errmsg msg; /* "": use err_text(err) */

    int err;

    /* Managed by job.c. */
    struct buf body;
    struct buf text;         /* the response body */
    struct shard_timer wait; /* for the member to catch up */
    uint64_t wait_end_ns;
    bool started;
    bool begun;       /* a chunk has been sent */
    atomic_bool gone; /* the client has hung up */
    bool unfinished;  /* the result of job_turn */
    struct pool_job turn;
    struct loop_task there;
    struct http_exchange *x; /* shard only; NULL: the exchange has closed */
    struct shard *shard;
    struct loop_task back;
};

struct endpoint {
    const char *name; /* after /console/v1/, or a whole path */
    /* Runs one time slice. Fills `response`, initially an empty object, or sets
     * `goes_on`. */
    int (*run)(struct job *job);
    /* Frees what `state` owns outside the arena; may be NULL. */
    void (*end)(struct job *job);
    bool for_anybody; /* needs no login */
    bool changes;     /* modifies state; refused by a read-only console */
    bool examines;    /* returns no keys; see NODE_LAGGING */
    /* Optional. Sends the response on the shard, in place of the default JSON
     * response. May take ownership of `state`. */
    void (*reply)(struct job *job);
};

/* Creates a job and attaches it to the exchange, which owns it until it closes. */
struct job *job_new(struct http_exchange *x, struct console *console,
                    const struct endpoint *endpoint);
/* Continues the job after its `on_loop` step. If that failed, set job->err first. */
void job_resume(struct job *job);
void job_add_body(struct job *job, struct bytes part);
/* Overrides the token of the authorization header. Call it before the request is
 * complete. */
void job_set_token(struct job *job, struct bytes token);
void jobs_open(struct console *console);
void jobs_stop(struct console *console);

/* Runs one time slice of the job. False: it has finished, and `text` or `err` is
 * set. */
bool job_turn(struct job *job, struct mvcc_reader *reader);
void job_free(struct job *job);

/* Returns whether `run` must return soon, because its time slice has expired or its
 * client has disconnected. */
bool job_is_due(const struct job *job);

/* ---- json_in.c: request fields ---- */

/* Each returns a field of the request, or a default if it is absent. The first
 * invalid field sets job->err and job->msg, so check them once after reading all
 * fields. Returned bytes live as long as the job. */

/* Returns "name", or "name64" decoded from base64; empty if both are absent. */
struct bytes ask_bytes(struct job *job, const char *name);
struct bytes ask_text(struct job *job, const char *name, const char *unset);
struct ask_limits {
    int64_t min;
    int64_t max;
    int64_t unset;
};
int64_t ask_number(struct job *job, const char *name, struct ask_limits limits);
bool ask_bool(const struct job *job, const char *name);
/* Returns the revision, or the current one if it is 0 or absent. Fails the job if
 * the revision is compacted or in the future. */
int64_t ask_rev(struct job *job, const char *name);
/* Fails the job with "<name> must be <what>", unless it has already failed. */
void ask_refuse(struct job *job, const char *name, const char *what);

/* ---- view.c: the store, as the caller may see it -------------------------- */

/* Visits, in order, the keys of the span at job->rev that the caller may read. As in
 * mvcc_range, `visit` returns MVCC_ENOUGH to stop. */
int view_range(struct job *job, struct span span, enum mvcc_want want,
               mvcc_visit_cb visit, void *arg);
/* Counts those keys, and stops at about `enough`. */
int view_count(struct job *job, struct span span, int64_t enough,
               int64_t *count);
/* As view_range, for mvcc_visit_usage at `rev`. */
int view_usage(struct job *job, struct span span, int64_t rev,
               mvcc_usage_cb visit, void *arg);
/* Sets `key` to the last readable key of the span, or empties it if there is none.
 * All keys of the span must begin with `prefix`. Among keys that share 512 bytes
 * after the prefix, the result may not be the last. */
int view_last(struct job *job, struct span span, struct bytes prefix,
              struct buf *key);
/* Adds the key's fields except "k" to `row`, and the first `piece` bytes of its
 * value unless `piece` is 0. Adds nothing if the key is absent or not readable. */
int view_row(struct job *job, struct bytes key, struct json_object *row,
             size_t piece);
/* Returns the revision of the last compaction, or 0 if there was none. */
int64_t view_compacted(const struct job *job);
/* Returns whether the caller may read the key. */
bool view_has(const struct job *job, struct bytes key);
/* Returns whether the caller may read every key. */
bool view_has_all(const struct job *job);
/* Returns the key up to and including the first separator after the prefix. The
 * result's data is NULL if there is no such separator. */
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
int recent_run(struct job *job);
void recent_end(struct job *job);
int audit_records_run(struct job *job);
void audit_records_reply(struct job *job);
int times_run(struct job *job);
/* Adds the approximate time of the revision as "time", if this member knows it. */
void json_out_time(const struct job *job, struct json_object *row, int64_t rev);
int samples_run(struct job *job);
int load_run(struct job *job);
void load_end(struct job *job);
int cluster_run(struct job *job);
void cluster_end(struct job *job);
int member_defrag_run(struct job *job);
int member_lead_run(struct job *job);
/* Cancels the pending requests to other members. Any thread, once no new requests
 * can start. */
void admin_requests_stop(struct console *console);
int space_run(struct job *job);
void space_end(struct job *job);
/* The search for full folders has no time slices, so this bounds it to about 10 ms. */
#define LIMIT_SEARCH_STEPS 10000
int limits_run(struct job *job);
/* Adds "limits" and "folder_limits" to the response. */
void json_out_limits(struct job *job, struct bytes prefix);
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

/* ---- respond.c: responses and their common headers ---- */

/* Adds the security headers, such as the content security policy. */
void respond_secure(struct http_exchange *x);
/* Responds with {"code", "message"}. */
void respond_error(struct http_exchange *x, unsigned status, int grpc_code,
                   const char *text);
void respond_failure(struct http_exchange *x, int err,
                     const struct errmsg *msg);
/* Responds with 503, the reason and, during a repair, `repair_percent`. */
void respond_unavailable(struct http_exchange *x, const char *reason);
void respond_json(struct http_exchange *x, struct bytes json);

/* ---- refusal.c: any thread ---- */

void audit_job_refusal(struct job *job, struct bytes user, int err);

#endif
