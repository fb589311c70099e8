/* Compares this member's hash with those of the others at startup. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/base/units.h"
#include <inttypes.h>

static void ask_peer(const struct maintenance *maintenance,
                     const struct cluster_member *member, struct bytes request,
                     struct corrupt_response *response)
{
    uint64_t timeout_ms = engine_timeout_ns(maintenance->engine) / NS_PER_MS;

    for (char **url = member->peer_urls; *url != NULL && !response->known;
         url++) {
        struct errmsg why = {""};
        struct peer_fetch f = {.url = *url,
                               .path = CORRUPT_PATH,
                               .request = request,
                               .timeout_ms = timeout_ms,
                               .response_max = CORRUPT_RESPONSE_MAX};
        int err = remote_fetch(maintenance->config, &f, &why);

        if (err < 0 || f.status != 200 ||
            f.cluster_id != maintenance->domain->cluster_id ||
            corrupt_read_response(bytes_of(f.body.data, f.body.len), response) <
                0)
            log_warn("cannot fetch hash from remote peer",
                     LOG_HEX("remote-peer-id", member->id),
                     LOG_STR("remote-peer-endpoint", *url),
                     LOG_U64("status", f.status), LOG_STR("error", why.text),
                     LOG_BYTES("response", f.body.data, f.body.len));
        buf_close(&f.body);
    }
}

int maintenance_check_initially(struct maintenance *maintenance,
                                const struct mvcc_hash *own, struct errmsg *msg)
{
    struct buf request = {0};
    size_t compared = 0;
    size_t differing = 0;
    size_t n;
    const struct cluster_member *m =
        cluster_members(maintenance->domain->cluster, &n);

    if (own->incomparable) {
        log_warn("skipped the initial corruption check, because a compaction "
                 "is running and no key is live");
        return 0;
    }
    log_info("starting initial corruption check",
             LOG_HEX("local-member-id", maintenance->domain->member_id));
    corrupt_put_request(&request, own->hash_rev);
    for (size_t i = 0; i < n; i++) {
        struct corrupt_response response = {.id = m[i].id};

        if (m[i].id == maintenance->domain->member_id)
            continue;
        ask_peer(maintenance, &m[i], bytes_of(request.data, request.len),
                 &response);
        compared += corrupt_is_comparable(own, &response);
        if (!corrupt_differs(own, &response))
            continue;
        log_warn("found different hash values from remote peer",
                 LOG_HEX("remote-peer-id", m[i].id),
                 LOG_I64("revision", own->hash_rev),
                 LOG_U64("local-member-hash", own->hash),
                 LOG_U64("remote-peer-hash", response.hash.hash));
        differing++;
    }
    buf_close(&request);
    if (differing > 0)
        return err_set(msg, ERR_CORRUPT,
                       "%" PRIx64 " found data inconsistency with peers",
                       maintenance->domain->member_id);
    if (compared == 0)
        log_warn("skipped the initial corruption check, because no peer "
                 "returned a comparable hash");
    else
        log_info("initial corruption checking passed; no corruption",
                 LOG_HEX("local-member-id", maintenance->domain->member_id),
                 LOG_U64("number-of-peers-checked", compared));
    return 0;
}
