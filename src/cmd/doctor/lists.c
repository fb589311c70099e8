/* Samples each member's own member list.
 *
 * In every release of etcd and chorad, a MemberList request that is not linearizable returns
 * the list of the member that serves it. A learner refuses that request, but serves the same
 * list as GET /members on its peer port. */
#include "probe.h"

#include <unistd.h>

#define SAMPLE_INTERVAL_S 1
/* Allows for a list that changes while it is being sampled. */
#define FURTHER_SAMPLES_MAX (DOCTOR_LIST_SAMPLES + 1)

static int check_sender(const struct collector *c, struct probe *probe,
                        const Etcdserverpb__ResponseHeader *header, uint64_t id)
{
    if (probe_is_from(c, header, id))
        return 0;
    return err_set(&probe->msg, ERR_MEMBER_NOT_FOUND,
                   "a proxy or another member responds at %s; pass each "
                   "member's own URL in --endpoints",
                   probe->url);
}

struct progress {
    uint64_t applied;
    uint64_t leader;
    bool learner;
};

/* A learner refuses the login, and with it every request. Its metrics need none. */
static int read_progress_from_metrics(struct collector *c, struct probe *probe,
                                      uint64_t id, struct progress *progress)
{
    struct doctor_member found = {.id = id,
                                  .endpoint = doctor_text_of(probe->url)};
    double applied;

    (void)doctor_scrape(c->connection, c->metrics_urls, &found);
    applied = found.facts[DOCTOR_APPLIED];
    if (!doctor_details_are_own(&found) || !(applied >= 0 && applied < 0x1p63))
        return err_set(&probe->msg, ERR_LEARNER,
                       "a learner refuses the login at %s, and its metrics are "
                       "not there; pass --metrics-urls",
                       probe->url);
    *progress =
        (struct progress){.applied = (uint64_t)applied, .learner = true};
    return 0;
}

/* Leaves the probe's status as it was, because the response may be another member's. */
static int read_progress(struct collector *c, struct probe *probe, uint64_t id,
                         struct progress *progress)
{
    const Etcdserverpb__StatusResponse *kept = probe->status;
    int err = probe_status(c, probe);
    const Etcdserverpb__StatusResponse *status = probe->status;

    probe->status = kept;
    if (err == ERR_LEARNER)
        return read_progress_from_metrics(c, probe, id, progress);
    if (err < 0)
        return err;
    *progress = (struct progress){status->raftappliedindex, status->leader,
                                  status->islearner};
    return check_sender(c, probe, status->header, id);
}

static void take_entries(struct collector *c,
                         const Etcdserverpb__MemberListResponse *list,
                         struct doctor_list *sample)
{
    struct doctor_listed *entries =
        arena_zalloc(c->lists, (list->n_members + 1) * sizeof(*entries));

    for (size_t i = 0; i < list->n_members; i++) {
        const Etcdserverpb__Member *listed = list->members[i];
        struct buf urls = {0};

        for (size_t j = 0; j < listed->n_peerurls; j++)
            buf_printf(&urls, "%s%s", j > 0 ? "," : "", listed->peerurls[j]);
        buf_append(&urls, "", 1);
        entries[i] = (struct doctor_listed){listed->id, listed->islearner,
                                            doctor_text_of(listed->name),
                                            doctor_text_of((char *)urls.data)};
        buf_close(&urls);
    }
    sample->entries = entries;
    sample->count = list->n_members;
}

static void take_role(struct collector *c, const struct doctor_member *member,
                      const struct errmsg *why, struct doctor_list *sample)
{
    struct doctor_listed *entry = arena_zalloc(c->lists, sizeof(*entry));

    entry->id = member->id;
    entry->learner = true;
    entry->name = member->name;
    sample->entries = entry;
    sample->count = 1;
    sample->role_only = true;
    sample->error = doctor_text_of(why->text);
}

/* Changes `sample` only on success. `*list` is then NULL if only the role is known. */
static int sample_list(struct collector *c, struct probe *probe,
                       const struct doctor_member *member,
                       struct doctor_list *sample,
                       const Etcdserverpb__MemberListResponse **list)
{
    struct progress before = {0};
    struct progress after = {0};
    struct errmsg why = {""};
    int err = read_progress(c, probe, member->id, &before);

    if (err < 0)
        return err;
    if (before.learner)
        *list = probe_learners_list(c, member, &why);
    else
        err = probe_members(c, probe, list);
    if (err == 0 && !before.learner)
        err = check_sender(c, probe, (*list)->header, member->id);
    if (err == 0)
        err = read_progress(c, probe, member->id, &after);
    if (err < 0)
        return err;
    if (*list != NULL && (*list)->n_members > DOCTOR_MEMBERS_MAX)
        return err_set(&probe->msg, ERR_TOOBIG, "it lists more than %d members",
                       DOCTOR_MEMBERS_MAX);
    *sample = (struct doctor_list){.applied_before = before.applied,
                                   .applied_after = after.applied,
                                   .leader = after.leader};
    if (*list != NULL)
        take_entries(c, *list, sample);
    else
        take_role(c, member, &why, sample);
    return 0;
}

/* A load balancer may pass each request to another member. The member's advertised client
 * URLs are tried in that case, and replace its endpoint for the remedies. */
const Etcdserverpb__MemberListResponse *probe_own_list(struct collector *c,
                                                       struct probe *probe)
{
    struct doctor_member *member = probe->sampled;
    const Etcdserverpb__Member *listed =
        c->listed[member - c->cluster->members];
    const Etcdserverpb__MemberListResponse *list = NULL;
    struct doctor_list sample = {0};
    int err = sample_list(c, probe, member, &sample, &list);
    size_t urls = err == ERR_MEMBER_NOT_FOUND && listed != NULL
                      ? listed->n_clienturls
                      : 0;

    if (err < 0)
        sample.error = doctor_text_of(probe->msg.text);
    for (size_t i = 0; i < urls && err < 0; i++) {
        struct probe *own = probe_client_url(c, listed->clienturls[i]);

        if (own != NULL && own->status != NULL)
            err = sample_list(c, own, member, &sample, &list);
        if (err == 0)
            member->endpoint = doctor_text_of(listed->clienturls[i]);
    }
    doctor_add_list_sample(member, &sample);
    return err == 0 ? list : NULL;
}

static bool has_unsteady_list(const struct doctor_cluster *cluster)
{
    for (size_t i = 0; i < cluster->member_count; i++)
        if (cluster->members[i].list.entries != NULL &&
            cluster->members[i].equal_samples < DOCTOR_LIST_SAMPLES)
            return true;
    return false;
}

/* A member that has failed once is not asked again, because each timeout would lengthen the
 * run. */
void probe_lists_again(struct collector *c)
{
    for (int i = 0; i < FURTHER_SAMPLES_MAX && has_unsteady_list(c->cluster) &&
                    doctor_lists_are_suspect(c->cluster);
         i++) {
        (void)sleep(SAMPLE_INTERVAL_S);
        for (struct probe *p = c->probes; p < c->probes + c->probe_count; p++)
            if (p->sampled != NULL && p->sampled->list.entries != NULL)
                (void)probe_own_list(c, p);
        for (size_t j = 0; j < c->cluster->member_count; j++)
            if (c->cluster->members[j].stranger_id != 0)
                (void)probe_unstarted_member(c, &c->cluster->members[j]);
    }
}
