/* Defines the settings that the services receive at startup. */
#ifndef CHORAD_SERVICES_CONFIG_H
#define CHORAD_SERVICES_CONFIG_H

#include <stdbool.h>
#include <stdint.h>

struct node;
struct tls;
struct tracer;

struct services_config {
    struct node *node;     /* outlives the services */
    struct tracer *tracer; /* the same; NULL if tracing is off */
    struct tls *tls;       /* from services_set_tls */
    uint64_t max_request_bytes;
    uint32_t max_txn_ops;
    /* Unary calls and reads, respectively, are logged if they take longer. */
    uint64_t warn_unary_ns;
    uint64_t warn_apply_ns;
    /* As given, for Status: 0 is the default of 2 GiB, negative is none. */
    int64_t quota_bytes;
    /* Between progress notifications of a watcher that asked for them. */
    uint64_t watch_progress_ns;
    /* Cost of hashing a password. */
    unsigned bcrypt_cost;
    /* The Health service reports NOT_SERVING during a defragmentation. */
    bool stop_on_defrag;
};

#endif
