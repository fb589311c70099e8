/* Opens listeners with the socket options and peer URLs of the configuration. */
#include "listen.h"

#include "chorad/base/log.h"

struct listeners *app_open_listeners(const struct config *config,
                                     uv_loop_t *loop)
{
    return listeners_open(&(struct listener_config){
        .loop = loop,
        .reuse_port = config->socket_reuse_port,
        .reuse_address = config->socket_reuse_address,
    });
}

int app_listen_for_peers(const struct config *config,
                         struct listeners *listeners,
                         struct listener_target plain,
                         struct listener_target secure, struct errmsg *msg)
{
    for (size_t i = 0; i < config->listen_peer_urls.n; i++) {
        const struct url *url = &config->listen_peer_urls.items[i];
        int err = listeners_add(listeners, url->text,
                                url_has_tls(url) ? &secure : &plain, msg);

        if (err < 0)
            return err;
        log_info("serving peer traffic", LOG_STR("address", url->text));
    }
    return 0;
}
