/* Shares DNS queries between callers and keeps their results. */
#include "resolver.h"

#include "chorad/base/check.h"
#include "chorad/base/mem.h"
#include "chorad/base/queue.h"
#include "net.h"

#include <stdlib.h>
#include <string.h>

/* Maximum queries in flight, which is far more than a cluster has names.
 * Further queries wait. */
#define RUNNING_MAX 64
/* Beyond this many entries, resolver_ask evicts those without a running query
 * or a caller. */
#define DNS_ENTRIES_KEPT 256

struct resolver_entry {
    struct resolver *resolver;
    struct list link;
    struct list waiting; /* struct resolver_wait */
    enum dns_kind kind;
    char *subject;
    bool running;
    bool refresh; /* a query is wanted even without a caller */
    bool has_result;
    struct resolved result;
    struct net_timer no_thread; /* fails the query from the loop */

    /* The query's thread writes these. */
    struct net_work work;
    enum dns_status status;
    struct tls_list records;
};

static struct resolver_entry *entry_at(struct list *link)
{
    return container_of(link, struct resolver_entry, link);
}

static void free_resolver_entry(struct pool_job *job)
{
    struct resolver_entry *e =
        container_of(job, struct resolver_entry, work.job);

    dns_records_free(&e->result.records);
    dns_records_free(&e->records);
    free(e->subject);
    free(e);
}

static void release_query(struct net_work *work)
{
    pool_job_release(&work->job);
}

static void evict_entry(struct resolver_entry *e)
{
    struct resolver *resolver = e->resolver;
    bool has_thread = e->running && !net_timer_is_set(&e->no_thread);

    CHECK(list_is_empty(&e->waiting));
    list_remove(&e->link);
    resolver->count--;
    net_timer_stop(resolver->net, &e->no_thread);
    if (has_thread)
        e->work.done = release_query;
    else
        free_resolver_entry(&e->work.job);
}

static void run_query(struct net_work *work)
{
    struct resolver_entry *e = container_of(work, struct resolver_entry, work);

    e->status = dns_query(e->kind, e->subject, &e->records);
}

static void start_queries(struct resolver *resolver)
{
    LIST_FOR_EACH (link, &resolver->entries) {
        struct resolver_entry *e = entry_at(link);

        if (resolver->running == RUNNING_MAX)
            return;
        if (e->running || (list_is_empty(&e->waiting) && !e->refresh))
            continue;
        e->refresh = false;
        e->running = true;
        e->status = DNS_FAILED;
        resolver->running++;
        if (!net_work_start_query(resolver->net, &e->work))
            net_timer_set(resolver->net, &e->no_thread, 1);
    }
}

static void keep_result(struct resolver_entry *e)
{
    e->has_result = true;
    e->result.status = e->status;
    e->result.status_ms = net_now_ms(e->resolver->net);
    if (e->status == DNS_FAILED)
        return;
    dns_records_free(&e->result.records);
    e->result.records = e->records;
    e->result.records_ms = e->result.status_ms;
    e->records = (struct tls_list){0};
}

/* Delivers a query's result. A callback may start another query or close the
 * resolver, so the callers are moved to a list on the stack and get a copy of
 * the result. */
static void finish_query(struct net_work *work)
{
    struct resolver_entry *e = container_of(work, struct resolver_entry, work);
    struct resolved result;
    struct list callers;
    struct list *link;

    keep_result(e);
    result = e->result;
    result.records = (struct tls_list){0};
    for (size_t i = 0; i < e->result.records.n; i++)
        dns_records_add(&result.records, e->result.records.items[i]);
    list_init(&callers);
    while ((link = list_first(&e->waiting)) != NULL) {
        list_remove(link);
        list_add(&callers, link);
    }
    e->running = false;
    e->resolver->running--;
    start_queries(e->resolver);
    while ((link = list_first(&callers)) != NULL) {
        struct resolver_wait *wait =
            container_of(link, struct resolver_wait, link);

        resolver_cancel(wait);
        wait->done(wait, &result);
    }
    dns_records_free(&result.records);
}

static void on_no_thread(struct net_timer *timer)
{
    finish_query(&container_of(timer, struct resolver_entry, no_thread)->work);
}

static struct resolver_entry *find_entry(const struct resolver *resolver,
                                         enum dns_kind kind,
                                         const char *subject)
{
    LIST_FOR_EACH (link, &resolver->entries) {
        struct resolver_entry *e = entry_at(link);

        if (e->kind == kind && strcmp(e->subject, subject) == 0)
            return e;
    }
    return NULL;
}

static void evict_idle_entries(struct resolver *resolver)
{
    LIST_FOR_EACH (link, &resolver->entries) {
        struct resolver_entry *old = entry_at(link);

        if (resolver->count <= DNS_ENTRIES_KEPT)
            break;
        if (!old->running && list_is_empty(&old->waiting))
            evict_entry(old);
    }
}

static struct resolver_entry *new_entry(struct resolver *resolver,
                                        enum dns_kind kind, const char *subject)
{
    struct resolver_entry *e = mem_zalloc(sizeof(*e));

    e->resolver = resolver;
    e->kind = kind;
    e->subject = mem_strdup(subject);
    e->no_thread.due = on_no_thread;
    e->work = (struct net_work){.run = run_query,
                                .done = finish_query,
                                .job.discard = free_resolver_entry};
    list_init(&e->waiting);
    resolver->count++;
    return e;
}

void resolver_open(struct resolver *resolver, struct net *net)
{
    *resolver = (struct resolver){.net = net};
    list_init(&resolver->entries);
}

void resolver_close(struct resolver *resolver)
{
    LIST_FOR_EACH (link, &resolver->entries)
        evict_entry(entry_at(link));
}

const struct resolved *resolver_cached(const struct resolver *resolver,
                                       enum dns_kind kind, const char *subject)
{
    const struct resolver_entry *e = find_entry(resolver, kind, subject);

    return e != NULL && e->has_result ? &e->result : NULL;
}

/* Returns the entry, which becomes the most recently used one. */
static struct resolver_entry *use_entry(struct resolver *resolver,
                                        enum dns_kind kind, const char *subject)
{
    struct resolver_entry *e = find_entry(resolver, kind, subject);

    if (e != NULL)
        list_remove(&e->link);
    else
        e = new_entry(resolver, kind, subject);
    list_add(&resolver->entries, &e->link);
    return e;
}

void resolver_ask(struct resolver *resolver, struct resolver_wait *wait,
                  enum dns_kind kind, const char *subject)
{
    wait->waiting = true;
    list_add(&use_entry(resolver, kind, subject)->waiting, &wait->link);
    start_queries(resolver);
    evict_idle_entries(resolver);
}

void resolver_refresh(struct resolver *resolver, enum dns_kind kind,
                      const char *subject)
{
    struct resolver_entry *e = use_entry(resolver, kind, subject);

    e->refresh = !e->running;
    start_queries(resolver);
}

void resolver_cancel(struct resolver_wait *wait)
{
    if (wait->waiting)
        list_remove(&wait->link);
    wait->waiting = false;
}

const char *resolver_error(enum dns_status status)
{
    return status == DNS_NOT_FOUND ? "no such host" : "server misbehaving";
}
