/* Reports separate clusters in the server log and in a gauge. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/log_rate.h"

#include <stdlib.h>

/* A caller that has found a separate cluster asks again every few seconds. */
#define UNNAMED_LIFETIME_NS (10 * NS_PER_S)

void others_note_unnamed_caller(struct other_clusters *others, const char *url)
{
    free(others->unnamed_url);
    others->unnamed_url = mem_printf("%.256s", url);
    others->unnamed_ends_ns = clock_mono_ns() + UNNAMED_LIFETIME_NS;
}

void others_report_separate(struct other_clusters *others)
{
    struct buf urls = {0};
    size_t count = 0;

    for (size_t i = 0; i < others->n_peers; i++)
        if (others->peers[i].status == COMPARE_SEPARATE)
            buf_printf(&urls, "%s%s", count++ > 0 ? "," : "",
                       others->peers[i].url);
    if (count == 0 && clock_mono_ns() < others->unnamed_ends_ns) {
        buf_printf(&urls, "%s", others->unnamed_url);
        count++;
    }
    buf_append(&urls, "", 1);
    metric_set(others->separate_peers, (double)count);
    if (count > 0 && log_rate_is_due(&others->separate_log_ns, clock_mono_ns(),
                                     OTHERS_LOG_EVERY_NS))
        log_error(
            "separate clusters are running",
            LOG_STR("peer-urls", (const char *)urls.data),
            LOG_STR(
                "reason",
                "these peers belong to another cluster, although "
                "settings or a member list put them and this member into one; "
                "each cluster accepts writes that the other lacks"),
            LOG_STR("remedy",
                    "stop the clients, save a snapshot of each cluster, "
                    "and restore all members from the one that you want "
                    "to keep. On managed hosts, run `chorad cluster restore "
                    "--join HOST_TO_KEEP` on the others instead. If the "
                    "clusters are meant to be separate, "
                    "remove each other's members from --initial-cluster "
                    "and from the member lists"));
    buf_close(&urls);
}
