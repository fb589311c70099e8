/* Encodes errors as JSON in the format of etcd's gateway. Pure. */
#ifndef CHORAD_GATEWAY_STATUS_H
#define CHORAD_GATEWAY_STATUS_H

#include "chorad/base/mem.h"

/* Appends {"code":N,"message":"..."}. ERR_MALFORMED: the text isn't UTF-8, and
 * what stands there says so, as Go's has it; its code is GRPC_INTERNAL. */
int status_print(struct buf *json, int grpc_code, struct bytes text);

/* The same as an item of a stream, without its newline: {"error":...}. */
void status_print_item(struct buf *json, int grpc_code, struct bytes text);

#endif
