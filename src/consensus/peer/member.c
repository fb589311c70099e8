/* Adds, updates and removes peers with all of their channels. A removed peer is
 * freed just before the loop polls, because the code that removed it may still
 * hold it on the stack. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- lifecycle ----------------------------------------------------------- */

static struct peer *new_peer(struct peers *peers, uint64_t id, bool remote)
{
    struct peer *peer = mem_zalloc(sizeof(*peer));

    peer->peers = peers;
    peer->id = id;
    peer->remote = remote;
    peer->inactive_since_ns = clock_mono_ns();
    metrics_of_peer(&peer->metrics, peers->self.member_id,
                    remote ? RAFT_NONE : id);
    /* Every peer gets connection pools and a pipeline. Only members get
     * streams, so a remote (a sender that is not a known member) is reached by
     * POST. */
    conn_pool_init(&peer->pool, &peers->net, &peers->self, &peer->urls,
                   peers->limits.dial_ms, peers->limits.pool_idle_ms);
    conn_pool_init(&peer->raft_pool, &peers->net, &peers->self, &peer->urls,
                   peers->limits.dial_ms, peers->limits.pool_idle_ms);
    pipeline_init(&peer->pipeline, peer);
    stream_writer_init(&peer->writers[FRAME_MSGAPP], peer, FRAME_MSGAPP);
    stream_writer_init(&peer->writers[FRAME_MESSAGE], peer, FRAME_MESSAGE);
    death_init(&peer->death, peer);
    peer->next = peers->list;
    peers->list = peer;
    return peer;
}

void peer_close(struct peer *peer, int err)
{
    struct peers *peers = peer->peers;
    struct peer **at = &peers->list;

    while (*at != peer)
        at = &(*at)->next;
    /* `next` is left intact, because a caller may be iterating over the
     * list. */
    *at = peer->next;
    peer->gone = true;
    peer->gone_next = peers->gone;
    peers->gone = peer;
    if (peer->active_since_ns != 0)
        metric_add(peer->metrics.active, -1);
    peer->active_since_ns = 0;
    for (int kind = FRAME_MSGAPP; kind <= FRAME_MESSAGE; kind++) {
        if (!peer->remote)
            stream_reader_close(&peer->readers[kind]);
        stream_writer_close(&peer->writers[kind]);
    }
    death_close(&peer->death);
    if (!peer->remote)
        rtt_close(&peer->rtt);
    if (peer->upload != NULL)
        upload_cancel(peer->upload);
    conn_pool_close(&peer->pool, err);
    conn_pool_close(&peer->raft_pool, err);
    pipeline_close(&peer->pipeline);
    if (!peers->closing)
        peers_flush_soon(peers);
}

void peer_free(struct peer *peer)
{
    if (!peer->remote) {
        stream_reader_free(&peer->readers[FRAME_MSGAPP]);
        stream_reader_free(&peer->readers[FRAME_MESSAGE]);
    }
    peer_urls_close(&peer->urls);
    free(peer);
}

/* ---- members ------------------------------------------------------------- */

/* Returns true if the list equals the current URLs. The node also calls
 * peers_add for members that have not changed. */
static bool urls_unchanged(const struct peer_urls *urls,
                           const char *const *list)
{
    size_t n = 0;

    while (list[n] != NULL)
        n++;
    if (n != urls->all.n - urls->upgraded)
        return false;
    for (size_t i = 0; i < n; i++) {
        if (strcmp(urls->all.items[urls->upgraded + i].text, list[i]) != 0)
            return false;
    }
    return true;
}

static void set_member_urls(struct peer *peer, const char *const *urls)
{
    peer_urls_close(&peer->urls);
    peer_urls_init(&peer->urls, urls);
    if (peer->peers->config.prefers_tls)
        peer_urls_prefer_tls(&peer->urls);
}

