/* Compares URLs by the address that they name, without DNS.
 *
 * The replicated state compares URLs as text instead, because etcd and every
 * release of chorad must get the same result from an entry. */
#ifndef CHORAD_BASE_URL_COMPARE_H
#define CHORAD_BASE_URL_COMPARE_H

#include "chorad/base/url.h"

/* Ignores the letter case and the trailing dot of a name, and the spelling of an
 * IP address. Zones must be identical. */
bool url_same_host(const char *a, const char *b);

/* Like url_parse, but also accepts a slash after the port. */
int url_parse_loosely(struct url *url, const char *text);

/* Returns whether the scheme, the host and the port are the same. An invalid
 * URL equals only the identical text. */
bool url_same(const char *a, const char *b);

/* Returns whether `from` is an http URL and `to` is the https URL of the same host and port. */
bool url_gains_tls(const char *from, const char *to);

/* Like url_same, but http equals https. A member keeps its host and port when TLS is turned on,
 * and the settings of its peers may keep the old scheme. */
bool url_same_but_for_tls(const char *a, const char *b);

/* Returns false if `text` is no URL. */
bool url_text_has_host(const char *text, const char *host);

#endif
