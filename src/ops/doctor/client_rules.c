/* Implements the rules that name a client which leaks connections or watchers on one member.
 * A large share proves nothing, because one user or one proxy may stand for a whole fleet. */
#include "internal.h"

/* From this share of the limit on, the largest holders are named even if they are healthy. */
#define CONNECTIONS_NEARLY_FULL 0.75
#define CONNECTIONS_LARGE_SHARE 0.3
#define CONNECTIONS_OUTLIER_SHARE 0.1
/* Of the limit, for a holder that is not a fleet of agents. */
#define CONNECTIONS_SUSPECT 0.4
/* Linux gives an address about 28,000 ports, whatever the member's limit is. */
#define CONNECTIONS_OF_ADDRESS_MAX 20000
/* An agent connects to every member, but renews its lease at only one. */
#define FLEET_KEEP_ALIVE_SHARE 0.1

/* A Kubernetes API server has up to a few thousand watchers, and an agent has a few. */
#define WATCHERS_WARNING 10000
#define WATCHERS_PER_CONNECTION 100

static const char *client_label(struct diagnosis *d,
                                const struct doctor_client *client)
{
    return diagnosis_format(d, client->is_user ? "user \"%s\"" : "address %s",
                            client->name);
}

const char *client_list_add(struct diagnosis *d, const char *list,
                            const struct doctor_client *client,
                            const char *amount)
{
    return diagnosis_format(d, "%s%sthe %s (%s)", list != NULL ? list : "",
                            list != NULL ? " and " : "",
                            client_label(d, client), amount);
}

/* Returns the most connections of another user, or of another address. */
static double connections_of_rival(const struct doctor_clients *clients,
                                   const struct doctor_client *client)
{
    double most = 0;

    for (size_t i = 0; i < clients->count; i++) {
        const struct doctor_client *other = &clients->entries[i];

        if (other != client && other->is_user == client->is_user &&
            other->counts[CLIENT_CONNECTIONS] > most)
            most = other->counts[CLIENT_CONNECTIONS];
    }
    return most;
}

static bool holds_too_many_connections(const struct doctor_clients *clients,
                                       const struct doctor_client *client)
{
    double held = client->counts[CLIENT_CONNECTIONS];
    double rival = connections_of_rival(clients, client);
    double all = clients->connections;
    double limit = clients->connection_limit;

    if (limit > 0 && all >= CONNECTIONS_NEARLY_FULL * limit &&
        (held >= CONNECTIONS_LARGE_SHARE * all ||
         (held >= CONNECTIONS_OUTLIER_SHARE * all && held >= 2 * rival)))
        return true;
    if (!client->is_user && held >= CONNECTIONS_OF_ADDRESS_MAX)
        return true;
    return limit > 0 && held >= CONNECTIONS_SUSPECT * limit &&
           client->counts[CLIENT_KEEP_ALIVES] < FLEET_KEEP_ALIVE_SHARE * held;
}

static void report_connections(struct diagnosis *d,
                               const struct doctor_clients *clients)
{
    const char *list = NULL;

    for (size_t i = 0; i < clients->count; i++) {
        const struct doctor_client *client = &clients->entries[i];

        if (holds_too_many_connections(clients, client))
            list = client_list_add(
                d, list, client,
                diagnosis_format(d, "%.0f",
                                 client->counts[CLIENT_CONNECTIONS]));
    }
    if (list == NULL)
        return;
    diagnosis_report(
        d, (struct finding){
               DOCTOR_WARNING,
               diagnosis_format(d,
                                "The member has %.0f client connections, and "
                                "its limit is %.0f. The most belong to %s.",
                                clients->connections, clients->connection_limit,
                                list),
               "If that client leaks connections, restart it, and make it "
               "reuse or close them. If it is a proxy or a whole fleet, check "
               "that the limit on open files is high enough.",
               NULL});
}

static void report_watchers(struct diagnosis *d,
                            const struct doctor_clients *clients)
{
    const char *list = NULL;

    for (size_t i = 0; i < clients->count; i++) {
        const struct doctor_client *client = &clients->entries[i];
        double watchers = client->counts[CLIENT_WATCHERS];

        if (watchers >= WATCHERS_WARNING &&
            watchers >=
                WATCHERS_PER_CONNECTION * client->counts[CLIENT_CONNECTIONS])
            list = client_list_add(d, list, client,
                                   diagnosis_format(d, "%.0f", watchers));
    }
    if (list == NULL)
        return;
    diagnosis_report(
        d,
        (struct finding){
            DOCTOR_WARNING,
            diagnosis_format(
                d, "Unusually many watchers on the member belong to %s.", list),
            "Each watcher takes memory. If the number keeps growing, restart "
            "that client, and make it cancel the watches that it no longer "
            "needs.",
            NULL});
}

void rule_held_by_clients(struct diagnosis *d)
{
    const struct doctor_clients *clients = &d->member->clients;

    if (clients->skipped != NULL)
        diagnosis_skip(d, clients->skipped);
    if (clients->error.text[0] != '\0')
        diagnosis_fail(d, clients->error.text);
    report_connections(d, clients);
    report_watchers(d, clients);
}
