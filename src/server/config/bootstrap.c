/* Validates the cluster settings before a member's first startup (source:
 * etcd's VerifyBootstrap). */
#include "internal.h"

#include "chorad/base/mem.h"
#include "chorad/base/url_compare.h"
#include "chorad/config.h"
#include "legacy.h"

#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

static bool lists_url(const struct url_list *list, const struct url *url)
{
    for (size_t i = 0; i < list->n; i++)
        if (url_same(url->text, list->items[i].text))
            return true;
    return false;
}

/* Returns the first URL of `a` that equals none of `b`, or NULL. */
static const struct url *find_unmatched(const struct url_list *a,
                                        const struct url_list *b)
{
    for (size_t i = 0; i < a->n; i++)
        if (!lists_url(b, &a->items[i]))
            return &a->items[i];
    return NULL;
}

/* Compares the lists in any order. Both must have the same length. */
static bool have_same_addresses(const struct url_list *a,
                                const struct url_list *b, struct errmsg *msg)
{
    const struct url *left = find_unmatched(a, b);
    const struct url *right = find_unmatched(b, a);

    if (left == NULL && right == NULL)
        return true;
    err_set(msg, ERR_INVALID, "resolved urls: \"%s\" != \"%s\"",
            left != NULL ? left->text : "", right != NULL ? right->text : "");
    return false;
}

/* Replaces the URL's host name with its IP address. */
static int resolve_url(struct url *url, const struct config_resolver *resolver,
                       struct errmsg *msg)
{
    char address[NI_MAXHOST];
    char *text;

    /* localhost isn't looked up (source: etcd's pkg/netutil). */
    if (url_is_unix(url) || strcmp(url->host, "localhost") == 0)
        return 0;
    /* The lookup is retried: when all members start together, DNS may not have
     * their names yet. */
    for (int i = 0; resolver->resolve(resolver->arg, url->host, address,
                                      sizeof(address)) < 0;) {
        const struct timespec second = {.tv_sec = 1};

        if (++i >= resolver->attempts)
            return err_set(msg, ERR_NOTFOUND, "failed to resolve \"%s\"",
                           url->text);
        (void)nanosleep(&second, NULL);
    }
    text = mem_printf(
        strchr(address, ':') == NULL ? "%s://%s:%d" : "%s://[%s]:%d",
        url->scheme == URL_HTTPS ? "https" : "http", address, url->port);
    free(url->text);
    url->text = text;
    value_str(&url->host, address);
    return 0;
}

static int resolve_copy(struct url_list *out, const struct url_list *urls,
                        const struct config_resolver *resolver,
                        struct errmsg *msg)
{
    int err = 0;

    for (size_t i = 0; i < urls->n && err == 0; i++) {
        urls_add(out, &urls->items[i]);
        err = resolve_url(&out->items[i], resolver, msg);
    }
    return err;
}

/* Returns whether both lists resolve to the same addresses. If not, `msg` has
 * the reason. */
static bool urls_match(const struct url_list *a, const struct url_list *b,
                       const struct config_resolver *resolver,
                       struct errmsg *msg)
{
    struct url_list left = {0};
    struct url_list right = {0};
    bool same;

    if (a->n != b->n) {
        err_set(msg, ERR_INVALID, "%zu URLs != %zu URLs", a->n, b->n);
        return false;
    }
    /* Usually the lists are already equal, and no DNS lookup is needed. */
    if (have_same_addresses(a, b, NULL))
        return true;
    same = resolve_copy(&left, a, resolver, msg) == 0 &&
           resolve_copy(&right, b, resolver, msg) == 0 &&
           have_same_addresses(&left, &right, msg);
    urls_close(&left);
    urls_close(&right);
    return same;
}

static int parse_list(struct url_list *out, const char *const *texts,
                      struct errmsg *msg)
{
    int err = 0;

    for (size_t i = 0; texts[i] != NULL && err == 0; i++) {
        struct url url;

        err = url_parse(&url, texts[i], msg);
        if (err == 0) {
            urls_add(out, &url);
            url_close(&url);
        }
    }
    urls_sort(out);
    return err;
}

/* A joining member uses this to compare the peer URLs in its settings with
 * those that the running members report. */
bool config_same_urls(const char *const *a, const char *const *b,
                      const struct config_resolver *resolver,
                      struct errmsg *why)
{
    struct url_list left = {0};
    struct url_list right = {0};
    bool same;

    same =
        parse_list(&left, a, why) == 0 && parse_list(&right, b, why) == 0 &&
        urls_match(&left, &right,
                   resolver == NULL ? &config_system_resolver : resolver, why);
    urls_close(&left);
    urls_close(&right);
    return same;
}

