/* Responds to a member that has sent its description. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "node/engine/reads.h"

#include <stdlib.h>
#include <sys/param.h>

#define REQUEST_MAX ((size_t)64 << 10)

struct member_view other_clusters_own_view(struct other_clusters *others)
{
    const struct members *members = others->members;
    bool has_leader = engine_has_leader(members->engine);
    uint64_t idle_ms =
        compare_age_ms(others->idle_since_ms, clock_wall_ns() / NS_PER_MS);

    others->had_leader |= has_leader;
    return (struct member_view){
        .identity = *standing_identity(members->standing),
        .member_id = members->domain->member_id,
        .cluster_id = members->domain->cluster_id,
        .term = engine_term(members->engine),
        .idle_ms = others->had_leader ? 0 : MAX(idle_ms, 1),
        .has_leader = has_leader,
        .has_empty_log = engine_last_index(members->engine) == 0,
        .follows_restores = members->config->follows_restores,
    };
}

static bool settings_name(const struct node_config *config, char *const *urls)
{
    for (; *urls != NULL; urls++)
        if (others_has_url(config->initial_peer_urls, *urls))
            return true;
    return false;
}

static struct compare_facts gather_caller_facts(
    const struct other_clusters *others, char *const *urls)
{
    const struct members *members = others->members;
    const struct cluster_member *listed =
        cluster_find_at(members->domain->cluster, urls);
    /* A member that has joined and then lost its data needs an ordinary rejoin. */
    bool is_unstarted = listed != NULL && listed->client_urls[0] == NULL &&
                        !listed->is_learner &&
                        identity_directory(standing_identity(members->standing),
                                           listed->id) == 0;

    return (struct compare_facts){
        .names_caller = listed != NULL || settings_name(members->config, urls),
        .unstarted_id = is_unstarted ? listed->id : 0,
        .is_leader =
            engine_leader(members->engine) == members->domain->member_id,
        .awaits_peers = others->wait_ends_ns != 0,
        .longest_pause_ms =
            engine_longest_pause_ns(members->engine) / NS_PER_MS,
        .now_ms = clock_wall_ns() / NS_PER_MS,
    };
}

static void respond_with_members(const struct members *members,
                                 struct peers_request *request)
{
    size_t n;
    const struct cluster_member *listed =
        cluster_members(members->domain->cluster, &n);
    char *list = cluster_list_json(listed, n);

    peers_respond(request, COMPARE_RESTORED, "application/json",
                  bytes_of_string(list));
    free(list);
}

static void respond_to_view(struct other_clusters *others,
                            struct peers_request *request,
                            const struct member_view *caller, char *const *urls)
{
    struct member_view own = other_clusters_own_view(others);
    struct compare_facts facts = gather_caller_facts(others, urls);
    enum comparison result = compare_members(&own, caller, &facts);

    /* Each round ends with a report, so the next one must come soon. */
    if (result == COMPARE_SEPARATE && metric_value(others->separate_peers) == 0)
        others->due_ns = MIN(others->due_ns, clock_mono_ns() + NS_PER_S);
    if (result == COMPARE_SEPARATE && !facts.names_caller)
        others_note_unnamed_caller(others, urls[0]);
    if (facts.names_caller && compare_announces_restore(&own, caller))
        others_prolong_wait(others);
    if (result == COMPARE_OUTDATED)
        others_abandon_restore(others, urls[0]);
    if (result == COMPARE_RESTORED)
        respond_with_members(others->members, request);
    else
        peers_respond(request, result, "text/plain", (struct bytes){0});
}

void other_clusters_serve(struct other_clusters *others,
                          struct peers_request *request, struct bytes body)
{
    struct cluster_member caller = {0};
    struct member_view view;

    if (body.len <= REQUEST_MAX && member_view_parse(body, &view) == 0 &&
        cluster_member_read(body, &caller) == 0 && caller.peer_urls != NULL &&
        caller.peer_urls[0] != NULL)
        respond_to_view(others, request, &view, caller.peer_urls);
    else
        peers_respond(
            request, 400, "text/plain",
            bytes_of_string("the request does not describe a member"));
    cluster_member_close(&caller);
}
