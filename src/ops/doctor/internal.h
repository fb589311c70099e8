/* Declares the rules of the doctor and the functions that they share. */
#ifndef CHORAD_DOCTOR_INTERNAL_H
#define CHORAD_DOCTOR_INTERNAL_H

#include "chorad/doctor.h"

#define DAY_S 86400.0
/* The WAL allocates its files whole, and needs one more than it writes to. */
#define WAL_FILE_BYTES 64e6
#define FREE_INODES_MIN 100

struct diagnosis {
    const struct doctor_cluster *cluster;
    const char *check;                  /* the rule that is running */
    const struct doctor_member *member; /* NULL: the whole cluster */
    struct json_object *findings[DOCTOR_CRITICAL + 1];
    struct json_object *skipped;
    struct json_object *notes;
    bool incomplete;
    /* A member list is wrong. The other rules then give no commands, because they may
     * misjudge the members and the quorum. */
    bool wrong_lists;
    struct arena arena; /* has every text that these functions return */
};

struct finding {
    enum doctor_severity severity;
    const char *problem; /* with the measured value */
    const char *remedy;
    const char
        *command; /* NULL unless it solves the problem as it is printed */
};

/* ---- results.c ---- */

void diagnosis_open(struct diagnosis *d, const struct doctor_cluster *cluster);
/* Moves the results to `out` as doctor_diagnose describes, and frees the rest. */
enum doctor_severity diagnosis_finish(struct diagnosis *d,
                                      struct json_object *out);

/* These apply to the current check and member. Give members with a common cause equal
 * findings, which are then printed as one. */
void diagnosis_report(struct diagnosis *d, struct finding finding);
/* The check could not run this time, which makes the diagnosis incomplete. */
void diagnosis_fail(struct diagnosis *d, const char *reason);
/* This kind of server or examination never supplies the facts for the check. */
void diagnosis_skip(struct diagnosis *d, const char *reason);
/* Records a sentence that is no problem, and so does not change the status. */
void diagnosis_note(struct diagnosis *d, const char *text);
/* Whether the member has the fact, or reports its settings. If not, these record why. */
bool diagnosis_knows(struct diagnosis *d, enum doctor_fact fact);
bool diagnosis_knows_settings(struct diagnosis *d);
/* The same for a fact that older releases lack. `what` names it for the operator. */
bool diagnosis_knows_recent(struct diagnosis *d, enum doctor_fact fact,
                            const char *what);

