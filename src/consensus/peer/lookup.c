/* Matches a peer's certificate against DNS records as they arrive. */
#include "lookup.h"

#include "chorad/base/mem.h"
#include "chorad/base/queue.h"

#include <stdio.h>
#include <stdlib.h>

/* How long cached DNS records that match admit a peer without a new query. */
#define MATCH_MS 60000
/* A result that does not match is queried again after this long, because the
 * peer's DNS record may appear at any moment. */
#define MISMATCH_MS 2000

struct lookup_query {
    struct resolver_wait wait;
    struct lookup *lookup;
    enum dns_kind kind;
    const char *subject;
};

static bool records_match(const struct lookup_query *q,
                          const struct resolved *result)
{
    struct tls_lookups found = {0};
    struct errmsg msg;

    if (q->kind == DNS_NAMES)
        found.names = result->records;
    else
        found.addresses = result->records;
    return tls_check_address(q->lookup->session, q->lookup->ip, &found, &msg) ==
           0;
}

/* Saves the error of a failed query for the text of a refusal. An error for one
 * of the certificate's names takes precedence over that of the reverse lookup,
 * because many networks have no reverse records. */
static void note_query_error(const struct lookup_query *q,
                             enum dns_status status)
{
    struct lookup *lookup = q->lookup;

    if (status != DNS_FOUND &&
        (q->kind == DNS_ADDRESSES || lookup->error[0] == '\0'))
        (void)snprintf(lookup->error, sizeof(lookup->error), "lookup %s: %s",
                       q->subject, resolver_error(status));
}

static void finish_lookup(struct lookup *lookup, bool matched)
{
    struct tls_lookups none = {.error = lookup->error[0] != '\0' ? lookup->error
                                                                 : NULL};
    struct errmsg msg = {""};

    lookup_cancel(lookup);
    if (!matched)
        (void)tls_check_address(lookup->session, lookup->ip, &none, &msg);
    lookup->done(lookup, matched ? NULL : msg.text);
}

static void on_query_result(struct resolver_wait *wait,
                            const struct resolved *result)
{
    const struct lookup_query *q =
        container_of(wait, struct lookup_query, wait);
    bool matched = result->status == DNS_FOUND && records_match(q, result);

    note_query_error(q, result->status);
    if (--q->lookup->pending == 0 || matched)
        finish_lookup(q->lookup, matched);
}

static void add_query(struct lookup *lookup, enum dns_kind kind,
                      const char *subject)
{
    lookup->queries[lookup->count++] =
        (struct lookup_query){.wait.done = on_query_result,
                              .lookup = lookup,
                              .kind = kind,
                              .subject = subject};
}

static bool cache_matches(const struct net *net, const struct lookup *lookup)
{
    for (size_t i = 0; i < lookup->count; i++) {
        const struct lookup_query *q = &lookup->queries[i];
        const struct resolved *last =
            resolver_cached(&net->inbound_names, q->kind, q->subject);

        if (last != NULL && net_now_ms(net) - last->records_ms < MATCH_MS &&
            records_match(q, last))
            return true;
    }
    return false;
}

static void ask_unless_recent(struct net *net, struct lookup_query *q)
{
    const struct resolved *last =
        resolver_cached(&net->inbound_names, q->kind, q->subject);

    if (last != NULL && net_now_ms(net) - last->status_ms < MISMATCH_MS) {
        note_query_error(q, last->status);
        return;
    }
    q->lookup->pending++;
    resolver_ask(&net->inbound_names, &q->wait, q->kind, q->subject);
}

void lookup_start(struct net *net, struct lookup *lookup,
                  const struct tls_session *session, const char *ip)
{
    const struct tls_list *names = &tls_identity(session)->dns_names;
    bool matched;

    *lookup = (struct lookup){.done = lookup->done, .session = session};
    (void)snprintf(lookup->ip, sizeof(lookup->ip), "%s", ip);
    lookup->queries = mem_zalloc((names->n + 1) * sizeof(*lookup->queries));
    add_query(lookup, DNS_NAMES, lookup->ip);
    for (size_t i = 0; i < names->n; i++)
        if (names->items[i][0] != '*')
            add_query(lookup, DNS_ADDRESSES, names->items[i]);
    matched = cache_matches(net, lookup);
    for (size_t i = 0; i < lookup->count && !matched; i++)
        ask_unless_recent(net, &lookup->queries[i]);
    if (lookup->pending == 0)
        finish_lookup(lookup, matched);
}

void lookup_time_out(struct lookup *lookup)
{
    (void)snprintf(lookup->error, sizeof(lookup->error), "i/o timeout");
    finish_lookup(lookup, false);
}

void lookup_cancel(struct lookup *lookup)
{
    for (size_t i = 0; i < lookup->count; i++)
        resolver_cancel(&lookup->queries[i].wait);
    free(lookup->queries);
    lookup->queries = NULL;
    lookup->count = 0;
}
