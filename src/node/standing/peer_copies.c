/* Decides with which process of another member this one exchanges Raft messages.
 *
 * A copy of a data directory has the original's member id and identity, so each process
 * also presents a random process id. One process per member is accepted. When another one
 * appears, this member asks the registered peer URL for its process id:
 *
 *   the new process responds   It replaces the accepted one. This is a restart.
 *   another process responds   That one is accepted. The new one is a copy, and stays
 *                              refused even if the original stops.
 *   no such member responds    The new process is accepted once the previous one is silent.
 *                              The member may have moved, which etcd tolerates.
 *
 * In the last case, the process may also be a copy whose original is down. When a process
 * responds at the URL again, the leader forgets what was acknowledged from elsewhere. Its
 * heartbeats would otherwise prove to the original that it has lost entries (lost_entries.c).
 * Earlier acknowledgements stay, so a rolled-back directory is still found. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PROCESS_TEXT_MAX 1024

struct peer_process {
    struct peer_process *next;
    struct standing *standing;
    uint64_t member_id;
    /* Process ids; 0: none. */
    uint64_t accepted;
    uint64_t copy;
    uint64_t claimant; /* the new process, while `call` is pending */
    uint64_t previous; /* `accepted` when the call began */
    struct peers_call call;
    uint64_t heard_ns; /* the last message of the accepted process; 0: none */
    /* The accepted process has not responded at the registered URL. The member had
     * acknowledged `match` in `term` before the first such process. */
    bool is_elsewhere;
    uint64_t term;
    uint64_t match;
};

/* ---- asking a URL for its process ---- */

uint64_t standing_choose_process_id(struct standing *standing)
{
    CHECK(standing->process_id == 0);
    standing->process_id = standing_random_id();
    return standing->process_id;
}

void standing_put_process(const struct standing *standing, struct buf *out)
{
    uint64_t id = standing->domain->member_id;

    buf_printf(out, "%" PRIx64 " %" PRIx64 " %" PRIx64 " %" PRIx64 "\n", id,
               identity_directory(&standing->identity, id),
               standing->identity.history, standing->process_id);
}

/* Returns how long a registered peer URL may take to name its process. */
static uint64_t process_timeout_ms(const struct standing *standing)
{
    return standing->config->flags.election_ms / 2;
}

struct peers_call standing_process_call(const struct standing *standing)
{
    return (struct peers_call){.method = "GET",
                               .path = STANDING_PROCESS_PATH,
                               .response_max = PROCESS_TEXT_MAX,
                               .timeout_ms = process_timeout_ms(standing)};
}

uint64_t standing_read_process(const struct standing *standing, uint64_t id,
                               unsigned status, struct bytes body)
{
    uint64_t known = identity_directory(&standing->identity, id);
    char text[PROCESS_TEXT_MAX] = "";
    char *at = text;
    uint64_t directory;
    uint64_t history;

    if (status != 200 || body.len == 0 || body.len >= sizeof(text))
        return 0;
    memcpy(text, body.data, body.len);
    if (strtoull(at, &at, 16) != id)
        return 0;
    /* A member whose data directory was emptied can have the same id, but is
     * not the original. */
    directory = strtoull(at, &at, 16);
    if (known != 0 && directory != known)
        return 0;
    /* A process with another history is not the original either. It may be the
     * member from which a recovered or forced cluster was copied. */
    history = strtoull(at, &at, 16);
    if (history != 0 && standing->identity.history != 0 &&
        history != standing->identity.history)
        return 0;
    return strtoull(at, NULL, 16);
}

/* ---- the records ---- */

static struct peer_process *find_process(const struct standing *standing,
                                         uint64_t id)
{
    struct peer_process *peer = standing->processes;

    while (peer != NULL && peer->member_id != id)
        peer = peer->next;
    return peer;
}

static struct peer_process *add_process(struct standing *standing, uint64_t id)
{
    struct peer_process *peer = mem_zalloc(sizeof(*peer));

    peer->standing = standing;
    peer->member_id = id;
    peer->next = standing->processes;
    standing->processes = peer;
    return peer;
}

void standing_prune_processes(struct standing *standing,
                              const struct raft_ids *kept)
{
    for (struct peer_process **at = &standing->processes; *at != NULL;) {
        struct peer_process *peer = *at;

        if (peer->claimant != 0 || raft_ids_has(kept, peer->member_id)) {
            at = &peer->next;
            continue;
        }
        *at = peer->next;
        free(peer);
    }
}