/* Returns the URLs of `a` that are not in `b`, each after `prefix` and
 * separated by commas, or NULL if there are none. */
static char *missing_urls(const struct url_list *a, const struct url_list *b,
                          const char *prefix)
{
    struct url_list missing = {0};
    char *text = NULL;

    for (size_t i = 0; i < a->n; i++)
        if (!lists_url(b, &a->items[i]))
            urls_add(&missing, &a->items[i]);
    if (missing.n > 0)
        text = urls_join(&missing, prefix);
    urls_close(&missing);
    return text;
}

/* Uses etcd's messages, which name the missing URLs and the flag that lacks
 * them. */
static int report_mismatch(const struct config *config,
                           const struct url_list *initial, const char *why,
                           struct errmsg *msg)
{
    const struct url_list *advertised = &config->initial_advertise_peer_urls;
    char *prefix = mem_printf("%s=", config->name);
    char *all = urls_join(advertised, "");
    char *own = urls_join(advertised, prefix);
    char *missing = missing_urls(initial, advertised, prefix);

    if (missing != NULL) {
        err_set(msg, ERR_INVALID,
                "--initial-cluster has %s but missing from "
                "--initial-advertise-peer-urls=%s (%s)",
                missing, all, why);
    } else {
        missing = missing_urls(advertised, initial, "");
        if (missing != NULL)
            err_set(msg, ERR_INVALID,
                    "--initial-advertise-peer-urls has %s but missing from "
                    "--initial-cluster=%s",
                    missing, own);
        else
            err_set(msg, ERR_INVALID,
                    "failed to resolve %s to match --initial-cluster=%s (%s)",
                    all, own, why);
    }
    free(missing);
    free(own);
    free(all);
    free(prefix);
    return ERR_INVALID;
}

/* Returns whether a peer URL occurs twice. Of two members with the same URL,
 * one would be unreachable. */
static bool has_double(const struct config_member *members, size_t n)
{
    struct config_strs all = {0};
    size_t count;
    bool doubled;

    for (size_t i = 0; i < n; i++) {
        for (size_t j = 0; j < members[i].peer_urls.n; j++) {
            const char *text = members[i].peer_urls.items[j].text;

            strs_add(&all, text, strlen(text));
        }
    }
    /* strs_unique removes duplicates, which lowers the count. */
    count = all.n;
    strs_unique(&all);
    doubled = all.n < count;
    strs_close(&all);
    return doubled;
}

/* Formats the members as a value for --initial-cluster. The caller frees it. */
static char *initial_text(const struct config_member *members, size_t n)
{
    struct buf buf = {0};

    for (size_t i = 0; i < n; i++) {
        char *prefix = mem_printf("%s=", members[i].name);
        char *urls = urls_join(&members[i].peer_urls, prefix);

        buf_printf(&buf, "%s%s", i == 0 ? "" : ",", urls);
        free(urls);
        free(prefix);
    }
    buf_append(&buf, "", 1);
    return (char *)buf.data;
}

static int check_initial_members(const struct config *config,
                                 const struct config_member *members, size_t n,
                                 const struct config_resolver *resolver,
                                 struct errmsg *msg)
{
    const struct config_member *self =
        config_initial_find(members, n, config->name);
    bool joining = strcmp(config->initial_cluster_state, "existing") == 0;
    struct errmsg why = {0};

    if (self == NULL)
        return err_set(msg, ERR_INVALID,
                       "couldn't find local name \"%s\" in the initial cluster "
                       "configuration\n--name must be one of the names in "
                       "--initial-cluster.",
                       config->name);
    /* As in etcd, a joining member's advertised URLs are not compared with
     * --initial-cluster. The join later compares --initial-cluster with the
     * running cluster's member list. */
    if (!joining && !urls_match(&config->initial_advertise_peer_urls,
                                &self->peer_urls, resolver, &why))
        return report_mismatch(config, &self->peer_urls, why.text, msg);
    if (has_double(members, n)) {
        char *text = initial_text(members, n);

        err_set(msg, ERR_INVALID, "initial cluster %s has duplicate url", text);
        free(text);
        return ERR_INVALID;
    }
    return 0;
}

int config_check_bootstrap(const struct config *config,
                           const struct config_resolver *resolver,
                           struct errmsg *msg)
{
    struct config_member *members = NULL;
    size_t n = 0;
    int err = legacy_check_bootstrap(config, msg);

    if (err == 0)
        err = config_initial_parse(config->initial_cluster, &members, &n, msg);
    if (err < 0)
        return err;
    err = check_initial_members(
        config, members, n,
        resolver == NULL ? &config_system_resolver : resolver, msg);
    config_initial_free(members, n);
    return err;
}
