/* Declares the result of polling all members for the `cluster` endpoint. */
#ifndef CHORAD_CONSOLE_CENSUS_H
#define CHORAD_CONSOLE_CENSUS_H

#include "internal.h"

#include "chorad/member_status.h"

#define CENSUS_ALARMS_MAX 64

struct polled_member {
    bool reachable;
    bool rejoining; /* a learner that the leader will promote */
    uint64_t after_ns;
    uint64_t lost_ms; /* Unix time of the disconnection; 0 if connected */
    struct bytes status_text;  /* chorad's /chorad/status; empty: none */
    struct bytes version_text; /* /version */
    /* The two texts, decoded on a console thread. */
    bool has_status;
    struct member_status status;
    struct json_object *version; /* NULL if absent or invalid */
};

struct census {
    struct node_status_poll poll;
    struct job *job;
    struct cluster_member *members; /* copies */
    struct polled_member *polled;   /* of each of them */
    size_t n;
    struct alarm alarms[CENSUS_ALARMS_MAX];
    size_t n_alarms;
    size_t leases;
    uint64_t began_ms;     /* Unix time */
    uint64_t commit_index; /* this member's, when the poll began */
};

/* Adds the findings of chorad/doctor.h to the response, as "doctor". */
void census_add_findings(struct job *job, const struct census *census);

#endif
