/* Reads the v2 store in a .snap file or a snapshot message. It is a tree of nodes:
 *
 *   {"Path":"/0/members", "Value":"", "Children":{"<name>": node, ...}}
 *
 * /0/members/<id>/{raftAttributes,attributes}, /0/removed_members/<id> and
 * /0/version hold the membership. /1 holds the keys of the v2 API. */
#include "internal.h"

#include "chorad/json.h"
#include <stdlib.h>
#include <string.h>

/* Each component of a key's path takes two levels of JSON nesting. */
#define DEPTH_MAX 4096
/* Each insertion searches the removed ids, so their number must be bounded. */
#define REMOVED_MAX 65536

/* Returns the node's "Children" object, which may be empty. Returns NULL if
 * there is no such object, or if `node` is NULL. */
static json_object *children_of(json_object *node)
{
    return json_member(node, "Children", json_type_object);
}

static json_object *child(json_object *node, const char *name)
{
    return json_member(children_of(node), name, json_type_object);
}

static struct bytes value_of(json_object *node)
{
    json_object *value = json_member(node, "Value", json_type_string);

    if (value == NULL)
        return (struct bytes){0};
    return bytes_of(json_object_get_string(value),
                    (size_t)json_object_get_string_len(value));
}

/* A member's node is named after its id, in hexadecimal. */
static bool read_member_id(const char *text, uint64_t *id)
{
    char *end;

    *id = strtoull(text, &end, 16);
    return *text != '\0' && *end == '\0';
}

static int read_member_node(struct cluster *cluster, uint64_t id,
                            json_object *node)
{
    struct cluster_member member = {0};
    struct bytes raft = value_of(child(node, "raftAttributes"));
    struct bytes attributes = value_of(child(node, "attributes"));
    int err = cluster_member_read(raft, &member);

    /* A member that was never started has no attributes. */
    if (err == 0 && attributes.len > 0)
        err = cluster_member_read(attributes, &member);
    member.id = id;
    if (member_complete(&member, err) < 0)
        return ERR_CORRUPT;
    members_insert(cluster, member);
    return 0;
}

static int read_member_nodes(struct cluster *cluster, json_object *members)
{
    uint64_t id;

    if (members == NULL)
        return 0;
    json_object_object_foreach(members, name, node)
    {
        if (cluster->len == MEMBERS_MAX || !read_member_id(name, &id) ||
            members_find(cluster, id) != NULL ||
            read_member_node(cluster, id, node) < 0)
            return ERR_CORRUPT;
    }
    return 0;
}

static int read_removed_nodes(struct cluster *cluster, json_object *removed)
{
    uint64_t id;

    if (removed == NULL)
        return 0;
    json_object_object_foreach(removed, name, node)
    {
        (void)node;
        if (cluster->removed_len == REMOVED_MAX || !read_member_id(name, &id))
            return ERR_CORRUPT;
        members_remove(cluster, id);
        removed_add(cluster, id);
    }
    return 0;
}

static int read_cluster_node(struct cluster *cluster, json_object *node)
{
    struct bytes version = value_of(child(node, "version"));
    int err = read_member_nodes(cluster, children_of(child(node, "members")));

    if (version.len > 0)
        cluster->version =
            mem_printf("%.*s", (int)version.len, (const char *)version.data);
    return err < 0 ? err
                   : read_removed_nodes(
                         cluster, children_of(child(node, "removed_members")));
}

int cluster_read_v2_store(struct cluster *cluster, struct bytes json,
                          bool *has_keys, struct errmsg *msg)
{
    json_object *store = json_read_deep(json, json_type_object, DEPTH_MAX);
    json_object *root = json_member(store, "Root", json_type_object);
    json_object *keys = children_of(child(root, "1"));
    int err = 0;

    *has_keys = keys != NULL && json_object_object_length(keys) > 0;
    if (root == NULL)
        err = err_set(msg, ERR_CORRUPT, "the snapshot contains no v2 store");
    else if (read_cluster_node(cluster, child(root, "0")) < 0)
        err = err_set(msg, ERR_CORRUPT,
                      "the members in the v2 store are damaged");
    json_object_put(store);
    return err;
}
