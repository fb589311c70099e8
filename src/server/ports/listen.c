/* Opens listeners with the socket options and peer URLs of the configuration. */
#include "listen.h"

#include "chorad/base/log.h"
#include "chorad/base/mem.h"

#include <stdlib.h>
#include <string.h>

struct listeners *server_open_listeners(const struct config *config,
                                        uv_loop_t *loop)
{
    return listeners_open(&(struct listener_config){
        .loop = loop,
        .reuse_port = config->socket_reuse_port,
        .reuse_address = config->socket_reuse_address,
    });
}

char *server_bound_url(const struct url *url, uint16_t bound_port)
{
    if (url_is_unix(url) || url->port != 0)
        return mem_strdup(url->text);
    return mem_printf("%.*s:%u", (int)(strrchr(url->text, ':') - url->text),
                      url->text, bound_port);
}

int server_listen(struct listeners *listeners, const struct url *url,
                  const struct listener_target *target, const char *text,
                  struct errmsg *msg)
{
    int err = listeners_add(listeners, url->text, target, msg);
    char *address;

    if (err < 0)
        return err;
    address = server_bound_url(url, listeners_last_port(listeners));
    log_info(text, LOG_STR("address", address));
    free(address);
    return 0;
}

int server_listen_for_peers(const struct config *config,
                            struct listeners *listeners,
                            struct listener_target plain,
                            struct listener_target secure, struct errmsg *msg)
{
    for (size_t i = 0; i < config->listen_peer_urls.n; i++) {
        const struct url *url = &config->listen_peer_urls.items[i];
        int err =
            server_listen(listeners, url, url_has_tls(url) ? &secure : &plain,
                          "serving peer traffic", msg);

        if (err < 0)
            return err;
    }
    return 0;
}
