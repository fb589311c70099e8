/* Defines the settings that the services receive at startup. */
#ifndef CHORAD_SERVICES_CONFIG_H
#define CHORAD_SERVICES_CONFIG_H

#include "chorad/module_flags.h"

#include <stdbool.h>
#include <stdint.h>

struct node;
struct tls;
struct tracer;

struct services_config {
    struct module_flags flags;
    struct node *node;     /* outlives the services */
    struct tracer *tracer; /* the same; NULL if tracing is off */
    struct tls *tls;       /* from services_set_tls */
    uint64_t max_request_bytes;
    uint32_t max_txn_ops;
    /* As given, for Status: 0 is the default of 2 GiB, negative is none. */
    int64_t quota_bytes;
    /* Cost of hashing a password. */
    unsigned bcrypt_cost;
    /* The Health service reports NOT_SERVING during a defragmentation. */
    bool stop_on_defrag;
};

#endif
