/* Parses a command's flags into struct options with getopt_long. */
#include "cmd/cli.h"

#include "chorad/base/check.h"
#include "chorad/base/defaults.h"
#include "chorad/base/duration.h"
#include "chorad/base/size.h"
#include "chorad/base/spelling.h"
#include "chorad/config.h"

#include <ctype.h>
#include <errno.h>
#include <getopt.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#define AT(field) offsetof(struct options, field)

const char tool_default_endpoints[] = "127.0.0.1:2379";

const struct flag_info tool_flags[] = {
    {F_DATA_DIR, "data-dir", 0, FLAG_IS_TEXT, AT(data_dir), "DIR", NULL,
     "The member's data directory. In a member's environment, chorad takes\n"
     "the default from its settings."},
    {F_WAL_DIR, "wal-dir", 0, FLAG_IS_TEXT, AT(wal_dir), "DIR", NULL,
     "The WAL directory. By default, the WAL is in the data directory."},
    {F_TO, "to", 0, FLAG_IS_TEXT, AT(to), "DIR", NULL,
     "The destination directory. It must be new or empty."},
    {F_MEMBER, "name", 0, FLAG_IS_TEXT, AT(name), "NAME", "default",
     "Name of this member."},
    {F_MEMBER, "initial-cluster", 0, FLAG_IS_TEXT, AT(initial_cluster),
     "NAME=URL,...", DEFAULT_INITIAL_CLUSTER,
     "All members of the new cluster, with their peer URLs."},
    {F_MEMBER, "initial-cluster-token", 0, FLAG_IS_TEXT,
     AT(initial_cluster_token), "TOKEN", "etcd-cluster",
     "Token from which the new cluster's IDs are derived. Use the same one\n"
     "for all members."},
    {F_MEMBER, "initial-advertise-peer-urls", 0, FLAG_IS_TEXT,
     AT(initial_advertise_peer_urls), "URL,...", DEFAULT_PEER_URL,
     "Peer URLs of this member."},
    {F_MEMBER, "drop-unlisted-members", 0, FLAG_IS_BOOL,
     AT(drop_unlisted_members), NULL, NULL,
     "In a restore that replaces the cluster, accept that the member's old\n"
     "data lists members that its settings do not. They must be stopped."},
    {F_RESTORE, "skip-hash-check", 0, FLAG_IS_BOOL, AT(skip_hash_check), NULL,
     NULL,
     "Accept a file whose trailing checksum is missing or wrong, such as a\n"
     "copy of etcd's database file, or chorad's data directory or data.mdb."},
    {F_RESTORE, "bump-revision", 0, FLAG_IS_NUMBER, AT(bump_revision), "N",
     NULL,
     "Increase the revision by N, so that clients never see it decrease.\n"
     "Requires --mark-compacted."},
    {F_RESTORE, "mark-compacted", 0, FLAG_IS_BOOL, AT(mark_compacted), NULL,
     NULL,
     "Mark all earlier revisions as compacted, which cancels old watches.\n"
     "Requires --bump-revision."},
    {F_MEMBER, "initial-memory-map-size", 0, FLAG_IS_TEXT, AT(map_size), "N",
     NULL, "[no effect] Accepted for compatibility with etcdutl."},
    {F_NO_OUTPUT, "write-out", 'w', FLAG_IS_TEXT, AT(write_out), "FORMAT", NULL,
     "[no effect] Accepted for compatibility with etcdutl."},
    {F_ETCDUTL, "timeout", 0, FLAG_IS_TEXT, AT(timeout), "DURATION", NULL,
     "[no effect] Accepted for compatibility with etcdutl."},
    {F_REV, "rev", 0, FLAG_IS_NUMBER, AT(rev), "N", NULL,
     "Highest revision to hash. The default is the latest."},
    {F_WRITE_OUT, "write-out", 'w', FLAG_IS_TEXT, AT(write_out),
     "simple|fields|json|table", "simple", "Output format."},
    {F_PROGRESS, "progress", 0, FLAG_IS_BOOL, AT(progress), NULL, NULL,
     "Print progress periodically. A terminal always shows a progress bar."},
    {F_APP_ADD, "prefix", 0, FLAG_IS_LIST, AT(prefixes), "PREFIX", NULL,
     "A prefix of the application's keys. Repeat the flag for several."},
    {F_APP_ADD, "read-only", 0, FLAG_IS_BOOL, AT(read_only), NULL, NULL,
     "Let it read and watch these prefixes, but not write them."},
    {F_APP_ADD, "limit", 0, FLAG_IS_TEXT, AT(limit), "SIZE", NULL,
     "Limit each prefix to this size, as \"chorad space limit\" does."},
    {F_APP_RENEW, "new-password", 0, FLAG_IS_BOOL, AT(new_password), NULL, NULL,
     "Also replace the password of a gateway client, at once."},
    {F_APP_REVOKE, "check", 0, FLAG_IS_BOOL, AT(check), NULL, NULL,
     "Revoke nothing. Check that all members enforce the latest revocation."},
    {F_APP_ISSUE, "out", 0, FLAG_IS_TEXT, AT(folder), "DIR", NULL,
     "The application's folder. The default is its name, in $CHORAD_APP_DIR\n"
     "if that is set."},
    {F_APP_ISSUE, "days", 0, FLAG_IS_NUMBER, AT(days), "N", "365",
     "Validity of the certificate in days."},
    {F_APP_ISSUE, "ca-dir", 0, FLAG_IS_TEXT, AT(ca_dir), "DIR", NULL,
     "Directory of ca.pem and ca.key. The default is that of the member's CA."},
    {F_CERTS, "out", 0, FLAG_IS_TEXT, AT(out), "DIR", "certs",
     "Directory of the certificates."},
    {F_CERTS_MEMBERS, "members", 0, FLAG_IS_TEXT, AT(members), "NAME,...",
     "default", "Host names at which the members reach each other."},
    {F_CERTS_MEMBERS, "host", 0, FLAG_IS_TEXT, AT(host), "HOST,...",
     "localhost",
     "Additional host names and addresses at which clients reach the\n"
     "members."},
    {F_CERTS, "days", 0, FLAG_IS_NUMBER, AT(days), "N", "365",
     "Validity in days. A new CA is valid ten times as long."},
    {F_CERTS_CLIENT | F_APP_ISSUE, "gateway", 0, FLAG_IS_BOOL, AT(gateway),
     NULL, NULL,
     "Omit the common name, as clients of the JSON gateway need, such as\n"
     "Patroni and etcd3gw. The client then logs in with a password."},
    {F_CERTS_CLIENT, "revocation", 0, FLAG_IS_NUMBER, AT(revocation), "MS",
     NULL,
     "Issue a certificate that the user's revocations up to this Unix time,\n"
     "in milliseconds, do not cover. Use it if the cluster cannot be asked."},
    {F_CA_DIR, "ca-dir", 0, FLAG_IS_TEXT, AT(ca_dir), "DIR", NULL,
     "Directory of ca.pem and ca.key. The default is --out if it has them, or\n"
     "else that of the member's CA."},
    {F_INIT | F_JOIN, "name", 0, FLAG_IS_TEXT, AT(cluster.name), "NAME", NULL,
     "Name of this member. For init, the default is the host's name. For "
     "join,\n"
     "it is the token's name, and any other is refused."},
    {F_INIT | F_JOIN, "host", 0, FLAG_IS_TEXT, AT(cluster.host), "HOST,...",
     NULL,
     "Name or address at which others reach this host, then more names for "
     "its\n"
     "certificates. The default is the address of the default route for init,\n"
     "and the address from which this host reaches the cluster for join."},
    {F_INIT | F_JOIN, "port", 0, FLAG_IS_NUMBER, AT(cluster.port), "N", "2379",
     "Client port. The next three ports serve peers, metrics and joins."},
    {F_INIT | F_JOIN, "timeout", 0, FLAG_IS_TEXT, AT(cluster.timeout),
     "DURATION", "10m", "How long to wait for the cluster and the service."},
    {F_INIT | F_JOIN | F_SET, "skip-backup-check", 0, FLAG_IS_BOOL,
     AT(cluster.skip_backup_check), NULL, NULL,
     "Keep the backup settings, but do not create or check the location."},
    {F_INIT, "cert-lifetime", 0, FLAG_IS_TEXT, AT(cluster.cert_lifetime),
     "DURATION", "8760h",
     "Validity of the members' certificates. Each is renewed after half of "
     "it."},
    {F_INIT, "dry-run", 0, FLAG_IS_BOOL, AT(cluster.dry_run), NULL, NULL,
     "Check the host and print the settings, but change nothing."},
    {F_INVITE, "ttl", 0, FLAG_IS_TEXT, AT(cluster.ttl), "DURATION", "1h",
     "How long the token is valid."},
    {F_JOIN, "token-file", 0, FLAG_IS_TEXT, AT(cluster.token_file), "FILE",
     NULL, "File that holds the token."},
    {F_SET, "timeout", 0, FLAG_IS_TEXT, AT(cluster.restart_timeout), "DURATION",
     "2m", "How long the member may take to restart and become healthy."},
    {F_SET, "force", 0, FLAG_IS_BOOL, AT(cluster.force), NULL, NULL,
     "Skip the checks of the quorum, the quota and other edits, and do not\n"
     "wait for other hosts."},
    {F_ROTATE, "force", 0, FLAG_IS_BOOL, AT(cluster.force), NULL, NULL,
     "Take the step even if it locks out a member or an application."},
    {F_FROM, "from", 0, FLAG_IS_TEXT, AT(cluster.from), "SOURCE", NULL,
     "Restore this snapshot file, or the continuous backup at file:///dir or\n"
     "s3://bucket/prefix. The source is only read."},
    {F_HOST_RESTORE, "join", 0, FLAG_IS_TEXT, AT(cluster.join), "HOST[:PORT]",
     NULL,
     "Join the host that has been restored. PORT is its client port; the\n"
     "default is this host's."},
    {F_HOST_RESTORE, "timeout", 0, FLAG_IS_TEXT, AT(cluster.timeout),
     "DURATION", "10m", "How long to wait for the cluster and the service."},
    {F_HOST_RESTORE, "dry-run", 0, FLAG_IS_BOOL, AT(cluster.dry_run), NULL,
     NULL, "Verify the source or the host to join, but stop and move nothing."},
    {F_SITE, "dir", 0, FLAG_IS_TEXT, AT(cluster.dir), "DIR", NULL,
     "Keep the member's settings, certificates and data in this directory, "
     "and\n"
     "do not use systemd. By default, they are in " DEFAULT_SETTINGS_FILE ",\n"
     "/etc/chorad and /var/lib/chorad."},
    {F_RECOVER_APPLY, "confirm", 0, FLAG_IS_BOOL, AT(confirm), NULL, NULL,
     "Apply the plan. Without this flag, the command is a dry run."},
    {F_RECOVER_APPLY, "bump-revision", 0, FLAG_IS_TEXT,
     AT(backup.bump_revision), "N", NULL,
     "Increase the revision by at least N. 0 keeps it, and the old revisions.\n"
     "By default, it rises by at least 10^9 if writes may be lost."},
    {F_UNDO, "prefix", 0, FLAG_IS_TEXT, AT(prefix), "PREFIX", NULL,
     "Prefix of the keys. An empty prefix selects all keys."},
    {F_TARGET, "to-revision", 0, FLAG_IS_POSITIVE, AT(to_revision), "N", NULL,
     "Return to the state at this revision."},
    {F_TARGET, "to-time", 0, FLAG_IS_TEXT, AT(to_time), "TIME", NULL,
     "Return to the state at this time: 2026-01-31T12:00 in local time,\n"
     "2026-01-31T12:00:00Z, or an age such as 15m, 7d or \"2 hours ago\"."},
    {F_UNDO, "until-revision", 0, FLAG_IS_NUMBER, AT(until_revision), "N", NULL,
     "The last revision of the mistake. Reverts all puts and deletes up to\n"
     "this revision, and keeps the keys that were written later."},
    {F_UNDO, "only-deletes", 0, FLAG_IS_BOOL, AT(only_deletes), NULL, NULL,
     "With --until-revision: restore the keys that the mistake deleted, and\n"
     "keep its puts."},
    {F_UNDO, "overwrite", 0, FLAG_IS_BOOL, AT(overwrite), NULL, NULL,
     "Revert all puts and deletes up to the current revision. This deletes\n"
     "the keys that were created since."},
    {F_UNDO, "yes", 0, FLAG_IS_BOOL, AT(yes), NULL, NULL,
     "Apply the changes. Without this flag, the command is a preview."},
    {F_BACKUP_RESTORE, "to-index", 0, FLAG_IS_POSITIVE, AT(backup.to_index),
     "N", NULL, "Return to the state after this Raft entry."},
    {F_BACKUP_RESTORE, "bump-revision", 0, FLAG_IS_TEXT,
     AT(backup.bump_revision), "N", NULL,
     "Increase the restored revision by N. 0 keeps it, and the old revisions.\n"
     "By default, it rises at least 10^9 above every revision in the "
     "location."},
    {F_BACKUP_RESTORE | F_RECOVER_APPLY, "mark-compacted", 0, FLAG_IS_BOOL,
     AT(backup.mark_compacted), NULL, "true",
     "Mark all earlier revisions as compacted, which cancels old watches.\n"
     "An increased revision always implies it, and --bump-revision 0 never."},
    {F_BACKUP_RESTORE, "skip-hash-check", 0, FLAG_IS_BOOL, AT(skip_hash_check),
     NULL, NULL,
     "Do not compare HashKV with the values that the cluster recorded. The\n"
     "checksums of a backup's objects are still verified. For a snapshot,\n"
     "accept a missing or wrong checksum."},
    {F_BACKUP, "backup-url", 0, FLAG_IS_TEXT, AT(backup.url), "URL", NULL,
     "The backup location: file:///dir or s3://bucket/prefix. This flag and\n"
     "the S3 flags default to the server's variables, such as "
     "ETCD_BACKUP_URL,\nand then to the member's settings."},
    {F_BACKUP, "backup-s3-endpoint", 0, FLAG_IS_TEXT, AT(backup.s3_endpoint),
     "URL", NULL,
     "URL of an S3-compatible server. The default is that of the AWS "
     "settings,\nor Amazon S3."},
    {F_BACKUP, "backup-s3-region", 0, FLAG_IS_TEXT, AT(backup.s3_region),
     "REGION", NULL,
     "Region of the bucket. The default is that of the AWS settings, or "
     "us-east-1."},
    {F_BACKUP, "backup-s3-ca-file", 0, FLAG_IS_TEXT, AT(backup.s3_ca_file),
     "FILE", NULL, "CA certificates that verify the S3 server."},
    {F_BACKUP, "backup-s3-credentials-file", 0, FLAG_IS_TEXT,
     AT(backup.s3_credentials_file), "FILE", NULL,
     "S3 credentials in the format of ~/.aws/credentials. By default, they\n"
     "come from the AWS_* variables, the AWS profile or a role."},
    {F_BACKUP, "backup-s3-instance-role", 0, FLAG_IS_BOOL,
     AT(backup.s3_instance_role), NULL, NULL,
     "Get S3 credentials from the EC2 instance metadata service if there are\n"
     "no others."},
    {F_BACKUP, "backup-s3-unconditional-writes", 0, FLAG_IS_BOOL,
     AT(backup.s3_unconditional_writes), NULL, NULL,
     "Write without If-None-Match, for an S3 server that does not support it."},
    {F_DECRYPT, "backup-identity-file", 0, FLAG_IS_LIST,
     AT(backup.identity_files), "FILE", NULL,
     "An age private key that decrypts the backup. It can be a pipe, or - for\n"
     "standard input. Repeat the flag for several keys."},
    {F_HISTORY, "history", 0, FLAG_IS_TEXT, AT(backup.history), "ID", NULL,
     "A timeline from \"chorad backup list\". It is required if the location "
     "has\n"
     "several and none has replaced all the others. \"chorad undo\" uses the\n"
     "cluster's own timeline; from any other, it only restores missing keys."},
    {F_VERIFY, "newest", 0, FLAG_IS_BOOL, AT(backup.newest), NULL, NULL,
     "Verify only the newest base and the log after it."},
    {F_PRUNE, "backup-retention", 0, FLAG_IS_TEXT, AT(backup.retention),
     "DURATION", NULL,
     "How far back a restore stays possible; 0 keeps everything. The default\n"
     "is ETCD_BACKUP_RETENTION or the member's setting, or else the retention\n"
     "that the members recorded, or else 7d."},
    {F_RESIZE, "remove-only", 0, FLAG_IS_BOOL, AT(remove_only), NULL, NULL,
     "Remove the surplus members, but add and promote none."},
    {F_RESIZE, "best-effort", 0, FLAG_IS_BOOL, AT(best_effort), NULL, NULL,
     "Warn and exit with status 0 if the membership cannot be read, unless a\n"
     "surplus member is running."},
    {F_START, "start-empty-after", 0, FLAG_IS_TEXT, AT(start_empty_after), "ID",
     NULL,
     "Allow a new, empty cluster while this is the backup's newest timeline."},
    {F_DRY_RUN, "dry-run", 0, FLAG_IS_BOOL, AT(backup.dry_run), NULL, NULL,
     "Change nothing in the backup location."},
    {F_TIMEOUT, "timeout", 0, FLAG_IS_TEXT, AT(timeout), "DURATION", "1h",
     "How long to wait for the result."},
    {F_DOCTOR, "metrics-urls", 0, FLAG_IS_TEXT, AT(metrics_urls), "URL,...",
     NULL, "Where the members serve /metrics, if their client URLs do not."},
    {F_CHANGES, "prefix", 0, FLAG_IS_TEXT, AT(prefix), "PREFIX", NULL,
     "Show the keys with this prefix. An empty prefix selects all keys."},
    {F_CHANGES, "by", 0, FLAG_IS_TEXT, AT(by), "NAME", NULL,
     "Show the requests of this user. So does --user without a password."},
    {F_CHANGES, "since", 0, FLAG_IS_TEXT, AT(since), "TIME", NULL,
     "Show the changes since a time, as 2026-01-31T12:00, or an age, as 15m."},
    {F_CHANGES, "until-revision", 0, FLAG_IS_POSITIVE, AT(until_revision), "N",
     NULL, "Show the changes up to this revision."},
    {F_CHANGES, "limit", 0, FLAG_IS_POSITIVE, AT(last), "N", "100",
     "Show the newest N puts, N deletes, and so on. At most 1000."},
    {F_SPACE, "top", 0, FLAG_IS_POSITIVE, AT(top), "N", "100",
     "Number of folders to list, at most 1000. One more row has all others."},
    {F_SPACE, "separator", 0, FLAG_IS_TEXT, AT(separator), "TEXT", "/",
     "The text that ends a folder."},
    {F_REPORT_OUT, "write-out", 'w', FLAG_IS_TEXT, AT(write_out), "simple|json",
     "simple", "Output format."},
    {F_OWN_MEMBER, "dir", 0, FLAG_IS_TEXT, AT(cluster.dir), "DIR", NULL,
     "Connect as an administrator to the managed member that was set up with\n"
     "this --dir. The member in /etc/chorad needs no flag if no endpoints or\n"
     "TLS settings are given."},
    {F_CONNECTION, "endpoints", 0, FLAG_IS_TEXT, AT(endpoints), "URL,...",
     tool_default_endpoints,
     "Client URLs of the cluster. This flag and the following ones default to\n"
     "etcdctl's variables, such as ETCDCTL_ENDPOINTS, and then to the "
     "member's\n"
     "settings."},
    {F_CONNECTION, "cacert", 0, FLAG_IS_TEXT, AT(cacert), "FILE", NULL,
     "CA certificates that verify the servers."},
    {F_CONNECTION, "cert", 0, FLAG_IS_TEXT, AT(cert), "FILE", NULL,
     "Client certificate."},
    {F_CONNECTION, "key", 0, FLAG_IS_TEXT, AT(key), "FILE", NULL,
     "Private key of the client certificate."},
    {F_CONNECTION, "insecure-skip-tls-verify", 0, FLAG_IS_BOOL,
     AT(insecure_skip_tls_verify), NULL, NULL,
     "Accept any server certificate."},
    {F_CONNECTION, "user", 0, FLAG_IS_TEXT, AT(user), "NAME[:PASSWORD]", NULL,
     "User name. Without a password, the command prompts for it."},
    {F_CONNECTION, "password", 0, FLAG_IS_TEXT, AT(password), "PASSWORD", NULL,
     "Password. With this flag, --user is only the name."},
    {F_CONNECTION, "dial-timeout", 0, FLAG_IS_TEXT, AT(dial_timeout),
     "DURATION", "2s", "Timeout of one connection attempt."},
    {F_CONNECTION, "command-timeout", 0, FLAG_IS_TEXT, AT(command_timeout),
     "DURATION", "5s", "Timeout of one request, including its retries."},
    {F_HELP, "help", 'h', FLAG_IS_BOOL, AT(help), NULL, NULL,
     "Print this help."},
};
const size_t tool_flag_count = sizeof(tool_flags) / sizeof(tool_flags[0]);

