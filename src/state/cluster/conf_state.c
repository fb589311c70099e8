/* Derives Raft's configuration (which members vote), and handles etcd's record
 * of it in the meta bucket: raftpb.ConfState as Go's JSON. */
#include "internal.h"

#include "chorad/base/json_writer.h"
#include "chorad/json.h"

static void write_ids(struct json_writer *w, const char *name,
                      const uint64_t *ids, size_t n)
{
    if (n == 0)
        return;
    json_begin_array(w, name);
    for (size_t i = 0; i < n; i++)
        json_write_u64(w, NULL, ids[i]);
    json_end_array(w);
}

/* Empty lists are omitted, as in Go's encoding. */
void cluster_save_conf_state(struct cluster *cluster, const uint64_t *voters,
                             size_t n_voters, const uint64_t *learners,
                             size_t n_learners)
{
    struct buf json = {0};
    struct json_writer w = {.out = &json};

    json_begin_object(&w, NULL);
    write_ids(&w, "voters", voters, n_voters);
    write_ids(&w, "learners", learners, n_learners);
    /* etcd's server changes one member at a time, without joint
     * configurations. */
    json_write_bool(&w, "auto_leave", false);
    json_end_object(&w);
    record_put(cluster, STORE_META, "confState", bytes_of(json.data, json.len));
    buf_close(&json);
}

static void read_id_array(json_object *conf, const char *name,
                          struct raft_ids *ids)
{
    json_object *array = json_member(conf, name, json_type_array);
    size_t n = array != NULL ? json_object_array_length(array) : 0;

    for (size_t i = 0; i < n && i < MEMBERS_MAX; i++)
        raft_ids_add(
            ids, json_object_get_uint64(json_object_array_get_idx(array, i)));
}

static int read_conf_record(void *arg, struct bytes key, struct bytes value)
{
    struct raft_conf_state *conf = arg;
    json_object *json;

    if (bytes_cmp(key, text_bytes("confState")) != 0)
        return 0;
    json = json_read(value, json_type_object);
    read_id_array(json, "voters", &conf->voters);
    read_id_array(json, "learners", &conf->learners);
    json_object_put(json);
    return 0;
}

int cluster_load_conf_state(const struct cluster *cluster,
                            struct raft_conf_state *conf, struct errmsg *msg)
{
    int err = cluster->store != NULL ? store_load(cluster->store, STORE_META,
                                                  read_conf_record, conf)
                                     : 0;

    return err < 0 ? err_set(msg, err, "reading Raft's configuration: %s",
                             err_text(err))
                   : 0;
}

/* The members are sorted by id, so the results are sorted as Raft's sets
 * are. */
void cluster_conf_state(const struct cluster *cluster, uint64_t **voters,
                        size_t *n_voters, uint64_t **learners,
                        size_t *n_learners)
{
    *voters = mem_alloc((cluster->len + 1) * sizeof(uint64_t));
    *learners = mem_alloc((cluster->len + 1) * sizeof(uint64_t));
    *n_voters = *n_learners = 0;
    for (size_t i = 0; i < cluster->len; i++) {
        const struct cluster_member *m = &cluster->members[i];

        if (m->is_learner)
            (*learners)[(*n_learners)++] = m->id;
        else
            (*voters)[(*n_voters)++] = m->id;
    }
}

struct raft_conf_state cluster_raft_conf(const struct cluster *cluster)
{
    struct raft_conf_state conf = {0};

    cluster_conf_state(cluster, &conf.voters.ids, &conf.voters.count,
                       &conf.learners.ids, &conf.learners.count);
    return conf;
}

void cluster_save_raft_conf(struct cluster *cluster)
{
    struct raft_conf_state conf = cluster_raft_conf(cluster);

    cluster_save_conf_state(cluster, conf.voters.ids, conf.voters.count,
                            conf.learners.ids, conf.learners.count);
    raft_conf_state_close(&conf);
}
