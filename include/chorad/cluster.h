/* Keeps the membership: the members' ids and URLs, and the cluster version. It
 * is stored as etcd's JSON in the buckets members, members_removed and cluster.
 * Only the loop thread may use it, except for functions marked pure. */
#ifndef CHORAD_CLUSTER_H
#define CHORAD_CLUSTER_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"
#include "chorad/raft.h"
#include "chorad/store.h"
#include <stdbool.h>
#include <stdint.h>

/* The versions of etcd's API and storage schema that chorad implements. */
#define CLUSTER_API_VERSION "3.7.1"
#define CLUSTER_STORAGE_VERSION "3.7.0"
/* The oldest cluster version that chorad joins (source: etcd). */
#define CLUSTER_MIN_VERSION "3.0.0"

/* ---- members as values: pure ---- */

/* All strings and lists are malloc'ed. The URL lists end with NULL. */
struct cluster_member {
    uint64_t id;
    /* After MemberAdd, "" until the member has published its attributes. */
    char *name;
    char **peer_urls;
    char **client_urls;
    bool is_learner;
};

/* Malloc'ed, sorted by id. */
struct cluster_list {
    struct cluster_member *members;
    size_t n;
};

/* Returns a member id: the first 8 bytes, big endian, of the SHA-1 of the sorted peer
 * URLs and the token (docs/reference/formats.md). */
uint64_t cluster_member_id(const char *const *peer_urls, const char *token);
/* As cluster_member_id for a member that is added to a running cluster; the time
 * replaces the token. */
uint64_t cluster_added_member_id(const char *const *peer_urls, uint64_t unix_s);
/* Returns the cluster id, from the SHA-1 of the sorted member ids. Sorts `ids` in
 * place. */
uint64_t cluster_id(uint64_t *ids, size_t n);

/* Returns the member as etcd's JSON, the context of a configuration change that adds or
 * updates it. The caller frees it. */
char *cluster_member_json(const struct cluster_member *member);
/* Returns the context of a change that adds a learner: that JSON, and the proposer's limit on
 * learners, which etcd and releases up to 0.4.0 ignore. The caller frees it. */
char *cluster_learner_json(const struct cluster_member *member,
                           size_t max_learners);
/* Returns the context of a change that promotes the member. The caller frees it. */
char *cluster_promote_json(uint64_t id);

/* Sets the fields that the JSON object contains: id, name, URLs and learner flag. Other
 * fields keep their values; `member` may be zeroed or partly filled. ERR_INVALID: the
 * JSON is invalid, and `member` is unchanged. */
int cluster_member_read(struct bytes json, struct cluster_member *member);
struct cluster_member cluster_member_copy(const struct cluster_member *member);
void cluster_member_close(struct cluster_member *member);
/* Returns the member that has one of the peer URLs in any spelling (url_same), or else the
 * one that is still registered with http at the host and port of an https URL, or NULL.
 * Not for applying entries, whose results must be the same in every release. */
struct cluster_member *cluster_member_at(struct cluster_member *members,
                                         size_t n, char *const *urls);

/* Encode and decode the body of the response to GET /members. The caller frees the
 * result. ERR_INVALID. */
char *cluster_list_json(const struct cluster_member *members, size_t n);
int cluster_list_read(struct bytes json, struct cluster_list *out);
void cluster_list_close(struct cluster_list *list);

/* ---- requests of the v2 API: pure ---- */

/* Before 3.6, etcd logged member attributes and the cluster version as v2 API requests:
 * a bare etcdserverpb.Request instead of an InternalRaftRequest. */
enum cluster_v2_kind {
    CLUSTER_V2_NONE, /* not a v2 request */
    /* Sets the attributes of member `id` to the JSON in `value`. */
    CLUSTER_V2_ATTRIBUTES,
    CLUSTER_V2_VERSION, /* sets the cluster version to `value` */
    CLUSTER_V2_OTHER,   /* any other v2 request */
};

struct cluster_v2 {
    enum cluster_v2_kind kind;
    uint64_t id;
    struct bytes value; /* borrowed from the entry */
    bool writes_key;    /* it tries to set a client's key or directory */
};

/* Classifies and decodes an entry's payload. */
struct cluster_v2 cluster_v2_read(struct bytes payload);

/* ---- versions: pure ---- */

struct cluster_semver {
    int64_t major;
    int64_t minor;
    int64_t patch;
};

/* Parses a version such as "3.7.1", ignoring a suffix ("-rc.1", "+git").
 * ERR_INVALID. */
