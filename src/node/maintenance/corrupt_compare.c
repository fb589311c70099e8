/* Encodes hash requests, parses the responses, and decides from the members'
 * hashes which of them are corrupt. */
#include "internal.h"

#include "chorad/json.h"
#include <inttypes.h>
#include <stdlib.h>

/* ---- JSON, with zero fields omitted as in Go ---- */

void corrupt_put_request(struct buf *out, int64_t revision)
{
    if (revision == 0)
        buf_printf(out, "{}");
    else
        buf_printf(out, "{\"revision\":%" PRId64 "}", revision);
}

int corrupt_read_response(struct bytes body, struct corrupt_response *response)
{
    json_object *obj = json_read(body, json_type_object);
    json_object *header = json_member(obj, "header", json_type_object);

    if (header != NULL) {
        response->revision = json_int64(header, "revision");
        response->hash.hash = (uint32_t)json_int64(obj, "hash");
        response->hash.compact_rev = json_int64(obj, "compact_revision");
        response->hash.hash_rev = json_int64(obj, "hash_revision");
        response->known = true;
    }
    json_object_put(obj);
    return header != NULL ? 0 : ERR_INVALID;
}

/* ---- comparing ---- */

bool corrupt_is_comparable(const struct mvcc_hash *own,
                           const struct corrupt_response *response)
{
    return response->known && response->hash.compact_rev == own->compact_rev;
}

/* Returns this member's hash if mvcc_hash_matches accepts the response's hash,
 * and otherwise the response's. */
static uint32_t normalized_hash(const struct mvcc_hash *own,
                                const struct corrupt_response *response)
{
    return mvcc_hash_matches(own, response->hash.hash) ? own->hash
                                                       : response->hash.hash;
}

bool corrupt_differs(const struct mvcc_hash *own,
                     const struct corrupt_response *response)
{
    return corrupt_is_comparable(own, response) &&
           !mvcc_hash_matches(own, response->hash.hash);
}

/* Returns a member whose hash differs from the majority's, which may be the
 * leader itself. Returns 0 if no majority agrees. */
static uint64_t find_outvoted(const struct corrupt_view *own,
                              const struct corrupt_response *responses,
                              size_t n)
{
    uint64_t *ids = mem_zalloc((n + 1) * sizeof(*ids));
    struct corrupt_response leader = {.id = own->self, .hash = own->before};
    size_t n_ids;
    uint64_t id;

    (void)corrupt_compare(&leader, responses, n, ids, &n_ids);
    id = ids[0];
    free(ids);
    return id;
}

bool corrupt_find(const struct corrupt_view *own,
                  const struct corrupt_response *responses, size_t n,
                  uint64_t *id)
{
    const struct mvcc_hash *before = &own->before;
    const struct mvcc_hash *after = &own->after;

    *id = own->self;
    /* Two different hashes of the same revision mean that the leader's own
     * store is corrupt. */
    if (after->hash != before->hash && after->hash_rev == before->hash_rev &&
        after->compact_rev == before->compact_rev)
        return true;
    for (size_t i = 0; i < n; i++) {
        const struct corrupt_response *a = &responses[i];

        *id = a->id;
        /* The leader read its own state after a read barrier that followed the
         * responses, so no correct follower can have reported a later revision
         * or compaction. */
        if (a->known && (a->revision > own->revision ||
                         a->hash.compact_rev > after->compact_rev))
            return true;
        if (corrupt_differs(before, a)) {
            *id = find_outvoted(own, responses, n);
            return true;
        }
    }
    return false;
}

static bool is_majority_hash(const struct corrupt_response *own,
                             const struct corrupt_response *responses, size_t n,
                             uint32_t hash)
{
    size_t voters = !own->is_learner;
    size_t equal = !own->is_learner && own->hash.hash == hash;

    for (size_t i = 0; i < n; i++) {
        const struct corrupt_response *a = &responses[i];

        if (a->is_learner)
            continue;
        voters++;
        equal += corrupt_is_comparable(&own->hash, a) &&
                 normalized_hash(&own->hash, a) == hash;
    }
    return 2 * equal > voters;
}

enum corrupt_verdict corrupt_compare(const struct corrupt_response *own,
                                     const struct corrupt_response *responses,
                                     size_t n, uint64_t *ids, size_t *n_ids)
{
    size_t compared = 0;
    bool differ = false;
    uint32_t most = own->hash.hash;

    *n_ids = 0;
    for (size_t i = 0; i < n; i++) {
        uint32_t hash = normalized_hash(&own->hash, &responses[i]);

        if (!corrupt_is_comparable(&own->hash, &responses[i]))
            continue;
        compared++;
        differ |= hash != own->hash.hash;
        if (is_majority_hash(own, responses, n, hash))
            most = hash;
    }
    if (!differ)
        return compared == n ? CORRUPT_ALL_EQUAL : CORRUPT_UNDECIDED;
    if (!is_majority_hash(own, responses, n, most))
        return CORRUPT_ANY;
    if (own->hash.hash != most)
        ids[(*n_ids)++] = own->id;
    for (size_t i = 0; i < n; i++)
        if (corrupt_is_comparable(&own->hash, &responses[i]) &&
            normalized_hash(&own->hash, &responses[i]) != most)
            ids[(*n_ids)++] = responses[i].id;
    return CORRUPT_SOME;
}
