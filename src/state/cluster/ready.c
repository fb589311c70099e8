/* Checks whether a change would leave enough started voters for a quorum
 * (source: etcd's RaftCluster.IsReadyTo...). */
#include "internal.h"

#include "chorad/base/log.h"

struct count {
    size_t voters;
    size_t started;
};

/* Voters but for `without`. */
static struct count count_ready_voters(const struct cluster *cluster,
                                       uint64_t without)
{
    struct count count = {0};

    for (size_t i = 0; i < cluster->len; i++) {
        const struct cluster_member *m = &cluster->members[i];
        if (m->is_learner || m->id == without)
            continue;
        count.voters++;
        /* A member publishes its name by itself, through the log: then it has
         * started. */
        count.started += m->name[0] != '\0';
    }
    return count;
}

static bool has_quorum(struct count count, const char *refused)
{
    /* Of no voters it is 1: the last one can't be removed. */
    size_t quorum = count.voters / 2 + 1;

    if (count.started >= quorum)
        return true;
    log_warn(refused, LOG_U64("number-of-started-member", count.started),
             LOG_U64("quorum", quorum));
    return false;
}

bool cluster_may_add_voter(const struct cluster *cluster)
{
    struct count count = count_ready_voters(cluster, 0);

    /* The new one counts for the quorum as soon as it is added, long before it
     * runs. */
    count.voters++;
    /* One member that was restored from a backup has to begin somehow. */
    if (count.started == 1 && count.voters == 2)
        return true;
    return has_quorum(count, "rejecting member add; started member will be "
                             "less than quorum");
}

bool cluster_may_remove_voter(const struct cluster *cluster, uint64_t id)
{
    return has_quorum(count_ready_voters(cluster, id),
                      "rejecting member remove; started member will be less "
                      "than quorum");
}

bool cluster_may_promote(const struct cluster *cluster)
{
    struct count count = count_ready_voters(cluster, 0);

    /* The learner has followed the log so far: it counts as started. */
    count.voters++;
    count.started++;
    return has_quorum(count, "rejecting member promote; started member will "
                             "be less than quorum");
}
