/* Keeps a scan of the key bucket from filling the page cache.
 *
 * The window holds the pages of the next records. It requests those that are not cached,
 * and evicts the same ones when it moves on. It only advises the kernel: after any
 * failure, the scan faults its pages in as usual. A cached page that an earlier fault has
 * marked for readahead still starts one, and the pages of that readahead stay cached. */
#ifndef CHORAD_STORE_WINDOW_H
#define CHORAD_STORE_WINDOW_H

#include "internal.h"

struct store_window;

/* Opens a window at `from`, for the tree as it was when `txn` began. Returns NULL, which
 * the other functions accept, for another bucket or a store that fits into the cache. */
struct store_window *store_window_open(const struct store_env *env,
                                       MDB_txn *txn, enum store_bucket bucket,
                                       struct bytes from);
/* Call this for each record in ascending order, before its value is read. */
void store_window_visit(struct store_window *window, struct bytes key);
void store_window_close(struct store_window *window);

#endif
