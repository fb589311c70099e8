/* Parses a member's peer URLs and selects the one to dial next. */
#include "urls.h"

#include "chorad/base/log.h"
#include "chorad/base/mem.h"
#include "chorad/base/url_compare.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define URLS_MAX 16
#define PATH_LEN_MAX 107 /* size of sun_path, without the NUL */

static int check_dialable(const struct url *url, struct errmsg *msg)
{
    if (url_is_unix(url) &&
        (url->host[0] == '\0' || strlen(url->host) > PATH_LEN_MAX))
        return err_set(msg, ERR_INVALID, "URL has no socket path: %s",
                       url->text);
    if (!url_is_unix(url) && (url->port < 1 || url->port > UINT16_MAX))
        return err_set(msg, ERR_INVALID,
                       "URL does not have the form host:port: %s", url->text);
    return 0;
}

int peer_url_parse(const char *text, struct url *out, struct errmsg *msg)
{
    int err = url_parse(out, text, msg);

    if (err < 0)
        return err;
    err = check_dialable(out, msg);
    if (err < 0)
        url_close(out);
    return err;
}

static void add_dialable(struct peer_urls *urls, const char *text)
{
    struct errmsg msg;
    struct url url;

    if (urls->all.n == URLS_MAX)
        return;
    if (peer_url_parse(text, &url, &msg) < 0) {
        log_warn("ignored an invalid peer URL", LOG_STR("error", msg.text));
        return;
    }
    urls_add(&urls->all, &url);
    url_close(&url);
}

void peer_urls_init(struct peer_urls *urls, const char *const *list)
{
    *urls = (struct peer_urls){0};
    for (size_t i = 0; list[i] != NULL; i++)
        add_dialable(urls, list[i]);
}

void peer_urls_init_text(struct peer_urls *urls, const char *text)
{
    char *copy = mem_strdup(text);
    char *rest;

    *urls = (struct peer_urls){0};
    for (char *one = strtok_r(copy, ",", &rest); one != NULL;
         one = strtok_r(NULL, ",", &rest))
        add_dialable(urls, one);
    free(copy);
}

void peer_urls_close(struct peer_urls *urls)
{
    urls_close(&urls->all);
    *urls = (struct peer_urls){0};
}

void peer_urls_prefer_tls(struct peer_urls *urls)
{
    struct url_list all = {0};

    for (size_t i = 0; i < urls->all.n; i++) {
        struct url url = urls->all.items[i];

        if (url.scheme != URL_HTTP)
            continue;
        url.scheme = URL_HTTPS;
        url.text = mem_printf("https%s", strchr(url.text, ':'));
        urls_add(&all, &url);
        free(url.text);
    }
    urls->upgraded = all.n;
    for (size_t i = 0; i < urls->all.n; i++)
        urls_add(&all, &urls->all.items[i]);
    urls_close(&urls->all);
    urls->all = all;
}

void peer_urls_note_response(struct peer_urls *urls, size_t picked)
{
    if (picked >= urls->upgraded)
        return;
    urls->picked = picked;
    urls->skips_http = true;
}

bool peer_urls_skip(const struct peer_urls *urls, const char *url)
{
    for (size_t i = 0; urls->skips_http && i < urls->upgraded; i++)
        if (url_gains_tls(url, urls->all.items[i].text))
            return true;
    return false;
}

const struct url *peer_urls_pick(const struct peer_urls *urls)
{
    return urls->all.n > 0 ? &urls->all.items[urls->picked] : NULL;
}

void peer_urls_rotate(struct peer_urls *urls, size_t picked)
{
    if (urls->all.n == 0 || urls->picked != picked)
        return;
    do
        urls->picked = (urls->picked + 1) % urls->all.n;
    while (urls->skips_http && peer_urls_pick(urls)->scheme == URL_HTTP);
}
