/* Keeps this process out of Raft if it is a copy of a running member.
 *
 * Peers refuse a copy (peer_copies.c), but etcd and older members do not. A process that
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
 * STANDING_DIALED_PATH. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"

#include <inttypes.h>
#include <stdlib.h>

/* A process that is treated as a copy delays nothing by waiting, so it allows
 * this many election timeouts for each call. */
#define FENCED_CALL_ELECTIONS 5

static void set_copy(struct standing *standing, bool is_copy)
{
    if (standing->is_copy == is_copy)
        return;
    standing->is_copy = is_copy;
    standing_enforce(standing);
}

static void end_own_url_wait(struct standing *standing)
{
    standing->own_url.awaited = false;
    if (standing->remote->peers != NULL)
        peers_suspend(standing->remote->peers, standing->is_copy);
}

/* Records that this process is the registered member. chorad/identity.h
 * explains `was_alone`. */
static void confirm_original(struct standing *standing, bool was_alone)
{
    struct identity *identity = &standing->identity;

    if (standing->is_copy)
        log_info("this process is the registered member, so it is no longer "
                 "treated as a copy");
    standing->identity_changed |=
        identity->maybe_copy || identity->was_alone != was_alone;
    identity->maybe_copy = false;
    identity->was_alone = was_alone;
    set_copy(standing, false);
    end_own_url_wait(standing);
}

static const struct cluster_member *find_self(const struct standing *standing)
{
    return cluster_find(standing->domain->cluster, standing->domain->member_id);
}

void standing_note_copy(struct standing *standing, uint64_t by)
{
    const struct cluster_member *self = find_self(standing);

    if (standing->was_dialed || standing->is_copy)
        return;
    log_error("this process is a copy: another process with the same member ID "
              "runs at the registered peer URL",
              LOG_HEX("local-member-id", standing->domain->member_id),
              LOG_STR("registered-peer-url",
                      self != NULL && self->peer_urls[0] != NULL
                          ? self->peer_urls[0]
                          : ""),
              LOG_HEX("found-by-member-id", by),
              LOG_STR("remedy",
                      "stop this process; to use this host as another member, "
                      "empty its data directory and run `etcdctl member add`"));
    set_copy(standing, true);
    end_own_url_wait(standing);
}

void standing_note_dialed(struct standing *standing)
{
    standing->was_dialed = true;
    confirm_original(standing, false);
}

bool standing_was_dialed(const struct standing *standing)
{
    return standing->was_dialed;
}

static void end_round(struct standing *standing)
{
    standing->own_url.cursor = 0;
    standing->own_url.due_ns =
        clock_mono_ns() + engine_election_ns(standing->engine);
    end_own_url_wait(standing);
}

static void on_own_url_named(struct peers_call *call, int err, unsigned status,
                             struct bytes body)
{
    struct standing *standing =
        container_of(call, struct standing, own_url.call);
    struct own_url_check *check = &standing->own_url;
    uint64_t id = standing->domain->member_id;
    uint64_t at_url =
        err == 0 ? standing_read_process(standing, id, status, body) : 0;

    free(check->target);
    check->target = NULL;
    if (engine_ends(standing->engine))
        return;
    if (at_url == 0) {
        check->cursor++;
        standing_check_own_url(standing);
    } else if (at_url == standing->process_id) {
        check->reached_self = true;
        confirm_original(standing, false);
    } else {
        standing_note_copy(standing, id);
        end_round(standing);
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
static void suspect_forced_copy(struct standing *standing)
{
    if (standing->is_copy)
        return;
    log_error("--force-new-cluster was ignored, but this process does not "
              "respond at its registered peer URL; it is treated as a copy "
              "until a peer reaches it",
              LOG_STR("remedy",
                      "if this is the original, make that URL reachable, or "
                      "change it with `etcdctl member update`; if the others "
                      "have no quorum for that, use `chorad recover`. To clone "
                      "the cluster, use `chorad snapshot restore`"));
    set_copy(standing, true);
    end_own_url_wait(standing);
}

static struct peers_call new_own_url_call(const struct standing *standing)
{
    struct peers_call call = standing_process_call(standing);

    if (standing->is_copy)
        call.timeout_ms =
            FENCED_CALL_ELECTIONS * standing->config->flags.election_ms;
    return call;
}

static void ask_own_url(struct standing *standing, const char *url)
{
    struct own_url_check *check = &standing->own_url;

    CHECK(check->target == NULL);
    check->target = mem_strdup(url);
    check->call = new_own_url_call(standing);
    check->call.url = check->target;
    check->call.done = on_own_url_named;
    peers_call(standing->remote->peers, &check->call);
}

static void dial_peer(struct standing *standing, uint64_t id)
{
    struct own_url_check *check = &standing->own_url;

    CHECK(check->target == NULL);
    check->target = mem_printf(STANDING_DIALED_PATH "%" PRIx64, id);
    check->call = new_own_url_call(standing);
    check->call.to = id;
    check->call.method = "POST";
    check->call.path = check->target;
    check->call.done = on_peer_dialed;
    peers_call(standing->remote->peers, &check->call);
}

static bool is_own_url_settled(const struct standing *standing)
{
    return standing->was_dialed || standing->own_url.reached_self ||
           (standing->is_copy && !standing->identity.maybe_copy);
}

void standing_check_own_url(struct standing *standing)
{
    struct own_url_check *check = &standing->own_url;
    const struct raft_ids *peers = &standing->remote->peer_ids;
    const struct cluster_member *self = find_self(standing);
    size_t n = 0;

    if (is_own_url_settled(standing) || check->target != NULL ||
        engine_ends(standing->engine) || clock_mono_ns() < check->due_ns)
        return;
    /* The store of a new member may lack the membership until the entries in
     * its WAL are applied. */
    if (self == NULL || peers->count == 0) {
        /* If all entries are applied and there is no peer, this process cannot
         * affect another member. */
        if (self != NULL && engine_applied(standing->engine) ==
                                engine_last_index(standing->engine))
            confirm_original(standing, standing->identity.forced);
        else if (!engine_has_committed(standing->engine))
            end_own_url_wait(standing);
        return;
    }
    while (self->peer_urls[n] != NULL)
        n++;
    if (check->cursor < n) {
        ask_own_url(standing, self->peer_urls[check->cursor]);
        return;
    }
    if (standing->identity.maybe_copy && check->cursor < n + peers->count) {
        suspect_forced_copy(standing);
        dial_peer(standing, peers->ids[check->cursor - n]);
        return;
    }
    end_round(standing);
}

void standing_await_own_url(struct standing *standing)
{
    standing->own_url.awaited = true;
    peers_suspend(standing->remote->peers, true);
    standing_check_own_url(standing);
}
