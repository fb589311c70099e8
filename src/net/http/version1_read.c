/* Reads HTTP/1.1 requests, and pauses while the handler accepts no more
 * input. */
#include "internal.h"

#include "chorad/base/units.h"

/* The timeout from a request's first byte to the end of its head. */
#define HEAD_NS (30 * NS_PER_S)

static const struct http1_fault bad_target = {"400 Bad Request",
                                              "400 Bad Request"};

bool talk_reads_on(const struct talk *t)
{
    if (t->state == READING)
        return true;
    if (t->state == OVER || t->reader.whole || t->broken)
        return false;
    if (t->state == SERVING)
        return !t->x.paused && !budget_is_queued(&t->reservation) &&
               t->unwanted <= UNWANTED_MAX;
    /* The response is complete. Discard the rest of the body, unless the
     * connection will close. A request without a body is always parsed to its
     * end. */
    return !t->closes || !http1_has_body(&t->reader);
}

/* Sends "100 Continue" if the client expects it. Such a client waits before it
 * sends the body; curl waits for one second. */
static void send_continue(struct talk *t)
{
    static const char text[] = "HTTP/1.1 100 Continue\r\n\r\n";

    if (t->state != SERVING || !t->expects || t->continued || !t->x.taken ||
        t->x.paused || t->x.begun)
        return;
    t->continued = true;
    talk_begin_output(t);
    connection_put(t->connection, text, sizeof(text) - 1);
}

void talk_pause(struct http_exchange *x)
{
    struct talk *t = talk_of(x);

    talk_wait_for_body(t);
    if (x->paused)
        return;
    send_continue(t);
    /* Leave the buffered input to talk_output, so that no callback runs inside
     * http_resume_body. */
    connection_want_output(t->connection);
}

/* ---- the memory budget ----------------------------------------------- */

static void body_granted(struct budget_reservation *reservation)
{
    talk_pause(&container_of(reservation, struct talk, reservation)->x);
}

/* Charges the body to the memory budget, because handlers buffer it until it is
 * complete. For a streamed body (HTTP_ENDLESS), `body_len` stays 0, and the
 * handler charges what it buffers. */
static void charge_body(struct talk *t)
{
    struct budget_account *account = connection_account(t->connection);
    const struct http_exchange *x = &t->x;

    if (x->done)
        return;
    budget_progress(&t->reservation, x->body_len);
    if (x->body_len <= BUDGET_MESSAGE_BYTES)
        budget_charge(account, BUDGET_RECEIVING, &t->charged, x->body_len);
    else if (t->reservation.state == BUDGET_IDLE)
        (void)budget_reserve(account, &t->reservation,
                             x->length < x->body_max ? x->length : x->body_max,
                             body_granted);
    if (budget_is_queued(&t->reservation))
        talk_wait_for_body(t);
}

void talk_release_body(struct talk *t)
{
    budget_release(&t->reservation);
    budget_charge(connection_account(t->connection), BUDGET_RECEIVING,
                  &t->charged, 0);
}

/* ---- events ---------------------------------------------------------- */

static int on_talk_head(void *arg)
{
    struct talk *t = arg;
    bool has_body = http1_has_body(&t->reader);
    bool has_length = has_body && !t->reader.chunked;

    t->state = SERVING;
    t->unwanted = 0;
    t->continued = false;
    t->expects = has_body && t->reader.minor > 0 &&
                 http1_value(&t->reader, "expect")[0] != '\0';
    /* Reset the service, because the previous request may have been handed
     * over. */
    t->x.service = t->service;
    if (!exchange_begin(&t->x, http1_method(&t->reader),
                        http1_target(&t->reader),
                        has_length ? t->reader.left : UINT64_MAX)) {
        t->reader.fault = &bad_target;
        return ERR_MALFORMED;
    }
    send_continue(t);
    talk_wait_for_body(t);
    if (!talk_reads_on(t))
        http1_pause(&t->reader);
    return 0;
}

static int on_talk_part(void *arg, struct bytes part)
{
    struct talk *t = arg;

    if (t->state == SERVING && t->x.taken) {
        talk_body_came(t, part.len);
        exchange_body(&t->x, part);
        charge_body(t);
    } else {
        t->unwanted += part.len;
        t->closes = t->closes || t->unwanted > UNWANTED_MAX;
    }
    /* Release the reservation once the whole body has arrived. If it stayed
     * queued for memory, the reader would pause below, before it reports the
     * end of the request, and no further input would resume it. */
    if (t->x.body_len == t->x.length)
        budget_release(&t->reservation);
    if (!talk_reads_on(t))
        http1_pause(&t->reader);
    return 0;
}

static int on_talk_whole(void *arg)
{
    struct talk *t = arg;

    talk_wait(t, UINT64_MAX);
    exchange_whole(&t->x);
    talk_release_body(t);
    return 0;
}

const struct http1_events talk_events = {on_talk_head, on_talk_part,
                                         on_talk_whole};

/* ---- malformed requests ---------------------------------------------- */

static void refuse_talk(struct talk *t, const struct http1_fault *fault)
{
    struct buf text = {0};

    http1_put_fault(&text, fault);
    talk_begin_output(t);
    connection_put(t->connection, text.data, text.len);
    buf_close(&text);
    exchange_close(&t->x);
    talk_finish(t);
}

static void reading_failed(struct talk *t)
{
    bool known = t->x.method != NULL;

    t->broken = true;
    talk_wait(t, UINT64_MAX);
    /* A handler that has not asked for the body responds as usual, and the
     * connection closes after that response. */
    if (t->state == SENDING || (known && !t->x.taken))
        return;
    if (known && exchange_cut(&t->x, http1_body_error(&t->reader)))
        return;
    if (known && t->x.begun)
        http_abort(&t->x);
    else if (http1_is_request(&t->reader))
        refuse_talk(t, t->reader.fault);
    else
        /* Input that does not begin like a request gets no response. */
        talk_finish(t);
}

/* ---- reading --------------------------------------------------------- */

size_t talk_read(struct talk *t, struct bytes in)
{
    bool begun = t->reader.begun;
    size_t at = 0;

    while (at < in.len && talk_reads_on(t)) {
        size_t used;

        if (http1_read(&t->reader, bytes_of(in.data + at, in.len - at), &used) <
            0) {
            reading_failed(t);
            return in.len;
        }
        at += used;
    }
    if (!begun && t->reader.begun && t->state == READING)
        talk_wait(t, HEAD_NS);
    return at;
}
