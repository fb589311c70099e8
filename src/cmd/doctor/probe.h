/* Declares the connections through which "chorad doctor" queries single members. */
#ifndef CHORAD_CMD_DOCTOR_PROBE_H
#define CHORAD_CMD_DOCTOR_PROBE_H

#include "internal.h"
#include "rpc_cluster.pb-c.h"
#include "rpc_maintenance.pb-c.h"

#define PROBES_MAX (4 * DOCTOR_MEMBERS_MAX)

/* One URL that has been tried. */
struct probe {
    const char *url;
    struct client_config config;
    struct client *client;
    const Etcdserverpb__StatusResponse *status; /* NULL: it failed */
    int err;
    struct errmsg msg;
    /* Set instead of `status` if the URL is etcd's gRPC proxy. It comes from any member. */
    const Etcdserverpb__StatusResponse *proxied;
    struct doctor_member *member; /* whose facts it has supplied */
    /* Whose own list is read through it: `member`, or a learner that refuses the login. */
    struct doctor_member *sampled;
};

struct collector {
    const struct tool_connection *connection;
    const char *metrics_urls; /* separated by commas; may be NULL */
    struct doctor_cluster *cluster;
    struct probe probes[PROBES_MAX];
    size_t probe_count;
    const struct probe *first; /* it has supplied the first member list */
    /* For each of the cluster's members, the entry that has led to it, or NULL. */
    const Etcdserverpb__Member *listed[DOCTOR_MEMBERS_MAX];
    struct arena arena;
    struct arena *lists; /* has the members' own lists, and their clients */
};

/* Connects and reads the status, once for each URL. NULL if there are too many. */
struct probe *probe_url(struct collector *c, const char *url);

/* The same for an advertised client URL. If a user logs in, an http URL is skipped to
 * protect the password, unless the first endpoint uses http too. */
struct probe *probe_client_url(struct collector *c, const char *url);
/* Makes a call with the collector's timeout and arena. An error is described in probe->msg. */
int probe_call(struct collector *c, struct probe *probe,
               struct client_call call, ProtobufCMessage **response);
/* Reads the status again. After an error, the probe keeps the previous one. */
int probe_status(struct collector *c, struct probe *probe);
/* Whether the header comes from that member of the examined cluster. Accepts NULL. */
bool probe_is_from(const struct collector *c,
                   const Etcdserverpb__ResponseHeader *header, uint64_t id);

/* The same for the probe's status. */
bool probe_reaches(const struct collector *c, const struct probe *probe,
                   uint64_t id);
/* Describes why the probe has not reached the expected member. */
struct doctor_text probe_failure(const struct probe *probe);

/* The list is in the collector's arena. An error is described in probe->msg. */
int probe_members(struct collector *c, struct probe *probe,
                  const Etcdserverpb__MemberListResponse **list);

/* Fails with ERR_CLUSTER_ID_MISMATCH if the first `count` probes reach more than one cluster. */
int probe_one_cluster(struct collector *c, size_t count, struct errmsg *msg);

/* Adds the members of the probe's list to the cluster, and makes it the first probe. */
int probe_first_list(struct collector *c, struct probe *first);
/* Samples each member's own list, and adds the members that the first list lacks. */
void probe_own_lists(struct collector *c);

/* Reads a learner's own list from its peer port. Returns NULL with the reason in `msg`. */
const Etcdserverpb__MemberListResponse *probe_learners_list(
    struct collector *c, const struct doctor_member *member,
    struct errmsg *msg);
/* If a member of this cluster runs at the peer URL of one that has never started, returns its
 * list, and otherwise NULL. Sets the member's `stranger_id`. */
const Etcdserverpb__MemberListResponse *probe_unstarted_member(
    struct collector *c, struct doctor_member *member);

/* Adds a sample of the own list of the probe's `sampled` member. Returns the list,
 * which is in the collector's arena, or NULL. */
const Etcdserverpb__MemberListResponse *probe_own_list(struct collector *c,
                                                       struct probe *probe);
/* Takes further samples for as long as the lists are suspect and not steady. */
void probe_lists_again(struct collector *c);

/* Call it after the member's metrics have been read. */
bool probe_is_certainly_etcd(const struct probe *probe);

/* These record the result in the cluster and in its members. */
void probe_auth(struct collector *c, struct probe *probe);
void probe_users(struct collector *c, struct probe *probe);
void probe_hashes(struct collector *c);
void probe_sample(struct collector *c);
void probe_space(struct collector *c);
void probe_top_clients(struct collector *c);

#endif
