/* Adds up each client's counts over the members, and names the largest clients. A large client may
 * be a proxy or a whole fleet, so this is no finding. */
#include "internal.h"

#include <string.h>

/* A second client is named if it has this share of the first one's count. */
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

const struct doctor_client *client_top_in_cluster(
    const struct doctor_cluster *cluster, bool is_user,
    enum doctor_client_count count, const struct doctor_client *except)
{
    const struct doctor_client *top = NULL;
    double most = 0;

    for (size_t m = 0; m < cluster->member_count; m++) {
        const struct doctor_clients *clients = &cluster->members[m].clients;

        for (size_t i = 0; i < clients->count; i++) {
            const struct doctor_client *client = &clients->entries[i];
            double sum = client_count_in_cluster(cluster, client, count);

            if (client->is_user == is_user && sum > most &&
                (except == NULL || strcmp(client->name, except->name) != 0)) {
                top = client;
                most = sum;
            }
        }
    }
    return top;
}

static const char *add_if_large(struct diagnosis *d, const char *list,
                                const struct doctor_client *client,
                                enum doctor_client_count count, double least)
{
    double sum =
        client != NULL ? client_count_in_cluster(d->cluster, client, count) : 0;

    if (sum < least)
        return list;
    return client_list_add(d, list, client,
                           count == CLIENT_FAILED_TXN_BYTES
                               ? diagnosis_size(d, sum)
                               : diagnosis_format(d, "%.0f", sum));
}

const char *clients_with_most(struct diagnosis *d,
                              enum doctor_client_count count, double least)
{
    const char *list = NULL;

    for (int is_user = 1; is_user >= 0; is_user--) {
        const struct doctor_client *top =
            client_top_in_cluster(d->cluster, is_user, count, NULL);
        double rival;

        if (top == NULL)
            continue;
        rival =
            RUNNER_UP_SHARE * client_count_in_cluster(d->cluster, top, count);
        list = add_if_large(d, list, top, count, least);
        list = add_if_large(
            d, list, client_top_in_cluster(d->cluster, is_user, count, top),
            count, rival > least ? rival : least);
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
            clients_with_most(d, measures[i].count, measures[i].least);

        if (list != NULL)
            diagnosis_note(
                d, diagnosis_format(d, "%s %s.", measures[i].start, list));
    }
}
