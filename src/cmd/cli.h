/* Declares what all commands share: flags, exit codes and output. */
#ifndef CHORAD_CMD_CLI_H
#define CHORAD_CMD_CLI_H

#include "chorad/base/err.h"
#include "chorad/base/progress_meter.h"
#include "chorad/snapshot.h"

#include <stdio.h>

enum exit_code {
    EXIT_OK = 0,
    EXIT_FAILED = 1,
    EXIT_DAMAGED = 3, /* also: skipped keys, warnings */
    EXIT_CRITICAL = 4,
    EXIT_BAD_USAGE = 128,
};

/* ---- commands and flags ---- */

#define FLAG_LIST_MAX 16

/* The values of a flag that can be repeated. */
struct flag_list {
    const char *items[FLAG_LIST_MAX];
    size_t count;
};

/* A string is NULL if its flag was not given. */
struct backup_options {
    const char *url;
    const char *s3_endpoint;
    const char *s3_region;
    const char *s3_ca_file;
    const char *s3_credentials_file;
    struct flag_list identity_files;
    const char *history;
    const char *retention;
    const char *bump_revision;
    uint64_t to_index;
    bool mark_compacted;
    bool s3_instance_role;
    bool s3_unconditional_writes;
    bool newest;
    bool dry_run;
};

#define SERVER_FLAGS_MAX 128

struct server_flag {
    const char *name; /* without dashes */
    const char *value;
};

/* The flags of the `chorad cluster` commands that set up hosts. */
struct cluster_options {
    const char *dir;
    const char *name;
    const char *host;
    const char *timeout;
    const char *cert_lifetime;
    const char *ttl;
    const char *token_file;
    struct server_flag
        server_flags[SERVER_FLAGS_MAX]; /* of init, join and set */
    size_t server_flag_count;
    const char *from;
    const char *join;
    const char *restart_timeout;
    uint64_t port;
    bool skip_backup_check;
    bool force;
    bool dry_run;
};

/* How a command reaches the member in whose environment it runs. If `endpoint` is set, these
 * replace the connection flags of the same names, none of which was given. */
struct member_access {
    const char *endpoint;
    const char *cacert;
    const char *cert;
    const char *key;
};

/* Every flag of every command; commands name those they take. */
struct options {
    struct flag_list prefixes;
    struct backup_options backup;
    struct cluster_options cluster;
    /* The member in whose environment the command runs, or NULL; see cmd/member_settings.h. */
    const struct member_settings *member;
    struct member_access member_access;
    const char *data_dir;
    const char *wal_dir;
    const char *to;
    const char *name;
    const char *initial_cluster;
    const char *initial_cluster_token;
    const char *initial_advertise_peer_urls;
    const char *write_out;
    const char *map_size; /* accepted for etcdutl compatibility */
    const char *out;
    const char *ca_dir;
    const char *members;
    const char *host;
    const char *endpoints;
    const char *metrics_urls;
    const char *cacert;
    const char *cert;
    const char *key;
    const char *user;
    const char *password;
    const char *dial_timeout;
    const char *command_timeout;
    const char *timeout;
    const char *prefix;
    const char *to_time;
    const char *start_empty_after;
    const char *separator;
    const char *limit;
    const char *since;
    const char *by;
    const char *folder; /* --out of an application */
    uint64_t top;
    uint64_t last;
    uint64_t to_revision;
    uint64_t until_revision;
    uint64_t days;
    uint64_t revocation;
    uint64_t rev;
    uint64_t bump_revision;
    bool only_deletes;
    bool skip_hash_check;
    bool drop_unlisted_members;
    bool mark_compacted;
    bool progress;
    bool confirm;
    bool insecure_skip_tls_verify;
    bool remove_only;
    bool best_effort;
    bool overwrite;
    bool gateway;
    bool read_only;
    bool new_password;
    bool check;
    bool yes;
    bool help;
    char **args; /* positional arguments */
    int n_args;
};

/* Each flag belongs to one group, and a command takes a set of groups. */
#define FLAG_GROUP(n) (UINT64_C(1) << (n))
#define F_DATA_DIR FLAG_GROUP(0)
#define F_WAL_DIR FLAG_GROUP(1)
#define F_TO FLAG_GROUP(2)
#define F_MEMBER FLAG_GROUP(3) /* name, initial cluster, token, peer URLs */
#define F_WRITE_OUT FLAG_GROUP(4)
#define F_REV FLAG_GROUP(5)
#define F_RESTORE FLAG_GROUP(6) /* hash check, revision */
#define F_PROGRESS FLAG_GROUP(7)
#define F_HELP FLAG_GROUP(8)
#define F_CERTS FLAG_GROUP(9) /* folder, days */
#define F_RECOVER_APPLY FLAG_GROUP(10)
#define F_CONNECTION                                                           \
    FLAG_GROUP(11)              /* etcdctl's, each with its ETCDCTL_ variable */
