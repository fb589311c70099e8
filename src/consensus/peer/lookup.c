/* Names and addresses of members, by the system's resolver. */
#include "lookup.h"

#include "chorad/base/check.h"
#include "chorad/base/queue.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ENTRIES_MAX 64
/* A member that was recognised stays so for a while, even without a resolver;
 * the name of one that wasn't is perhaps just being published. */
#define KNOWN_MS 60000
#define UNKNOWN_MS 2000
#define HOST_BUFFER 8192

struct lookup_entry {
    struct lookups *all;
    struct list link;
    struct list waiting; /* struct lookup */
    char *ip;
    struct tls_list names;
    struct tls_lookups found;
    char error[160];
    bool known;        /* one of the names has the address */
    uint64_t until_ms; /* 0: it isn't answered yet */
    uv_work_t work;
};

/* ---- lists --------------------------------------------------------------- */

static void add_text(struct tls_list *list, const char *text)
{
    list->items = mem_realloc(list->items, (list->n + 1) * sizeof(char *));
    list->items[list->n++] = mem_strdup(text);
}

static void free_texts(struct tls_list *list)
{
    for (size_t i = 0; i < list->n; i++)
        free(list->items[i]);
    free(list->items);
    *list = (struct tls_list){0};
}

static bool same_texts(const struct tls_list *a, const struct tls_list *b)
{
    bool same = a->n == b->n;

    for (size_t i = 0; i < a->n && same; i++)
        same = strcmp(a->items[i], b->items[i]) == 0;
    return same;
}

/* ---- on a worker --------------------------------------------------------- */

/* As Go has it. */
static void note_error(struct lookup_entry *e, const char *name, bool unknown)
{
    (void)snprintf(e->error, sizeof(e->error), "lookup %s: %s", name,
                   unknown ? "no such host" : "server misbehaving");
    e->found.error = e->error;
}

/* True when one of them is the address that is asked about. */
static bool find_addresses(struct lookup_entry *e, const char *name)
{
    static const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *info = NULL;
    bool same = false;
    int code = getaddrinfo(name, NULL, &hints, &info);

    if (code != 0) {
        note_error(e, name, code == EAI_NONAME || code == EAI_NODATA);
        return false;
    }
    for (const struct addrinfo *at = info; at != NULL; at = at->ai_next) {
        char text[NI_MAXHOST];

        if (getnameinfo(at->ai_addr, at->ai_addrlen, text, sizeof(text), NULL,
                        0, NI_NUMERICHOST) != 0)
            continue;
        add_text(&e->found.addresses, text);
        same = same || strcmp(text, e->ip) == 0;
    }
    freeaddrinfo(info);
    return same;
}

static void find_names(struct lookup_entry *e)
{
    uint8_t address[sizeof(struct in6_addr)];
    bool v4 = inet_pton(AF_INET, e->ip, address) == 1;
    char buffer[HOST_BUFFER];
    struct hostent host;
    struct hostent *found = NULL;
    int code = 0;

    if (!v4 && inet_pton(AF_INET6, e->ip, address) != 1)
        return;
    (void)gethostbyaddr_r(address, v4 ? 4 : 16, v4 ? AF_INET : AF_INET6, &host,
                          buffer, sizeof(buffer), &found, &code);
    if (found == NULL) {
        if (e->found.error == NULL)
            note_error(e, e->ip, code == HOST_NOT_FOUND || code == NO_DATA);
        return;
    }
    add_text(&e->found.names, found->h_name);
    for (char **alias = found->h_aliases; *alias != NULL; alias++)
        add_text(&e->found.names, *alias);
}

/* Unlike etcd it asks for the certificate's names first: most members find
 * themselves among those, and many networks don't know names of addresses. */
static void ask_resolver(uv_work_t *work)
{
    struct lookup_entry *e = container_of(work, struct lookup_entry, work);

    for (size_t i = 0; i < e->names.n && !e->known; i++)
        e->known =
            e->names.items[i][0] != '*' && find_addresses(e, e->names.items[i]);
    if (!e->known)
        find_names(e);
}

