/* Finds the members that do not enforce a rule which any release can store. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad_members.pb-c.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define POLL_US 50000

static int call_features(struct admin *admin,
                         const Chorad__FeaturesResponse **out)
{
    const Chorad__FeaturesRequest request = CHORAD__FEATURES_REQUEST__INIT;
    ProtobufCMessage *response = NULL;
    int err =
        admin_call(admin, "/chorad.Members/Features", &request.base,
                   &chorad__features_response__descriptor, &response, NULL);

    *out = (const Chorad__FeaturesResponse *)response;
    return err;
}

bool admin_uses_simple_tokens(struct admin *admin)
{
    const Chorad__FeaturesResponse *response;

    return call_features(admin, &response) == 0 && !response->uses_jwts;
}

int admin_read_trust(struct admin *admin, struct credentials_trust *out,
                     struct errmsg *msg)
{
    const Etcdserverpb__MemberListResponse *list;
    const Chorad__FeaturesResponse *response;
    int err = admin_members(admin, &list, msg);

    *out = (struct credentials_trust){0};
    if (err < 0)
        return err;
    if (list->header != NULL)
        out->restored_ms = credentials_restored_ms(list->header->raft_term);
    if (call_features(admin, &response) == 0 &&
        response->n_client_ca_ids <= CREDENTIALS_CAS_MAX)
        for (; out->ca_count < response->n_client_ca_ids; out->ca_count++)
            out->ca_ids[out->ca_count] = response->client_ca_ids[out->ca_count];
    return 0;
}

/* An advertised URL must not get the password in plain text, unless the endpoints did. */
static bool would_expose_password(const struct client_config *config,
                                  const char *url)
{
    bool uses_tls = client_config_has_tls(config) ||
                    (config->n_endpoints > 0 &&
                     strstr(config->endpoints[0], "https://") != NULL);

    return config->user != NULL && uses_tls && strstr(url, "https://") != url;
}

/* ERR_UNSUPPORTED: the member runs etcd or an older chorad. */
static int call_features_at(struct admin *admin,
                            const Etcdserverpb__Member *member,
                            const Chorad__FeaturesResponse **out)
{
    int err = ERR_NOTFOUND;

    for (size_t i = 0;
         i < member->n_clienturls && err < 0 && err != ERR_UNSUPPORTED; i++) {
        if (would_expose_password(admin->config.client, member->clienturls[i]))
            continue;
        err = admin_connect(admin, member->clienturls[i], NULL);
        if (err == 0)
            err = call_features(admin, out);
    }
    return err;
}

static enum admin_support support_in(const Chorad__FeaturesResponse *response,
                                     uint64_t id, const char *feature,
                                     uint64_t index)
{
    for (size_t i = 0; i < response->n_members; i++) {
        const Chorad__MemberFeatures *member = response->members[i];

        if (member->id != id || !member->has_responded)
            continue;
        for (size_t k = 0; k < member->n_features; k++)
            if (strcmp(member->features[k], feature) == 0)
                return member->stored_index >= index ? ADMIN_ENFORCES
                                                     : ADMIN_LAGS;
        return ADMIN_IGNORES;
    }
    return ADMIN_UNKNOWN;
}

static const char *member_label(struct admin *admin,
                                const Etcdserverpb__Member *member)
{
    char *id = mem_printf("%" PRIx64, member->id);
    const char *label = member->name[0] != '\0'
                            ? member->name
                            : arena_strdup(&admin->arena, id);

    free(id);
    return label;
}

/* A member that crashes before its store has a change starts without it, and serves local reads
 * until it has a leader again. A store is normally written within a second. */
static void await_verdicts(struct admin *admin, const char *feature,
                           const Etcdserverpb__MemberListResponse *list,
                           const Chorad__FeaturesResponse *response,
                           struct admin_verdict *verdicts)
{
    uint64_t deadline_ns = clock_mono_ns() + (uint64_t)admin->config.timeout_ns;
    uint64_t index = response->applied_index;

    for (;;) {
        bool some_lag = false;

        for (size_t i = 0; i < list->n_members; i++) {
            if (verdicts[i].support != ADMIN_ENFORCES)
                verdicts[i].support =
                    support_in(response, list->members[i]->id, feature, index);
            some_lag |= verdicts[i].support == ADMIN_LAGS;
        }
        if (!some_lag || clock_mono_ns() >= deadline_ns)
            return;
        (void)usleep(POLL_US);
        if (call_features(admin, &response) < 0)
            return;
    }
}

/* Any member of this release polls all others on their peer ports, which works behind a load
 * balancer too. If the endpoint cannot, the members' own client URLs are tried. */
int admin_check_feature(struct admin *admin, const char *feature,
                        struct admin_verdict **out, size_t *count,
                        struct errmsg *msg)
{
    const Etcdserverpb__MemberListResponse *list;
    const Chorad__FeaturesResponse *response;
    struct admin_verdict *verdicts;
    int err = admin_members(admin, &list, msg);

    if (err < 0)
        return err;
    if (admin_is_proxy_list(list))
        return err_set(msg, ERR_UNSUPPORTED,
                       "the endpoint is a gRPC proxy, which hides the members; "
                       "run the command again with a member in --endpoints");
    verdicts = arena_alloc(&admin->arena, list->n_members * sizeof(*verdicts));
    for (size_t i = 0; i < list->n_members; i++)
        verdicts[i] = (struct admin_verdict){
            member_label(admin, list->members[i]), ADMIN_UNKNOWN};
    err = call_features(admin, &response);
    for (size_t i = 0; i < list->n_members && err < 0; i++) {
        err = call_features_at(admin, list->members[i], &response);
        if (err == ERR_UNSUPPORTED)
            verdicts[i].support = ADMIN_IGNORES;
        /* A URL such as http://localhost:2379 can lead to another cluster. */
        if (err == 0 && (list->header == NULL ||
                         response->cluster_id != list->header->cluster_id))
            err = ERR_CLUSTER_ID_MISMATCH;
    }
    if (err == 0)
        await_verdicts(admin, feature, list, response, verdicts);
    *out = verdicts;
    *count = list->n_members;
    return 0;
}
