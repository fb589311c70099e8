/* Finds the client URLs of a cluster in DNS, as etcdctl does for --discovery-srv. */
#include "cmd/connection.h"

#include "server/discovery/srv.h"

#include <stdlib.h>

static int add_service_urls(const struct connection_options *options,
                            bool has_tls, struct buf *list, struct errmsg *msg)
{
    const char *suffix = options->discovery_srv_name.text;
    bool has_suffix = suffix != NULL && suffix[0] != '\0';
    char *name = mem_printf("_etcd-client%s%s%s._tcp.%s", has_tls ? "-ssl" : "",
                            has_suffix ? "-" : "", has_suffix ? suffix : "",
                            options->discovery_srv.text);
    struct srv_targets targets = {0};
    int err = srv_lookup(name, &targets, msg);

    if (err == 0 && targets.n == 0)
        err = err_set(msg, ERR_NOTFOUND, "lookup %s: no SRV record", name);
    for (size_t i = 0; i < targets.n && err == 0; i++)
        buf_printf(list, ",%s://%s:%u", has_tls ? "https" : "http",
                   targets.items[i].host, targets.items[i].port);
    srv_close(&targets);
    free(name);
    return err;
}

int tool_discover_endpoints(const struct connection_options *options,
                            struct buf *list, struct errmsg *msg)
{
    struct errmsg secure = {""};
    struct errmsg plain = {""};
    int secure_err;

    /* etcdctl then requires the domain in the members' certificates. */
    if (tool_variable_is_off("ETCDCTL_INSECURE_DISCOVERY"))
        return err_set(msg, ERR_INVALID,
                       "ETCDCTL_INSECURE_DISCOVERY is supported only if it is "
                       "true; pass the members' https:// URLs in --endpoints "
                       "instead of using SRV records");
    secure_err = add_service_urls(options, true, list, &secure);
    if (add_service_urls(options, false, list, &plain) == 0 || secure_err == 0)
        return 0;
    return err_set(msg, ERR_NOTFOUND,
                   "cannot find the cluster in DNS: %s, and %s; check "
                   "--discovery-srv or ETCDCTL_DISCOVERY_SRV",
                   secure.text, plain.text);
}