#define FLAGS_MAX 128

static void *option_field(const struct flag_info *info, struct options *options)
{
    return (char *)options + info->at;
}

bool flags_parse_number(const char *text, uint64_t *out)
{
    char *end;

    errno = 0;
    *out = strtoull(text, &end, 10);
    return errno == 0 && *text >= '0' && *text <= '9' && *end == '\0';
}

int flags_read_duration(const char *flag, const char *text, int64_t min_ns,
                        int64_t *ns, struct errmsg *msg)
{
    if (duration_parse_days(text, ns) == 0 && *ns >= min_ns)
        return 0;
    return err_set(msg, ERR_INVALID,
                   "invalid value \"%.40s\" for %s: expected a %sduration such "
                   "as " DURATION_EXAMPLES ", up to 290 years",
                   text, flag, min_ns > 0 ? "positive " : "");
}

int flags_read_limit(const char *text, uint64_t *bytes, struct errmsg *msg)
{
    char *advice;

    if ((flags_parse_number(text, bytes) && *bytes <= INT64_MAX) ||
        size_parse(text, bytes) == 0)
        return 0;
    advice = size_advice(text, "bytes");
    (void)err_set(msg, ERR_INVALID, "invalid size \"%.40s\". %s", text, advice);
    free(advice);
    return ERR_INVALID;
}

