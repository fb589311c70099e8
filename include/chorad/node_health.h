/* Derives one health state from the facts that a member knows about itself. The HTTP
 * checks, the gRPC Health service, the admission of calls and the console all read that
 * state. node/health.h has the terms and invariants, and docs/reference/health.md prints
 * the table. */
#ifndef CHORAD_NODE_HEALTH_H
#define CHORAD_NODE_HEALTH_H

#include <stdbool.h>

/* How far a member has caught up since its startup. Each stage serves the calls of
 * those before it, and other calls wait. Only the last stage is permanent. */
enum node_stage {
    NODE_STARTING, /* serves no calls */
    /* Has not caught up within the request timeout. Serves calls that return no keys. */
    NODE_LAGGING,
    /* Has found no leader for two election timeouts. Serves local reads. */
    NODE_LEADERLESS,
    NODE_SERVING, /* has passed a read barrier */
};

/* What a member can complete, from best to worst. */
enum node_availability {
    NODE_AVAILABLE,
    NODE_ELECTING,  /* has had no leader for a short time */
    NODE_DISK_SLOW, /* its disk has delayed writes for a short time */
    /* Its disk blocks writes. Read barriers may still pass. */
    NODE_DISK_BLOCKED,
    NODE_BEHIND,  /* reaches the leader, but passes no read barrier */
    NODE_CUT_OFF, /* reaches no leader */
};

/* For how long, without a break, a member has been unable to feed its watches. */
enum node_outage {
    NODE_OUTAGE_SHORT, /* or there is none */
    /* 2.5 election timeouts; 4 if it is leaderless and saw the leader exit. */
    NODE_OUTAGE_LEADER_LOST,
    NODE_OUTAGE_LONG, /* 20 election timeouts */
};

/* The strings are literals, or NULL if the fact does not hold. */
struct health_facts {
    const char *refusal;           /* why the member serves no clients */
    const char *listener_mismatch; /* why the other members cannot dial it */
    enum node_stage stage;
    enum node_availability availability;
    enum node_outage outage;
    bool has_caught_up; /* ever, with this data directory */
    bool is_published;  /* its name and client URLs, since its startup */
    bool is_sole_voter;
    bool has_leader;
    /* It has had none for 2.5 election timeouts, or for 4 if it saw the leader exit. */
    bool has_lost_leader;
    /* For half the request timeout, its disk has blocked writes or no waiting entry
     * was committed. */
    bool writes_are_stalled;
    bool redirects_clients; /* --redirect-clients */
};

/* What a call needs in order to complete. */
enum health_need {
    NEED_NOTHING, /* or the call must not be redirected */
    NEED_LEADER,  /* a response from the leader, as for a lease renewal */
    NEED_BARRIER, /* a read barrier */
    NEED_COMMIT,  /* an entry that is committed, and applied here */
    NEED_EVENTS,  /* a watch stream */
    HEALTH_NEEDS,
};

/* What happens to a new call of etcd's Go client. */
enum health_admission {
    ADMIT_SERVE,
    ADMIT_HOLD,     /* it waits for another state */
    ADMIT_REDIRECT, /* the same, but it is refused after a while */
};

struct node_health {
    /* Not NULL: every call, /health and /readyz fail for this reason. */
    const char *refusal;
    /* Why /health and /readyz fail. NULL: alarms and a linearizable read decide. */
    const char *health_error;
    const char *ready_error;
    bool is_serving; /* for the gRPC Health service */

    enum node_stage stage;
    enum node_stage first_read_stage; /* the first that serves local data */

    bool has_leader; /* for calls that require one */
    /* etcd's rule: every stream that requires a leader ends, because there is none. */
    bool leader_loss_ends_streams;

    /* The remaining fields are zero with --redirect-clients=false. */
    enum health_admission admission[HEALTH_NEEDS];
    /* A read that is held or redirected is served if a barrier passes meanwhile. */
    bool tries_reads;
    /* As a learner, it treats the Go client's streams as a voter does. That relies on
     * redirection to move them if it is cut off. */
    bool learner_takes_streams;
    bool is_redirecting; /* writes, at least */
    /* Watches and election observers that require a leader end, for any client. The member
     * may know a leader, but be behind it or blocked by its disk. */
    bool outage_ends_leader_watches;
    bool ends_watches; /* the other watches, of the Go client */
};

/* A pure function. */
struct node_health health_decide(const struct health_facts *facts);

#endif
