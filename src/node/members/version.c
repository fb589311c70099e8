/* Maintains the cluster version, which outside a downgrade follows the lowest
 * version of any member. The leader polls all members every few seconds and
 * proposes the result (source: etcd's version monitor). */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/json_writer.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"
#include "chorad/json.h"
#include "raft_internal.pb-c.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define EVERY_NS (4 * NS_PER_S)
#define VERSION_RESPONSE_MAX ((size_t)64 << 10)

struct version_poll {
    struct ask_all ask;
    struct members *members;
    bool known; /* every response so far had a version */
    struct cluster_semver lowest;
    struct cluster_semver highest;
};

/* ---- acting on the result ---- */

static void propose_version(struct members *members,
                            struct cluster_semver version)
{
    Membershippb__ClusterVersionSetRequest req =
        MEMBERSHIPPB__CLUSTER_VERSION_SET_REQUEST__INIT;
    char text[64];

    snprintf(text, sizeof(text), "%d.%d.0", (int)version.major,
             (int)version.minor);
    log_info("setting the cluster version", LOG_STR("to", text));
    req.ver = text;
    engine_propose_internal(members->engine, REQUEST_CLUSTER_VERSION, &req.base,
                            engine_term(members->engine));
}

/* Returns whether all members run the target version of the downgrade. */
static bool downgrade_done(const struct version_poll *poll)
{
    const char *text = cluster_downgrade(poll->members->domain->cluster);
    struct cluster_semver target;

    return text != NULL && cluster_semver_read(text, &target) == 0 &&
           poll->known && poll->lowest.major == target.major &&
           poll->lowest.minor == target.minor &&
           poll->highest.major == target.major &&
           poll->highest.minor == target.minor;
}

static void end_downgrade(struct members *members)
{
    Membershippb__DowngradeInfoSetRequest req =
        MEMBERSHIPPB__DOWNGRADE_INFO_SET_REQUEST__INIT;

    log_info(
        "the cluster has been downgraded",
        LOG_STR("cluster-version", cluster_version(members->domain->cluster)));
    engine_propose_internal(members->engine, REQUEST_DOWNGRADE_INFO, &req.base,
                            engine_term(members->engine));
}

static void conclude_poll(struct ask_all *ask)
{
    const struct version_poll *poll =
        container_of(ask, struct version_poll, ask);
    struct members *members = poll->members;
    struct cluster_version_view view = {
        .cluster = cluster_version(members->domain->cluster),
        .lowest = poll->known ? &poll->lowest : NULL,
        .downgrade = cluster_downgrade(members->domain->cluster),
    };
    struct cluster_semver version;

    /* This member may have lost its leadership during the poll. */
    if (engine_is_leader(members->engine) && !engine_ends(members->engine)) {
        if (cluster_decide_version(&view, &version))
            propose_version(members, version);
        if (downgrade_done(poll))
            end_downgrade(members);
    }
    free(members->version_poll);
    members->version_poll = NULL;
}

/* ---- polling ---- */

static void note_version(struct version_poll *poll,
                         struct cluster_semver version)
{
    if (cluster_semver_compare(version, poll->lowest) < 0)
        poll->lowest = version;
    if (cluster_semver_compare(version, poll->highest) > 0)
        poll->highest = version;
}

static int read_server_version(struct bytes body, struct cluster_semver *out)
{
    json_object *response = json_read(body, json_type_object);
    json_object *field = json_member(response, "etcdserver", json_type_string);
    int err = ERR_INVALID;

    if (field != NULL)
        err = cluster_semver_read(json_object_get_string(field), out);
    json_object_put(response);
    return err;
}

static void version_responded(struct ask_all *ask, uint64_t id, int err,
                              unsigned status, struct bytes body)
{
    struct version_poll *poll = container_of(ask, struct version_poll, ask);
    struct cluster_semver version;

    if (err == 0 && status == 200 && read_server_version(body, &version) == 0) {
        note_version(poll, version);
    } else {
        log_debug("failed to get version", LOG_HEX("remote-member-id", id));
        poll->known = false;
    }
}

static void start_poll(struct members *members)
{
    struct version_poll *poll = mem_zalloc(sizeof(*poll));

    poll->members = members;
    poll->known = true;
    (void)cluster_semver_read(CLUSTER_API_VERSION, &poll->lowest);
    poll->highest = poll->lowest;
    poll->ask = (struct ask_all){
        .method = "GET",
        .path = "/version",
        .response_max = VERSION_RESPONSE_MAX,
        .responded = version_responded,
        .ended = conclude_poll,
    };
    CHECK(members->version_poll == NULL);
    members->version_poll = poll;
    remote_ask_all(&members->remote, &poll->ask);
}

/* The check is due as soon as a leader has applied the first entry of its term,
 * and then every EVERY_NS. On every member, the storage version follows the
 * cluster version, except in a store that a snapshot is about to replace. The
 * check waits while an entry is half applied, because store_mark would let half
 * of that entry reach the disk. */
void members_check_versions(struct members *members, uint64_t now_ns)
{
    if (members->version_due_ns > now_ns ||
        engine_is_mid_entry(members->engine))
        return;
    members->version_due_ns = now_ns + EVERY_NS;
    if (!engine_is_installing(members->engine) &&
        cluster_follow_version(members->domain->cluster))
        store_mark(members->domain->store, engine_applied(members->engine),
                   engine_applied_term(members->engine));
    if (engine_is_caught_up_leader(members->engine) &&
        members->version_poll == NULL && !engine_ends(members->engine))
        start_poll(members);
}

void members_put_version(const struct members *members, struct buf *out)
{
    const char *decided = cluster_version(members->domain->cluster);
    const char *storage = cluster_storage_version(members->domain->cluster);
    struct json_writer w = {.out = out};

    json_begin_object(&w, NULL);
    json_write_string(&w, "etcdserver", CLUSTER_API_VERSION);
    json_write_string(&w, "etcdcluster",
                      decided != NULL ? decided : "not_decided");
    json_write_string(&w, "storage", storage != NULL ? storage : "unknown");
    json_end_object(&w);
}