int flags_read_bump(const struct options *options, uint64_t *bump,
                    struct errmsg *msg)
{
    const struct backup_options *o = &options->backup;

    *bump = 0;
    if (o->bump_revision != NULL && !flags_parse_number(o->bump_revision, bump))
        return err_set(
            msg, ERR_INVALID,
            "invalid value \"%.40s\" for --bump-revision: expected a "
            "non-negative integer",
            o->bump_revision);
    if (!o->mark_compacted && (o->bump_revision == NULL || *bump > 0))
        return err_set(msg, ERR_INVALID,
                       "--mark-compacted=false requires --bump-revision 0");
    return 0;
}

/* Accepts the spellings of Go's strconv.ParseBool, as the server does. */
static bool take_bool(const char *text, bool *out)
{
    static const char *const words[] = {"1",    "t",     "T",     "true",
                                        "True", "TRUE",  "0",     "f",
                                        "F",    "false", "False", "FALSE"};

    *out = strspn(text, "1tT") > 0;
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
        if (strcmp(text, words[i]) == 0)
            return true;
    return false;
}

static bool take_flag_value(const struct flag_info *info,
                            struct options *options, const char *value)
{
    uint64_t *number;

    if (info->type == FLAG_IS_TEXT) {
        *(const char **)option_field(info, options) = value;
        return true;
    }
    if (info->type == FLAG_IS_LIST) {
        struct flag_list *list = option_field(info, options);

        if (list->count == FLAG_LIST_MAX)
            return false;
        list->items[list->count++] = value;
        return true;
    }
    /* As in etcdutl, a boolean flag's value is optional. */
    if (info->type == FLAG_IS_BOOL)
        return take_bool(value != NULL ? value : "true",
                         option_field(info, options));
    number = option_field(info, options);
    return flags_parse_number(value, number) &&
           (info->type == FLAG_IS_NUMBER || *number > 0);
}

