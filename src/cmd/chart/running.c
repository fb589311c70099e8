/* Finds a running member by connecting to its client port. The probes run concurrently,
 * because the lookup of a name that does not exist can take many seconds. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/url.h"
#include "chorad/managed.h"

#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

struct port_probe {
    pthread_t thread;
    const char *peer_url;
    int port;
    bool accepted;
};

static void *probe_client_port(void *arg)
{
    struct port_probe *probe = arg;
    struct url url;
    int fd;

    if (url_parse(&url, probe->peer_url, NULL) < 0)
        return NULL;
    probe->accepted = managed_dial(url.host, probe->port, &fd, NULL) == 0;
    if (probe->accepted)
        (void)close(fd);
    url_close(&url);
    return NULL;
}

const char *find_running_member(char *const *peer_urls, size_t count,
                                const char *endpoints)
{
    const char *colon = memrchr(endpoints, ':', strcspn(endpoints, ","));
    struct port_probe *probes = mem_zalloc((count + 1) * sizeof(*probes));
    const char *running = NULL;

    for (size_t i = 0; i < count; i++) {
        probes[i].peer_url = peer_urls[i];
        probes[i].port = colon != NULL ? (int)strtol(colon + 1, NULL, 10) : 0;
        CHECK(pthread_create(&probes[i].thread, NULL, probe_client_port,
                             &probes[i]) == 0);
    }
    for (size_t i = 0; i < count; i++) {
        CHECK(pthread_join(probes[i].thread, NULL) == 0);
        if (running == NULL && probes[i].accepted)
            running = peer_urls[i];
    }
    free(probes);
    return running;
}
