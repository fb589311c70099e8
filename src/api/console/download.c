/* Serves downloads of a snapshot or of keys (transfer.c). A download link
 * cannot carry an auth token, so the `ticket` endpoint issues a short-lived,
 * single-use ticket for it. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/pb.h"
#include "chorad/base/units.h"
#include "chorad/grpc.h"
#include "chorad/grpc_local.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TICKET_NS (30 * NS_PER_S)
/* A field number of etcdserverpb.SnapshotResponse
 * (proto/rpc_maintenance.proto). */
#define RESPONSE_BLOB 3

/* ---- tickets ------------------------------------------------------------- */

static void clear_ticket(struct ticket *ticket)
{
    buf_close(&ticket->owner);
    buf_close(&ticket->token);
    buf_close(&ticket->request);
    *ticket = (struct ticket){0};
}

/* Returns a free or expired slot. Returns NULL if there is none, or if the
 * owner has reached its limit, which keeps one caller from taking every slot.
 * The lock must be held. */
static struct ticket *find_place(struct console *console, struct bytes owner)
{
    struct ticket *place = NULL;
    size_t same = 0;

    for (size_t i = 0; i < TICKETS_MAX; i++) {
        struct ticket *ticket = &console->tickets[i];

        if (clock_mono_ns() >= ticket->end_ns)
            place = ticket;
        else
            same += bytes_cmp(bytes_of(ticket->owner.data, ticket->owner.len),
                              owner) == 0;
    }
    return same < TICKETS_OF_ONE_MAX ? place : NULL;
}

static int keep_ticket(struct job *job, const char *text, bool of_keys)
{
    struct console *console = job->console;
    struct bytes token = job->caller.token;
    struct ticket *ticket;

    pthread_mutex_lock(&console->lock);
    ticket = find_place(console, job->owner);
    if (ticket != NULL) {
        clear_ticket(ticket);
        ticket->end_ns = clock_mono_ns() + TICKET_NS;
        buf_append(&ticket->owner, job->owner.data, job->owner.len);
        buf_append(&ticket->token, token.data, token.len);
        json_out_json(&ticket->request, job->request);
        ticket->of_keys = of_keys;
        memcpy(ticket->text, text, sizeof(ticket->text));
    }
    pthread_mutex_unlock(&console->lock);
    return ticket != NULL ? 0 : ERR_TOO_MANY_REQUESTS;
}

static bool is_text(struct bytes b, const char *text)
{
    return bytes_cmp(b, bytes_of(text, strlen(text))) == 0;
}

int ticket_run(struct job *job)
{
    struct bytes what = ask_text(job, "what", "");
    bool of_keys = is_text(what, "keys");
    struct auth *auth = job->console->auth;
    char text[TICKET_CHARS + 1];
    uint64_t random[2];

    if (of_keys)
        /* Check the revision now, because a browser that is saving a file
         * cannot show the error. */
        (void)ask_rev(job, "rev");
    else if (!is_text(what, "snapshot"))
        ask_refuse(job, "what", "\"snapshot\" or \"keys\"");
    else if (auth_enabled(auth) && auth_may_manage(auth, &job->caller.who) < 0)
        return ERR_PERMISSION_DENIED;
    if (job->err < 0)
        return job->err;
    random_bytes(random, sizeof(random));
    (void)snprintf(text, sizeof(text), "%016llx%016llx",
                   (unsigned long long)random[0],
                   (unsigned long long)random[1]);
    json_out_text(job->response, "ticket", text);
    return keep_ticket(job, text, of_keys);
}

/* Consumes the ticket. Returns false if it is unknown or has expired. */
static bool use_ticket(struct console *console, const char *text,
                       struct ticket *used)
{
    *used = (struct ticket){0};
    pthread_mutex_lock(&console->lock);
    for (size_t i = 0; i < TICKETS_MAX; i++) {
        struct ticket *ticket = &console->tickets[i];

        if (ticket->end_ns == 0 || strcmp(ticket->text, text) != 0)
            continue;
        *used = *ticket;
        *ticket = (struct ticket){0};
        break;
    }
    pthread_mutex_unlock(&console->lock);
    if (clock_mono_ns() < used->end_ns)
        return true;
    clear_ticket(used);
    return false;
}

/* ---- the snapshot -------------------------------------------------------- */

/* A call of Maintenance.Snapshot, whose chunks form the downloaded file. */
struct download {
    struct responder responder;
    struct console *console;
    struct http_exchange *x;
    struct rpc_local *call; /* NULL: the call has ended */
    struct ticket ticket;
    bool begun;
    bool paused;
};

