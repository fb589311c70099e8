/* Writes the membership in the format in which etcd's v2 store saves itself:
 *
 *   {"Root": node, "CurrentIndex": n, "CurrentVersion": 2}
 *   /0/members/<id>/raftAttributes   {"peerURLs":[...],"isLearner":true}
 *   /0/members/<id>/attributes       {"name":"...","clientURLs":[...]}
 *   /0/removed_members/<id>          ""
 *   /0/version                       "3.7.0"
 *   /1
 *
 * etcd before 3.7 reads this when it receives a snapshot. The v2 store's event
 * history is omitted, because no client can request it. */
#include "internal.h"

#include "chorad/base/json_writer.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

struct writer {
    struct json_writer json;
    uint64_t index;
};

/* A node is named by the last part of its path. ExpireTime is Go's zero time,
 * which means that the node never expires. */
static void begin_node(struct writer *w, const char *path, uint64_t index,
                       const char *value)
{
    const char *name = strrchr(path, '/') + 1;

    json_begin_object(&w->json, name[0] != '\0' ? name : "Root");
    json_write_string(&w->json, "Path", path);
    json_write_u64(&w->json, "CreatedIndex", index);
    json_write_u64(&w->json, "ModifiedIndex", index);
    json_write_string(&w->json, "ExpireTime", "0001-01-01T00:00:00Z");
    json_write_string(&w->json, "Value", value);
}

static void begin_dir(struct writer *w, const char *path, uint64_t index)
{
    begin_node(w, path, index, "");
    json_begin_object(&w->json, "Children");
}

static void end_dir(struct writer *w)
{
    json_end_object(&w->json);
    json_end_object(&w->json);
}

/* Each leaf gets the next index, as if the leaves had been written one after
 * another. */
static void put_leaf(struct writer *w, const char *path, const char *value)
{
    begin_node(w, path, ++w->index, value);
    json_write_null(&w->json, "Children");
    json_end_object(&w->json);
}

static void put_attributes(struct writer *w, const char *member,
                           const char *name,
                           void (*append)(struct buf *out,
                                          const struct cluster_member *member),
                           const struct cluster_member *from)
{
    struct buf json = {0};
    char *path = mem_printf("%s/%s", member, name);

    append(&json, from);
    buf_append(&json, "", 1);
    put_leaf(w, path, (const char *)json.data);
    buf_close(&json);
    free(path);
}

static void put_member(struct writer *w, const struct cluster_member *member)
{
    char *path = mem_printf("/0/members/%" PRIx64, member->id);

    begin_dir(w, path, w->index + 1);
    put_attributes(w, path, "raftAttributes", json_append_raft_attributes,
                   member);
    /* A member that has not published its client URLs has no attributes node
     * (source: etcd's RaftCluster.Store). */
    if (member->client_urls[0] != NULL)
        put_attributes(w, path, "attributes", json_append_attributes, member);
    end_dir(w);
    free(path);
}

static void put_removed(struct writer *w, const struct cluster *cluster)
{
    begin_dir(w, "/0/removed_members", w->index + 1);
    for (size_t i = 0; i < cluster->removed_len; i++) {
        char *path =
            mem_printf("/0/removed_members/%" PRIx64, cluster->removed[i]);

        put_leaf(w, path, "");
        free(path);
    }
    end_dir(w);
}

/* Every v2 store has two directories: /0 for the cluster's own data, and /1 for
 * client keys, which is empty here. */
char *cluster_v2_store(const struct cluster *cluster)
{
    struct buf out = {0};
    struct writer w = {.json = {&out, JSON_HTML_SAFE}};

    json_begin_object(&w.json, NULL);
    begin_dir(&w, "/", 0);
    begin_dir(&w, "/0", 0);
    begin_dir(&w, "/0/members", 1);
    for (size_t i = 0; i < cluster->len; i++)
        put_member(&w, &cluster->members[i]);
    end_dir(&w);
    if (cluster->removed_len > 0)
        put_removed(&w, cluster);
    if (cluster->version != NULL)
        put_leaf(&w, "/0/version", cluster->version);
    end_dir(&w);
    begin_dir(&w, "/1", 0);
    end_dir(&w);
    end_dir(&w);
    json_write_u64(&w.json, "CurrentIndex", w.index);
    json_write_u64(&w.json, "CurrentVersion", 2);
    json_end_object(&w.json);
    buf_append(&out, "", 1);
    return (char *)out.data;
}

struct raft_snapshot *cluster_snapshot(const struct cluster *cluster,
                                       uint64_t index, uint64_t term)
{
    struct raft_conf_state conf = cluster_raft_conf(cluster);
    char *json = cluster_v2_store(cluster);
    struct shared *data = shared_new(strlen(json));
    struct raft_snapshot *snapshot;

    memcpy(data->data, json, data->len);
    snapshot = raft_snapshot_new(index, term, &conf, data);
    raft_conf_state_close(&conf);
    free(json);
    return snapshot;
}