bool flags_belongs(const struct command *command, const struct flag_info *info)
{
    return ((command->flags | F_HELP) & info->flag) != 0;
}

/* Builds getopt's table and `letters`, its short options, from the flags that
 * the command takes. getopt treats all other flags as unknown. */
static void make_table(const struct command *command, struct option *table,
                       char *letters)
{
    size_t n = 0;

    /* The table needs one more slot for its terminator. */
    CHECK(tool_flag_count < FLAGS_MAX);
    for (size_t i = 0; i < tool_flag_count; i++) {
        const struct flag_info *info = &tool_flags[i];

        if (!flags_belongs(command, info))
            continue;
        table[n++] = (struct option){
            info->name,
            info->type == FLAG_IS_BOOL ? optional_argument : required_argument,
            /* Values from 256 on cannot collide with a short option's
             * letter. */
            NULL, (int)i + 256};
        if (info->letter != 0) {
            *letters++ = info->letter;
            if (info->type != FLAG_IS_BOOL)
                *letters++ = ':';
        }
    }
    table[n] = (struct option){0};
    *letters = '\0';
}

static const struct flag_info *find_flag(int c)
{
    if (c >= 256)
        return &tool_flags[c - 256];
    for (size_t i = 0; i < tool_flag_count; i++)
        if (tool_flags[i].letter == c)
            return &tool_flags[i];
    return NULL;
}

