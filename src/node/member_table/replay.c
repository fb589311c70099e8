/* Applies WAL entries to the table of a v2 store, and notes the members that they
 * change. */
#include "internal.h"

#include "chorad/request.h"
#include "raft_internal.pb-c.h"
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* The v2 store is the authority only for the versions that allow one learner. */
#define V2_MAX_LEARNERS 1

static int replay_conf_change(struct table_evidence *evidence,
                              const struct raft_entry *entry)
{
    struct raft_conf_change cc;
    struct cluster_change change;

    /* etcd's server creates only entries with a single change. */
    if (raft_conf_change_decode(&cc, entry->type, entry->data, entry->len) <
            0 ||
        cc.change_count != 1)
        return ERR_CORRUPT;
    change = cluster_change_of(&cc);
    if (change.type != CLUSTER_UPDATE)
        raft_ids_add(&evidence->changed, change.id);
    if (evidence->stored != NULL)
        cluster_note_refusal(evidence->stored, &change);
    if (evidence->v2 == NULL)
        return 0;
    if (cluster_check(evidence->v2, &change, V2_MAX_LEARNERS) == 0)
        cluster_apply(evidence->v2, &change);
    else
        cluster_note_refusal(evidence->v2, &change);
    return 0;
}

/* Up to 3.5, etcd can send the version and the attributes as v2 API requests. */
static int replay_v2_request(struct cluster *v2, const struct raft_entry *entry)
{
    struct cluster_v2 request =
        cluster_v2_read(bytes_of(entry->data, entry->len));
    char *version;

    if (request.kind == CLUSTER_V2_ATTRIBUTES)
        return cluster_set_v2_attributes(v2, &request);
    if (request.kind != CLUSTER_V2_VERSION)
        return 0;
    version = mem_printf("%.*s", (int)request.value.len,
                         (const char *)request.value.data);
    cluster_set_version(v2, version);
    free(version);
    return 0;
}

static int replay_version(struct cluster *v2, struct bytes payload)
{
    Membershippb__ClusterVersionSetRequest *request =
        membershippb__cluster_version_set_request__unpack(NULL, payload.len,
                                                          payload.data);

    if (request == NULL)
        return ERR_CORRUPT;
    cluster_set_version(v2, request->ver);
    membershippb__cluster_version_set_request__free_unpacked(request, NULL);
    return 0;
}

static int replay_attributes(struct cluster *v2, struct bytes payload)
{
    Membershippb__ClusterMemberAttrSetRequest *request =
        membershippb__cluster_member_attr_set_request__unpack(NULL, payload.len,
                                                              payload.data);
    const Membershippb__Attributes *attributes;

    if (request == NULL)
        return ERR_CORRUPT;
    attributes = request->member_attributes;
    if (attributes != NULL) {
        char **urls =
            mem_zalloc((attributes->n_client_urls + 1) * sizeof(*urls));

        for (size_t i = 0; i < attributes->n_client_urls; i++)
            urls[i] = attributes->client_urls[i];
        cluster_set_attributes(v2, request->member_id, attributes->name, urls);
        free(urls);
    }
    membershippb__cluster_member_attr_set_request__free_unpacked(request, NULL);
    return 0;
}

int table_replay_entry(struct table_evidence *evidence,
                       const struct raft_entry *entry)
{
    struct pb_field found;

    if (entry->type != RAFT_ENTRY_NORMAL)
        return replay_conf_change(evidence, entry);
    if (evidence->v2 == NULL || entry->len == 0)
        return 0;
    if (request_find(entry, &found) < 0)
        return ERR_CORRUPT;
    switch (found.number) {
    case REQUEST_V2:
        return replay_v2_request(evidence->v2, entry);
    case REQUEST_CLUSTER_VERSION:
        return replay_version(evidence->v2, found.bytes);
    case REQUEST_MEMBER_ATTR:
        return replay_attributes(evidence->v2, found.bytes);
    default:
        return 0;
    }
}

struct table_visit {
    struct table_evidence *evidence;
    uint64_t last;
};

static int visit_table_entry(void *arg, const struct raft_entry *entry,
                             struct errmsg *msg)
{
    const struct table_visit *visit = arg;

    /* etcd 3.4 does not save its applied index after a v2 request. */
    if (entry->type == RAFT_ENTRY_NORMAL && entry->len > 0 &&
        cluster_v2_read(bytes_of(entry->data, entry->len)).writes_key)
        visit->evidence->has_v2_keys = true;
    if (entry->index <= visit->last &&
        table_replay_entry(visit->evidence, entry) < 0)
        return err_set(msg, ERR_CORRUPT, "failed to decode WAL entry %" PRIu64,
                       entry->index);
    return 0;
}

int table_replay(struct table_evidence *evidence,
                 const struct wal_contents *log, uint64_t index,
                 struct errmsg *msg)
{
    struct table_visit arg = {evidence, index};
    struct wal_visit visit = {.only_changes = evidence->v2 == NULL,
                              .entry = visit_table_entry,
                              .arg = &arg};

    return wal_contents_visit(log, &visit, msg);
}
