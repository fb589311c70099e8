/* Chooses the member through which a command on a managed host reaches its cluster. */
#include "cmd/connection.h"

#include "chorad/base/units.h"
#include "chorad/managed.h"
#include "rpc_maintenance.pb-c.h"

#include <stdlib.h>
#include <string.h>

/* A slow member that misses this is only replaced by another of the same cluster. */
#define STATUS_TIMEOUT_NS ((int64_t)(2 * NS_PER_S))

static const char *file_of_host(struct arena *arena, const char *dir,
                                const char *name)
{
    return arena_take_string(arena, mem_printf("%s/%s", dir, name));
}

/* Only a member of this cluster has a certificate of the directory's CA, so a stale address
 * cannot lead to another cluster. */
static int check_serves(const char *dir, const char *url, struct errmsg *msg)
{
    Etcdserverpb__StatusRequest request = ETCDSERVERPB__STATUS_REQUEST__INIT;
    struct arena arena = {0};
    const struct client_call call = {
        .method = "/etcdserverpb.Maintenance/Status",
        .request = &request.base,
        .response_type = &etcdserverpb__status_response__descriptor,
        .timeout_ns = STATUS_TIMEOUT_NS,
        .arena = &arena};
    const struct client_config config = {
        .endpoints = &url,
        .n_endpoints = 1,
        .ca_file = file_of_host(&arena, dir, "ca.pem"),
        .cert_file = file_of_host(&arena, dir, "admin.pem"),
        .key_file = file_of_host(&arena, dir, "admin.key"),
        .no_retry = true};
    ProtobufCMessage *response = NULL;
    struct client *client = NULL;
    int err = client_open(&config, &client, msg);

    if (err == 0)
        err = client_call(client, &call, &response, msg);
    if (err == 0) {
        const Etcdserverpb__StatusResponse *status = (void *)response;

        if (status->islearner || status->leader == 0)
            err = err_set(msg, ERR_UNHEALTHY, "it %s",
                          status->islearner ? "is a learner" : "has no leader");
    }
    client_close(client);
    arena_close(&arena);
    return err;
}

char *tool_serving_host(const char *dir, const char *own_url)
{
    char *peers = managed_peer_endpoints(dir);
    const char *chosen = NULL;
    struct errmsg reason = {""};
    char *rest = peers;
    char *copy;

    if (peers[0] == '\0' || check_serves(dir, own_url, &reason) == 0)
        rest = NULL;
    while (rest != NULL && chosen == NULL) {
        const char *url = strsep(&rest, ",");

        if (strcmp(url, own_url) != 0 &&
            check_serves(dir, url, &(struct errmsg){""}) == 0)
            chosen = url;
    }
    if (chosen != NULL)
        (void)fprintf(stderr,
                      "This host's member does not serve requests (%s), so "
                      "the command uses %s.\n",
                      reason.text, chosen);
    copy = mem_strdup(chosen != NULL ? chosen : own_url);
    free(peers);
    return copy;
}