#define F_TARGET FLAG_GROUP(12) /* --to-revision, --to-time */
#define F_UNDO FLAG_GROUP(13)
#define F_REPORT_OUT FLAG_GROUP(14) /* -w simple|json */
#define F_BACKUP FLAG_GROUP(15)     /* the location */
#define F_HISTORY FLAG_GROUP(16)
#define F_DECRYPT FLAG_GROUP(17)
#define F_BACKUP_RESTORE FLAG_GROUP(18)
#define F_VERIFY FLAG_GROUP(19)
#define F_PRUNE FLAG_GROUP(20)
#define F_DRY_RUN FLAG_GROUP(21)
#define F_TIMEOUT FLAG_GROUP(22)
#define F_CERTS_MEMBERS FLAG_GROUP(23)
#define F_CA_DIR FLAG_GROUP(24)
#define F_CERTS_CLIENT FLAG_GROUP(36)
#define F_OWN_MEMBER FLAG_GROUP(37) /* --dir of a command that connects */
#define F_SITE FLAG_GROUP(25)       /* --dir */
#define F_INIT FLAG_GROUP(26)
#define F_INVITE FLAG_GROUP(27)
#define F_JOIN FLAG_GROUP(28)
#define F_SET FLAG_GROUP(50)
#define F_ROTATE FLAG_GROUP(51)
#define F_FROM FLAG_GROUP(34)
#define F_HOST_RESTORE FLAG_GROUP(35)
#define F_SOURCE                                                               \
    (F_FROM | F_HISTORY | F_DECRYPT | F_TARGET | F_BACKUP_RESTORE | F_PROGRESS)
#define F_RESIZE FLAG_GROUP(29)
#define F_START FLAG_GROUP(30)
#define F_DOCTOR FLAG_GROUP(31)
#define F_ETCDUTL FLAG_GROUP(32)   /* etcdutl's --timeout, ignored */
#define F_NO_OUTPUT FLAG_GROUP(33) /* etcdutl's -w, ignored */
#define F_SPACE FLAG_GROUP(38)
#define F_APP_ISSUE FLAG_GROUP(39)
#define F_APP_ADD FLAG_GROUP(40)
#define F_APP_RENEW FLAG_GROUP(41)
#define F_APP_REVOKE FLAG_GROUP(42)
#define F_CHANGES FLAG_GROUP(43) /* the conditions of `chorad history` */

struct flag_info {
    uint64_t flag; /* its group */
    const char *name;
    char letter; /* 0: none */
    enum {
        FLAG_IS_TEXT,
        FLAG_IS_LIST,
        FLAG_IS_BOOL,
        FLAG_IS_NUMBER,
        FLAG_IS_POSITIVE
    } type;
    size_t at;         /* offset in struct options */
    const char *value; /* its placeholder in the help; NULL for bools */
    const char *fallback;
    const char *help;
};
extern const struct flag_info tool_flags[];
extern const size_t tool_flag_count;
/* `endpoints` points to this unless a flag or a variable has set it. */
extern const char tool_default_endpoints[];

struct command {
    const char *name; /* one word or two */
    const char *args; /* "<file>" */
    int min_args;
    int max_args;
    uint64_t flags;
    const char *brief;
    const char *help; /* details after `brief`; may be NULL */
    int (*run)(const struct options *options);
};

bool flags_belongs(const struct command *command, const struct flag_info *info);
/* Whether the command also accepts the server's flags. */
bool flags_include_server(const struct command *command);

/* Returns the index of the first word, from argv[at] on, that is neither a flag of any
 * command nor the value of one. It is argc or more if there is no such word. */
int flags_skip(int argc, char *const argv[], int at);

/* Parses the arguments from argv[first] on. Prints an error and returns false if
 * they are invalid. */
bool flags_read(const struct command *command, int argc, char *argv[],
                int first, struct options *options);

/* Reads a decimal number without a sign. */
bool flags_parse_number(const char *text, uint64_t *out);
/* Reads the value of a duration flag, which must be at least `min_ns`. */
int flags_read_duration(const char *flag, const char *text, int64_t min_ns,
                        int64_t *ns, struct errmsg *msg);
/* Reads the size of a limit, with or without a unit. */
int flags_read_limit(const char *text, uint64_t *bytes, struct errmsg *msg);
/* Checks --bump-revision and --mark-compacted of `backup restore` and `recover apply`.
 * *bump is 0 if it was not given. */
int flags_read_bump(const struct options *options, uint64_t *bump,
                    struct errmsg *msg);

/* ---- results ---- */

struct print_field {
    const char *column; /* of the table: "total keys" */
    const char *json;   /* "totalKey" */
    const char *label;  /* of -w fields: "Keys" */
    const char *text;
    const char *json_text; /* NULL: `text`, in quotes */
};

/* Returns whether the output format is supported, and prints an error if not. Call
 * it before any long work. */
bool print_knows(const char *format);
/* The same for F_REPORT_OUT. */
bool print_knows_report(const char *format);
/* Prints the fields in that format, and returns EXIT_OK. */
int print_fields(const char *format, const struct print_field *fields,
                 size_t n);
/* Prints "Error: <text>" on stderr, and returns EXIT_FAILED. */
int tool_fail(const struct errmsg *msg);
/* The same for a usage error; returns EXIT_BAD_USAGE. */
int tool_misuse(const char *text);

/* Prints the reason if it differs from `reported`, and sleeps before the next attempt. */
void retry_pause(const char *prefix, const struct errmsg *reason,
                 struct errmsg *reported);

/* Starts a progress meter: a bar on a terminal, or else lines if `progress`
 * is set. */
void tool_progress_meter(struct progress_meter *meter, bool progress,
                         const char *what);
/* A snapshot_progress_cb whose argument is such a meter. */
int tool_report(void *meter, const struct snapshot_progress *at);

#endif
