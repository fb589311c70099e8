/* A handler of exchanges that does whatever the letters of a path say, and
 * checks that it is called as chorad/http.h promises:
 *
 *   t, e   takes the body, of 100 bytes or endless
 *   p      pauses it until fuzz_http_go_on, and again at each part
 *   b      begins a stream, to which it adds each part, and much behind them
 *   h      hands the exchange over, once: to itself
 *   a      aborts it; where it would have answered
 *   w      waits until fuzz_http_go_on before it answers
 *   c      answers when it is cut off */
#ifndef CHORAD_FUZZ_HTTP_H
#define CHORAD_FUZZ_HTTP_H

#include "chorad/http.h"

#include "chorad/base/check.h"
#include "chorad/base/list.h"

#include <stdlib.h>
#include <string.h>

struct fuzz_exchange {
    struct list link;
    struct http_exchange *x;
    bool taken;
    bool paused;
    bool requested;
    bool begun;
    bool done;
};

static struct list fuzz_exchanges = {&fuzz_exchanges, &fuzz_exchanges};
static const struct http_service fuzz_http_second;

static bool fuzz_says(const struct http_exchange *x, char letter)
{
    return strchr(http_path(x), letter) != NULL;
}

static void fuzz_answer(struct fuzz_exchange *e)
{
    static const uint8_t much[40000];

    e->done = true;
    if (fuzz_says(e->x, 'a')) {
        http_abort(e->x);
    } else if (e->begun) {
        http_send(e->x, bytes_of(much, sizeof(much)));
        http_end(e->x);
    } else {
        http_respond(e->x, &(struct http_response){.status = 200,
                                                   .body = bytes_of(much, 9)});
    }
}

static void fuzz_head(struct http_exchange *x)
{
    struct fuzz_exchange *e;

    if (http_arg(x) == NULL && fuzz_says(x, 'h')) {
        http_hand_over(x, &fuzz_http_second);
        return;
    }
    e = calloc(1, sizeof(*e));
    CHECK(e != NULL && http_user(x) == NULL);
    http_set_user(x, e);
    e->x = x;
    list_add(&fuzz_exchanges, &e->link);
    e->taken = fuzz_says(x, 't') || fuzz_says(x, 'e');
    if (e->taken)
        http_take_body(x, fuzz_says(x, 'e') ? HTTP_ENDLESS : 100);
    e->begun = fuzz_says(x, 'b');
    if (e->begun)
        http_begin(x, &(struct http_response){.status = 200});
    e->paused = e->taken && fuzz_says(x, 'p');
    if (e->paused)
        http_pause_body(x);
}

static void fuzz_body(struct http_exchange *x, struct bytes part)
{
    struct fuzz_exchange *e = http_user(x);

    CHECK(e->taken && !e->paused && !e->requested && !e->done && part.len > 0);
    if (e->begun)
        http_send(x, part);
    e->paused = fuzz_says(x, 'p');
    if (e->paused)
        http_pause_body(x);
}

static void fuzz_request(struct http_exchange *x)
{
    struct fuzz_exchange *e = http_user(x);

    CHECK(!e->paused && !e->requested && !e->done);
    e->requested = true;
    if (!fuzz_says(x, 'w'))
        fuzz_answer(e);
}

static void fuzz_drained(struct http_exchange *x)
{
    const struct fuzz_exchange *e = http_user(x);

    CHECK(e->begun && !e->done && http_queued(x) < HTTP_LOW_BYTES);
}

static void fuzz_cut(struct http_exchange *x, const char *why)
{
    struct fuzz_exchange *e = http_user(x);

    CHECK(!e->done && (e->taken || e->begun) && why[0] != '\0');
    if (fuzz_says(x, 'c'))
        fuzz_answer(e);
}

static void fuzz_closed(struct http_exchange *x)
{
    struct fuzz_exchange *e = http_user(x);

    list_remove(&e->link);
    free(e);
}

static const struct http_handler fuzz_handler = {
    fuzz_head, fuzz_body, fuzz_request, fuzz_drained, fuzz_cut, fuzz_closed};
static const struct http_service fuzz_http = {.handler = &fuzz_handler};
static const struct http_service fuzz_http_second = {
    .handler = &fuzz_handler, .arg = (void *)&fuzz_http_second};

/* Some time later. */
static void fuzz_http_go_on(void)
{
    LIST_FOR_EACH (link, &fuzz_exchanges) {
        struct fuzz_exchange *e =
            container_of(link, struct fuzz_exchange, link);

        if (e->paused)
            http_resume_body(e->x);
        else if (e->requested && !e->done)
            fuzz_answer(e);
        e->paused = false;
    }
}

#endif
