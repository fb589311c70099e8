/* Loads the membership from the store and looks up members. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/json.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* As in etcd, the key is lowercase hex without leading zeros. */
void member_print_key(char out[17], uint64_t id)
{
    snprintf(out, 17, "%" PRIx64, id);
}

void record_put(struct cluster *cluster, enum store_bucket bucket,
                const char *key, struct bytes value)
{
    if (cluster->store != NULL)
        store_put(cluster->store, bucket, text_bytes(key), value);
}

void record_delete(struct cluster *cluster, enum store_bucket bucket,
                   const char *key)
{
    if (cluster->store != NULL)
        store_delete(cluster->store, bucket, text_bytes(key));
}

static bool is_id(struct bytes key, uint64_t id)
{
    char hex[17];

    member_print_key(hex, id);
    return key.len == strlen(hex) && memcmp(key.data, hex, key.len) == 0;
}

/* Returns the position at which the id is, or would be inserted. Clusters have
 * few members, so the search is linear. */
static size_t member_place(const struct cluster *cluster, uint64_t id)
{
    size_t i = 0;

    while (i < cluster->len && cluster->members[i].id < id)
        i++;
    return i;
}

struct cluster_member *members_find(const struct cluster *cluster, uint64_t id)
{
    size_t at = member_place(cluster, id);

    return at < cluster->len && cluster->members[at].id == id
               ? &cluster->members[at]
               : NULL;
}

void members_insert(struct cluster *cluster, struct cluster_member member)
{
    size_t at = member_place(cluster, member.id);

    cluster->members =
        mem_realloc(cluster->members, (cluster->len + 1) * sizeof(member));
    memmove(&cluster->members[at + 1], &cluster->members[at],
            (cluster->len - at) * sizeof(member));
    cluster->members[at] = member;
    cluster->len++;
}

void members_remove(struct cluster *cluster, uint64_t id)
{
    struct cluster_member *member = members_find(cluster, id);
    char key[17];

    if (member == NULL)
        return;
    member_print_key(key, id);
    record_delete(cluster, STORE_MEMBERS, key);
    cluster_member_close(member);
    cluster->len--;
    memmove(member, member + 1,
            (size_t)(&cluster->members[cluster->len] - member) *
                sizeof(*member));
}

/* Records the id, so that the removed member cannot return with it. */
void removed_add(struct cluster *cluster, uint64_t id)
{
    size_t at = 0;

    while (at < cluster->removed_len && cluster->removed[at] < id)
        at++;
    if (at < cluster->removed_len && cluster->removed[at] == id)
        return;
    cluster->removed = mem_realloc(
        cluster->removed, (cluster->removed_len + 1) * sizeof(uint64_t));
    memmove(&cluster->removed[at + 1], &cluster->removed[at],
            (cluster->removed_len - at) * sizeof(uint64_t));
    cluster->removed[at] = id;
    cluster->removed_len++;
}

void member_persist(struct cluster *cluster,
                    const struct cluster_member *member)
{
    char key[17];
    char *json = cluster_member_json(member);

    member_print_key(key, member->id);
    record_put(cluster, STORE_MEMBERS, key, text_bytes(json));
    free(json);
}

void removed_persist(struct cluster *cluster, uint64_t id, const char *value)
{
    char key[17];

    member_print_key(key, id);
    record_put(cluster, STORE_MEMBERS_REMOVED, key, text_bytes(value));
}

/* ---- opening ---- */

static int load_member(void *arg, struct bytes key, struct bytes value)
{
    struct cluster_member member;

    if (member_from_json(value, &member) < 0)
        return ERR_CORRUPT;
    /* A record whose key differs from its id could never be changed or
     * removed. */
    if (!is_id(key, member.id)) {
        cluster_member_close(&member);
        return ERR_CORRUPT;
    }
    members_insert(arg, member);
    return 0;
}

static int load_removed(void *arg, struct bytes key, struct bytes value)
{
    struct cluster *cluster = arg;
    char hex[17] = {0};

    if (key.len > 16)
        return ERR_CORRUPT;
    memcpy(hex, key.data, key.len);
    uint64_t id = strtoull(hex, NULL, 16);
    /* Accept only the key format that member_print_key writes. A record with
     * another key could never be updated. */
    if (!is_id(key, id))
        return ERR_CORRUPT;
    removed_add(cluster, id);
    vacancy_load(cluster, id, value);
    return 0;
}

static bool key_is(struct bytes key, const char *name)
{
    return bytes_cmp(key, text_bytes(name)) == 0;
}

static char *copy_value(struct bytes value)
{
    return mem_printf("%.*s", (int)value.len, (const char *)value.data);
}

