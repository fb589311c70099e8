/* Notifies the peers that a restored member is still opening its store. That can take longer than
 * they would wait for it. Startup blocks the main thread, so the announcer has its own thread. */
#include "node/other_clusters.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "chorad/peer.h"

#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/param.h>
#include <unistd.h>

struct restore_announcer {
    const struct node_config *config;
    struct identity identity;
    int stop_fd;
    pthread_t thread;
};

static bool is_stopped_within(const struct restore_announcer *announcer,
                              uint64_t ms)
{
    return poll(&(struct pollfd){announcer->stop_fd, POLLIN}, 1, (int)ms) > 0;
}

static void announce_to(const struct restore_announcer *announcer,
                        const char *url)
{
    const struct node_config *config = announcer->config;
    const struct member_view view = {
        .identity = announcer->identity,
        .is_opening = true,
        .idle_ms = MAX(compare_age_ms(announcer->identity.restored_ms,
                                      clock_wall_ns() / NS_PER_MS),
                       1)};
    char *request = member_view_format(&view, config->peer_urls);
    struct peer_fetch fetch = {.url = url,
                               .path = COMPARE_PATH,
                               .request = bytes_of_string(request),
                               .timeout_ms = config->flags.election_ms};

    (void)remote_fetch(config, &fetch, NULL);
    buf_close(&fetch.body);
    free(request);
}

static void *run_announcer(void *arg)
{
    const struct restore_announcer *announcer = arg;
    const struct node_config *config = announcer->config;

    (void)pthread_setname_np(pthread_self(), "announce");
    while (!is_stopped_within(announcer, config->flags.election_ms))
        for (const char *const *url = config->initial_peer_urls;
             *url != NULL && !is_stopped_within(announcer, 0); url++)
            announce_to(announcer, *url);
    return NULL;
}

struct restore_announcer *restore_announcer_start(
    const struct node_config *config)
{
    struct restore_announcer *announcer;
    struct identity identity;
    int stop_fd;

    if (!config->follows_restores || config->initial_peer_urls == NULL)
        return NULL;
    (void)identity_read_file(data_path(config->data_dir, DATA_STORE).text, 0,
                             &identity, NULL);
    if (identity.restored_ms <= IDENTITY_RESTORE_ABANDONED ||
        identity.history != 0)
        return NULL;
    stop_fd = eventfd(0, EFD_CLOEXEC);
    if (stop_fd < 0)
        return NULL;
    announcer = mem_alloc(sizeof(*announcer));
    *announcer = (struct restore_announcer){config, identity, stop_fd};
    CHECK(pthread_create(&announcer->thread, NULL, run_announcer, announcer) ==
          0);
    return announcer;
}

void restore_announcer_stop(struct restore_announcer *announcer)
{
    if (announcer == NULL)
        return;
    CHECK(eventfd_write(announcer->stop_fd, 1) == 0);
    CHECK(pthread_join(announcer->thread, NULL) == 0);
    (void)close(announcer->stop_fd);
    free(announcer);
}
