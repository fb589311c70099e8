/* Searches the audit logs of all members for a client, and this member's log for another
 * member. */
#include "node/audit.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "chorad/codec.h"

#include <stdlib.h>

/* A member that lags behind the sender has not recorded the latest writes yet. */
#define AUDIT_CATCH_UP_NS (500 * NS_PER_MS)
/* A search that takes longer than this waits for a disk that hangs. */
#define AUDIT_SEARCH_NS ((AUDIT_SEARCH_MS + 1000) * NS_PER_MS)
#define AUDIT_PEER_TIMEOUT_MS (AUDIT_SEARCH_MS + 1500)
/* Bounds the searches that wait for this member to catch up. */
#define OWN_SEARCHES_MAX 32

/* A search of this member's log. It has either `all` or `request`. */
struct own_search {
    struct list link;
    struct arena arena;
    const Chorad__AuditPeerQuery *asked;
    uint64_t began_ns;
    struct audit_search *search; /* NULL until it starts */
    struct cluster_search *all;
    struct peers_request *request;
};

struct cluster_search {
    struct ask_all ask;
    struct node_audit_search *search;
    uint64_t own_id;
    struct buf body;
    unsigned waiting; /* for the other members, and for the own search */
};

static void end_search_part(struct cluster_search *all)
{
    struct node_audit_search *search = all->search;

    if (--all->waiting > 0)
        return;
    buf_close(&all->body);
    free(all);
    search->done(search);
}

/* ---- this member's log ---- */

static void end_own_search(struct auditor *auditor, struct own_search *own,
                           const char *error, const struct buf *found)
{
    Chorad__AuditMember failure = CHORAD__AUDIT_MEMBER__INIT;
    struct buf packed = {0};
    struct bytes result;

    if (found == NULL) {
        failure.error = audit_text(error);
        codec_pack(&packed, &failure.base);
        found = &packed;
    }
    result = bytes_of(found->data, found->len);
    list_remove(&own->link);
    if (own->all != NULL) {
        own->all->search->on_member(own->all->search, own->all->own_id, NULL,
                                    result);
        end_search_part(own->all);
    } else {
        peers_respond(own->request, 200, "application/protobuf", result);
    }
    audit_search_end(auditor->log, own->search);
    buf_close(&packed);
    arena_close(&own->arena);
    free(own);
}

static void check_own_search(struct auditor *auditor, struct own_search *own,
                             uint64_t now_ns)
{
    const struct engine *engine = auditor->members->engine;
    const struct buf *found = NULL;
    const char *error = NULL;

    if (auditor->log == NULL) {
        error = "it runs without --audit-log";
    } else if (engine_is_stopping(engine)) {
        error = "it is stopping";
    } else if (own->search != NULL) {
        found = audit_search_result(auditor->log, own->search);
        if (now_ns > own->began_ns + AUDIT_SEARCH_NS)
            error = "the disk of its audit log is too slow or does not respond";
    } else if (engine_applied(engine) >= own->asked->index ||
               now_ns > own->began_ns + AUDIT_CATCH_UP_NS) {
        own->search = audit_search_start(auditor->log, own->asked->query,
                                         own->asked->timeline);
        if (own->search == NULL)
            error = "too many searches wait for the disk of its audit log";
    }
    if (found != NULL || error != NULL)
        end_own_search(auditor, own, error, found);
}

void auditor_check_searches(struct auditor *auditor, uint64_t now_ns)
{
    struct list *link = auditor->searches.next;

    /* Ending a search may append another one, but removes no other. */
    while (link != &auditor->searches) {
        struct own_search *own = container_of(link, struct own_search, link);

        link = link->next;
        check_own_search(auditor, own, now_ns);
    }
}

/* `asked` is NULL if the body is malformed. */
static struct own_search *new_own_search(struct bytes body)
{
    struct own_search *own = mem_zalloc(sizeof(*own));

    own->asked = (const void *)codec_unpack(
        &chorad__audit_peer_query__descriptor, &own->arena, body);
    own->began_ns = clock_mono_ns();
    return own;
}

static void begin_own_search(struct auditor *auditor, struct own_search *own)
{
    list_add(&auditor->searches, &own->link);
    check_own_search(auditor, own, own->began_ns);
}

static size_t count_own_searches(const struct auditor *auditor)
{
    size_t n = 0;

    for (const struct list *link = auditor->searches.next;
         link != &auditor->searches; link = link->next)
        n++;
    return n;
}

void auditor_serve_search(struct auditor *auditor,
                          struct peers_request *request, struct bytes body)
{
    struct own_search *own = new_own_search(body);
    unsigned status = 0;

    if (own->asked == NULL || own->asked->query == NULL)
        status = 400;
    else if (!standing_is_members_identity(auditor->members->standing,
                                           codec_bytes(own->asked->identity)))
        status = 403;
    else if (count_own_searches(auditor) >= OWN_SEARCHES_MAX)
        status = 503;
    if (status == 0) {
        own->request = request;
        begin_own_search(auditor, own);
        return;
    }
    peers_respond(request, status, "text/plain", bytes_of("", 0));
    arena_close(&own->arena);
    free(own);
}

/* ---- all members ---- */

static void on_member_searched(struct ask_all *ask, uint64_t id, int err,
                               unsigned status, struct bytes body)
{
    struct node_audit_search *search =
        container_of(ask, struct cluster_search, ask)->search;
    const char *error = NULL;

    if (err == 0 && status == 404)
        error = "it runs etcd, or chorad 0.3.0 or older";
    else if (err == 0 && status == 403)
        error = "it has not recognized the asking member yet; try again";
    else if (err < 0 || status != 200)
        error = "it is unreachable";
    search->on_member(search, id, error, body);
}

static void on_members_searched(struct ask_all *ask)
{
    end_search_part(container_of(ask, struct cluster_search, ask));
}

static void pack_peer_query(const struct auditor *auditor,
                            const Chorad__AuditQuery *query, struct buf *out)
{
    const struct members *members = auditor->members;
    Chorad__AuditPeerQuery asked = CHORAD__AUDIT_PEER_QUERY__INIT;
    Chorad__AuditQuery copy = *query;
    struct buf identity = {0};

    identity_format(standing_identity(members->standing), &identity);
    asked.query = &copy;
    asked.timeline = standing_identity(members->standing)->history;
    asked.index = engine_applied(members->engine);
    asked.identity = (ProtobufCBinaryData){identity.len, identity.data};
    codec_pack(out, &asked.base);
    buf_close(&identity);
}

void auditor_search_all(struct auditor *auditor,
                        struct node_audit_search *search)
{
    struct members *members = auditor->members;
    struct cluster_search *all = mem_zalloc(sizeof(*all));
    struct own_search *own;

    pack_peer_query(auditor, search->query, &all->body);
    all->search = search;
    all->own_id = members->domain->member_id;
    all->waiting = 2;
    all->ask = (struct ask_all){.method = "POST",
                                .path = AUDIT_SEARCH_PATH,
                                .content_type = "application/protobuf",
                                .body = bytes_of(all->body.data, all->body.len),
                                .response_max = AUDIT_RESULT_BYTES_MAX,
                                .timeout_ms = AUDIT_PEER_TIMEOUT_MS,
                                .responded = on_member_searched,
                                .ended = on_members_searched};
    own = new_own_search(all->ask.body);
    own->all = all;
    begin_own_search(auditor, own);
    remote_ask_all(&members->remote, &all->ask);
}