const char *diagnosis_format(struct diagnosis *d, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
const char *diagnosis_size(struct diagnosis *d, double bytes);
/* The name, or the ID of a member that has never started. */
const char *diagnosis_name(struct diagnosis *d,
                           const struct doctor_member *member);

/* ---- facts.c ---- */

/* Whether only its own host can reach the URL. */
bool doctor_is_local_url(const char *url);
/* Records a URL that is advertised or listened on, if other hosts can reach it. */
void doctor_add_exposure(struct doctor_member *member, const char *url,
                         bool peer);

/* ---- details.c ---- */

#define SETTING_METRIC "chorad_setting_info"
#define ACTIVE_PEER_METRIC "etcd_network_active_peers"
#define ID_METRIC "etcd_server_id"
#define HOST_METRIC "chorad_managed_host_info"
#define DUE_CERTIFICATE_METRIC "chorad_client_certificate_renew_within_seconds"
#define UNTRUSTED_CERTIFICATE_METRIC "chorad_client_certificate_untrusted"
#define PROBLEM_METRIC "chorad_problem_info"
#define DETAIL_METRICS                                                         \
    SETTING_METRIC, ID_METRIC, ACTIVE_PEER_METRIC, HOST_METRIC,                \
        DUE_CERTIFICATE_METRIC, UNTRUSTED_CERTIFICATE_METRIC, PROBLEM_METRIC

/* Returns the member's description of that kind of problem, or NULL. */
const char *diagnosis_problem(struct diagnosis *d,
                              const struct doctor_member *member,
                              const char *kind);

/* A user whose certificate is due for renewal, or is of an untrusted CA. A member's details have a
 * few of each. */
#define DUE_CERTIFICATES_MAX 8
struct due_certificate {
    const char *user;
    double left_s;
};
#define DUE_LINE "\ndue-"
#define UNTRUSTED_LINE "\nuntrusted-"
/* `line` is one of those two. Returns their number. */
size_t diagnosis_due_certificates(
    struct diagnosis *d, const struct doctor_member *member, const char *line,
    struct due_certificate out[DUE_CERTIFICATES_MAX]);

/* Returns the value of a flag, or NULL if the member did not report it. */
const char *diagnosis_setting(struct diagnosis *d,
                              const struct doctor_member *member,
                              const char *flag);
bool diagnosis_setting_is(struct diagnosis *d,
                          const struct doctor_member *member, const char *flag,
                          const char *value);

enum peer_link { LINK_UNKNOWN, LINK_UP, LINK_DOWN };
/* Whether `from` is connected to the peer URL of `to`. */
enum peer_link doctor_link(const struct doctor_member *from,
                           const struct doctor_member *to);
/* Whether a connection exists between the two, whichever of them has opened it. */
bool doctor_is_connected(const struct doctor_member *from,
                         const struct doctor_member *to);

/* ---- compare.c ---- */

struct difference {
    const char
        *text; /* a sentence; NULL if the member agrees with most others */
    const struct doctor_member
        *usual; /* has the value of a majority; may be NULL */
};

/* Compares one or two flags of the current member with those of the others. If no value has a
 * majority, only the first member that reports the flags gets a text. */
struct difference diagnosis_difference(struct diagnosis *d,
                                       const char *const flags[2]);

/* Lists are separated by commas. `item` ends at its first comma. `list` may be NULL. */
bool doctor_list_has(const char *list, const char *item);
/* Ignores the order. */
bool doctor_lists_equal(const char *a, const char *b);

/* ---- url_rules.c ---- */

/* Like the two above, for lists of URLs in any spelling. */
bool doctor_urls_have(const char *list, const char *urls);
bool doctor_urls_equal(const char *a, const char *b);

/* ---- sets.c ---- */

/* Bit i stands for the cluster's members[i]. */
typedef uint64_t member_set;
typedef bool (*member_test)(const struct diagnosis *d,
                            const struct doctor_member *member);

member_set set_where(const struct diagnosis *d, member_test test);
member_set set_of(const struct diagnosis *d,
                  const struct doctor_member *member);
size_t set_count(member_set set);
/* Removes the first member from the set and returns it, or NULL if the set is empty. */
const struct doctor_member *set_take(const struct diagnosis *d,
                                     member_set *set);
/* "m1, m2" */
const char *set_names(struct diagnosis *d, member_set set);
/* The members whose link to `to` is in that state. */
member_set set_linked(const struct diagnosis *d, const struct doctor_member *to,
                      enum peer_link link);

/* It is not `unlisted`. */
bool member_exists(const struct diagnosis *d,
                   const struct doctor_member *member);
bool member_votes(const struct diagnosis *d,
                  const struct doctor_member *member);
bool member_responds(const struct diagnosis *d,
                     const struct doctor_member *member);
bool member_has_leader(const struct diagnosis *d,
                       const struct doctor_member *member);
/* It responds, but has no leader, and none of the members that have one can connect to it. */
bool member_is_cut_off(const struct diagnosis *d,
                       const struct doctor_member *member);
/* The connection to it got no response at all, so starting it would not help. */
bool member_is_silent(const struct diagnosis *d,
                      const struct doctor_member *member);
bool member_never_started(const struct diagnosis *d,
                          const struct doctor_member *member);
/* It is repairing its store or rejoining. */
bool member_recovers(const struct diagnosis *d,
                     const struct doctor_member *member);
bool member_is_stalled(const struct diagnosis *d,
                       const struct doctor_member *member);
bool member_lags(const struct diagnosis *d, const struct doctor_member *member);
/* It advertises another peer URL than the registered one. */
bool member_is_misregistered(const struct doctor_member *member);
/* It has a leader, keeps up, is reached by every running member, and would start again. */
bool member_is_sound(const struct diagnosis *d,
                     const struct doctor_member *member);
/* etcd does not export its election timeout, so its default is assumed. */
double member_election_timeout_s(const struct doctor_member *member);

/* ---- lists.c: each member stands for its own member list ---- */

/* Returns the entry with that ID, or NULL. */
const struct doctor_listed *doctor_list_find(const struct doctor_list *list,
                                             uint64_t id);
/* Whether the entries have the same role and peer URLs. */
bool doctor_listed_equal(const struct doctor_listed *a,
                         const struct doctor_listed *b);
bool member_has_whole_list(const struct diagnosis *d,
                           const struct doctor_member *member);
bool member_has_steady_list(const struct diagnosis *d,
                            const struct doctor_member *member);
bool member_leads(const struct doctor_member *member);
/* The members whose whole list equals the member's, including itself. */
member_set lists_equal_to(const struct diagnosis *d,
                          const struct doctor_member *member);
/* The members whose list differs from the member's, for any reason. */
member_set lists_differing(const struct diagnosis *d,
                           const struct doctor_member *member);
/* Those of them for which neither lag nor a membership change explains the difference. */
member_set lists_conflicting(const struct diagnosis *d,
                             const struct doctor_member *member);
/* Whether the set is a quorum of the voters in the list. */
bool list_has_quorum_in(const struct diagnosis *d,
                        const struct doctor_list *list, member_set set);
/* Returns an entry that the list has as a learner and `other` as a voter, or NULL. */
const struct doctor_listed *list_find_unpromoted(
    const struct doctor_list *list, const struct doctor_list *other);
/* Returns an entry that has the peer URLs of another one, or NULL. */
const struct doctor_listed *list_find_shared_url(
    const struct doctor_list *list);

/* ---- list_verdict.c ---- */

/* Returns what proves that the member's list is wrong, as the end of a sentence that begins
 * with "The list", or NULL. */
const char *list_fault(struct diagnosis *d, const struct doctor_member *member);

struct list_verdict {
    member_set disputed; /* their lists have a fault or conflict with another */
    const struct doctor_member
        *right; /* its list is probably right; NULL: none is known to be */
    const char *evidence; /* for `right`, as a clause after "because" */
};

struct list_verdict list_verdict_of(struct diagnosis *d);

/* ---- list_remedy.c ---- */

/* Completes the finding for the current member, whose list conflicts with that of
 * `right`. */
struct finding remedy_wrong_list(struct diagnosis *d, struct finding finding,
                                 const struct doctor_member *right);
/* Returns the steps that give all members a new list. */
const char *remedy_rebuild_lists(struct diagnosis *d);

/* ---- remedy.c: each returns NULL if no command would work ---- */

/* Quotes the text as one word for a shell. */
const char *remedy_word(struct diagnosis *d, const char *text);
/* Whether the text means the same to a shell, to scp and in systemd's EnvironmentFile. */
bool remedy_is_plain(const char *text);
/* The host name or address in the member's peer URL. */
const char *remedy_host(struct diagnosis *d,
                        const struct doctor_member *member);
/* Each etcdctl command in a script ends with one of these. Most commands ignore the variable
 * ETCDCTL_COMMAND_TIMEOUT. */
#define ETCDCTL_WAIT " --command-timeout=1m"
#define ETCDCTL_WAIT_LONG " --command-timeout=10m"
/* Runs etcdctl commands against the voters in the set that have a leader. */
const char *remedy_etcdctl(struct diagnosis *d, member_set set,
                           const char *script);
/* Runs a script as root on the host of each member in turn. */
const char *remedy_on_hosts(struct diagnosis *d, member_set set,
                            const char *script);
/* Appends " flag=value" to the changes that remedy_change_settings takes. They begin as "".
 * Passes NULL on. */
const char *remedy_add_setting(struct diagnosis *d, const char *changes,
                               const char *flag, const char *value);

/* Complete a finding whose remedy restarts these members. If that could cost the quorum,
 * they say so. Otherwise they add a command that runs the script, which may be NULL, and
 * restarts the members one at a time. */
struct finding remedy_restart(struct diagnosis *d, struct finding finding,
                              member_set set, const char *script);
/* This uses "chorad cluster set" if the hosts have it. */
struct finding remedy_change_settings(struct diagnosis *d,
                                      struct finding finding, member_set set,
                                      const char *changes);
/* This edits the file, for the settings that "chorad cluster set" refuses. */
struct finding remedy_edit_settings(struct diagnosis *d, struct finding finding,
                                    member_set set, const char *changes);

/* ---- managed_remedy.c ---- */

/* The member's --cluster-dir, or NULL if it is not known to have one. */
const char *member_cluster_dir(struct diagnosis *d,
                               const struct doctor_member *member);
/* Runs a script as root on a managed host that responds. NULL if no command would work. */
const char *remedy_on_managed_host(struct diagnosis *d,
                                   const struct doctor_member *member,
                                   const char *script);
/* Runs "chorad cluster remove" on one of the voters in the set. May return NULL. */
const char *remedy_cluster_remove(struct diagnosis *d, member_set set,
                                  const char *name);
/* Removes the current member through one of the voters in the set, as this kind of cluster
 * requires. May return NULL. */
const char *remedy_remove_member(struct diagnosis *d, member_set set);
/* Registers the address that the current member advertises. NULL unless its host is managed
 * and that address is new. */
const char *remedy_set_address(struct diagnosis *d);
/* The following return a sentence that starts with a space, or "" if the cluster is not
 * managed. In a container, the first two name a section of the manual instead. `member` may be
 * NULL. */
const char *remedy_how_to_replace(struct diagnosis *d,
                                  const struct doctor_member *member);
const char *remedy_how_to_restore(struct diagnosis *d);
const char *remedy_how_to_move(struct diagnosis *d);
const char *remedy_where_to_set(struct diagnosis *d, member_set set);
const char *remedy_how_to_set(struct diagnosis *d, member_set set);
/* Whether all members in the set that respond can run "chorad cluster set". */
bool remedy_has_cluster_set(struct diagnosis *d, member_set set);

#define HOW_TO_JOIN(name)                                                      \
    "\"chorad cluster invite " name " | ssh root@HOST chorad cluster join\""

#define ABANDONED_RESTORE_CHOICES                                              \
    "To keep the data of the others, stop the restored member, move its data " \
    "away and start it, so that it rejoins. To get the restored data, and "    \
    "discard the writes of the others, stop all members, restore again, and "  \
    "start all members together."

/* ---- compose_remedy.c ---- */

enum compose_task {
    COMPOSE_TLS,
    COMPOSE_RENEW,
    COMPOSE_AUTH,
    COMPOSE_BACKUP,
    COMPOSE_SETTING, /* not added to a remedy that has another task */
    COMPOSE_START,
    COMPOSE_REPLACE,
    COMPOSE_QUORUM,
    COMPOSE_RESTORE,
    COMPOSE_ABANDONED,
    COMPOSE_NOSPACE,
    COMPOSE_UPGRADE,
};

/* Returns the remedy. In a container, it adds a sentence on the task, after a space. */
const char *remedy_in_compose(struct diagnosis *d, const char *remedy,
                              enum compose_task task);

/* ---- rules ---- */

/* history_rule.c */
void rule_history(struct diagnosis *d);

/* separate_rule.c */
void rule_separate_clusters(struct diagnosis *d);
void rule_abandoned_restore(struct diagnosis *d);

/* members_rule.c */
void rule_members(struct diagnosis *d);

/* quorum_rules.c */
void rule_quorum(struct diagnosis *d);
void rule_tolerance(struct diagnosis *d);
void rule_lag(struct diagnosis *d);

/* no_leader.c */
/* Reports that no member has a leader. Returns the absent members that the finding covers. */
member_set report_no_leader(struct diagnosis *d, member_set stopped);

/* url_rules.c */
void rule_endpoints(struct diagnosis *d);
void rule_peers(struct diagnosis *d);

/* integrity_rules.c */
void rule_integrity(struct diagnosis *d);
void rule_repair(struct diagnosis *d);
void rule_hashes(struct diagnosis *d);
void rule_corrupt_alarm(struct diagnosis *d);

/* space_rules.c */
void rule_nospace_alarm(struct diagnosis *d);
void rule_disk(struct diagnosis *d);
/* Returns the quota to recommend to a member with these facts, or -1 for no quota. */
double space_raised_quota(const struct diagnosis *d, const double *facts);
void rule_quota(struct diagnosis *d);
void rule_fragmentation(struct diagnosis *d);
bool member_nears_quota(const struct doctor_member *member);
/* Whether it is known to have --auto-compaction-retention. */
bool member_compacts_itself(struct diagnosis *d,
                            const struct doctor_member *member);

/* prefix_rules.c */
void rule_compaction(struct diagnosis *d);
/* Returns sentences that start with a space and name the largest prefixes, and the leases if they
 * take much of the member's database, or "". `member` may be NULL. */
const char *database_parts_sentence(struct diagnosis *d,
                                    const struct doctor_member *member);

/* client_totals.c */
void rule_largest_clients(struct diagnosis *d);
double client_count_in_cluster(const struct doctor_cluster *cluster,
                               const struct doctor_client *client,
                               enum doctor_client_count count);

#define CLIENTS_RANKED_MAX 3
/* The users, or the addresses, that have more than half of the highest count, largest first. */
struct client_ranking {
    const struct doctor_client *clients[CLIENTS_RANKED_MAX];
    double sums[CLIENTS_RANKED_MAX];
    size_t count;
};
/* Omits the clients below `least`. */
struct client_ranking clients_rank(const struct doctor_cluster *cluster,
                                   bool is_user, enum doctor_client_count count,
                                   double least);
/* Calls client_list_add for each. */
const char *client_list_add_ranking(struct diagnosis *d, const char *list,
                                    const struct client_ranking *ranking,
                                    bool is_bytes);

/* limit_rules.c */
void rule_space_limits(struct diagnosis *d);

/* migration_rule.c */
void rule_migration(struct diagnosis *d);

/* host_rules.c */
void rule_stall(struct diagnosis *d);
void rule_fsync(struct diagnosis *d);
void rule_round_trip(struct diagnosis *d);
void rule_clock(struct diagnosis *d);
void rule_descriptors(struct diagnosis *d);
void rule_memory(struct diagnosis *d);
void rule_file_system(struct diagnosis *d);
void rule_service(struct diagnosis *d);

/* client_rules.c */
void rule_held_by_clients(struct diagnosis *d);
/* Returns `list`, which may be NULL, followed by: the user "NAME" (AMOUNT). */
const char *client_list_add(struct diagnosis *d, const char *list,
                            const struct doctor_client *client,
                            const char *amount);

/* refusal_rule.c */
void rule_refused_clients(struct diagnosis *d);
/* Records the members that were asked for their refusals and deleted roles in vain. */
void diagnosis_skip_unnoted_members(struct diagnosis *d);

/* deleted_role_rule.c */
void rule_deleted_roles(struct diagnosis *d);

/* client_write_rules.c */
void rule_leaked_leases(struct diagnosis *d);
void rule_failed_transactions(struct diagnosis *d);

/* restart_rules.c */
void rule_restart(struct diagnosis *d);
void rule_settings_file(struct diagnosis *d);
/* Whether the member has reported a reason why it would not start again. */
bool member_would_not_start(const struct diagnosis *d,
                            const struct doctor_member *member);

/* trust_rules.c */
void rule_cas(struct diagnosis *d);
void rule_revocation_lists(struct diagnosis *d);

/* settings_rules.c */
void rule_versions(struct diagnosis *d);
void rule_settings(struct diagnosis *d);
void rule_unsafe(struct diagnosis *d);
void rule_rejoin(struct diagnosis *d);

/* certificate_rules.c */
void rule_certificates(struct diagnosis *d);
void rule_client_certificate(struct diagnosis *d);
void rule_application_certificates(struct diagnosis *d);

/* managed_rules.c */
void rule_setup(struct diagnosis *d);
void rule_removed_hosts(struct diagnosis *d);
void report_managed_auth_off(struct diagnosis *d);

/* security_rules.c */
void rule_tls(struct diagnosis *d);
void rule_authentication(struct diagnosis *d);

/* backup_rules.c */
void rule_backup(struct diagnosis *d);

#endif
