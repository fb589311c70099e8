/* Closes the connections of clients whose certificates have been revoked. */
#include "internal.h"

#include "chorad/base/units.h"

/* How soon an idle connection is closed. */
#define CHECK_POLL_NS (200 * NS_PER_MS)

static bool has_checked_certificate(const struct connection *c)
{
    return c->secure != NULL && c->secure->settings->check != NULL &&
           tls_identity(c->secure->session) != NULL;
}

void certificate_check_report(struct connection *c,
                              const struct certificate_check *check,
                              enum tls_refusal refusal,
                              const struct tls_identity *names)
{
    if (check != NULL && check->refused != NULL && refusal != TLS_NOT_REFUSED)
        check->refused(check->arg, refusal, names,
                       peer_without_port(connection_peer(c)));
}

static void check_client(struct connection *c)
{
    struct secure *s = c->secure;
    const struct certificate_check *check = s->settings->check;
    struct errmsg msg = {""};

    s->checked_at = atomic_load(check->changes);
    if (c->aborted ||
        check->run(check->arg, tls_identity(s->session), &msg) == 0)
        return;
    refusal_log_recheck(c, s->session, msg.text);
    certificate_check_report(c, check, TLS_REFUSED_BY_CHECK,
                             tls_identity(s->session));
    connection_abort(c);
}

bool connection_enforce_certificate(struct connection *c)
{
    const struct secure *s = c->secure;

    if (has_checked_certificate(c) &&
        s->checked_at != atomic_load(s->settings->check->changes))
        check_client(c);
    return !c->aborted;
}

/* Returns whether the shard has a connection that needs checks. */
static bool check_all_clients(struct shard *shard)
{
    bool has_any = false;

    LIST_FOR_EACH (link, &shard->all) {
        struct connection *c = container_of(link, struct connection, link);

        if (has_checked_certificate(c)) {
            check_client(c);
            has_any = true;
        }
    }
    return has_any;
}

static void poll_certificates(struct shard_timer *timer)
{
    struct certificate_sweep *sweep =
        container_of(timer, struct certificate_sweep, timer);
    struct shard *shard = container_of(sweep, struct shard, sweep);
    uint64_t changes = atomic_load(sweep->changes);

    if (changes != sweep->checked_at || shard->now_ns >= sweep->due_ns) {
        sweep->checked_at = changes;
        sweep->due_ns = shard->now_ns + CERTIFICATE_CHECK_EVERY_S * NS_PER_S;
        if (!check_all_clients(shard))
            sweep->changes = NULL;
    }
    if (sweep->changes != NULL)
        shard_timer_set(shard, timer, shard->now_ns + CHECK_POLL_NS);
}

/* A resumed session has skipped the check in the handshake. */
void certificate_check_begin(struct connection *c)
{
    struct certificate_sweep *sweep = &c->shard->sweep;

    if (!has_checked_certificate(c))
        return;
    check_client(c);
    if (sweep->changes != NULL)
        return;
    sweep->changes = c->secure->settings->check->changes;
    shard_timer_init(&sweep->timer, poll_certificates);
    shard_timer_set(c->shard, &sweep->timer, c->shard->now_ns + CHECK_POLL_NS);
}
