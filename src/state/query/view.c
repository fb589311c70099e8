/* Implements the views that requests read from; see view.h. */
#include "view.h"

static int range_reader(void *source, const struct mvcc_range *range,
                        mvcc_visit_cb visit, void *arg,
                        struct mvcc_range_result *result)
{
    return mvcc_range(source, range, visit, arg, result);
}

struct view view_of_reader(struct mvcc_reader *reader)
{
    return (struct view){range_reader, reader};
}

static int range_txn(void *source, const struct mvcc_range *range,
                     mvcc_visit_cb visit, void *arg,
                     struct mvcc_range_result *result)
{
    return mvcc_txn_range(source, range, visit, arg, result);
}

struct view view_of_txn(struct mvcc *mvcc)
{
    return (struct view){range_txn, mvcc};
}

/* A tenth of a second or two: heartbeats can wait as long. */
#define RESPONSE_KEYS 1000000
#define RESPONSE_BYTES (32 * 1024 * 1024)

struct view_response view_response_new(struct mvcc *mvcc, bool wanted)
{
    struct mvcc_budget all = {.keys = RESPONSE_KEYS, .bytes = RESPONSE_BYTES};
    struct mvcc_budget none = {.keys = -1, .bytes = -1};

    return (struct view_response){mvcc, wanted ? all : none};
}

bool view_response_spent(const struct view_response *response)
{
    return response->budget.keys < 0 || response->budget.bytes < 0;
}

static int range_for_response(void *source, const struct mvcc_range *range,
                              mvcc_visit_cb visit, void *arg,
                              struct mvcc_range_result *result)
{
    struct view_response *response = source;
    int err;

    if (view_response_spent(response))
        return ERR_TOOBIG;
    mvcc_txn_bound(response->mvcc, &response->budget);
    err = mvcc_txn_range(response->mvcc, range, visit, arg, result);
    mvcc_txn_bound(response->mvcc, NULL);
    return err;
}

struct view view_of_response(struct view_response *response)
{
    return (struct view){range_for_response, response};
}

static int range_pinned(void *source, const struct mvcc_range *range,
                        mvcc_visit_cb visit, void *arg,
                        struct mvcc_range_result *result)
{
    struct view_pinned *pinned = source;
    struct mvcc_range at = *range;
    int err;

    if (at.rev > pinned->rev)
        return ERR_FUTURE_REV;
    /* The newest revision moves while a transaction of ranges is answered. */
    if (at.rev <= 0)
        at.rev = pinned->rev;
    err = mvcc_range(pinned->reader, &at, visit, arg, result);
    result->rev = pinned->rev;
    return err;
}

struct view view_of_pinned(struct view_pinned *pinned)
{
    return (struct view){range_pinned, pinned};
}

struct get {
    struct arena *arena;
    struct bytes record;
};

static int visit_get(void *arg, const struct mvcc_kv *kv)
{
    struct get *get = arg;

    get->record = bytes_of(
        arena_dup(get->arena, kv->record.data, kv->record.len), kv->record.len);
    return 0;
}

/* A copy, as the transaction that asks will write the key next. */
int view_get(const struct view *view, struct bytes key, int64_t rev,
             struct arena *arena, struct bytes *record)
{
    struct mvcc_range range = {.key = key, .rev = rev, .want = MVCC_RECORDS};
    struct mvcc_range_result result;
    struct get get = {.arena = arena};
    int err = view->range(view->source, &range, visit_get, &get, &result);

    if (err < 0)
        return err;
    if (get.record.data == NULL)
        return ERR_NOTFOUND;
    *record = get.record;
    return 0;
}
