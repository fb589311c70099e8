/* Asks the other members for this member's membership state, over the peer port. */
#include "own_state.h"

#include "chorad/peer.h"
#include "chorad/tls.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#define OWN_STATE_TIMEOUT_MS 2000
#define OWN_STATE_RESPONSE_MAX ((size_t)4 << 20)
/* A member completes a linearizable read before it responds to this path. */
#define OWN_STATE_QUORUM_PATH "/downgrade/enabled"

/* The status is 0 if there was no response. The caller closes the body. */
static struct peer_fetch fetch_from_peer(struct peer_fetch fetch,
                                         const char *path, const char *request)
{
    fetch.path = path;
    fetch.request = bytes_of_string(request);
    if (peer_fetch(&fetch, NULL) < 0)
        fetch.status = 0;
    return fetch;
}

static struct own_state read_offer(struct peer_fetch peer,
                                   const struct cluster_member *self)
{
    char *request = cluster_member_json(self);
    struct peer_fetch f = fetch_from_peer(peer, CLUSTER_OFFER_PATH, request);
    struct own_state own = {OWN_STATE_UNKNOWN};

    if (f.status == CLUSTER_OFFER_READY ||
        f.status == CLUSTER_OFFER_NO_LEADER) {
        own.state = OWN_STATE_USED;
    } else if ((f.status == CLUSTER_OFFER_NONE ||
                f.status == CLUSTER_OFFER_UNUSED) &&
               cluster_list_read(bytes_of(f.body.data, f.body.len),
                                 &own.members) == 0) {
        own.self = cluster_member_at(own.members.members, own.members.n,
                                     self->peer_urls);
        own.state = own.self != NULL ? OWN_STATE_UNUSED : OWN_STATE_NONE;
    }
    buf_close(&f.body);
    free(request);
    return own;
}

static struct own_state ask_one_peer(struct peer_fetch peer,
                                     const struct cluster_member *self)
{
    struct own_state own = read_offer(peer, self);
    struct peer_fetch quorum;

    if (own.state == OWN_STATE_UNKNOWN || own.state == OWN_STATE_USED)
        return own;
    quorum = fetch_from_peer(peer, OWN_STATE_QUORUM_PATH, "");
    buf_close(&quorum.body);
    if (quorum.status != 200)
        return own;
    cluster_list_close(&own.members);
    own = read_offer(peer, self);
    own.is_current = own.state != OWN_STATE_UNKNOWN;
    return own;
}

static int open_dialing_tls(const struct config *config, struct tls **tls,
                            struct errmsg *msg)
{
    const struct config_tls *files = &config->peer_tls;
    const struct tls_settings settings = {
        .cert_file = files->cert_file,
        .key_file = files->key_file,
        .client_cert_file = files->client_cert_file,
        .client_key_file = files->client_key_file,
        .trusted_ca_file = files->trusted_ca_file,
        .crl_file = files->crl_file,
        .client_only = true};

    *tls = NULL;
    return strstr(config->initial_cluster, "https://") == NULL
               ? 0
               : tls_open(&settings, time(NULL), tls, msg);
}

int own_state_ask(const struct config *config, struct own_state *own,
                  struct errmsg *msg)
{
    char *urls[] = {config->initial_advertise_peer_urls.items[0].text, NULL};
    const struct cluster_member self = {.name = config->name,
                                        .peer_urls = urls};
    struct peer_fetch peer = {.timeout_ms = OWN_STATE_TIMEOUT_MS,
                              .response_max = OWN_STATE_RESPONSE_MAX};
    int err = open_dialing_tls(config, &peer.tls, msg);

    *own = (struct own_state){OWN_STATE_UNKNOWN};
    for (size_t i = 0; err == 0 && i < config->n_members; i++) {
        struct own_state response;

        if (strcmp(config->members[i].name, config->name) == 0)
            continue;
        peer.url = config->members[i].peer_urls.items[0].text;
        response = ask_one_peer(peer, &self);
        if (response.state == OWN_STATE_UNKNOWN)
            continue;
        cluster_list_close(&own->members);
        *own = response;
        if (own->is_current || own->state == OWN_STATE_USED)
            break;
    }
    if (peer.tls != NULL)
        tls_close(peer.tls);
    return err;
}