void peers_add(struct peers *peers, uint64_t id, const char *const *urls)
{
    struct peer *peer = peers_find(peers, id);
    size_t n = 0;

    while (urls[n] != NULL)
        n++;
    if (id == peers->self.member_id || peers->closing)
        return;
    if (peer != NULL && !peer->remote) {
        if (urls_unchanged(&peer->urls, urls))
            return;
        death_close(&peer->death);
        set_member_urls(peer, urls);
        /* Idle pooled connections are closed. Open streams are kept, because
         * they reach the same member. */
        conn_pool_forget(&peer->pool);
        conn_pool_forget(&peer->raft_pool);
        /* The next probe shows whether the new URLs work. */
        peer_note_dial(peer, false);
        log_info("updated remote peer", LOG_HEX("updated-remote-peer-id", id),
                 LOG_STRS("updated-remote-peer-urls", urls, n));
        return;
    }
    /* A remote has no streams, so it is replaced when it becomes a member. */
    if (peer != NULL)
        peer_close(peer, ERR_CANCELED);
    peer = new_peer(peers, id, false);
    set_member_urls(peer, urls);
    stream_reader_open(&peer->readers[FRAME_MSGAPP], peer, FRAME_MSGAPP);
    stream_reader_open(&peer->readers[FRAME_MESSAGE], peer, FRAME_MESSAGE);
    rtt_open(&peer->rtt, peer);
    log_info("added remote peer", LOG_HEX("remote-peer-id", id),
             LOG_STRS("remote-peer-urls", urls, n));
}

void peers_remove(struct peers *peers, uint64_t id)
{
    struct peer *peer = peers_find_member(peers, id);

    if (peer == NULL)
        return;
    /* Messages that were queued before the removal should still reach the
     * member. */
    stream_writer_flush(&peer->writers[FRAME_MSGAPP]);
    stream_writer_flush(&peer->writers[FRAME_MESSAGE]);
    peer_close(peer, ERR_NOTFOUND);
    log_info("removed remote peer", LOG_HEX("removed-remote-peer-id", id));
}

void peers_keep_process(struct peers *peers, uint64_t id, uint64_t process_id)
{
    struct peer *peer = peers_find_member(peers, id);

    if (peer == NULL)
        return;
    for (int kind = FRAME_MSGAPP; kind <= FRAME_MESSAGE; kind++) {
        struct stream_reader *reader = &peer->readers[kind];

        if (reader->streaming && reader->process_id != process_id)
            stream_reader_restart(reader);
        if (peer->writers[kind].process_id != process_id)
            stream_writer_detach(&peer->writers[kind]);
    }
    mqueue_clear(&peer->pipeline.queue);
}

void peers_suspend(struct peers *peers, bool suspended)
{
    if (peers->suspended == suspended)
        return;
    peers->suspended = suspended;
    for (struct peer *peer = peers->list; peer != NULL; peer = peer->next) {
        if (peer->remote)
            continue;
        stream_reader_restart(&peer->readers[FRAME_MSGAPP]);
        stream_reader_restart(&peer->readers[FRAME_MESSAGE]);
    }
}

/* ---- remotes: senders that are not members ------------------------------- */

void peers_note_remote(struct peers *peers, uint64_t id, const char *urls)
{
    struct peer *oldest = NULL;
    struct peer *peer;
    size_t remotes = 0;

    if (id == RAFT_NONE || id == peers->self.member_id || urls[0] == '\0' ||
        peers_find(peers, id) != NULL ||
        peers->config.is_removed(peers->config.arg, id))
        return;
    for (struct peer *at = peers->list; at != NULL; at = at->next) {
        if (!at->remote)
            continue;
        remotes++;
        oldest = at;
    }
    /* Any client of the peer port can claim to be a new member, so the number
     * of remotes is limited. The oldest remote is evicted, never a member. */
    if (oldest != NULL && remotes >= peers->limits.remotes_max)
        peer_close(oldest, ERR_CANCELED);
    peer = new_peer(peers, id, true);
    peer_urls_init_text(&peer->urls, urls);
    log_info("added new remote peer", LOG_HEX("remote-peer-id", id),
             LOG_STR("remote-peer-urls", urls));
}
