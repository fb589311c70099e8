/* Declares what the services for operators share. */
#ifndef CHORAD_SERVICES_ADMIN_INTERNAL_H
#define CHORAD_SERVICES_ADMIN_INTERNAL_H

#include "services/access.h"
#include "services/admin.h"

#include <pthread.h>

#define AUDIT_CALLS_MAX 8

struct health_watch;

struct admin_service {
    pthread_mutex_t health_lock; /* guards the list and each `posted` */
    struct list health_watches;
    atomic_bool serving;
    pthread_mutex_t snapshots_lock;
    pthread_cond_t snapshot_ended;
    unsigned snapshots; /* running snapshot threads; under snapshots_lock */
    struct metric_histogram *snapshot_took;
    /* Separate, so that other users cannot delay root's calls. */
    struct job_slot history_calls;
    struct job_slot base_calls;
    struct job_slot usage_calls;
    struct job_slot feature_calls;
    struct job_slot top_calls;
    struct job_slot audit_calls[AUDIT_CALLS_MAX];
};

/* ---- snapshot_rpc.c: Maintenance.Snapshot ---- */

void snapshot_stream_open(struct rpc_call *call);
void snapshot_stream_drained(struct rpc_call *call);
void snapshot_stream_done(struct rpc_call *call);

#endif
