/* Keeps the file with the peer URLs that a repair needs up to date. A worker writes it,
 * because a slow disk must not delay the loop's heartbeats. */
#include "internal.h"

#include "chorad/base/log.h"

#include <stdlib.h>

struct sources_save {
    struct node_work work;
    struct damage *damage;
    uint64_t key;
    char *json;
    size_t n;
    int err;
    struct errmsg msg;
};

static void run_sources_save(struct node_work *work)
{
    struct sources_save *save = container_of(work, struct sources_save, work);

    save->err = repair_write_peers(save->damage->config, save->json, save->n,
                                   &save->msg);
}

static void end_sources_save(struct node_work *work)
{
    struct sources_save *save = container_of(work, struct sources_save, work);
    struct damage *damage = save->damage;

    damage->saving_peers = false;
    if (save->err == 0) {
        damage->peers_key = save->key;
        damage->has_peers = save->n > 0;
    } else if (!damage->peers_warned) {
        damage->peers_warned = true;
        log_warn("failed to save the peer URLs that a repair needs",
                 LOG_STR("error", save->msg.text));
    }
    free(save->json);
    free(save);
}

/* Lists only members with a known directory id. etcd and chorad 0.1 have none,
 * and cannot serve a repair. */
static void list_sources(const struct damage *damage, struct sources_save *save)
{
    size_t n;
    const struct cluster_member *members =
        cluster_members(damage->domain->cluster, &n);
    struct cluster_member *sources = mem_zalloc((n + 1) * sizeof(*sources));

    for (size_t i = 0; i < n; i++)
        if (members[i].id != damage->domain->member_id &&
            identity_directory(standing_identity(damage->members->standing),
                               members[i].id) != 0)
            sources[save->n++] = members[i];
    save->json = cluster_list_json(sources, save->n);
    free(sources);
}

void damage_save_sources(struct damage *damage)
{
    const struct identity *identity =
        standing_identity(damage->members->standing);
    uint64_t key = damage->members->conf_index << 16;
    struct sources_save *save;

    for (size_t i = 0; i < identity->n; i++)
        key += identity->entries[i].directory != 0;
    if (key == damage->peers_key || damage->saving_peers)
        return;
    save = mem_alloc(sizeof(*save));
    *save = (struct sources_save){
        .work = {run_sources_save, end_sources_save, NODE_QUEUE_CLEANUP},
        .damage = damage,
        .key = key,
    };
    list_sources(damage, save);
    damage->saving_peers = true;
    engine_work(damage->engine, &save->work);
}
