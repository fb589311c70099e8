/* Keeps this process out of Raft if it is a copy of a running member.
 *
 * Peers refuse a copy (processes.c), but etcd and older members do not. A process that
 * starts with data therefore asks its own registered peer URLs which process runs there,
 * before it dials a stream or sends a message. If none responds, it continues, and asks
 * again after an election timeout.
 *
 * Peers dial only registered URLs. A stream that one of them opens therefore outweighs all
 * other evidence, which may rest on an outdated membership or on another view of the network.
 *
 * A process whose startup has ignored --force-new-cluster continues only after it has
 * responded at its own URL or a peer has dialed it, unless it has been the only member.
 * It opens no streams until then. If no member can reach its own URL, all of them could
 * wait for each other. Such a process therefore dials its peers with a request for
 * MEMBERS_DIALED_PATH. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"

#include <inttypes.h>
#include <stdlib.h>

/* A process that is treated as a copy delays nothing by waiting, so it allows
 * this many election timeouts for each call. */
#define FENCED_CALL_ELECTIONS 5

static void end_own_url_wait(struct members *members)
{
    members->own_url.awaited = false;
    if (members->remote.peers != NULL)
        peers_suspend(members->remote.peers, members->is_copy);
}

/* Records that this process is the registered member. chorad/identity.h
 * explains `was_alone`. */
static void confirm_original(struct members *members, bool was_alone)
{
    struct identity *identity = &members->identity;

    if (members->is_copy)
        log_info("this process is the registered member, so it is no longer "
                 "treated as a copy");
    members->identity_changed |=
        identity->maybe_copy || identity->was_alone != was_alone;
    identity->maybe_copy = false;
    identity->was_alone = was_alone;
    members_set_copy(members, false);
    end_own_url_wait(members);
}

static const struct cluster_member *find_self(const struct members *members)
{
    return cluster_find(members->domain->cluster, members->domain->member_id);
}

void members_note_copy(struct members *members, uint64_t by)
{
    const struct cluster_member *self = find_self(members);

    if (members->was_dialed || members->is_copy)
        return;
    log_error("this process is a copy: another process with the same member ID "
              "runs at the registered peer URL",
              LOG_HEX("local-member-id", members->domain->member_id),
              LOG_STR("registered-peer-url",
                      self != NULL && self->peer_urls[0] != NULL
                          ? self->peer_urls[0]
                          : ""),
              LOG_HEX("found-by-member-id", by),
              LOG_STR("remedy",
                      "stop this process; to use this host as another member, "
                      "empty its data directory and run `etcdctl member add`"));
    members_set_copy(members, true);
    end_own_url_wait(members);
}

void members_note_dialed(struct members *members)
{
    members->was_dialed = true;
    confirm_original(members, false);
}

static void end_round(struct members *members)
{
    members->own_url.cursor = 0;
    members->own_url.due_ns =
        clock_mono_ns() + engine_election_ns(members->engine);
    end_own_url_wait(members);
}

static void on_own_url_named(struct peers_call *call, int err, unsigned status,
                             struct bytes body)
{
    struct members *members = container_of(call, struct members, own_url.call);
    struct own_url_check *check = &members->own_url;
    uint64_t id = members->domain->member_id;
    uint64_t at_url =
        err == 0 ? members_read_process(members, id, status, body) : 0;

    free(check->target);
    check->target = NULL;
    if (engine_ends(members->engine))
        return;
    if (at_url == 0) {
        check->cursor++;
        members_check_own_url(members);
    } else if (at_url == members->process_id) {
        check->reached_self = true;
        confirm_original(members, false);
    } else {
        members_note_copy(members, id);
        end_round(members);
    }
}

static void on_peer_dialed(struct peers_call *call, int err, unsigned status,
                           struct bytes body)
{
    (void)err;
    (void)status;
    (void)body;
    /* A peer's response is no evidence about this process. */
    on_own_url_named(call, ERR_IO, 0, (struct bytes){0});
}

/* Startup has ignored --force-new-cluster, because it took this process for the
 * registered member. If the process is a copy whose original is stopped, its
 * clients would change the original cluster, so it is treated as a copy. */
static void suspect_forced_copy(struct members *members)
{
    if (members->is_copy)
        return;
    log_error("--force-new-cluster was ignored, but this process does not "
              "respond at its registered peer URL; it is treated as a copy "
              "until a peer reaches it",
              LOG_STR("remedy",
                      "if this is the original, make that URL reachable, or "
                      "change it with `etcdctl member update`; if the others "
                      "have no quorum for that, use `chorad recover`. To clone "
                      "the cluster, use `chorad snapshot restore`"));
    members_set_copy(members, true);
    end_own_url_wait(members);
}

static struct peers_call new_own_url_call(const struct members *members)
{
    struct peers_call call = members_process_call(members);

    if (members->is_copy)
        call.timeout_ms = FENCED_CALL_ELECTIONS * members->config->election_ms;
    return call;
}

static void ask_own_url(struct members *members, const char *url)
{
    struct own_url_check *check = &members->own_url;

    check->target = mem_strdup(url);
    check->call = new_own_url_call(members);
    check->call.url = check->target;
    check->call.done = on_own_url_named;
    peers_call(members->remote.peers, &check->call);
}

static void dial_peer(struct members *members, uint64_t id)
{
    struct own_url_check *check = &members->own_url;

    check->target = mem_printf(MEMBERS_DIALED_PATH "%" PRIx64, id);
    check->call = new_own_url_call(members);
    check->call.to = id;
    check->call.method = "POST";
    check->call.path = check->target;
    check->call.done = on_peer_dialed;
    peers_call(members->remote.peers, &check->call);
}

static bool is_own_url_settled(const struct members *members)
{
    return members->was_dialed || members->own_url.reached_self ||
           (members->is_copy && !members->identity.maybe_copy);
}

void members_check_own_url(struct members *members)
{
    struct own_url_check *check = &members->own_url;
    const struct raft_ids *peers = &members->remote.peer_ids;
    const struct cluster_member *self = find_self(members);
    size_t n = 0;

    if (is_own_url_settled(members) || check->target != NULL ||
        engine_ends(members->engine) || clock_mono_ns() < check->due_ns)
        return;
    /* The store of a new member may lack the membership until the entries in
     * its WAL are applied. */
    if (self == NULL || peers->count == 0) {
        /* If all entries are applied and there is no peer, this process cannot
         * affect another member. */
        if (self != NULL &&
            members->engine->applied == raft_last_index(members->engine->raft))
            confirm_original(members, members->identity.forced);
        else if (!engine_has_committed(members->engine))
            end_own_url_wait(members);
        return;
    }
    while (self->peer_urls[n] != NULL)
        n++;
    if (check->cursor < n) {
        ask_own_url(members, self->peer_urls[check->cursor]);
        return;
    }
    if (members->identity.maybe_copy && check->cursor < n + peers->count) {
        suspect_forced_copy(members);
        dial_peer(members, peers->ids[check->cursor - n]);
        return;
    }
    end_round(members);
}

void members_await_own_url(struct members *members)
{
    members->own_url.awaited = true;
    peers_suspend(members->remote.peers, true);
    members_check_own_url(members);
}