int cluster_semver_read(const char *text, struct cluster_semver *out);
/* Returns a negative number, 0 or a positive number, as strcmp does. */
int cluster_semver_compare(struct cluster_semver a, struct cluster_semver b);

/* Returns whether the version's major and minor are not newer than this server's. */
bool cluster_is_supported(const char *version);

struct cluster_version_view {
    const char *cluster; /* the current cluster version, or NULL */
    /* The lowest server version of all members; NULL if any is unknown. */
    const struct cluster_semver *lowest;
    const char *downgrade; /* the target of a running downgrade, or NULL */
};

/* Computes the cluster version that the leader should propose. Returns false if it
 * should not change. Only major and minor count (source: etcd's version monitor). */
bool cluster_decide_version(const struct cluster_version_view *view,
                            struct cluster_semver *out);

/* Parses the target of a Downgrade request, "3.6" or "3.6.0". ERR_DOWNGRADE_FORMAT. */
int cluster_downgrade_read(const char *text, struct cluster_semver *out);
/* Returns whether `target` is exactly one minor version below the cluster version. */
bool cluster_downgrade_allowed(const char *cluster,
                               struct cluster_semver target);

/* ---- bootstrapping without data: pure ---- */

/* The initial cluster of a member that has no data. */
struct cluster_start {
    struct cluster_list list;
    uint64_t cluster_id;
    uint64_t self; /* the member's own id */
    bool join;     /* the cluster is already running */
};

/* Adds a member of --initial-cluster, copying the arguments. Its id is derived from the
 * URLs and the token. ERR_EXISTS: another member has that id. */
int cluster_start_add(struct cluster_start *start, const char *name,
                      const char *const *peer_urls, const char *token,
                      struct errmsg *msg);
/* Sets the cluster id and start->self, after all members are added. ERR_NOTFOUND: no
 * member is named `self`. */
int cluster_start_finish(struct cluster_start *start, const char *self);
/* Returns whether two URL lists denote the same addresses. If not, sets `why`. */
typedef bool (*cluster_same_urls_cb)(void *arg, char *const *a, char *const *b,
                                     struct errmsg *why);
/* Adopts the member ids and cluster id of a running cluster, matching members by their
 * peer URLs. ERR_INVALID, with the differences, if the members do not match. */
int cluster_start_join(struct cluster_start *start,
                       const struct cluster_list *running, uint64_t cluster_id,
                       cluster_same_urls_cb same_urls, void *arg,
                       struct errmsg *msg);
void cluster_start_close(struct cluster_start *start);

/* ---- the membership ---- */

struct cluster;

/* Loads the membership from the store. It is empty for a new store. */
int cluster_open(struct store *store, struct cluster **out, struct errmsg *msg);
/* Returns an empty membership without a store. Its changes stay in memory. */
struct cluster *cluster_new(void);
/* Loads a membership without a store from the reader's open transaction. */
int cluster_view(struct store_reader *reader, struct cluster **out,
                 struct errmsg *msg);
void cluster_close(struct cluster *cluster);
/* Directs later writes to `store`. */
void cluster_use_store(struct cluster *cluster, struct store *store);

/* ---- changes from the Raft log ---- */

/* The values are those of raftpb.ConfChangeType. */
enum cluster_change_type {
    CLUSTER_ADD = 0, /* also promotes a learner, if the context has isPromote */
    CLUSTER_REMOVE = 1,
    CLUSTER_UPDATE = 2,
    CLUSTER_ADD_LEARNER = 3,
};

struct cluster_change {
    enum cluster_change_type type;
    uint64_t id;
    struct bytes context; /* JSON; for a removal, none or CLUSTER_VACATE */
};

/* Returns the change of an entry that has exactly one. It borrows the context. */
struct cluster_change cluster_change_of(const struct raft_conf_change *cc);
bool cluster_is_promotion(const struct cluster_change *change);
/* Validates a change. ERR_INVALID: the context is not a valid member;
 * ERR_MEMBER_NOT_FOUND, also for a removed member; ERR_MEMBER_EXISTS,
 * ERR_PEER_URL_EXISTS, ERR_NOT_LEARNER, ERR_TOO_MANY_LEARNERS. `max_learners` counts only if the
 * change has no limit of its own. While the cluster version is 3.4 or 3.5, the limit of those
 * versions, one learner, replaces both. */
int cluster_check(const struct cluster *cluster,
                  const struct cluster_change *change, size_t max_learners);
