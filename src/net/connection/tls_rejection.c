/* Logs clients that fail the TLS handshake, with etcd's message and field
 * names, and clients whose certificate has since become invalid. */
#include "internal.h"

#include "chorad/base/address.h"
#include "chorad/base/check.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"

#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

/* The rate limit for these lines, so that a client that keeps retrying cannot
 * fill the disk. */
#define LINES_PER_S 10
#define FIELDS_MAX 6

static struct {
    pthread_mutex_t lock;
    uint64_t second;
    unsigned lines;
    uint64_t unlogged;
} logged = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* Returns true if the rate limit allows another line. *unlogged is then the
 * number of lines suppressed since the previous one. */
static bool take_line(uint64_t now_ns, uint64_t *unlogged)
{
    uint64_t second = now_ns / NS_PER_S;
    bool taken;

    CHECK(pthread_mutex_lock(&logged.lock) == 0);
    if (second != logged.second)
        logged.lines = 0;
    logged.second = second;
    taken = logged.lines < LINES_PER_S;
    if (taken) {
        logged.lines++;
        *unlogged = logged.unlogged;
        logged.unlogged = 0;
    } else {
        logged.unlogged++;
    }
    CHECK(pthread_mutex_unlock(&logged.lock) == 0);
    return taken;
}

static struct log_field list_field(const char *name,
                                   const struct tls_list *list)
{
    return LOG_STRS(name, (const char *const *)list->items, list->n);
}

static void log_client(struct connection *c, const struct tls_session *session,
                       const char *what, const char *reason)
{
    const struct tls_identity *identity =
        session != NULL ? tls_identity(session) : NULL;
    const char *name = session != NULL ? tls_server_name(session) : NULL;
    /* A client that merely disconnects is logged only at debug level. */
    enum log_level level = strcmp(reason, "EOF") == 0 ? LOG_DEBUG : LOG_WARN;
    struct log_field fields[FIELDS_MAX];
    uint64_t unlogged;
    size_t n = 0;

    if (level < log_level() || !take_line(c->shard->now_ns, &unlogged))
        return;
    fields[n++] = LOG_STR("remote-addr", connection_peer(c));
    fields[n++] = LOG_STR("server-name", name != NULL ? name : "");
    if (identity != NULL) {
        fields[n++] = list_field("ip-addresses", &identity->ip_addresses);
        fields[n++] = list_field("dns-names", &identity->dns_names);
    }
    fields[n++] = LOG_STR("error", reason);
    if (unlogged > 0)
        fields[n++] = LOG_U64("others-since-last-line", unlogged);
    log_write(level, __FILE__, __LINE__, what, fields, n);
}

void refusal_log(struct connection *c, const struct tls_session *session,
                 const char *reason)
{
    log_client(c, session, "rejected connection on client endpoint", reason);
}

void refusal_log_recheck(struct connection *c,
                         const struct tls_session *session, const char *reason)
{
    log_client(c, session,
               "closed client connection: certificate is no longer valid",
               reason);
}

void refusal_log_timeout(struct connection *c,
                         const struct tls_session *session)
{
    struct sockaddr_storage address = {0};
    socklen_t len = sizeof(address);
    char local[ADDRESS_TEXT_MAX] = "";
    char *reason;

    if (getsockname(c->fd, (struct sockaddr *)&address, &len) == 0)
        (void)address_text(&address, local, sizeof(local));
    reason = mem_printf("read %s %s->%s: i/o timeout",
                        address.ss_family == AF_UNIX ? "unix" : "tcp", local,
                        connection_peer(c));
    refusal_log(c, session, reason);
    free(reason);
}
