/* Declarations shared within src/node/other_clusters. */
#ifndef CHORAD_NODE_OTHER_CLUSTERS_INTERNAL_H
#define CHORAD_NODE_OTHER_CLUSTERS_INTERNAL_H

#include "chorad/base/units.h"
#include "node/other_clusters.h"

#define OTHERS_LOG_EVERY_NS (10 * NS_PER_S)

struct named_peer {
    struct other_clusters *others;
    char *url;
    char *request;
    struct peers_call call;
    unsigned status; /* 0: no response */
};

/* ---- poll.c ---- */

/* Compares with url_same_but_for_tls. `urls` ends in NULL, or is NULL. */
bool others_has_url(const char *const *urls, const char *url);

/* ---- wait.c ---- */

void others_begin_wait(struct other_clusters *others);
/* A restored peer cannot admit this member yet. Has no effect once the wait has ended. */
void others_prolong_wait(struct other_clusters *others);
/* `body` is that of COMPARE_RESTORED. */
void others_note_restored_peer(struct other_clusters *others,
                               struct bytes body);
/* Ends the wait if the responses of the current round allow that. */
void others_weigh_responses(struct other_clusters *others);
void others_check_wait(struct other_clusters *others, uint64_t now_ns);

/* ---- own_restore.c ---- */

/* The member at `url` has had a leader since this member's restore. */
void others_abandon_restore(struct other_clusters *others, const char *url);
void others_check_own_restore(struct other_clusters *others, uint64_t now_ns);

/* ---- report.c ---- */

/* A separate cluster has called from a URL that this member does not name. */
void others_note_unnamed_caller(struct other_clusters *others, const char *url);
/* Call it at the end of a round. */
void others_report_separate(struct other_clusters *others);

#endif
