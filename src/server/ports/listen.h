/* Opens listeners with the socket options and peer URLs of the configuration. */
#ifndef CHORAD_SERVER_LISTEN_H
#define CHORAD_SERVER_LISTEN_H

#include "chorad/config.h"
#include "chorad/listener.h"

struct listeners *server_open_listeners(const struct config *config,
                                        uv_loop_t *loop);

/* Returns the URL for the log, with `bound_port` in place of port 0. The caller frees
 * it. */
char *server_bound_url(const struct url *url, uint16_t bound_port);

/* Listens on one URL, and logs `text` with the address that was bound. */
int server_listen(struct listeners *listeners, const struct url *url,
                  const struct listener_target *target, const char *text,
                  struct errmsg *msg);

/* Listens on all peer URLs. Connections to URLs with TLS go to `secure`. */
int server_listen_for_peers(const struct config *config,
                            struct listeners *listeners,
                            struct listener_target plain,
                            struct listener_target secure, struct errmsg *msg);

#endif
