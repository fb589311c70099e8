/* Declares what the files of this module share. */
#ifndef CHORAD_REQUEST_INTERNAL_H
#define CHORAD_REQUEST_INTERNAL_H

#include "chorad/request.h"

/* Returns whether, in some choice of branches, a put with ignore_value or ignore_lease follows a
 * delete that covers its key and extends to the end of the key space. */
bool request_txn_keeps_deleted_key(const Etcdserverpb__TxnRequest *req);

#endif
