/* The members: which there are, who runs, and their lives. */
#ifndef SIM_MEMBER_H
#define SIM_MEMBER_H

#include "chorad/cluster.h"
#include "sim.h"

/* No member is added in this slot. It may run a clone. */
#define MEMBER_SPARE_SLOT (SIM_SLOTS - 1)

struct member {
    unsigned slot;
    struct life *life; /* NULL: down */
    uint64_t id;       /* 0: none in this slot */
    bool started;      /* has booted once */
    bool harmed;       /* its data may be unusable under its id (harm.h) */
    bool
        needs_operator; /* without --auto-rejoin: a repair cannot cure the harm */
    bool has_synced_entry; /* of any leader */
    bool was_harmed; /* and it has not recovered with undamaged files since */
    bool forces;     /* its settings have --force-new-cluster */
    uint64_t directory;   /* of its last life that opened */
    bool restarts_itself; /* its next life is a restart in place */
    bool removed;
    bool is_changing; /* an operator is adding or removing it (resize.h) */
    bool has_left;    /* that operator has removed it */
    bool repaired;    /* and has not started since */
    bool
        repair_failed; /* the next life opens the node without another attempt */
    uint64_t wal_start; /* when it last crashed */
    bool learner;
    struct cluster_list joins; /* the cluster it joins; else the first one */
    uint64_t joins_as;         /* its id in that list */
    uint64_t restarts_at;      /* 0: not down, or not by itself */
};

struct member_settings {
    unsigned first_members;
    uint64_t snapshot_count;
    uint64_t catchup_entries;
    uint64_t segment_bytes;
    uint64_t message_bytes; /* of entries in one message; 0: one entry */
    size_t messages;        /* under way to a member */
    bool pre_vote;
    bool has_priorities; /* otherwise all have the default */
    bool lease_checkpoint;
    bool leases_look_overdue; /* to each new leader */
    unsigned older_slots;     /* the first so many ignore lease countdowns */
    bool strict_reconfig;
    bool auto_rejoin;
    bool resizable;       /* as under `chorad cluster start` */
    bool peers_reachable; /* no startup fails to reach its peers by chance */
    bool wal_volume;      /* --wal-dir */
    uint64_t flush_interval_ns;
    uint64_t scrub_ns; /* these four intervals are 0 for never */
    uint64_t checkpoint_ns;
    uint64_t corrupt_check_ns;
    uint64_t compact_check_ns;
    bool initial_check;
    bool auto_defrag;
    bool checks_pages_later; /* as with a large store */
};
extern struct member_settings member_settings;

struct member *member_at(unsigned slot);
void member_start_cluster(void);
void member_start(struct member *m);
/* Power failure, or only the process ends. */
void member_crash(struct member *m, bool power);
/* Starts the member after this delay if it is down, as a service manager does. */
void member_restart_after(struct member *m, uint64_t delay_ns);
/* Valid until the next call. */
const char *member_store_path(const struct member *m);
/* Returns whether its store file has a flipped bit, which may be in a free page. */
bool member_is_damaged(const struct member *m);
/* In order. */
void member_stop(struct member *m);

/* The slot's, if it runs; else NULL. */
struct life *member_life(unsigned slot);
/* One that runs; NULL if none does. */
struct life *member_random_life(void);
struct life *member_leader(void);
/* The members are those in the first slots, and all run with sound data. */
bool member_all_are_sound(void);
/* Of those who have joined, the last one that runs; or NULL. */
struct member *member_newest(void);
/* Belongs to the cluster as far as we know, and could run. */
bool member_counts(const struct member *m);
unsigned member_count(void);
/* It and the sound members run, and have saved each other's directory id and history. */
bool member_is_known_to_all(const struct member *m);

/* A slot for a new one; NULL: all are used. */
struct member *member_free_slot(void);
/* Returns the cluster id that the settings lead to. */
uint64_t member_first_cluster_id(void);
const char *member_name(unsigned slot);
const char *const *member_urls(unsigned slot);
/* Returns the slot of a peer URL, or SIM_SLOTS. */
unsigned member_slot_at(const char *url);
/* The cluster has taken it in: it starts. Without a list, it has a founder's settings. */
void member_join(struct member *m, uint64_t id, bool learner,
                 const struct cluster_list *list);

#endif