/* ---- entries ------------------------------------------------------------- */

/* It is asked for again. */
static void forget_response(struct lookup_entry *e)
{
    free_texts(&e->found.names);
    free_texts(&e->found.addresses);
    e->found.error = NULL;
    e->known = false;
    e->until_ms = 0;
}

static void free_entry(struct lookup_entry *e)
{
    list_remove(&e->link);
    e->all->count--;
    forget_response(e);
    free(e->ip);
    free_texts(&e->names);
    free(e);
}

static void on_looked_up(uv_work_t *work, int status);

/* The next one that isn't answered. */
static void look_up_next(struct lookups *all)
{
    LIST_FOR_EACH (link, &all->entries) {
        struct lookup_entry *e = container_of(link, struct lookup_entry, link);

        if (all->working || e->until_ms != 0)
            continue;
        all->working = true;
        net_handle_opened(all->net);
        CHECK(uv_queue_work(all->net->loop, &e->work, ask_resolver,
                            on_looked_up) == 0);
    }
}

static void on_looked_up(uv_work_t *work, int status)
{
    struct lookup_entry *e = container_of(work, struct lookup_entry, work);
    struct lookups *all = e->all;
    struct net *net = all->net;
    struct list *link;

    (void)status;
    all->working = false;
    e->until_ms = net_now_ms(net) + (e->known ? KNOWN_MS : UNKNOWN_MS);
    while ((link = list_first(&e->waiting)) != NULL) {
        struct lookup *lookup = container_of(link, struct lookup, link);

        lookup_cancel(lookup);
        lookup->done(lookup, &e->found);
    }
    look_up_next(all);
    net_handle_closed(net);
}

/* One that is answered; those that are asked for stay. */
static bool make_entry_room(struct lookups *all)
{
    LIST_FOR_EACH (link, &all->entries) {
        struct lookup_entry *e = container_of(link, struct lookup_entry, link);

        if (all->count < ENTRIES_MAX)
            break;
        if (e->until_ms != 0)
            free_entry(e);
    }
    return all->count < ENTRIES_MAX;
}

static struct lookup_entry *find_entry(struct lookups *all, const char *ip,
                                       const struct tls_list *names)
{
    uint64_t now = net_now_ms(all->net);
    struct lookup_entry *e;

    LIST_FOR_EACH (link, &all->entries) {
        e = container_of(link, struct lookup_entry, link);
        if (strcmp(e->ip, ip) != 0 || !same_texts(&e->names, names))
            continue;
        if (e->until_ms != 0 && e->until_ms <= now)
            forget_response(e);
        return e;
    }
    if (!make_entry_room(all))
        return NULL;
    e = mem_zalloc(sizeof(*e));
    e->all = all;
    e->ip = mem_strdup(ip);
    for (size_t i = 0; i < names->n; i++)
        add_text(&e->names, names->items[i]);
    list_init(&e->waiting);
    list_add(&all->entries, &e->link);
    all->count++;
    return e;
}

/* ---- what others call ---------------------------------------------------- */

void lookups_open(struct lookups *all, struct net *net)
{
    all->net = net;
    list_init(&all->entries);
}

void lookups_close(struct lookups *all)
{
    LIST_FOR_EACH (link, &all->entries)
        free_entry(container_of(link, struct lookup_entry, link));
}

void lookup_start(struct lookups *all, struct lookup *lookup, const char *ip,
                  const struct tls_list *names)
{
    static const struct tls_lookups too_many = {
        .error = "too many look-ups at once"};
    struct lookup_entry *e = find_entry(all, ip, names);

    if (e == NULL) {
        lookup->done(lookup, &too_many);
        return;
    }
    if (e->until_ms != 0) {
        lookup->done(lookup, &e->found);
        return;
    }
    lookup->waiting = true;
    list_add(&e->waiting, &lookup->link);
    look_up_next(all);
}

void lookup_cancel(struct lookup *lookup)
{
    if (lookup->waiting)
        list_remove(&lookup->link);
    lookup->waiting = false;
}
