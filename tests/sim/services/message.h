/* Declares helpers for the protobuf messages that simulated clients build and compare. */
#ifndef SIM_SERVICES_MESSAGE_H
#define SIM_SERVICES_MESSAGE_H

#include "chorad/request.h"
#include "rpc.pb-c.h"

/* Holds all messages until the process ends, so that a check can refer to any of them. */
extern struct arena message_arena;

/* Returns a message with its default values. */
void *message_new(const ProtobufCMessageDescriptor *type);
/* Fails the run if the bytes are malformed. */
void *message_unpack(const ProtobufCMessageDescriptor *type, struct bytes data);
/* Compares two messages of one type. Either may be NULL. */
bool message_equal(const void *a, const void *b);

/* Adds an item to the end of a repeated message field. */
#define MESSAGE_APPEND(message, field, item)                                   \
    do {                                                                       \
        (message)->field =                                                     \
            message_make_room((message)->field, (message)->n_##field);         \
        (message)->field[(message)->n_##field++] = (item);                     \
    } while (0)
/* Returns an array that holds the `n` pointers and has room for one more. */
void *message_make_room(void *pointers, size_t n);

ProtobufCBinaryData message_text(const char *fmt, ...)
    __attribute__((format(printf, 1, 2)));
int message_compare(ProtobufCBinaryData a, ProtobufCBinaryData b);
/* Follows etcd: an empty `end` selects one key, and "\0" all keys from `first` on. */
bool message_in_range(ProtobufCBinaryData key, ProtobufCBinaryData first,
                      ProtobufCBinaryData end);

#endif