/* Returns how many words the flag in `word` takes, including itself. 0: it is unknown. */
static int count_flag_words(const char *word)
{
    size_t len = strcspn(word, "=");

    for (size_t i = 0; i < tool_flag_count && word[0] == '-' && len > 1; i++) {
        const struct flag_info *info = &tool_flags[i];
        bool is_bool = info->type == FLAG_IS_BOOL;

        /* A word with one leading dash and another dash in its name is a server
         * flag: -wal-dir is not -w with the value "al-dir". */
        if (word[1] == info->letter && memchr(word + 1, '-', len - 1) == NULL)
            return is_bool || word[2] != '\0' ? 1 : 2;
        if (word[1] == '-' && strlen(info->name) == len - 2 &&
            strncmp(info->name, word + 2, len - 2) == 0)
            return is_bool || word[len] == '=' ? 1 : 2;
    }
    return 0;
}

int flags_skip(int argc, char *const argv[], int at)
{
    for (int words = 1; at < argc && words > 0; at += words)
        words = count_flag_words(argv[at]);
    return at;
}

/* Reads the flag's environment variable. A connection flag uses etcdctl's, such
 * as ETCDCTL_DIAL_TIMEOUT. A backup flag uses the server's, such as
 * ETCD_BACKUP_URL. */
