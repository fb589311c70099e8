/* Declares "chorad backup now", and the call with which it and "chorad undo" identify a
 * running cluster. */
#ifndef CHORAD_CMD_BACKUP_NOW_H
#define CHORAD_CMD_BACKUP_NOW_H

#include "cmd/connection.h"

/* A linearizable read. */
struct backup_position {
    uint64_t history;
    uint64_t index;
    int64_t revision;
    /* The leader's newest base; 0 if it knows none. */
    uint64_t base_index;
    uint64_t base_ms;
    uint64_t
        skew_ms; /* the leader's clock differs from this machine's by at least this */
};

/* ERR_UNSUPPORTED: the member or its leader runs etcd or an older chorad. */
int backup_read_position(struct client *client, int64_t timeout_ns,
                         struct backup_position *out, struct errmsg *msg);

extern const struct command backup_now_command;

#endif
