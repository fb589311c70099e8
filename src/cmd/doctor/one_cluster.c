/* Checks that the endpoints belong to one cluster.
 *
 * The IDs follow from the settings at the first startup, so clusters that began with the default
 * settings all have the same ones. Two endpoints with the same member ID are therefore either
 * two URLs of one process, or two clusters. */
#include "probe.h"

#include <math.h>

/* Returns when the process at the endpoint has started, or NAN. A load balancer may pass the
 * request to another member. */
static double read_start_time(struct collector *c, const struct probe *probe)
{
    struct doctor_member found = {.id = probe->status->header->member_id,
                                  .endpoint = doctor_text_of(probe->url)};

    (void)doctor_scrape(c->connection, NULL, &found);
    return doctor_details_are_own(&found) ? found.facts[DOCTOR_STARTED] : NAN;
}

/* The first endpoint is read twice, because its member may restart meanwhile. */
static bool start_times_differ(struct collector *c, const struct probe *a,
                               const struct probe *b)
{
    double before = read_start_time(c, a);
    double other = read_start_time(c, b);

    return fabs(before - other) > 0 && read_start_time(c, a) == before;
}

/* The revision of one member never decreases. */
static bool revisions_differ(struct collector *c, struct probe *a,
                             const struct probe *b)
{
    const Etcdserverpb__StatusResponse *before = a->status;
    const Etcdserverpb__ResponseHeader *other = b->status->header;
    bool differ = other->revision < before->header->revision ||
                  (probe_status(c, a) == 0 &&
                   a->status->header->member_id == other->member_id &&
                   a->status->header->revision < other->revision);

    a->status = before;
    return differ;
}

/* Returns 0 if the endpoint has not responded. */
static uint64_t cluster_id_at(const struct probe *probe)
{
    const Etcdserverpb__StatusResponse *status =
        probe->status != NULL ? probe->status : probe->proxied;

    return status != NULL ? status->header->cluster_id : 0;
}

/* `a` has been read before `b`. */
static bool are_separate(struct collector *c, struct probe *a,
                         const struct probe *b)
{
    if (cluster_id_at(a) != 0 && cluster_id_at(a) != cluster_id_at(b))
        return true;
    if (a->status == NULL || b->status == NULL)
        return false;
    return a->status->header->member_id == b->status->header->member_id &&
           (revisions_differ(c, a, b) || start_times_differ(c, a, b));
}

int probe_one_cluster(struct collector *c, size_t count, struct errmsg *msg)
{
    const struct probe *first = NULL;
    struct buf others = {0};
    bool ids_differ = false;

    for (struct probe *b = c->probes; b < c->probes + count; b++) {
        struct probe *a = c->probes;

        while (cluster_id_at(b) != 0 && a < b && !are_separate(c, a, b))
            a++;
        if (cluster_id_at(b) == 0 || a == b)
            continue;
        first = first != NULL ? first : a;
        ids_differ |= cluster_id_at(a) != cluster_id_at(b);
        buf_printf(&others, " and %s", b->url);
    }
    if (first == NULL)
        return 0;
    (void)err_set(msg, ERR_CLUSTER_ID_MISMATCH,
                  "%s%.*s belong to different clusters%s", first->url,
                  (int)others.len, (const char *)others.data,
                  ids_differ ? ""
                             : ": they are separate servers with the same IDs, "
                               "as after a first startup with the default "
                               "settings");
    buf_close(&others);
    return ERR_CLUSTER_ID_MISMATCH;
}
