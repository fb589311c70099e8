/* Asks the initial members whether this member may rejoin their cluster. */
#include "rejoin.h"

#include "chorad/base/log.h"
#include "chorad/peer.h"

#include <stdlib.h>
#include <time.h>

#define OFFER_TIMEOUT_MS 2000
#define OFFER_MAX ((size_t)64 << 10)
#define LOG_EVERY_ATTEMPTS 10

struct offer_search {
    struct tls *tls;
    struct cluster_start *start;
    bool any_cluster;
    struct cluster_member self;
    char *self_json;
    bool no_leader;      /* a member would offer a rejoin if it had a leader */
    const char *refusal; /* the last one, or NULL */
};

static const char *offer_refusal(unsigned status)
{
    if (status == CLUSTER_OFFER_UNUSED)
        return "this member has not been started before";
    if (status == CLUSTER_OFFER_NONE)
        return "no member has this peer URL, or an operator has removed it";
    if (status == CLUSTER_OFFER_DISABLED)
        return "the other members run without --auto-rejoin";
    return "the other members do not support --auto-rejoin";
}

/* Data stays in place while the others have no quorum: a recovery may need it. */
static bool take_offer(struct offer_search *search, const struct peer_fetch *f)
{
    struct cluster_start *start = search->start;

    if (f->status != CLUSTER_OFFER_READY &&
        f->status != CLUSTER_OFFER_NO_LEADER)
        search->refusal = offer_refusal(f->status);
    else if (!search->any_cluster && f->cluster_id != start->cluster_id)
        search->refusal = "the other members have another cluster id";
    else if (f->status == CLUSTER_OFFER_NO_LEADER && start->damage != NULL)
        search->no_leader = true;
    else
        return cluster_start_rejoin(start, bytes_of(f->body.data, f->body.len),
                                    f->cluster_id, search->self.peer_urls) == 0;
    return false;
}

static bool ask_for_offer(struct offer_search *search, const char *url)
{
    struct peer_fetch f = {.url = url,
                           .tls = search->tls,
                           .path = CLUSTER_OFFER_PATH,
                           .request = bytes_of_string(search->self_json),
                           .timeout_ms = OFFER_TIMEOUT_MS,
                           .response_max = OFFER_MAX};
    bool taken = peer_fetch(&f, NULL) == 0 &&
                 f.status != CLUSTER_OFFER_UNKNOWN && take_offer(search, &f);

    buf_close(&f.body);
    return taken;
}

/* Success replaces the list that this walks through. */
static bool ask_for_offers(struct offer_search *search)
{
    const struct cluster_list *list = &search->start->list;

    for (size_t i = 0; i < list->n; i++)
        for (char **url = list->members[i].peer_urls;
             list->members[i].id != search->self.id && *url != NULL; url++)
            if (ask_for_offer(search, *url))
                return true;
    return false;
}

int app_find_rejoin(struct tls *tls, struct cluster_start *start,
                    bool any_cluster, struct errmsg *why)
{
    struct offer_search search = {tls, start, any_cluster};
    bool found;

    if (start->list.n == 1)
        return err_set(why, ERR_NOTFOUND,
                       "--initial-cluster names no other member");
    for (size_t i = 0; i < start->list.n; i++)
        if (start->list.members[i].id == start->self)
            search.self = cluster_member_copy(&start->list.members[i]);
    search.self_json = cluster_member_json(&search.self);
    found = ask_for_offers(&search);
    free(search.self_json);
    cluster_member_close(&search.self);
    if (found)
        return 0;
    if (search.refusal != NULL && !search.no_leader)
        return err_set(why, ERR_NOTFOUND, "%s", search.refusal);
    return err_set(why, ERR_AGAIN,
                   "%s; start the stopped members, or run `chorad recover` on "
                   "a survivor if a majority has lost its data",
                   search.no_leader ? "the other members have no leader"
                                    : "no other member is reachable");
}

void app_wait_to_rejoin(const struct cluster_start *start, unsigned attempt,
                        const char *reason)
{
    const struct timespec pause = {.tv_sec = 1};

    if (attempt % LOG_EVERY_ATTEMPTS == 0)
        log_warn("waiting to rejoin the cluster", LOG_STR("reason", reason),
                 LOG_STR("local-data",
                         start->damage != NULL ? start->damage : "none"));
    (void)nanosleep(&pause, NULL);
}
