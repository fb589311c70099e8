/* Implements existing.h. */
#include "existing.h"

#include "member.h"
#include "net.h"
#include "node/internal.h"
#include "part.h"

#include <string.h>

static bool is_existing[SIM_SLOTS];
static int (*read_founders)(void *arg, struct cluster_start *start,
                            struct errmsg *msg);

void existing_set(unsigned slot)
{
    is_existing[slot] = true;
}

static int start_as_joiner(void *arg, struct cluster_start *start,
                           struct errmsg *msg)
{
    start->join = true;
    return read_founders(arg, start, msg);
}

static bool have_same_first_url(void *arg, char *const *a, char *const *b,
                                struct errmsg *why)
{
    (void)arg;
    (void)why;
    return strcmp(a[0], b[0]) == 0;
}

static int take_ids_from(unsigned slot, struct cluster_start *start,
                         struct errmsg *msg)
{
    struct peer_fetch fetch = {
        .url = member_urls(slot)[0], .path = "/members", .timeout_ms = 10000};
    struct cluster_list list = {0};
    int err = net_fetch(&fetch);

    if (err == 0)
        err =
            cluster_list_read(bytes_of(fetch.body.data, fetch.body.len), &list);
    if (err == 0)
        err = cluster_start_join(start, &list, fetch.cluster_id,
                                 have_same_first_url, NULL, msg);
    cluster_list_close(&list);
    buf_close(&fetch.body);
    return err;
}

static int join_founders(void *arg, struct cluster_start *start,
                         struct errmsg *msg)
{
    const struct life *life = arg;

    for (unsigned i = 0; i < member_settings.first_members; i++)
        if (i != life->slot && take_ids_from(i, start, msg) == 0)
            return 0;
    return err_set(msg, ERR_NOTFOUND, "no peer lists the initial cluster");
}

static void configure_joiner(struct life *life, struct node_config *config)
{
    if (!is_existing[life->slot])
        return;
    read_founders = config->start;
    config->start = start_as_joiner;
    config->join = join_founders;
}

SIM_PART(existing) = {.configure = configure_joiner};
