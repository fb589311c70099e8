/* Registers this member with the discovery service and returns the initial
 * cluster. */
#include "discover_service.h"

#include "chorad/base/mem.h"
#include "chorad/cluster.h"
#include "chorad/discovery.h"
#include "chorad/server.h"

#include <stdlib.h>

/* systemd aborts a startup that takes too long, but discovery lasts until all
 * members have registered. Discovery calls this when its watch starts and after
 * each minute without a response. Each call extends the timeout. */
static void log_waiting(const char *status)
{
    char *text = mem_printf("STATUS=%s\nEXTEND_TIMEOUT_USEC=180000000", status);

    (void)server_notify(text);
    free(text);
}

int discover_by_service(const struct config *config, char **cluster,
                        struct errmsg *msg)
{
    const struct url_list *urls = &config->initial_advertise_peer_urls;
    const char **texts = mem_zalloc((urls->n + 1) * sizeof(*texts));
    struct discovery discovery = {.config = config, .waiting = log_waiting};

    for (size_t i = 0; i < urls->n; i++)
        texts[i] = urls->items[i].text;
    discovery.self = cluster_member_id(texts, config->discovery.token);
    free(texts);
    return discovery_join(&discovery, cluster, msg);
}