static void begin_file(struct download *download)
{
    static const struct http_field fields[] = {
        {"content-type", "application/octet-stream"},
        {"content-disposition", "attachment; filename=\"snapshot.db\""},
        {"cache-control", "no-store"},
    };

    if (!download->begun)
        http_begin(download->x, &(struct http_response){.status = 200,
                                                        .fields = fields,
                                                        .fields_n = 3});
    download->begun = true;
}

static void on_snapshot_piece(void *user, struct bytes message)
{
    struct download *download = user;
    struct pb_reader r = pb_over(message);
    struct pb_field field;

    begin_file(download);
    while (pb_next(&r, &field) == PB_FIELD)
        if (field.number == RESPONSE_BLOB && field.wire == PB_LEN)
            http_send(download->x, field.bytes);
    if (download->paused || http_queued(download->x) < HTTP_LOW_BYTES)
        return;
    download->paused = true;
    rpc_local_pause(download->call);
}

static void on_snapshot_end(void *user, int code, const char *text)
{
    struct download *download = user;

    download->call = NULL;
    if (code != GRPC_OK && !download->begun) {
        respond_error(download->x, rpc_http_status(code), code, text);
    } else if (code != GRPC_OK) {
        /* Abort, so that a truncated file does not look complete. */
        http_abort(download->x);
    } else {
        begin_file(download);
        http_end(download->x);
    }
}

static void start_download(struct responder *responder)
{
    static const struct rpc_local_handler handler = {
        .on_message = on_snapshot_piece, .on_end = on_snapshot_end};
    struct download *download =
        container_of(responder, struct download, responder);
    struct rpc_metadata metadata = {
        .peer = connection_peer(http_connection(download->x))};

    if (download->ticket.token.len > 0)
        metadata.authorization =
            bytes_of(download->ticket.token.data, download->ticket.token.len);
    download->call = rpc_local_open(
        download->console->config.rpc, http_shard(download->x),
        "/etcdserverpb.Maintenance/Snapshot", &metadata, &handler, download);
    (void)rpc_local_send(download->call, bytes_of("", 0));
    rpc_local_half_close(download->call);
}

static void on_download_drained(struct responder *responder)
{
    struct download *download =
        container_of(responder, struct download, responder);

    if (download->paused && download->call != NULL)
        rpc_local_resume(download->call);
    download->paused = false;
}

static void on_download_closed(struct responder *responder)
{
    struct download *download =
        container_of(responder, struct download, responder);

    if (download->call != NULL)
        rpc_local_cancel(download->call);
    clear_ticket(&download->ticket);
    free(download);
}

static void new_snapshot(struct http_exchange *x, struct console *console,
                         const struct ticket *ticket)
{
    struct download *download = mem_zalloc(sizeof(*download));

    *download = (struct download){
        .responder = {.closed = on_download_closed,
                      .drained = on_download_drained,
                      .received = start_download},
        .console = console,
        .x = x,
        .ticket = *ticket,
    };
    http_set_user(x, &download->responder);
}

/* ---- GET /console/v1/export ---------------------------------------------- */

static void new_export(struct http_exchange *x, struct console *console,
                       struct ticket *ticket)
{
    static const struct endpoint keys = {"export", transfer_run, transfer_end,
                                         .reply = transfer_reply};
    struct job *job = job_new(x, console, &keys);

    job_set_token(job, bytes_of(ticket->token.data, ticket->token.len));
    job_add_body(job, bytes_of(ticket->request.data, ticket->request.len));
    clear_ticket(ticket);
}

/* Holds one extra character, so that a longer text cannot be truncated to a
 * valid ticket. */
struct ticket_text {
    char text[TICKET_CHARS + 2];
};

static void find_ticket(void *arg, const char *name, const char *value)
{
    struct ticket_text *found = arg;

    if (strcmp(name, "ticket") == 0)
        (void)snprintf(found->text, sizeof(found->text), "%s", value);
}

void download_new(struct http_exchange *x, struct console *console)
{
    struct ticket_text asked = {""};
    struct ticket ticket;

    http_query(x, find_ticket, &asked);
    if (!use_ticket(console, asked.text, &ticket))
        respond_error(x, 404, GRPC_NOT_FOUND,
                      "chorad: the download ticket is invalid, expired or "
                      "already used; start the download again");
    else if (ticket.of_keys)
        new_export(x, console, &ticket);
    else
        new_snapshot(x, console, &ticket);
}

void downloads_close(struct console *console)
{
    for (size_t i = 0; i < TICKETS_MAX; i++)
        clear_ticket(&console->tickets[i]);
}
