/* Decides from plain facts whether a member may exchange Raft messages, vote
 * and serve clients. Pure. node/standing.h has the terms and the invariants. */
#ifndef CHORAD_NODE_STANDING_VOTE_AND_SERVE_H
#define CHORAD_NODE_STANDING_VOTE_AND_SERVE_H

#include "chorad/raft.h"

/* Zeroed facts describe a member without any restriction. */
struct standing_facts {
    /* What the member waits for before it takes part in Raft. */
    bool awaits_founders;  /* all of them, with --bootstrap-require-all */
    bool awaits_admission; /* the leader's identity, during a rejoin */
    bool awaits_own_url;   /* the first result of the check for a copy */

    /* A peer may have been restored, or its own restore was abandoned. It does not vote. */
    bool awaits_peers;

    /* Its WAL. */
    bool wal_unchecked;  /* no store showed how far it must reach */
    bool loss_suspected; /* a heartbeat commits entries that it lacks */
    bool lost_entries;   /* no other heartbeat has refuted that in time */
    bool diverged;       /* the leader contradicts a committed entry */

    /* Its member id. */
    bool is_removed;
    bool is_copy; /* another process has that id at the registered peer URL */
    bool refused_as_replaced; /* the peers know that id with other data */
    bool has_no_history;      /* see no_history.c */
    bool founded_alone;       /* by accident, beside a cluster that lists it */

    /* Why the startup table refuses clients, or NULL. */
    const char *data_refusal;
};

/* The Raft messages that a member may send and receive. */
enum standing_messages {
    STANDING_NO_MESSAGES,
    STANDING_LISTENS,  /* only the leader's appends and heartbeats */
    STANDING_NO_VOTES, /* all but those that ask for a vote or a campaign */
    STANDING_ALL_MESSAGES,
};

/* Whether the member can keep its id. The startup table acts on this. */
enum standing_id {
    STANDING_ID_VALID,
    STANDING_ID_REPLACED,
    STANDING_ID_REMOVED,
    STANDING_ID_DIVERGED,
};

struct standing_verdict {
    enum standing_messages messages;
    enum standing_id id;
    bool is_excluded;    /* it has stepped down, and refuses clients */
    const char *refusal; /* why clients are refused, or NULL */
};

struct standing_verdict standing_decide(const struct standing_facts *facts);

bool standing_allows(enum standing_messages messages,
                     enum raft_message_type type);

#endif
