/* Pulls the changed tokens from each other member: at intervals, because the member that
 * a client uses can fail at any time, and before an unknown token is refused. */
#include "node/tokens.h"

#include "chorad/base/be.h"
#include "chorad/base/clock.h"

#include <stdlib.h>

/* Any client can send unknown tokens, so its effect is limited. */
#define TOKEN_WAITS_MAX 10000
#define EARLY_PULLS_PER_TICK 16

struct token_peer {
    struct list link;
    struct token_pulls *pulls;
    struct peers_call call;
    uint8_t body[TOKENS_CURSOR_BYTES];
    bool is_asking;
    bool has_failed; /* its last request got no response */
    uint64_t asked_ns;
    /* A wait that began earlier has nothing more to learn from this member. */
    uint64_t settled_ns;
    /* All tokens before `merged` have been added. Lists of another auth revision
     * add none, and advance only `next`. */
    struct auth_cursor merged;
    struct auth_cursor next;
};

static struct token_peer *source_of(struct list *link)
{
    return container_of(link, struct token_peer, link);
}

static struct node_token_wait *token_wait_of(struct list *link)
{
    return container_of(link, struct node_token_wait, link);
}

static bool pulls_tokens(const struct token_pulls *pulls)
{
    const struct remote *remote = pulls->remote;

    return !engine_is_stopping(remote->engine) &&
           engine_is_serving(remote->engine) &&
           auth_enabled(remote->domain->auth) &&
           auth_token_ttl_ns(remote->domain->auth) > 0;
}

/* Only a member of the same cluster and history has a Raft stream. Elsewhere, an
 * equal auth revision would prove nothing. */
static bool may_pull_from(const struct token_peer *source)
{
    const struct peers *peers = source->pulls->remote->peers;

    return peers_active_since(peers, source->call.to) != 0 &&
           !peers_runs_etcd(peers, source->call.to);
}

/* ---- waits ---- */

/* Returns the time before which a wait must have begun in order to end now. A
 * wait needs a response from each responsive member. It also needs at least one,
 * because this member may just be reconnecting after a pause or a partition. */
static uint64_t token_waits_settled_ns(const struct token_pulls *pulls,
                                       uint64_t now_ns)
{
    const struct remote *remote = pulls->remote;
    uint64_t all_ns = UINT64_MAX;
    uint64_t any_ns = engine_voter_count(remote->engine) > 1 ? 0 : UINT64_MAX;

    if (!pulls_tokens(pulls))
        return UINT64_MAX;
    LIST_FOR_EACH (link, &pulls->sources) {
        const struct token_peer *source = source_of(link);
        uint64_t settled_ns = peers_runs_etcd(remote->peers, source->call.to)
                                  ? UINT64_MAX
                                  : source->settled_ns;
        bool is_silent =
            source->has_failed || !may_pull_from(source) ||
            (source->is_asking && now_ns > source->asked_ns + TOKEN_SILENT_NS);

        if (!is_silent && settled_ns < all_ns)
            all_ns = settled_ns;
        if (settled_ns > any_ns)
            any_ns = settled_ns;
    }
    return all_ns < any_ns ? all_ns : any_ns;
}

static void end_token_waits(struct token_pulls *pulls, uint64_t now_ns)
{
    uint64_t settled_ns = token_waits_settled_ns(pulls, now_ns);

    LIST_FOR_EACH (link, &pulls->waits) {
        struct node_token_wait *wait = token_wait_of(link);

        if (wait->began_ns > settled_ns &&
            now_ns < wait->began_ns + TOKEN_WAIT_NS)
            break;
        list_remove(link);
        pulls->wait_count--;
        wait->done(wait);
    }
}

/* ---- pulls ---- */

static void start_pull(struct token_peer *source)
{
    be_put_u64(source->body, source->next.table);
    be_put_u64(source->body + 8, source->next.change);
    source->is_asking = true;
    source->asked_ns = clock_mono_ns();
    peers_call(source->pulls->remote->peers, &source->call);
}

static bool starts_early_pull(const struct token_peer *source)
{
    struct token_pulls *pulls = source->pulls;
    struct list *newest = list_last(&pulls->waits);

    if (newest == NULL ||
        token_wait_of(newest)->began_ns <= source->settled_ns ||
        pulls->early_pulls == EARLY_PULLS_PER_TICK)
        return false;
    pulls->early_pulls++;
    return true;
}

/* A snapshot may have emptied this member's table. Returns true if the pulls
 * start from the beginning for that reason. */
static bool rewind_if_emptied(struct token_pulls *pulls)
{
    uint64_t table = auth_token_table(pulls->remote->domain->auth);

    if (pulls->table == table)
        return false;
    pulls->table = table;
    LIST_FOR_EACH (link, &pulls->sources) {
        struct token_peer *source = source_of(link);

        source->merged = source->next = (struct auth_cursor){0};
        source->settled_ns = 0;
    }
    return true;
}

