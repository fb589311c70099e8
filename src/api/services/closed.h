/* What leads to the content of the store without asking who calls. A file of a
 * service that names one of these doesn't compile: it comes in through
 * services/access.h. The few that may name them say SERVICES_ASK_NOBODY, and
 * why. */
#ifndef CHORAD_SERVICES_CLOSED_H
#define CHORAD_SERVICES_CLOSED_H

/* All that declare them, before the names are taken away. */
#include "chorad/apply.h"
#include "chorad/auth.h"
#include "chorad/feed.h"
#include "chorad/mvcc.h"
#include "chorad/node.h"
#include "chorad/store.h"

#ifndef SERVICES_ASK_NOBODY
#pragma GCC poison mvcc_reader_open mvcc_txn_range mvcc_hash_kv
#pragma GCC poison store_reader_open
#pragma GCC poison node_feed feed_subscribe
#pragma GCC poison auth_may_read auth_may_write
#pragma GCC poison request_permit_txn request_permit_lease
#endif

#endif
