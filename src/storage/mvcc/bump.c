/* Increases the revision of a store, as etcdutl's --bump-revision does. */
#include "compact.h"
#include "record.h"

void mvcc_bump_store(struct store *store, int64_t rev)
{
    uint8_t space[REV_KEY_MAX];
    struct bytes key = rev_encode((struct rev_key){.rev = {rev, 0}}, space);

    (void)store_put(store, STORE_KEY, key, bytes_of_string(""));
    (void)store_put(store, STORE_META, bytes_of_string(META_SCHEDULED), key);
}