/* Applies and stores a change that cluster_check has accepted. */
void cluster_apply(struct cluster *cluster,
                   const struct cluster_change *change);

/* Notes a change that cluster_check has refused. If it adds a member, that member's
 * attributes or its promotion add it after all. This is not stored: after a restart, pass the changes
 * again. Those that took effect are ignored. */
void cluster_note_refusal(struct cluster *cluster,
                          const struct cluster_change *change);
/* Adds an unknown member from the JSON that it has published. ERR_INVALID: that is not the
 * record of a member with this id and a peer URL. */
int cluster_add_published(struct cluster *cluster, uint64_t id,
                          struct bytes record);
/* Returns whether the id is that of a member, a removed member or a refused one. */
bool cluster_knows(const struct cluster *cluster, uint64_t id);

/* Stores the name and the NULL-terminated client URLs that a member has published.
 * Ignores an unknown id. */
void cluster_set_attributes(struct cluster *cluster, uint64_t id,
                            const char *name, char *const *client_urls);
/* Does the same for a request of the kind CLUSTER_V2_ATTRIBUTES. ERR_CORRUPT. */
int cluster_set_v2_attributes(struct cluster *cluster,
                              const struct cluster_v2 *request);

/* Stores the cluster version, such as "3.7.0". */
void cluster_set_version(struct cluster *cluster, const char *version);

/* Stores the target version of a downgrade; NULL ends the downgrade. */
void cluster_set_downgrade(struct cluster *cluster, const char *target);

/* Sets the storage version to the cluster version, if this server knows that schema.
 * Below 3.6 it deletes the storage version instead. Returns true if it changed.
 * Each member does this locally, without a Raft entry. */
bool cluster_follow_version(struct cluster *cluster);

/* Writes Raft's configuration to the meta bucket, as etcd does; the ids must be sorted. */
void cluster_save_conf_state(struct cluster *cluster, const uint64_t *voters,
                             size_t n_voters, const uint64_t *learners,
                             size_t n_learners);
/* Writes the configuration that follows from the members. etcd reads it if it gets the
 * database again, in a snapshot or an export. */
void cluster_save_raft_conf(struct cluster *cluster);
/* Reads that record into a zeroed `conf`, which stays empty without one. etcd 3.4 does
 * not write it, and a restore by etcd leaves that of the cluster that was backed up. */
int cluster_load_conf_state(const struct cluster *cluster,
                            struct raft_conf_state *conf, struct errmsg *msg);

/* ---- corrections (node/member_table.h) ---- */

/* Replaces the members, the removed ids and the version with those of `from`, and writes
 * only the records that differ. It keeps what a v2 store cannot express: vacancies, and
 * the name of a member that has not published its attributes. It also keeps a learner that
 * `from` has refused, because etcd lists a learner only if it has accepted it. */
void cluster_adopt(struct cluster *cluster, const struct cluster *from);
/* Deletes the record of a member that Raft does not have. Unlike a removal, this does
 * not record the id as removed. */
void cluster_drop_member(struct cluster *cluster, uint64_t id);
/* Clears the learner flag of an existing member. */
void cluster_mark_voter(struct cluster *cluster, uint64_t id);

/* ---- rejoining (node/rejoin.h) ---- */

/* As the context of a removal, this leaves a vacancy: a record that a member with the
 * same peer URLs may add itself. etcd and chorad 0.1 ignore the context. The vacancy
 * lasts until that member has its old role again, or until an operator adds or removes
 * a member with those URLs. */
#define CLUSTER_VACATE "vacate"

enum cluster_seat {
    CLUSTER_SEAT_NONE,   /* neither a member nor a vacancy has the URLs */
    CLUSTER_SEAT_UNUSED, /* a member that has never been started */
    CLUSTER_SEAT_USED,
};
/* Returns whether a member or a vacancy has one of the peer URLs, and if it was
 * used. `has_run`: the host at these URLs has this cluster's history id or a removed id. */
enum cluster_seat cluster_seat_at(const struct cluster *cluster,
                                  char *const *urls, bool has_run);

enum cluster_rejoin_step {
    CLUSTER_REJOIN_REMOVE,  /* `member` has the joiner's URLs and another id */
    CLUSTER_REJOIN_ADD,     /* `member` is the vacancy */
    CLUSTER_REJOIN_PROMOTE, /* `member` is the joiner */
    CLUSTER_REJOIN_DONE,
    CLUSTER_REJOIN_BUSY, /* `member` is rejoining first */
    CLUSTER_REJOIN_FULL, /* there are too many learners */
    CLUSTER_REJOIN_REFUSE,
};

