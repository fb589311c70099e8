/* Finds the other hosts without a running member. */
#include "internal.h"

#include "chorad/base/url.h"

#include <stdlib.h>
#include <string.h>

char *managed_peer_endpoints(const char *dir)
{
    struct buf peers = {0};
    struct buf urls = {0};
    int err = managed_file_read(dir, MANAGED_PEERS, &peers, NULL);

    for (char *rest = err == 0 ? (char *)peers.data : NULL; rest != NULL;) {
        const char *entry = strchr(strsep(&rest, ","), '=');
        struct url peer;
        char *url;

        if (entry == NULL || url_parse(&peer, entry + 1, NULL) < 0)
            continue;
        url = managed_url(peer.host, peer.port - MANAGED_PEER_PORT);
        buf_printf(&urls, "%s%s", urls.len > 0 ? "," : "", url);
        free(url);
        url_close(&peer);
    }
    buf_close(&peers);
    buf_append(&urls, "", 1);
    return (char *)urls.data;
}
