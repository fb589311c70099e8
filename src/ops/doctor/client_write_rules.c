/* Implements the rules that name a client which leaks leases or repeats a large transaction that
 * fails. A client can send its writes to any member, so the members' counts are added up. */
#include "internal.h"

#include <math.h>

/* A healthy lease has a key, or belongs to a session on an open connection. A leak of short
 * leases ends by itself unless they are renewed, so it needs a higher count. */
#define LONG_KEYLESS_LEASES_WARNING 1000
#define KEYLESS_LEASES_WARNING 10000
/* Fewer grants do not make a client the suspect. */
#define GRANTS_NAMED_MIN 10

#define FAILED_TXN_BYTES_WARNING 64e6
/* Writers that compete for a key fail often, but also succeed. */
#define FAILED_TXN_SHARE 0.9

static const char *grants_sentence(struct diagnosis *d,
                                   enum doctor_client_count count)
{
    const char *list = NULL;

    for (int is_user = 1; is_user >= 0; is_user--) {
        const struct client_ranking ranking =
            clients_rank(d->cluster, is_user, count, GRANTS_NAMED_MIN);

        list = client_list_add_ranking(d, list, &ranking, false);
    }
    if (list == NULL)
        return "The running members have granted few such leases in the last "
               "hour, so their client is unknown.";
    return diagnosis_format(
        d, "In the last hour, the most %s were granted to %s.",
        count == CLIENT_GRANTS ? "leases" : "leases with such a TTL", list);
}

void rule_leaked_leases(struct diagnosis *d)
{
    double connections = 0;
    double keyless = 0;
    double long_keyless = 0;
    const char *problem;

    for (size_t m = 0; m < d->cluster->member_count; m++) {
        const struct doctor_clients *clients = &d->cluster->members[m].clients;

        connections += clients->connections;
        keyless = fmax(keyless, clients->keyless_leases);
        long_keyless = fmax(long_keyless, clients->long_keyless_leases);
    }
    if (long_keyless >= LONG_KEYLESS_LEASES_WARNING + connections)
        problem = diagnosis_format(
            d, "%.0f leases with a TTL of 10 minutes or more have no key. %s",
            long_keyless, grants_sentence(d, CLIENT_LONG_GRANTS));
    else if (keyless >= KEYLESS_LEASES_WARNING + connections)
        problem = diagnosis_format(d, "%.0f leases have no key. %s", keyless,
                                   grants_sentence(d, CLIENT_GRANTS));
    else
        return;
    diagnosis_report(
        d, (struct finding){
               DOCTOR_WARNING, problem,
               "Each lease takes memory and database space until it expires or "
               "is revoked. Make the client reuse its lease, or revoke the "
               "leases that it no longer needs.",
               NULL});
}

void rule_failed_transactions(struct diagnosis *d)
{
    const char *list = NULL;

    for (int is_user = 1; is_user >= 0; is_user--) {
        const struct client_ranking top =
            clients_rank(d->cluster, is_user, CLIENT_FAILED_TXN_BYTES,
                         FAILED_TXN_BYTES_WARNING);

        for (size_t i = 0; i < top.count; i++)
            if (top.sums[i] >=
                FAILED_TXN_SHARE *
                    client_count_in_cluster(d->cluster, top.clients[i],
                                            CLIENT_LARGE_TXN_BYTES))
                list = client_list_add(d, list, top.clients[i],
                                       diagnosis_size(d, top.sums[i]));
    }
    if (list == NULL)
        return;
    diagnosis_report(
        d, (struct finding){
               DOCTOR_WARNING,
               diagnosis_format(d,
                                "In the last 10 minutes, large transactions "
                                "that changed no key came from %s.",
                                list),
               "Every member writes a transaction to its WAL even if the "
               "compare fails. Make that client read the key before it tries "
               "again, and wait between attempts.",
               NULL});
}
