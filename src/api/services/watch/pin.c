/* Pins the oldest revision that a stream has yet to read from the store: for its lagging
 * and held watchers, and for its large responses, which can outlive the stream. */
#include "internal.h"

#include "chorad/base/units.h"

#include <stdlib.h>

/* Recomputing `lag_rev` visits every lagging watcher of the stream, and
 * recomputing `response_rev` every large response. Each is done at most once in
 * this interval, unless there is nothing left to visit. */
#define ADVANCE_NS (100 * NS_PER_MS)

struct watch_pin {
    struct mvcc *mvcc;
    struct mvcc_pin *pin; /* NULL while the stream needs no revision */
    int64_t lag_rev;      /* INT64_MAX: no watcher lags */
    int64_t held_rev;     /* INT64_MAX: no watcher is held */
    int64_t response_rev; /* INT64_MAX: there is no large response */
    struct list responses;
    uint64_t lag_advanced_ns;
    uint64_t response_advanced_ns;
    bool has_stream;
};

struct watch_pin *watch_pin_new(struct mvcc *mvcc)
{
    struct watch_pin *p = mem_alloc(sizeof(*p));

    *p = (struct watch_pin){.mvcc = mvcc,
                            .lag_rev = INT64_MAX,
                            .held_rev = INT64_MAX,
                            .response_rev = INT64_MAX,
                            .has_stream = true};
    list_init(&p->responses);
    return p;
}

static void update_pin(struct watch_pin *p)
{
    int64_t rev = p->lag_rev < p->response_rev ? p->lag_rev : p->response_rev;

    if (p->held_rev < rev)
        rev = p->held_rev;
    if (rev == INT64_MAX) {
        mvcc_unpin(p->pin);
        p->pin = NULL;
        if (!p->has_stream)
            free(p);
    } else if (p->pin == NULL) {
        p->pin = mvcc_pin(p->mvcc, rev, MVCC_PIN_WATCHER);
    } else {
        mvcc_pin_move(p->pin, rev);
    }
}

void watch_pin_close(struct watch_pin *p)
{
    p->has_stream = false;
    update_pin(p);
}

/* Returns the revision to pin for sending `rev` to the watcher. Previous values
 * are read at the preceding revision. */
static int64_t oldest_needed(const struct watcher *watcher, int64_t rev)
{
    if (rev <= watcher->compacted)
        return watcher->compacted;
    return watcher->prev_kv ? rev - 1 : rev;
}

void watch_pin_watcher(const struct watcher *watcher)
{
    struct watch_pin *p = watcher->stream->pin;
    int64_t rev = oldest_needed(watcher, watcher->next_rev);

    if (rev >= p->lag_rev)
        return;
    p->lag_rev = rev;
    update_pin(p);
}

void watch_pin_held(const struct watcher *watcher)
{
    struct watch_pin *p = watcher->stream->pin;
    int64_t rev = oldest_needed(watcher, watcher->next_rev);

    if (rev >= p->held_rev)
        return;
    p->held_rev = rev;
    update_pin(p);
}

void watch_pin_end_held(struct watch_pin *p)
{
    p->held_rev = INT64_MAX;
    update_pin(p);
}

static bool advance_is_due(const struct list *holders, uint64_t *advanced_ns)
{
    uint64_t now_ns;

    if (list_is_empty(holders))
        return true;
    now_ns = clock_mono_ns();
    if (now_ns < *advanced_ns + ADVANCE_NS)
        return false;
    *advanced_ns = now_ns;
    return true;
}

void watch_pin_advance(const struct watch_stream *stream)
{
    struct watch_pin *p = stream->pin;

    if (!advance_is_due(&stream->behind, &p->lag_advanced_ns))
        return;
    p->lag_rev = INT64_MAX;
    LIST_FOR_EACH (link, &stream->behind) {
        const struct watcher *w = watcher_of_waiting(link);
        int64_t rev = oldest_needed(w, w->next_rev);

        if (rev < p->lag_rev)
            p->lag_rev = rev;
    }
    update_pin(p);
}

void watch_pin_response(struct watch_pin_share *share,
                        const struct watcher *watcher, int64_t rev)
{
    struct watch_pin *p = watcher->stream->pin;

    share->pin = p;
    share->rev = oldest_needed(watcher, rev);
    list_add(&p->responses, &share->link);
    if (share->rev >= p->response_rev)
        return;
    p->response_rev = share->rev;
    update_pin(p);
}

void watch_pin_end_response(struct watch_pin_share *share)
{
    struct watch_pin *p = share->pin;

    list_remove(&share->link);
    if (!advance_is_due(&p->responses, &p->response_advanced_ns))
        return;
    p->response_rev = INT64_MAX;
    LIST_FOR_EACH (link, &p->responses) {
        int64_t rev = container_of(link, struct watch_pin_share, link)->rev;

        if (rev < p->response_rev)
            p->response_rev = rev;
    }
    update_pin(p);
}

void watch_pin_progress(struct watch_pin *p)
{
    if (p->pin != NULL)
        mvcc_pin_progress(p->pin);
}
