/* Holds a member's URLs and selects the one to try next. Pure. */
#ifndef CHORAD_PEER_URLS_H
#define CHORAD_PEER_URLS_H

#include "chorad/base/url.h"

struct peer_urls {
    struct url_list all;
    size_t picked;
};

/* ERR_INVALID for what is no URL with host and port, or with the path of a
 * socket. On an error nothing is left allocated. */
int peer_url_parse(const char *text, struct url *out, struct errmsg *msg);

/* Those of the list, ended by NULL, that can be parsed; a line is logged for
 * each other one. At most 16. */
void peer_urls_init(struct peer_urls *urls, const char *const *list);
/* Several in one text, parted by commas, as in X-PeerURLs. */
void peer_urls_init_text(struct peer_urls *urls, const char *text);
void peer_urls_close(struct peer_urls *urls);

/* The one to try; NULL if there is none. */
const struct url *peer_urls_pick(const struct peer_urls *urls);
/* The one that was `picked` couldn't be reached: the next one's turn, unless
 * another connection has found that out before. */
void peer_urls_rotate(struct peer_urls *urls, size_t picked);

#endif