void standing_note_process_heard(struct standing *standing, uint64_t id)
{
    struct peer_process *peer = find_process(standing, id);

    if (peer != NULL)
        peer->heard_ns = clock_mono_ns();
}

/* ---- deciding ---- */

static void accept_process(struct peer_process *peer, uint64_t process_id)
{
    if (peer->accepted == process_id)
        return;
    peer->accepted = process_id;
    peer->heard_ns = 0;
    peers_keep_process(peer->standing->remote->peers, peer->member_id,
                       process_id);
}

static void accept_at_url(struct peer_process *peer, uint64_t process_id)
{
    const struct engine *engine = peer->standing->engine;

    if (peer->is_elsewhere && engine_has_raft(engine))
        raft_lower_match(engine_raft(engine), peer->member_id,
                         engine_term(engine) == peer->term ? peer->match : 0);
    peer->is_elsewhere = false;
    accept_process(peer, process_id);
}

static void accept_elsewhere(struct peer_process *peer, uint64_t process_id)
{
    const struct engine *engine = peer->standing->engine;

    if (!peer->is_elsewhere) {
        peer->is_elsewhere = true;
        peer->term = engine_term(engine);
        peer->match = raft_match(engine_raft(engine), peer->member_id);
    }
    log_info(
        "accepted a member that did not respond at its registered peer URL",
        LOG_HEX("remote-peer-id", peer->member_id));
    accept_process(peer, process_id);
}

static bool is_process_silent(const struct peer_process *peer)
{
    return peer->heard_ns == 0 ||
           clock_mono_ns() - peer->heard_ns >=
               process_timeout_ms(peer->standing) * NS_PER_MS;
}

/* etcd and older members have no process id, and respond to
 * STANDING_PROCESS_PATH with 404. If the member is connected although no process
 * has been accepted, the URL is taken to lead to such a member. */
static bool is_older_process_at_url(const struct peer_process *peer,
                                    unsigned status)
{
    return status == 404 && peer->accepted == 0 &&
           peers_active_since(peer->standing->remote->peers, peer->member_id) !=
               0;
}

/* The new process (`claimant`) was running before the request was sent. If
 * another process responds at the URL, the claimant cannot be its successor,
 * and so is a copy or has exited. */
static void on_process_named(struct peers_call *call, int err, unsigned status,
                             struct bytes body)
{
    struct peer_process *peer = container_of(call, struct peer_process, call);
    const struct standing *standing = peer->standing;
    uint64_t claimant = peer->claimant;
    uint64_t at_url =
        err == 0
            ? standing_read_process(standing, peer->member_id, status, body)
            : 0;

    peer->claimant = 0;
    if (err == ERR_STOPPED || err == ERR_NOTFOUND ||
        !engine_has_raft(standing->engine) || standing->remote->peers == NULL)
        return;
    if (at_url != 0) {
        if (at_url != claimant)
            peer->copy = claimant;
        accept_at_url(peer, at_url);
    } else if (err == 0 && is_older_process_at_url(peer, status)) {
        peer->copy = claimant;
    } else if (peer->accepted == peer->previous && is_process_silent(peer)) {
        accept_elsewhere(peer, claimant);
    }
}

enum peers_verdict standing_judge_process(struct standing *standing,
                                          uint64_t id, uint64_t process_id,
                                          bool at_url)
{
    struct peer_process *peer = find_process(standing, id);

    /* A member whose addition has not been applied here has no registered URL yet. */
    if (!raft_ids_has(&standing->remote->peer_ids, id))
        return PEERS_ACCEPT;
    if (peer == NULL)
        peer = add_process(standing, id);
    if (at_url)
        accept_at_url(peer, process_id);
    if (process_id == peer->accepted)
        return PEERS_ACCEPT;
    if (process_id == peer->copy)
        return PEERS_COPY;
    if (peer->claimant == 0) {
        peer->claimant = process_id;
        peer->previous = peer->accepted;
        peer->call = standing_process_call(standing);
        peer->call.to = id;
        peer->call.done = on_process_named;
        peers_call(standing->remote->peers, &peer->call);
    }
    return PEERS_RETRY;
}
