/* Detects that a member's process has exited. Its kernel has then closed all of
 * its connections and refuses new ones. An exit is reported only if both are
 * seen: a middlebox can reset streams, a firewall can refuse a port, and
 * silence proves nothing.
 *
 * A proxy that restarts shows both signs too. They count only if the streams
 * that this member dialed are known to have reached the peer's process
 * directly: the peer reports the source port that it sees (WIRE_ORIGIN), and a
 * proxy connects from another one. The ports are compared when a stream opens,
 * so this does not delay a failover. etcd does not report the port, so only the
 * election timeout detects the exit of an etcd leader.
 *
 *   four streams opened --all closed--> probing --every URL refuses--> report
 *            ^                           |   ^
 *            '---- the peer responds ----'   '-- connected or reset: retry,
 *                                                up to TRIES_MAX probes
 */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/base/queue.h"
#include <string.h>

/* An exiting process may close its port later than its connections: much later
 * on a busy host. A probe then connects, or is reset if the port closes at that
 * moment. It is repeated with a delay that doubles, for 1.3 s in all. */
#define TRIES_MAX 9
#define FIRST_DELAY_MS UINT64_C(5)

enum { ALL_STREAMS = 0xf };

static void ask_next_url(struct death *death);

static void stop_asking(struct death *death)
{
    net_timer_stop(&death->peer->peers->net, &death->again);
    if (death->dial != NULL)
        dial_cancel(death->dial);
    death->dial = NULL;
}

static bool has_stream(const struct peer *peer)
{
    for (int kind = FRAME_MSGAPP; kind <= FRAME_MESSAGE; kind++)
        if (peer->readers[kind].streaming ||
            stream_writer_is_up(&peer->writers[kind]))
            return true;
    return false;
}

static void on_port_asked(void *arg, struct conn *conn, const char *why)
{
    struct death *death = arg;
    struct peer *peer = death->peer;
    struct peers *peers = peer->peers;

    death->dial = NULL;
    if (conn != NULL)
        conn_close(conn, NULL, NULL);
    if (conn != NULL || strcmp(why, CONN_RESET) == 0 || has_stream(peer)) {
        death->url = 0;
        if (++death->tries < TRIES_MAX)
            net_timer_set(&peers->net, &death->again,
                          FIRST_DELAY_MS << (death->tries - 1));
        return;
    }
    if (strcmp(why, CONN_REFUSED) != 0)
        return;
    if (++death->url < peer->urls.all.n) {
        ask_next_url(death);
        return;
    }
    log_warn("remote peer process exited: its connections closed and its port "
             "refuses new ones",
             LOG_HEX("remote-peer-id", peer->id));
    peers->config.died(peers->config.arg, peer->id);
}

static void ask_next_url(struct death *death)
{
    struct peers *peers = death->peer->peers;
    struct url url;

    if (death->url >= death->peer->urls.all.n)
        return;
    /* The probe skips TLS, because the connect alone shows whether the port is
     * open. */
    url = death->peer->urls.all.items[death->url];
    url.scheme = url_is_unix(&url) ? URL_UNIX : URL_HTTP;
    death->dial = dial_start(&peers->net, &url, peers->limits.dial_ms,
                             on_port_asked, death);
}

static void on_ask_again(struct net_timer *timer)
{
    ask_next_url(container_of(timer, struct death, again));
}

void death_init(struct death *death, struct peer *peer)
{
    death->peer = peer;
    death->again.due = on_ask_again;
}

void death_close(struct death *death)
{
    stop_asking(death);
}

static unsigned stream_bit(bool reader, enum frame_kind kind)
{
    return 1U << ((unsigned)kind * 2 + (reader ? 1 : 0));
}

void death_stream_up(struct peer *peer, bool reader, enum frame_kind kind)
{
    /* Only a response proves that the peer runs. Its request may have waited in
     * the backlog since before its exit. */
    if (reader)
        stop_asking(&peer->death);
    peer->death.seen |= stream_bit(reader, kind);
}

void death_stream_ended(struct peer *peer)
{
    struct death *death = &peer->death;
    bool all_seen = death->seen == ALL_STREAMS;

    if (has_stream(peer))
        return;
    death->seen = 0;
    if (!all_seen || peer->gone || peer->peers->config.died == NULL)
        return;
    if (!peer->readers[FRAME_MSGAPP].direct ||
        !peer->readers[FRAME_MESSAGE].direct)
        return;
    death->url = 0;
    death->tries = 0;
    ask_next_url(death);
}
