/* Adds up each client's counts over the members, and names the largest clients. A large client may
 * be a proxy or a whole fleet, so this is no finding. */
#include "internal.h"

#include <math.h>
#include <string.h>

/* A client with more than this share of the highest count is among the largest. */
#define RUNNER_UP_SHARE 0.5

double client_count_in_cluster(const struct doctor_cluster *cluster,
                               const struct doctor_client *client,
                               enum doctor_client_count count)
{
    double sum = 0;

    for (size_t m = 0; m < cluster->member_count; m++) {
        const struct doctor_clients *clients = &cluster->members[m].clients;

        for (size_t i = 0; i < clients->count; i++)
            if (clients->entries[i].is_user == client->is_user &&
                strcmp(clients->entries[i].name, client->name) == 0)
                sum += clients->entries[i].counts[count];
    }
    return sum;
}

static bool is_ranked(const struct client_ranking *ranking,
                      const struct doctor_client *client)
{
    for (size_t i = 0; i < ranking->count; i++)
        if (strcmp(ranking->clients[i]->name, client->name) == 0)
            return true;
    return false;
}

/* Adds the client with the next highest count, if that exceeds `above`. */
static bool rank_next_client(const struct doctor_cluster *cluster, bool is_user,
                             enum doctor_client_count count, double above,
                             struct client_ranking *ranking)
{
    const struct doctor_client *next = NULL;

    for (size_t m = 0; m < cluster->member_count; m++) {
        const struct doctor_clients *clients = &cluster->members[m].clients;

        for (size_t i = 0; i < clients->count; i++) {
            const struct doctor_client *client = &clients->entries[i];
            double sum = client_count_in_cluster(cluster, client, count);

            if (client->is_user == is_user && sum > above &&
                !is_ranked(ranking, client)) {
                next = client;
                above = sum;
            }
        }
    }
    if (next == NULL)
        return false;
    ranking->clients[ranking->count] = next;
    ranking->sums[ranking->count++] = above;
    return true;
}

struct client_ranking clients_rank(const struct doctor_cluster *cluster,
                                   bool is_user, enum doctor_client_count count,
                                   double least)
{
    struct client_ranking ranking = {0};
    double above = least - 1;

    while (ranking.count < CLIENTS_RANKED_MAX &&
           rank_next_client(cluster, is_user, count, above, &ranking))
        above = fmax(above, RUNNER_UP_SHARE * ranking.sums[0]);
    return ranking;
}

const char *client_list_add_ranking(struct diagnosis *d, const char *list,
                                    const struct client_ranking *ranking,
                                    bool is_bytes)
{
    for (size_t i = 0; i < ranking->count; i++)
        list = client_list_add(
            d, list, ranking->clients[i],
            is_bytes ? diagnosis_size(d, ranking->sums[i])
                     : diagnosis_format(d, "%.0f", ranking->sums[i]));
    return list;
}

/* A full ranking is that of an evenly spread fleet, which has no outlier. */
static const char *outlying_clients(struct diagnosis *d,
                                    enum doctor_client_count count,
                                    double least)
{
    const char *list = NULL;

    for (int is_user = 1; is_user >= 0; is_user--) {
        const struct client_ranking ranking =
            clients_rank(d->cluster, is_user, count, least);

        if (ranking.count < CLIENTS_RANKED_MAX)
            list = client_list_add_ranking(d, list, &ranking,
                                           count == CLIENT_FAILED_TXN_BYTES);
    }
    return list;
}

void rule_largest_clients(struct diagnosis *d)
{
    static const struct {
        enum doctor_client_count count;
        double least;
        const char *start;
    } measures[] = {
        {CLIENT_CONNECTIONS, 100, "The most connections belong to"},
        {CLIENT_WATCHERS, 100, "The most watchers belong to"},
        {CLIENT_GRANTS, 100,
         "In the last hour, the most leases were granted to"},
        {CLIENT_FAILED_TXN_BYTES, 10e6,
         "In the last 10 minutes, the most large transactions that changed no "
         "key came from"},
    };

    for (size_t i = 0; i < sizeof(measures) / sizeof(measures[0]); i++) {
        const char *list =
            outlying_clients(d, measures[i].count, measures[i].least);

        if (list != NULL)
            diagnosis_note(
                d, diagnosis_format(d, "%s %s.", measures[i].start, list));
    }
}