static int load_downgrade(struct cluster *cluster, struct bytes json)
{
    json_object *obj = json_read(json, json_type_object);
    json_object *field;

    if (obj == NULL)
        return ERR_CORRUPT;
    /* The record of an ended downgrade remains, with "enabled" set to false. */
    if (json_object_object_get_ex(obj, "enabled", &field) &&
        json_object_get_boolean(field) &&
        json_object_object_get_ex(obj, "target-version", &field) &&
        json_object_is_type(field, json_type_string)) {
        free(cluster->downgrade);
        cluster->downgrade = mem_strdup(json_object_get_string(field));
    }
    json_object_put(obj);
    return 0;
}

static int load_version(void *arg, struct bytes key, struct bytes value)
{
    struct cluster *cluster = arg;

    if (key_is(key, "clusterVersion")) {
        free(cluster->version);
        cluster->version = copy_value(value);
    }
    return key_is(key, "downgrade") ? load_downgrade(cluster, value) : 0;
}

static int load_storage_version(void *arg, struct bytes key, struct bytes value)
{
    struct cluster *cluster = arg;

    if (key_is(key, "storageVersion")) {
        free(cluster->storage_version);
        cluster->storage_version = copy_value(value);
    }
    return 0;
}

/* Reads the four buckets in the reader's one transaction, so that no membership
 * change is seen partially. */
static int read_membership(struct cluster *cluster, struct store_reader *reader)
{
    struct bytes all = {0};
    int err = store_scan(reader, STORE_MEMBERS, all, load_member, cluster);

    if (err == 0)
        err = store_scan(reader, STORE_MEMBERS_REMOVED, all, load_removed,
                         cluster);
    if (err == 0)
        err = store_scan(reader, STORE_CLUSTER, all, load_version, cluster);
    if (err == 0)
        err =
            store_scan(reader, STORE_META, all, load_storage_version, cluster);
    return err;
}

struct cluster *cluster_new(void)
{
    return mem_zalloc(sizeof(struct cluster));
}

int cluster_view(struct store_reader *reader, struct cluster **out,
                 struct errmsg *msg)
{
    struct cluster *cluster = cluster_new();
    int err = read_membership(cluster, reader);

    if (err < 0) {
        cluster_close(cluster);
        return err_set(msg, err, "reading the membership: %s", err_text(err));
    }
    *out = cluster;
    return 0;
}

static int view_store(struct store *store, struct cluster **out,
                      struct errmsg *msg)
{
    struct store_reader *reader;
    int err = store_reader_open(store, &reader);

    if (err < 0)
        return err_set(msg, err, "reading the membership: %s", err_text(err));
    err = store_read_begin(reader);
    if (err == 0) {
        err = cluster_view(reader, out, msg);
        store_read_end(reader);
    } else {
        err_set(msg, err, "reading the membership: %s", err_text(err));
    }
    store_reader_close(reader);
    return err;
}

int cluster_open(struct store *store, struct cluster **out, struct errmsg *msg)
{
    int err = view_store(store, out, msg);

    if (err == 0)
        (*out)->store = store;
    return err;
}

void cluster_use_store(struct cluster *cluster, struct store *store)
{
    cluster->store = store;
}

void cluster_close(struct cluster *cluster)
{
    if (cluster == NULL)
        return;
    for (size_t i = 0; i < cluster->len; i++)
        cluster_member_close(&cluster->members[i]);
    free(cluster->members);
    free(cluster->removed);
    cluster_list_close(&cluster->vacancies);
    cluster_list_close(&cluster->refused);
    free(cluster->version);
    free(cluster->storage_version);
    free(cluster->downgrade);
    free(cluster);
}

/* ---- queries ---- */

const struct cluster_member *cluster_members(const struct cluster *cluster,
                                             size_t *n)
{
    *n = cluster->len;
    return cluster->members;
}

bool cluster_has_other_voter(const struct cluster *cluster, uint64_t id)
{
    for (size_t i = 0; i < cluster->len; i++)
        if (cluster->members[i].id != id && !cluster->members[i].is_learner)
            return true;
    return false;
}

const struct cluster_member *cluster_find(const struct cluster *cluster,
                                          uint64_t id)
{
    return members_find(cluster, id);
}

bool cluster_is_removed(const struct cluster *cluster, uint64_t id)
{
    for (size_t i = 0; i < cluster->removed_len; i++)
        if (cluster->removed[i] == id)
            return true;
    return false;
}

size_t cluster_removed_count(const struct cluster *cluster)
{
    return cluster->removed_len;
}

const char *cluster_version(const struct cluster *cluster)
{
    return cluster->version;
}

const char *cluster_storage_version(const struct cluster *cluster)
{
    return cluster->storage_version;
}

const char *cluster_downgrade(const struct cluster *cluster)
{
    return cluster->downgrade;
}