static bool take_variable(const struct flag_info *info, struct options *options)
{
    char *name = mem_printf(
        "%s_%s", info->flag == F_BACKUP ? "ETCD" : "ETCDCTL", info->name);
    const char *value;
    bool valid;

    for (char *c = name; *c != '\0'; c++)
        *c = (char)(*c == '-' ? '_' : toupper((unsigned char)*c));
    value = getenv(name);
    valid = value == NULL || value[0] == '\0' ||
            take_flag_value(info, options, value);
    if (!valid)
        (void)fprintf(stderr, "Error: %s must be true or false\n", name);
    free(name);
    return valid;
}

static bool take_defaults(const struct command *command,
                          struct options *options)
{
    *options = (struct options){0};
    for (size_t i = 0; i < tool_flag_count; i++) {
        const struct flag_info *info = &tool_flags[i];

        if (info->fallback != NULL)
            (void)take_flag_value(info, options, info->fallback);
        if ((command->flags & info->flag & (F_CONNECTION | F_BACKUP)) != 0 &&
            !take_variable(info, options))
            return false;
    }
    return true;
}

bool flags_include_server(const struct command *command)
{
    return (command->flags & (F_INIT | F_JOIN | F_SET)) != 0;
}

/* Takes the long flag that getopt has just found unknown, if the server has it.
 * The server's flags are not in getopt's table, where they would make
 * abbreviations of the command's own flags ambiguous. A missing value is
 * recorded as "true" for a boolean flag, and otherwise as NULL. */
