/* Parses the Host header. Pure. */
#ifndef CHORAD_ROUTES_HOST_H
#define CHORAD_ROUTES_HOST_H

/* Strips the port: "a:1" -> "a", "[::1]:1" -> "::1". A host that has no port or is
 * malformed is returned unchanged. The caller frees the result. Source: Go's
 * net.SplitHostPort. */
char *host_without_port(const char *host);

#endif
