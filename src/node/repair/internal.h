/* Declarations shared within src/node/repair. */
#ifndef CHORAD_NODE_REPAIR_INTERNAL_H
#define CHORAD_NODE_REPAIR_INTERNAL_H

#include "node/repair.h"

#define REPAIR_RESPONSE_MAX ((size_t)256)
/* The pause after a failed repair. It keeps a repair that fails every time from
 * restarting the member continuously. */
#define REPAIR_PAUSE_NS (60 * NS_PER_S)

/* ---- request.c: pure ---- */

/* The body of POST REPAIR_PATH: the five numbers below as big-endian u64, then the
 * identity as text. The response has one of these statuses, and a reason as text. */
enum { REPAIR_ACCEPTED = 200, REPAIR_SENDING = 202, REPAIR_REFUSED = 503 };

enum repair_action {
    REPAIR_PROBE, /* only reports whether the member could send */
    REPAIR_SEND,
    REPAIR_SEND_IF_LEADER,
    REPAIR_ACTIONS,
};

struct repair_request {
    enum repair_action action;
    uint64_t cluster_id;
    uint64_t member_id;
    uint64_t wal_start; /* the index of the WAL's snapshot record */
    uint64_t free_bytes;
    struct identity identity;
};

void repair_request_put(const struct repair_request *request, struct buf *out);
/* ERR_MALFORMED, ERR_TOOBIG. */
int repair_request_get(struct bytes body, struct repair_request *out);

/* Whether an image and a WAL together contain every entry. */
bool repair_reaches_wal(uint64_t image_index, uint64_t wal_start);

/* Whether there is space for an image of such a store and for the store built from it. */
bool repair_fits(uint64_t free_bytes, uint64_t store_bytes);

/* Describes a response other than REPAIR_ACCEPTED. */
void repair_describe_refusal(struct errmsg *msg, uint64_t member, int err,
                             unsigned status, struct bytes body);

/* ---- files.c: <data-dir>/member/repair ---- */

uint64_t repair_free_bytes(const struct node_config *config);

int repair_write_marker(const struct node_config *config, const char *reason,
                        struct errmsg *msg);
int repair_remove_marker(const struct node_config *config, struct errmsg *msg);
/* Renames the marker, so that the member knows after any crash to disarm its alarm. */
int repair_mark_done(const struct node_config *config, struct errmsg *msg);
bool repair_is_done(const struct node_config *config);
int repair_forget_done(const struct node_config *config, struct errmsg *msg);

/* `json` is from cluster_list_json, and lists `n` members. */
int repair_write_peers(const struct node_config *config, const char *json,
                       size_t n, struct errmsg *msg);

struct repair_history {
    uint64_t total;
    uint64_t last_day; /* repairs in the last 24 hours */
    uint64_t last_s;   /* Unix time of the latest one, or 0 */
};
struct repair_history repair_read_history(const struct node_config *config);
int repair_add_to_history(const struct node_config *config, struct errmsg *msg);

/* ---- disarm.c ---- */

/* Whether a CORRUPT alarm names that member. */
bool repair_is_alarmed(const struct domain *domain, uint64_t member_id);

/* ---- replace.c: blocks ---- */

/* The data directory of a member whose node is not open. */
struct repair_target {
    const struct node_config *config;
    struct wal *wal;
    struct wal_contents log;
    struct identity identity;
};

/* Close it with repair_target_close also after an error. */
int repair_target_open(struct repair_target *target, struct errmsg *msg);
void repair_target_close(struct repair_target *target);

/* Step 4 of chorad/repair.h, with the image at `path` and the SNAP message that it came
 * with. ERR_AGAIN: the image is unusable and nothing has changed. */
int repair_replace_store(struct repair_target *target,
                         const struct raft_message *message, const char *path,
                         struct errmsg *msg);

/* ---- sources.c ---- */

/* Starts to rewrite the list of peers if the membership has changed. */
void damage_save_sources(struct damage *damage);

#endif