static bool take_server_flag(char *argv[], struct options *options)
{
    struct cluster_options *cluster = &options->cluster;
    const char *word = argv[optind - 1] + strlen("--");
    size_t len = strcspn(word, "=");
    const char *value = word[len] == '=' ? word + len + 1 : NULL;
    const char *name;
    const char *form;

    for (size_t i = 0; (name = config_flag_name(i, &form)) != NULL; i++)
        if (strncmp(name, word, len) == 0 && name[len] == '\0')
            break;
    if (name == NULL || cluster->server_flag_count == SERVER_FLAGS_MAX)
        return false;
    if (value == NULL && form == NULL)
        value = "true";
    else if (value == NULL && argv[optind] != NULL)
        value = argv[optind++];
    cluster->server_flags[cluster->server_flag_count++] =
        (struct server_flag){name, value};
    /* A backup flag is also stored in options->backup, for a command that reads
     * the backup itself. */
    for (size_t i = 0; i < tool_flag_count && value != NULL; i++)
        if (tool_flags[i].flag == F_BACKUP &&
            strcmp(tool_flags[i].name, name) == 0)
            (void)take_flag_value(&tool_flags[i], options, value);
    return true;
}

/* Reports the error for which getopt has returned '?'. */
static void report_bad_flag(const struct command *command, char *argv[])
{
    const struct flag_info *info = optopt != 0 ? find_flag(optopt) : NULL;
    const char *word = argv[optind];
    struct spelling search = {0};
    const char *name;
    const char *form;
    char *typed;

    if (info != NULL && flags_belongs(command, info)) {
        (void)fprintf(stderr, "Error: --%s requires a value: %s\n", info->name,
                      info->value);
        return;
    }
    /* optind is already past the word, unless getopt stopped at a letter inside
     * it. */
    if (optopt == 0 || word == NULL || word[0] != '-' || word[1] != optopt)
        word = argv[optind - 1];
    /* The value after "=" is not printed, because it may be a password. */
    typed = mem_printf("%.*s", (int)strcspn(word, "="), word);
    search.typed = typed + strspn(typed, "-");
    for (size_t i = 0; i < tool_flag_count; i++)
        if (flags_belongs(command, &tool_flags[i]))
            spelling_consider(&search, tool_flags[i].name,
                              strlen(tool_flags[i].name));
    for (size_t i = 0; flags_include_server(command) &&
                       (name = config_flag_name(i, &form)) != NULL;
         i++)
        spelling_consider(&search, name, strlen(name));
    /* For an unknown short option, only its letter is printed, unless the word
     * spells a known flag. The rest of the word, as in -pSECRET, or the
     * previous word may be a password. */
    if (optopt != 0 && (word[0] != '-' || word[1] != optopt))
        search.name = NULL;
    if (optopt != 0 && (search.name == NULL || search.cost > 0)) {
        free(typed);
        typed = mem_printf("-%c", optopt);
    }
    (void)fprintf(stderr, "Error: unknown flag %s for \"chorad %s\".", typed,
                  command->name);
    if (search.name != NULL)
        (void)fprintf(stderr, " Did you mean --%s?", search.name);
    else if (flags_include_server(command) &&
             strstr(typed, "-experimental-") != NULL)
        (void)fputs(" Omit \"experimental-\", or use --feature-gates.", stderr);
    (void)fputc('\n', stderr);
    free(typed);
}

