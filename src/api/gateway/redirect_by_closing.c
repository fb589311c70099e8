/* Lists the errors for which the gateway closes the connection instead of responding.
 * node/health/redirection.c describes the other ways in which a client is redirected.
 *
 * HTTP clients such as Patroni try their next endpoint only if the connection fails, as it
 * does when etcd is not running. They take any response as the cluster's verdict. */
#include "internal.h"

#include <string.h>

static bool is_of_service(const struct gateway_path *path, const char *name)
{
    return strcmp(path->service->short_name, name) == 0;
}

bool redirect_is_possible(const struct gateway *gateway,
                          const struct gateway_path *path)
{
    return gateway->redirects_clients && !is_of_service(path, "Maintenance") &&
           !is_of_service(path, "Cluster");
}

/* A unary call to a learner keeps etcd's error, because tools recognize a learner by it. */
bool redirect_is_due(const struct gateway_path *path, int err)
{
    return err == ERR_RETRY_ELSEWHERE || err == ERR_STOPPED ||
           (err == ERR_LEARNER && path->kind == PATH_BIDI);
}