/* Returns whether the member has more to send at once. */
static bool advance_source(struct token_peer *source,
                           const struct auth_list_head *head, uint64_t revision)
{
    struct auth_cursor asked = {be_get_u64(source->body),
                                be_get_u64(source->body + 8)};
    bool is_complete = asked.table == source->merged.table &&
                       asked.change == source->merged.change;

    if (head->revision == revision && !is_complete) {
        source->next = source->merged;
        return true;
    }
    source->next = head->next;
    if (head->revision == revision)
        source->merged = head->next;
    /* A member of a later revision can add its tokens once this one has caught
     * up, so waits continue. */
    if (!head->has_more && head->revision <= revision)
        source->settled_ns = source->asked_ns;
    return head->has_more;
}

static void on_pulled(struct peers_call *call, int err, unsigned status,
                      struct bytes body)
{
    struct token_peer *source = call->arg;
    struct token_pulls *pulls = source->pulls;
    struct auth *auth = pulls->remote->domain->auth;
    struct auth_list_head head;
    bool has_more = false;

    source->is_asking = false;
    source->has_failed = err < 0;
    if (!pulls_tokens(pulls) || err == ERR_CANCELED)
        return;
    (void)rewind_if_emptied(pulls);
    /* Older releases respond with 404. */
    if (err == 0 && status == 200 &&
        auth_merge_tokens(auth, body, source->asked_ns, &head) == 0)
        has_more = advance_source(source, &head, auth_revision(auth));
    else if (err == 0)
        source->settled_ns = source->asked_ns;
    if (has_more || (err == 0 && starts_early_pull(source)))
        start_pull(source);
    end_token_waits(pulls, clock_mono_ns());
}

static void add_token_source(struct token_pulls *pulls, uint64_t id)
{
    struct token_peer *source;

    LIST_FOR_EACH (link, &pulls->sources)
        if (source_of(link)->call.to == id)
            return;
    source = mem_zalloc(sizeof(*source));
    source->pulls = pulls;
    source->call = (struct peers_call){
        .to = id,
        .method = "POST",
        .path = TOKENS_PATH,
        .content_type = "application/octet-stream",
        .body = bytes_of(source->body, sizeof(source->body)),
        .response_max = AUTH_LIST_BYTES,
        .timeout_ms = engine_timeout_ns(pulls->remote->engine) / NS_PER_MS,
        .done = on_pulled,
        .arg = source};
    list_add(&pulls->sources, &source->link);
}

static void start_due_pulls(struct token_pulls *pulls, uint64_t now_ns)
{
    const struct raft_ids *ids = &pulls->remote->peer_ids;
    struct auth *auth = pulls->remote->domain->auth;
    bool is_emptied = rewind_if_emptied(pulls);

    auth_accept_copies(auth);
    for (size_t i = 0; i < ids->count; i++)
        add_token_source(pulls, ids->ids[i]);
    LIST_FOR_EACH (link, &pulls->sources) {
        struct token_peer *source = source_of(link);

        if (!source->is_asking && may_pull_from(source) &&
            (is_emptied ||
             now_ns >= source->asked_ns + tokens_interval_ns(auth) ||
             starts_early_pull(source)))
            start_pull(source);
    }
}

static void drop_removed_sources(struct token_pulls *pulls)
{
    LIST_FOR_EACH (link, &pulls->sources) {
        struct token_peer *source = source_of(link);

        if (source->is_asking ||
            raft_ids_has(&pulls->remote->peer_ids, source->call.to))
            continue;
        list_remove(link);
        free(source);
    }
}

static void run_token_pulls(struct token_pulls *pulls, uint64_t now_ns)
{
    if (pulls_tokens(pulls))
        start_due_pulls(pulls, now_ns);
    end_token_waits(pulls, now_ns);
}

void token_pulls_check(struct token_pulls *pulls, uint64_t now_ns)
{
    pulls->early_pulls = 0;
    run_token_pulls(pulls, now_ns);
    drop_removed_sources(pulls);
}

static void begin_token_wait(struct loop_task *task)
{
    struct node_token_wait *wait =
        container_of(task, struct node_token_wait, task);
    struct token_pulls *pulls = wait->pulls;

    if (pulls->wait_count == TOKEN_WAITS_MAX) {
        wait->done(wait);
        return;
    }
    wait->began_ns = clock_mono_ns();
    list_add(&pulls->waits, &wait->link);
    pulls->wait_count++;
    run_token_pulls(pulls, wait->began_ns);
}

void token_pulls_await(struct token_pulls *pulls, struct node_token_wait *wait)
{
    wait->pulls = pulls;
    wait->task.run = begin_token_wait;
    engine_run(pulls->remote->engine, &wait->task);
}

void token_pulls_init(struct token_pulls *pulls, struct remote *remote)
{
    *pulls = (struct token_pulls){.remote = remote};
    list_init(&pulls->sources);
    list_init(&pulls->waits);
}

void token_pulls_close(struct token_pulls *pulls)
{
    LIST_FOR_EACH (link, &pulls->sources)
        free(source_of(link));
}
