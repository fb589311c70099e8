/* Checks that later arrivals cannot starve a lagging watcher. Before each scan of the
 * store, one more watcher starts at the oldest revision, until the first has caught up. */
#include "workloads.h"

#include "api/services/watch/internal.h"
#include "plants/plant.h"

/* Above the ids of all other clients. */
#define FIRST_ID ((int64_t)1 << 40)
/* A turn covers at most twice the lag, at one revision in every second scan. */
#define SCANS_PER_REVISION 4

PLANT(oldest_watcher_first, "oldest-watcher-first",
      "each scan serves only the watcher that lags the most",
      "is starved by later ones", FOCUS_SERVICES);

static struct api_call *call;
static int64_t oldest_rev;
static int64_t arrivals;

static void add_watcher(void)
{
    Etcdserverpb__WatchCreateRequest req =
        ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;

    req.key = message_text("unwritten");
    req.start_revision = oldest_rev;
    req.watch_id = FIRST_ID + arrivals++;
    api_call_send(
        call, &(Etcdserverpb__WatchRequest){
                  .request_union_case =
                      ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST,
                  .create_request = &req});
}

static void run_crowd(struct api_client *client)
{
    call = api_client_open(client, "Watch/Watch");
    oldest_rev = mvcc_compacted(node_mvcc(call->server->life->node));
    if (oldest_rev < 1)
        oldest_rev = 1;
    add_watcher();
    task_sleep(SIM_S / 10);
    api_call_cancel(call);
    client->has_stopped = true;
}

void watch_crowd_start(struct server *server)
{
    api_client_start(&login_root, run_crowd)->server = server;
}

/* Returns the stream on which the crowd's first watcher lags, or NULL. */
static struct watch_stream *lagging_crowd(struct watch_shard *shard)
{
    LIST_FOR_EACH (at, &shard->behind)
        LIST_FOR_EACH (link, &stream_of_behind(at)->behind)
            if (watcher_of_waiting(link)->id == FIRST_ID)
                return stream_of_behind(at);
    return NULL;
}

static void choose_oldest(struct watch_stream *stream,
                          struct watch_group *group)
{
    LIST_FOR_EACH (link, &stream->behind) {
        struct watcher *w = watcher_of_waiting(link);

        if (group->n == 0 || w->next_rev < group->from)
            *group = (struct watch_group){{w}, .n = 1, .from = w->next_rev};
    }
    group->members[0]->in_round = true;
}

SIM_WRAP(void, watch_choose_group, struct watch_shard *shard,
         struct watch_group *group)
{
    struct watch_stream *stream =
        call != NULL && !call->ended ? lagging_crowd(shard) : NULL;

    if (stream != NULL) {
        int64_t lag = shard->changes->seen - oldest_rev + 1;

        SIM_RULE(arrivals <= SCANS_PER_REVISION * (lag + 1),
                 "a watcher that lags by %" PRId64
                 " revisions is starved by later ones",
                 lag);
        add_watcher();
    }
    if (stream != NULL && oldest_watcher_first.on)
        choose_oldest(stream, group);
    else
        __real_watch_choose_group(shard, group);
}