struct cluster_rejoin {
    enum cluster_rejoin_step step;
    const struct cluster_member *member; /* borrowed until the next change */
};
/* Returns the next membership change that the rejoin of `joiner` needs, or why there is
 * none. */
struct cluster_rejoin cluster_rejoin_step(const struct cluster *cluster,
                                          const struct cluster_member *joiner,
                                          size_t max_learners);

/* A GET on the peer port, whose body is the caller as a member's JSON, with the identity
 * of its data in "identity". The first four statuses come with the member list. */
#define CLUSTER_OFFER_PATH "/chorad/rejoin/offer"
enum {
    CLUSTER_OFFER_READY = 200,
    CLUSTER_OFFER_NO_LEADER = 202, /* or the peer's own data is damaged */
    /* The listed member has not started, as far as the peer can tell. */
    CLUSTER_OFFER_UNUSED = 409,
    CLUSTER_OFFER_NONE = 410,
    CLUSTER_OFFER_DISABLED = 403,
    CLUSTER_OFFER_OTHER_HISTORY = 422,
    CLUSTER_OFFER_UNKNOWN = 503,
};

/* Replaces `start` with a rejoin of the cluster that has these members: its list has the
 * others only, and `self` is 0. ERR_INVALID: there is no other member; `start` is
 * unchanged. Pure. */
int cluster_start_rejoin(struct cluster_start *start,
                         const struct cluster_list *members,
                         uint64_t cluster_id, char *const *own_urls);

/* ---- queries ---- */

/* Returns the members, sorted by id. Borrowed until the next change. */
const struct cluster_member *cluster_members(const struct cluster *cluster,
                                             size_t *n);
bool cluster_has_other_voter(const struct cluster *cluster, uint64_t id);
/* Returns the member with that id, or NULL. */
const struct cluster_member *cluster_find(const struct cluster *cluster,
                                          uint64_t id);
/* Like cluster_find, for the first member that has one of the peer URLs. */
const struct cluster_member *cluster_find_at(const struct cluster *cluster,
                                             char *const *urls);
bool cluster_is_removed(const struct cluster *cluster, uint64_t id);
size_t cluster_removed_count(const struct cluster *cluster);
/* Returns Raft's configuration as sorted id arrays, which the caller frees. It can be
 * derived from the members because both change with the same entry, one member at a
 * time, without joint configurations (source: etcd 3.7's buildConfStateFromV3store). */
void cluster_conf_state(const struct cluster *cluster, uint64_t **voters,
                        size_t *n_voters, uint64_t **learners,
                        size_t *n_learners);
/* Returns the same as one value, which the caller closes. */
struct raft_conf_state cluster_raft_conf(const struct cluster *cluster);
/* Returns the cluster version, or NULL until it is decided. */
const char *cluster_version(const struct cluster *cluster);
/* Returns the minor part of the cluster version, or 0 until it is decided. */
int64_t cluster_minor_version(const struct cluster *cluster);
/* Returns the storage version, or NULL if none is stored. */
const char *cluster_storage_version(const struct cluster *cluster);
/* Returns the target of the running downgrade, or NULL. */
const char *cluster_downgrade(const struct cluster *cluster);

/* Return whether the started voters, those that have published a name, would still be a
 * quorum after the change (source: etcd's strict reconfiguration check). As an
 * exception, a single started voter may add a second one. */
bool cluster_may_add_voter(const struct cluster *cluster);
bool cluster_may_remove_voter(const struct cluster *cluster, uint64_t id);
bool cluster_may_promote(const struct cluster *cluster);

/* Returns the membership as the JSON of etcd's v2 store, which a snapshot message
 * carries in addition to the database. The caller frees it. */
char *cluster_v2_store(const struct cluster *cluster);
/* Returns a snapshot with Raft's configuration, and that JSON as its data. */
struct raft_snapshot *cluster_snapshot(const struct cluster *cluster,
                                       uint64_t index, uint64_t term);
/* Fills a membership from cluster_new with such JSON. Sets *has_keys if it also holds keys
 * of the v2 API. ERR_CORRUPT. */
int cluster_read_v2_store(struct cluster *cluster, struct bytes json,
                          bool *has_keys, struct errmsg *msg);

/* As the target of MoveLeader, lets the leader choose its successor. etcd and older chorad
 * members refuse it as an unknown member. The bytes are "chorad" and 2. */
#define CLUSTER_ANY_TRANSFEREE UINT64_C(0x63686f7261640002)

#endif
