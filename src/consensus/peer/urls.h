/* Holds a member's URLs and selects the one to try next. Pure. */
#ifndef CHORAD_PEER_URLS_H
#define CHORAD_PEER_URLS_H

#include "chorad/base/url.h"

struct peer_urls {
    struct url_list all;
    size_t picked;
    /* The first `upgraded` URLs are the https forms of http URLs that follow. */
    size_t upgraded;
    bool skips_http; /* see peer_urls_note_response */
};

/* Parses a peer URL. ERR_INVALID unless it has a host and port or a socket path.
 * Leaves nothing allocated on error. */
int peer_url_parse(const char *text, struct url *out, struct errmsg *msg);

/* Stores the first 16 valid URLs of the NULL-terminated list, and logs invalid
 * ones. */
void peer_urls_init(struct peer_urls *urls, const char *const *list);
/* Like peer_urls_init, for a comma-separated list as in X-PeerURLs. */
void peer_urls_init_text(struct peer_urls *urls, const char *text);
void peer_urls_close(struct peer_urls *urls);

/* Puts the https form of each http URL before all others. Call it once, after the init. */
void peer_urls_prefer_tls(struct peer_urls *urls);
/* Records that the member has responded at the URL with index `picked`. If that is such an
 * https form, no http URL is selected again, so breaking a connection cannot downgrade it. */
void peer_urls_note_response(struct peer_urls *urls, size_t picked);
/* Returns whether `url` is an http URL that is no longer selected for that reason. */
bool peer_urls_skip(const struct peer_urls *urls, const char *url);

/* Returns the URL to try next, or NULL if there is none. */
const struct url *peer_urls_pick(const struct peer_urls *urls);
/* Selects the next URL after the one at index `picked` was unreachable, unless
 * another connection has already done so. */
void peer_urls_rotate(struct peer_urls *urls, size_t picked);

#endif
