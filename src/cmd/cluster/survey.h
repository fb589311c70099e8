/* Declares how "chorad cluster set" and "rotate-ca" read the state of the running members. */
#ifndef CHORAD_CLUSTER_SURVEY_H
#define CHORAD_CLUSTER_SURVEY_H

#include "cmd/cluster/host.h"

struct surveyed_member {
    char *name; /* or else its ID */
    char *url;  /* of its client port */
    bool is_self;
    bool is_voter;
    char *metrics; /* its /metrics page; NULL: `failure` has the reason */
    struct errmsg failure;
};

struct survey {
    const struct site *site;
    struct managed_host host;
    struct admin *admin; /* connected to a member that had a quorum */
    struct surveyed_member *members; /* sorted by name */
    size_t count;
};

/* Reads host.json, and connects to nothing. Call survey_close even after an error. */
int survey_open(struct survey *survey, const struct site *site,
                struct errmsg *msg);
void survey_close(struct survey *survey);
/* Reads the members and their metrics, which needs a quorum but not this host's member. It
 * replaces earlier results, and starts threads. */
int survey_run(struct survey *survey, struct errmsg *msg);

/* Returns whether this host's client port accepts connections. */
bool survey_self_is_running(const struct survey *survey);
/* Connects to this host's member. Close *admin even after an error. */
int survey_connect_self(const struct survey *survey, struct admin **admin,
                        struct errmsg *msg);
/* Returns the /metrics page of this host's member, or NULL. The caller frees it. */
char *survey_own_metrics(const struct survey *survey, struct errmsg *msg);
/* Succeeds if the member at `url` completes a linearizable read. NULL is this host's. */
int survey_probe(const struct survey *survey, const char *url,
                 struct errmsg *msg);

/* Returns the value of a series such as name{label="value"}, or 0 if it is absent. */
double survey_number(const char *page, const char *series);
/* The same for an ID or a digest. */
uint32_t survey_metric(const char *page, const char *series);

#endif
