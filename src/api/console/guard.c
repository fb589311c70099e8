/* Validates request headers against DNS rebinding and cross-site request
 * forgery. */
#include "guard.h"

#include <arpa/inet.h>
#include <string.h>
#include <strings.h>

/* The maximum length of a DNS name. */
#define HOST_MAX 253

/* ---- the host ------------------------------------------------------------ */

/* Removes the port and any brackets: "a:1" becomes "a", and "[::1]:1" becomes
 * "::1". Returns false if the host is malformed. */
static bool split_host(const char *host, char out[HOST_MAX + 1])
{
    const char *end = host + strcspn(host, host[0] == '[' ? "]" : ":");
    size_t len;

    if (host[0] == '[') {
        if (*end != ']')
            return false;
        host++;
    }
    len = (size_t)(end - host);
    if (*end == ']')
        end++;
    if (len == 0 || len > HOST_MAX || (*end != '\0' && *end != ':') ||
        (*end == ':' && end[1 + strspn(end + 1, "0123456789")] != '\0'))
        return false;
    memcpy(out, host, len);
    out[len] = '\0';
    return true;
}

static bool is_address(const char *host)
{
    struct in6_addr address;

    return inet_pton(AF_INET, host, &address) == 1 ||
           inet_pton(AF_INET6, host, &address) == 1;
}

static bool has_url_of(const struct url_list *urls, const char *host)
{
    for (size_t i = 0; i < urls->n; i++)
        if (!url_is_unix(&urls->items[i]) &&
            strcasecmp(urls->items[i].host, host) == 0)
            return true;
    return false;
}

bool guard_knows_host(const char *host, const struct guard_names *names)
{
    char name[HOST_MAX + 1];

    if (!split_host(host, name))
        return false;
    if (is_address(name) || strcasecmp(name, "localhost") == 0)
        return true;
    for (size_t i = 0; i < names->n_hosts; i++)
        if (strcasecmp(names->hosts[i], name) == 0)
            return true;
    for (size_t i = 0; names->urls != NULL && names->urls[i] != NULL; i++)
        if (has_url_of(names->urls[i], name))
            return true;
    return false;
}

/* ---- the origin ---- */

/* Compares only the host and port, because the scheme differs behind a proxy
 * that terminates TLS. */
static bool is_own_origin(const struct guard_request *r)
{
    const char *authority = strstr(r->origin, "://");

    return r->origin[0] == '\0' ||
           (authority != NULL && strcasecmp(authority + 3, r->host) == 0);
}

/* Checks the Fetch Metadata headers, if the browser sends them. A link from
 * another site to the web page is allowed, because it discloses nothing to that
 * site. `data` is true for an API path. */
static bool is_own_site(const struct guard_request *r, bool data)
{
    return r->site[0] == '\0' || strcmp(r->site, "same-origin") == 0 ||
           strcmp(r->site, "none") == 0 ||
           (!data && strcmp(r->method, "GET") == 0 &&
            strcmp(r->mode, "navigate") == 0);
}

/* Requiring JSON blocks cross-site forms, which cannot send this content type.
 * A cross-site script would need a CORS preflight, which guard_check
 * rejects. */
static bool is_json(const char *type)
{
    static const char json[] = "application/json";
    size_t len = strlen(json);

    return strncasecmp(type, json, len) == 0 &&
           strchr("; \t", type[len]) != NULL;
}

static bool begins_with(const char *path, const char *prefix)
{
    return strncmp(path, prefix, strlen(prefix)) == 0;
}

/* A WebSocket and a download begin with a GET. */
static bool may_get(const struct guard_request *r)
{
    return begins_with(r->path, "/v3/") ||
           strcmp(r->path, "/console/v1/export") == 0;
}

struct guard_refusal guard_check(const struct guard_request *r,
                                 const struct guard_names *names)
{
    bool data = begins_with(r->path, "/v3") || begins_with(r->path, "/console");
    bool get = strcmp(r->method, "GET") == 0;

    if (!guard_knows_host(r->host, names))
        return (struct guard_refusal){
            421, 7,
            "chorad: the console does not accept this host name; "
            "add it to --console-hosts"};
    if (!is_own_origin(r) || !is_own_site(r, data))
        return (struct guard_refusal){403, 7,
                                      "chorad: cross-site request rejected; "
                                      "open the console by its own URL"};
    if (data ? strcmp(r->method, "POST") != 0 && !(get && may_get(r))
             : !get && strcmp(r->method, "HEAD") != 0)
        return (struct guard_refusal){405, 12, "Method Not Allowed"};
    if (data && !get && !is_json(r->content_type))
        return (struct guard_refusal){
            415, 3, "chorad: Content-Type must be application/json"};
    return (struct guard_refusal){0};
}

/* ---- read-only methods ---- */

/* This is an allowlist, because any other method may change state, now or in a
 * later version. */
bool guard_only_reads(const char *path)
{
    static const char *const reads[] = {
        "auth/authenticate",
        "auth/role/get",
        "auth/role/list",
        "auth/status",
        "auth/user/get",
        "auth/user/list",
        "cluster/member/list",
        "election/leader",
        "election/observe",
        "kv/lease/leases",
        "kv/lease/timetolive",
        "kv/range",
        "lease/leases",
        "lease/timetolive",
        "maintenance/hash",
        "maintenance/hashkv",
        "maintenance/snapshot",
        "maintenance/status",
        "watch",
    };

    if (!begins_with(path, "/v3/"))
        return false;
    for (size_t i = 0; i < sizeof(reads) / sizeof(reads[0]); i++)
        if (strcmp(path + strlen("/v3/"), reads[i]) == 0)
            return true;
    return false;
}
