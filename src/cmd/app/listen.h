/* Opens listeners with the socket options and peer URLs of the configuration. */
#ifndef CHORAD_APP_LISTEN_H
#define CHORAD_APP_LISTEN_H

#include "chorad/config.h"
#include "chorad/listener.h"

struct listeners *app_open_listeners(const struct config *config,
                                     uv_loop_t *loop);

/* Listens on all peer URLs. Connections to URLs with TLS go to `secure`. */
int app_listen_for_peers(const struct config *config,
                         struct listeners *listeners,
                         struct listener_target plain,
                         struct listener_target secure, struct errmsg *msg);

#endif