bool flags_read(const struct command *command, int argc, char *argv[],
                int first, struct options *options)
{
    struct option table[FLAGS_MAX + 1];
    char letters[2 * FLAGS_MAX + 1];
    int c;

    if (!take_defaults(command, options))
        return false;
    make_table(command, table, letters);
    /* getopt skips argv[0], so argv must start one word before the flags. */
    argv += first - 1;
    argc -= first - 1;
    /* In glibc, optind = 0 resets all of getopt's state. */
    optind = 0;
    opterr = 0;
    while ((c = getopt_long(argc, argv, letters, table, NULL)) != -1) {
        const struct flag_info *info = find_flag(c);

        if (info == NULL && optopt == 0 && flags_include_server(command) &&
            take_server_flag(argv, options))
            continue;
        if (info == NULL) {
            report_bad_flag(command, argv);
            return false;
        }
        /* etcdutl accepts -w=table, but getopt leaves the "=" in the value. */
        if (c == info->letter && optarg != NULL && optarg[0] == '=')
            optarg++;
        if (!take_flag_value(info, options, optarg)) {
            (void)fprintf(
                stderr, "Error: invalid value \"%s\" for --%s: expected %s\n",
                optarg, info->name,
                info->type == FLAG_IS_BOOL       ? "true or false"
                : info->type == FLAG_IS_LIST     ? "at most 16 values"
                : info->type == FLAG_IS_POSITIVE ? "a positive integer"
                                                 : "a non-negative integer");
            return false;
        }
    }
    options->args = argv + optind;
    options->n_args = argc - optind;
    return true;
}
