/* Checks etcd's watch guarantees for one watcher against the changelog. The events of a
 * response must be exactly the watcher's next ones, up to the end of a revision, so they
 * are ordered, unique, reliable and atomic. The position outlives a stream, so a watch
 * is also resumable. These functions may block. */
#ifndef SIM_SERVICES_WATCH_CHECK_H
#define SIM_SERVICES_WATCH_CHECK_H

#include "api_call.h"

struct watch_position {
    const Etcdserverpb__WatchCreateRequest *request;
    int64_t next_rev;       /* everything before it has been received */
    int64_t last_event_rev; /* 0: none yet */
    int64_t
        compacted_rev; /* at least the member's when it created the watcher */
};

/* Checks the events of one response, or of all its fragments, and advances. */
void watch_check_events(struct watch_position *position,
                        const struct api_call *call,
                        const Etcdserverpb__WatchResponse *response);
/* Checks a progress notification, and advances. */
void watch_check_progress(struct watch_position *position, int64_t rev);
/* Checks a cancellation because of a compaction, and advances to what is left. */
void watch_check_compacted(struct watch_position *position,
                           const struct api_call *call, int64_t compact_rev);

/* Returns the first revision up to `rev` with an event that has not been received, or 0. */
int64_t watch_check_first_missing(const struct watch_position *position,
                                  int64_t rev);

#endif
