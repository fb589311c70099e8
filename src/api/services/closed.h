/* Hides the functions that read the store without a permission check. A service
 * file that names one of them does not compile; it must use services/access.h.
 * The few exceptions define SERVICES_UNCHECKED_ACCESS and explain why. */
#ifndef CHORAD_SERVICES_CLOSED_H
#define CHORAD_SERVICES_CLOSED_H

/* The headers that declare these names must come before the names are poisoned. */
#include "chorad/apply.h"
#include "chorad/auth.h"
#include "chorad/feed.h"
#include "chorad/mvcc.h"
#include "chorad/node.h"
#include "chorad/store.h"

#ifndef SERVICES_UNCHECKED_ACCESS
#pragma GCC poison mvcc_reader_open mvcc_txn_range mvcc_hash_kv
#pragma GCC poison store_reader_open
#pragma GCC poison node_feed feed_subscribe
#pragma GCC poison auth_may_read auth_may_write
#pragma GCC poison request_permit_txn request_permit_lease
#endif

#endif
