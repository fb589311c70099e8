/* Evaluates the hashes that members return, by the rules of etcd's corruption
 * checks. */
#include "internal.h"

#include "chorad/json.h"
#include <inttypes.h>
#include <stdlib.h>

/* ---- JSON as Go has it: zeros left out ---- */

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

/* ---- judging ---- */

bool corrupt_differs(const struct mvcc_hash *own,
                     const struct corrupt_response *response)
{
    return response->known && response->hash.compact_rev == own->compact_rev &&
           response->hash.hash != own->hash;
}

/* A member outside the majority of equal hashes, which may be the leader itself; 0 if
 * there is no such majority. */
static uint64_t find_outvoted(const struct corrupt_view *own,
                              const struct corrupt_response *responses,
                              size_t n)
{
    uint64_t *ids = mem_zalloc((n + 1) * sizeof(*ids));
    size_t n_ids;
    uint64_t id;

    (void)corrupt_compare(own->self, &own->before, responses, n, ids, &n_ids);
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
    /* The same revision hashed twice: its disk says something else now. */
    if (after->hash != before->hash && after->hash_rev == before->hash_rev &&
        after->compact_rev == before->compact_rev)
        return true;
    for (size_t i = 0; i < n; i++) {
        const struct corrupt_response *a = &responses[i];

        *id = a->id;
        /* A follower has nothing that the leader hasn't. */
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

/* Those with a hash, the member itself included. */
static size_t count_equal(const struct mvcc_hash *own,
                          const struct corrupt_response *responses, size_t n,
                          uint32_t hash)
{
    size_t found = own->hash == hash;

    for (size_t i = 0; i < n; i++)
        found += responses[i].known &&
                 responses[i].hash.compact_rev == own->compact_rev &&
                 responses[i].hash.hash == hash;
    return found;
}

enum corrupt_verdict corrupt_compare(uint64_t self, const struct mvcc_hash *own,
                                     const struct corrupt_response *responses,
                                     size_t n, uint64_t *ids, size_t *n_ids)
{
    size_t quorum = (n + 1) / 2 + 1;
    size_t compared = 0;
    bool differ = false;
    uint32_t most = own->hash;

    *n_ids = 0;
    for (size_t i = 0; i < n; i++) {
        const struct corrupt_response *a = &responses[i];

        if (!a->known || a->hash.compact_rev != own->compact_rev)
            continue;
        compared++;
        differ |= a->hash.hash != own->hash;
        if (count_equal(own, responses, n, a->hash.hash) >= quorum)
            most = a->hash.hash;
    }
    if (!differ)
        return compared == n ? CORRUPT_ALL_EQUAL : CORRUPT_UNDECIDED;
    if (count_equal(own, responses, n, most) < quorum)
        return CORRUPT_ANY;
    if (own->hash != most)
        ids[(*n_ids)++] = self;
    for (size_t i = 0; i < n; i++)
        if (responses[i].known &&
            responses[i].hash.compact_rev == own->compact_rev &&
            responses[i].hash.hash != most)
            ids[(*n_ids)++] = responses[i].id;
    return CORRUPT_SOME;
}
