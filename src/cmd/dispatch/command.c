/* Defines the commands and dispatches the command line to one of them. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/base/quote.h"
#include "chorad/base/spelling.h"
#include "chorad/config.h"
#include "cmd/app.h"
#include "cmd/backup.h"
#include "cmd/backup_now.h"
#include "cmd/certs.h"
#include "cmd/chart.h"
#include "cmd/check.h"
#include "cmd/cluster.h"
#include "cmd/cluster/restore.h"
#include "cmd/cluster/rotate.h"
#include "cmd/cluster/set.h"
#include "cmd/defrag.h"
#include "cmd/doctor.h"
#include "cmd/export.h"
#include "cmd/hashkv.h"
#include "cmd/history.h"
#include "cmd/member_settings.h"
#include "cmd/recover.h"
#include "cmd/restore_commands.h"
#include "cmd/snapshot.h"
#include "cmd/space.h"
#include "cmd/undo.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int help_run(const struct options *options);

const struct command tool_commands[] = {
    {"cluster init", "", 0, 0, F_INIT | F_SOURCE | F_SITE,
     "set up this host as the first member, with TLS and authentication",
     "Creates the CAs, the certificates and the settings, and starts the\n"
     "service. Without systemd, it prints the command that starts the member.\n"
     "It refuses a host that already has settings or data. If the command is\n"
     "interrupted, run it again.\n"
     "It also takes the server's flags, such as --backup-url, and writes them\n"
     "to the settings. AWS_* variables for the member must be in that file.\n"
     "With --from, the cluster starts with a snapshot's or a backup's data.\n"
     "It backs up only to --backup-url: pass the source's URL again to\n"
     "replace a lost cluster, but not for a drill.",
     cluster_init_run},
    {"cluster invite", "<name>", 1, 1, F_INVITE | F_SITE,
     "print a token with which one host can join under that name",
     "Run it on a member, which must keep running until the host has joined.\n"
     "It replaces this member's earlier token for the name.",
     cluster_invite_run},
    {"cluster invitations", "", 0, 0, F_SITE,
     "list the invitations that this member has issued", NULL,
     cluster_invitations_run},
    {"cluster revoke", "<name>", 1, 1, F_SITE,
     "revoke the token that this member has issued for a name", NULL,
     cluster_revoke_run},
    {"cluster join", "[<token>]", 0, 1, F_JOIN | F_SITE,
     "set up this host as a further member",
     "Gets the CAs, creates the certificates and the settings, and starts the\n"
     "member as a learner, which becomes a voter once it has caught up. "
     "Without\n"
     "a token or --token-file, it reads the token from standard input. If the\n"
     "command is interrupted, run it again.\n"
     "It copies the cluster-wide settings of the inviting member, but no "
     "secrets\n"
     "or files. The server's flags override them, or add this host's own.",
     cluster_join_run},
    {"cluster remove", "<name>", 1, 1, F_SITE,
     "remove a member and revoke its certificates",
     "Run it on a running member. It moves the leadership first, and refuses\n"
     "if the remaining voters have no quorum. The name can also be a member "
     "ID.\n"
     "The host keeps the CA keys and a valid server certificate. Erase them,\n"
     "or run \"chorad cluster rotate-ca\".\n"
     "If the command is interrupted, run it again. Exit status: 0 success,\n"
     "1 failure, 3 the member was removed but had no registered certificate.",
     cluster_remove_run},
    {"cluster set", "<flag>=<value>...", 0, SERVER_FLAGS_MAX, F_SET | F_SITE,
     "change this host's settings, and restart its member",
     "Takes the server's flags, as in quota-backend-bytes=8GiB. An empty "
     "value\n"
     "removes a setting. It checks the settings first, and restarts only if\n"
     "the other voters, if any, keep a quorum. If a healthy member does not\n"
     "become healthy again, it puts the old settings back. Run it on one host\n"
     "after another; it names the hosts that still differ. Without systemd,\n"
     "it saves the settings, and you restart the member. If the command is\n"
     "interrupted, run it again.",
     cluster_set_run},
    {"cluster rotate-ca", "status|start|accept|switch|finish|cancel", 0, 1,
     F_ROTATE | F_SITE, "replace the cluster's CAs, without a restart",
     "  status   shows the stage of each host; this is the default\n"
     "  start    creates new CAs on one host, and prints them with their keys\n"
     "  accept   on each other host, reads that output from standard input\n"
     "  switch   on each host, signs its certificates with the new CAs\n"
     "  finish   on each host, removes the old CAs\n"
     "  cancel   on each host, removes the new CAs; only before any switch\n"
     "Before the switch, run \"chorad app renew\" for each application. The\n"
     "command refuses a step that would lock out a member or a known\n"
     "application. If a step is interrupted, run it again.",
     cluster_rotate_ca_run},
    {"cluster set-address", "<address>[,<name>...]", 1, 1, F_SITE,
     "move the member on this host to the host's new address",
     "Adds the address and the further names to the member's certificates,\n"
     "replaces the old address in its settings, updates its peer URL in the\n"
     "cluster and restarts the service. The ports stay the same. If the "
     "command\n"
     "is interrupted, run it again.",
     cluster_set_address_run},
    {"cluster restore", "", 0, 0, F_SOURCE | F_HOST_RESTORE | F_BACKUP | F_SITE,
     "restore a managed cluster on its hosts, from a backup or a snapshot",
     "Stop the members of the other hosts. Run this command on one host, and\n"
     "then with --join on each of the others. It verifies the source, stops\n"
     "the service, moves the old data to before-restore-TIME in the data\n"
     "directory, and starts the service. All writes after the restored point\n"
     "are lost. The source is the host's backup location; for another, pass\n"
     "--from, not --backup-url. --dry-run works while the cluster runs.\n"
     "Without systemd, stop this host's member too. If the command is\n"
     "interrupted, run it again. For a drill, use \"cluster init --from\".\n"
     "If another program has a former member's address and peer port, stop\n"
     "this host's member, and delete the address from the files peers and\n"
     "former-peers in /etc/chorad/cluster.",
     cluster_restore_run},
    {"cluster resize", "<size> <peer URL>", 1, INT_MAX,
     F_RESIZE | F_TIMEOUT | F_CONNECTION,
     "add or remove numbered members, such as the pods of the Helm chart",
     "The URL has {} in place of a member's number: http://store-{}:2380.\n"
     "Members 0 to size - 1 become voters, one at a time, and must be started\n"
     "with \"chorad cluster start\". Higher numbers are removed, if the other\n"
     "voters have a quorum. If the command is interrupted, run it again.",
     resize_run},
    {"cluster check-upgrade", "<size> <URL> <old hash> <new hash> <members>", 1,
     INT_MAX, F_TIMEOUT,
     "wait until an upgrade of the Helm chart stops no second member",
     "The metrics URL has {} for a member's number: http://store-{}:2381.\n"
     "Different hashes of the pod template mean that all members restart.\n"
     "The members are the installed ones, as NAME=URL,... It fails if a "
     "shrink\n"
     "would lose the quorum, or if after --timeout no pod responds or one\n"
     "below a ready one is not ready.",
     cluster_check_upgrade_run},
    {"cluster start", "-- <server flag>...", 1, INT_MAX, F_START,
     "run a member that \"chorad cluster resize\" may add or remove",
     "It waits while a running cluster does not list the member, and moves\n"
     "the data of an earlier member to lost/ before it joins. It creates no\n"
     "new cluster if --backup-url holds a backup. Every member needs\n"
     "--auto-rejoin and --bootstrap-require-all.",
     cluster_start_run},
    {"cluster enable-auth", "", 0, 0, F_TIMEOUT | F_CONNECTION,
     "create the user root and enable authentication",
     "Pass --user root and the new password. If authentication is already\n"
     "enabled, the command only checks the password.",
     enable_auth_run},
    {"snapshot status", "<file>", 1, 1, F_WRITE_OUT | F_PROGRESS | F_ETCDUTL,
     "verify a snapshot file and print its summary",
     "Verifies every page and the trailing checksum. Prints the hash,\n"
     "revision, number of keys, size and storage version, as etcdutl does.",
     status_run},
    {"snapshot restore", "<file or data directory>", 1, 1,
     F_DATA_DIR | F_WAL_DIR | F_MEMBER | F_RESTORE | F_DECRYPT | F_PROGRESS |
         F_ETCDUTL | F_NO_OUTPUT,
     "create the data directory of a new member from a snapshot file",
     "Run it once for each member of the new cluster, with the same file\n"
     "and the same --initial-cluster. The data directory must be new or\n"
     "empty. If the member has a --wal-dir, move its contents away and pass\n"
     "it too. If the command is interrupted, run it again.\n"
     "With --skip-hash-check, the source can be a stopped member's data\n"
     "directory or its data.mdb, even if the WAL is lost. It is not "
     "changed.\n" RESTORE_MEMBER_HELP,
     snapshot_restore_run},
    {"backup list", "", 0, 0, F_BACKUP | F_REPORT_OUT,
     "show the times and revisions that a continuous backup can restore",
     "Reads only the names of the objects, and needs no private key.",
     backup_list_run},
    {"backup verify", "", 0, 0,
     F_BACKUP | F_HISTORY | F_DECRYPT | F_VERIFY | F_DRY_RUN | F_REPORT_OUT |
         F_PROGRESS,
     "replay a continuous backup and compare it with the cluster's hashes",
     "Restores each base in $TMPDIR, which needs twice the database's size,\n"
     "replays the log after it and records the success in the location. Exit\n"
     "status: 0 no problems, 1 the check could not run, 3 problems found.",
     backup_verify_run},
    {"backup restore", "", 0, 0,
     F_BACKUP | F_HISTORY | F_DECRYPT | F_TARGET | F_BACKUP_RESTORE |
         F_DATA_DIR | F_WAL_DIR | F_MEMBER | F_REPORT_OUT | F_PROGRESS,
     "create the data directory of a new member from a continuous backup",
     "Restores keys, leases, users and roles, by default in their latest\n"
     "state. Run it once for each member of the new cluster. The first run\n"
     "prints the flags that give the other members the same state; members\n"
     "with different states refuse each other. The data directory must be\n"
     "new or empty. If the member has a --wal-dir, move its contents away and\n"
     "pass it too. If the command is interrupted, run it "
     "again.\n" RESTORE_MEMBER_HELP,
     backup_restore_run},
    {"backup prune", "", 0, 0,
     F_BACKUP | F_HISTORY | F_PRUNE | F_DRY_RUN | F_REPORT_OUT | F_PROGRESS,
     "remove the expired objects of one timeline from a continuous backup",
     "The leader does this for its own timeline. The newest base always\n"
     "stays with the log after it, and the newest verified base with the\n"
     "verified part of its log.",
     backup_prune_run},
    {"backup now", "", 0, 0,
     F_TIMEOUT | F_REPORT_OUT | F_CONNECTION | F_OWN_MEMBER,
     "take a base of a running cluster and wait until it is stored",
     "The leader uploads a base with every write up to the current revision "
     "to\n"
     "its --backup-url, and checks that the location holds it. With\n"
     "authentication, the user needs the root role. Exit status: 0 the backup\n"
     "is stored, 1 it could not be confirmed.",
     backup_now_run},
    {"hashkv", "<file or data directory>", 1, 1,
     F_WRITE_OUT | F_REV | F_PROGRESS | F_ETCDUTL,
     "print the hash of all keys and revisions, as the HashKV RPC does",
     "For a data directory, only the store is hashed. Writes that are\n"
     "still only in the WAL are not included.",
     hashkv_run},
    {"check", "", 0, 0, F_DATA_DIR | F_WAL_DIR | F_WRITE_OUT | F_PROGRESS,
     "verify all checksums and the consistency of the WAL and the store",
     "Reports each problem and its location. Exit status: 0 no problems, 1\n"
     "the check could not run, 3 problems found.",
     check_run},
    {"defrag", "", 0, 0,
     F_DATA_DIR | F_WAL_DIR | F_PROGRESS | F_ETCDUTL | F_NO_OUTPUT,
     "return the store's free space to the file system",
     "The member must be stopped. To defragment a running member, use\n"
     "etcdctl defrag.",
     defrag_run},
    {"export", "", 0, 0, F_DATA_DIR | F_WAL_DIR | F_TO | F_PROGRESS,
     "write a data directory from which etcd 3.7 can run as this member",
     "Exports the keys with all revisions, leases, users, roles, alarms,\n"
     "members, IDs and the Raft term. The source directory is not changed.\n"
     "Never run both copies of the member.",
     export_run},
    {"recover inspect", "", 0, 0, F_DATA_DIR | F_WAL_DIR | F_PROGRESS,
     "after a lost quorum, write a report on a stopped member's data",
     "Run it on every surviving member, and keep them stopped afterwards:\n"
     "  chorad recover inspect --data-dir DIR > m1.json\n"
     "It verifies the store and the WAL. The report contains no keys or\n"
     "values. Exit status: 0 the member can be recovered, 1 no report was\n"
     "written, 3 the report describes a problem.",
     recover_inspect_run},
    {"recover plan", "<report>...", 1, INT_MAX, 0,
     "choose the best log among the reports and state what may be lost",
     "Run it on any machine:\n"
     "  chorad recover plan m1.json m2.json > plan.json\n"
     "Among sound logs of one timeline, it chooses by last term and then by\n"
     "last index. The explanation goes to standard error.",
     recover_plan_run},
    {"recover apply", "[<plan>]", 0, 1,
     F_DATA_DIR | F_WAL_DIR | F_RECOVER_APPLY | F_PROGRESS,
     "rebuild the cluster from the chosen member, or from the only survivor",
     "Run it on the stopped member that the plan chose. If only one member\n"
     "survives, omit the plan. Without --confirm, it only shows what it\n"
     "would keep and what may be lost. With --confirm, the member's next\n"
     "startup removes all other members and starts a new timeline, once.\n"
     "If writes may be lost, it also increases the revision and compacts all\n"
     "earlier ones, which cancels old watches.\n"
     "It refuses a directory that has changed since it was inspected.",
     recover_apply_run},
    {"history", "[<key>]", 0, 1,
     F_CHANGES | F_REPORT_OUT | F_CONNECTION | F_OWN_MEMBER,
     "show who has changed a key of a running cluster, and when",
     "Searches the audit logs of all members (--audit-log), and the revisions\n"
     "in the store. With only --since or --by, it also shows administration\n"
     "and refused logins. It names the members and the periods whose records\n"
     "are missing, and ends with the command that reverts the last delete.\n"
     "With authentication, the user needs the root role. Log in with\n"
     "--user NAME:PASSWORD, ETCDCTL_USER or a certificate. Unlike in other\n"
     "commands, --user without a password does not prompt: it acts as --by.",
     history_command_run},
    {"undo", "", 0, 0,
     F_UNDO | F_TARGET | F_BACKUP | F_HISTORY | F_DECRYPT | F_PROGRESS |
         F_REPORT_OUT | F_CONNECTION | F_OWN_MEMBER,
     "return the keys under a prefix of a running cluster to an earlier state",
     "By default, it restores deleted keys and changes no existing key. To\n"
     "revert puts as well, add --until-revision or --overwrite. Without "
     "--yes,\n"
     "it only lists the changes. If it is interrupted, run it again.\n"
     "A compacted revision and --to-time need a continuous backup: the\n"
     "member's, or --backup-url. \"chorad history\" finds the revision.\n"
     "Exit status: 0 success, 1 failure, 3 some keys were skipped.",
     undo_command_run},
    {"doctor", "", 0, 0,
     F_DATA_DIR | F_WAL_DIR | F_REPORT_OUT | F_CONNECTION | F_OWN_MEMBER |
         F_DOCTOR,
     "diagnose a running cluster or a data directory, and suggest remedies",
     "Examines every member of a chorad or etcd cluster, or with --data-dir a\n"
     "stopped member. It changes nothing. With authentication, the user needs\n"
     "the root role. Exit status: 0 no problems, 1 a check could not run,\n"
     "3 warnings, 4 critical problems.",
     doctor_run},
    {"space limit", "<prefix> <size>|none", 2, 2, F_CONNECTION | F_OWN_MEMBER,
     "limit the bytes under a prefix, including its old revisions",
     "The size is a number of bytes, or has a unit, as in 100MB or 8GiB.\n"
     "A put that does not fit is refused, until a compaction frees space or\n"
     "the limit is raised. Reads, deletes and other prefixes continue. With\n"
     "authentication, the user needs the root role. Exit status: 0 success,\n"
     "1 failure, 3 the limit is set, but some member may not enforce it.",
     space_limit_run},
    {"space", "[<prefix>]", 0, 1,
     F_SPACE | F_REPORT_OUT | F_CONNECTION | F_OWN_MEMBER,
     "show which prefixes fill the database of a running cluster",
     "Lists the folders under the prefix, largest first, and the limits that\n"
     "apply there. LIVE is the current keys and values. HISTORY is the older\n"
     "revisions and the deleted keys, which a compaction removes. With\n"
     "authentication, the user must be allowed to read the whole prefix.",
     space_usage_run},
    {"app add", "<name>", 1, 1,
     F_APP_ADD | F_APP_ISSUE | F_CONNECTION | F_OWN_MEMBER,
     "give an application access to some prefixes",
     "Creates a user and a role of that name, and writes a folder with the\n"
     "endpoints and a certificate, or a password if there is no CA. Run it\n"
     "again to add prefixes. Exit status: 0 success, 1 failure, 3 the\n"
     "application was added, but the command has printed a warning.",
     application_add_run},
    {"app list", "", 0, 0, F_REPORT_OUT | F_CONNECTION | F_OWN_MEMBER,
     "list the applications with their prefixes, space and certificates",
     "An application is any user that does not have the root role.",
     application_list_run},
    {"app renew", "<name>", 1, 1,
     F_APP_RENEW | F_APP_ISSUE | F_CONNECTION | F_OWN_MEMBER,
     "issue a new certificate with a new key, or a new password",
     "It works on any member's host, and needs no old files. An old "
     "certificate\n"
     "works until it expires or is revoked. An old password works until the\n"
     "command issues a new one. After a leak, run \"chorad app revoke\" "
     "first.\n"
     "Exit status: 0 success, 1 failure, 3 the command has printed a warning.",
     application_renew_run},
    {"app revoke", "<name>", 1, 1, F_APP_REVOKE | F_CONNECTION | F_OWN_MEMBER,
     "invalidate all of a user's certificates, passwords and logins",
     "The members close their connections, and refuse them from now on. The\n"
     "user keeps its permissions; \"chorad app renew\" issues new "
     "credentials.\n"
     "Exit status: 0 all members enforce the revocation, 1 failure, 3 the\n"
     "revocation is stored, but the command has printed a warning.",
     application_revoke_run},
    {"app remove", "<name>", 1, 1, F_CONNECTION | F_OWN_MEMBER,
     "revoke an application, and delete its user and its role",
     "Its keys and their limits stay, and so does a role that another user\n"
     "has. Exit status: as for \"chorad app revoke\".",
     application_remove_run},
    {"certs renew", "", 0, 0, F_CERTS | F_CA_DIR | F_CONNECTION,
     "renew all certificates in a directory that the CA has signed",
     "Each certificate keeps its key and all its names. One that \"chorad app\n"
     "revoke\" has invalidated stays invalid. One on a revocation list (CRL)\n"
     "would become valid again, so delete its file first. The command uses\n"
     "the cluster as \"chorad certs client\" does. Exit status:\n"
     "0 success, 1 failure, 3 some files were skipped.",
     certs_renew_run},
    {"certs client", "<user>", 1, 1,
     F_CERTS | F_CA_DIR | F_CERTS_CLIENT | F_CONNECTION,
     "issue a client certificate that identifies a user",
     "Writes USER.pem and USER.key, and a copy of ca.pem, to --out. On a\n"
     "managed host, or with --endpoints, it warns if the user is missing or "
     "an\n"
     "administrator, and records the expiry. After \"chorad app revoke\", the\n"
     "command needs the cluster or --revocation to issue a valid certificate.",
     certs_client_run},
    {"certs", "", 0, 0, F_CERTS | F_CERTS_MEMBERS,
     "generate TLS certificates for a cluster",
     "Generates a CA, a server and a peer certificate for each member, and\n"
     "one client certificate, then prints the settings that use them.\n"
     "Existing files are kept: run it again with new member names to add\n"
     "certificates signed by the same CA. Keep ca.key secret, because it\n"
     "can sign new member and client certificates.",
     certs_run},
    {"completion", "bash|zsh|fish", 1, 1, 0, "print a shell completion script",
     "To enable completion in the current shell, run one of:\n"
     "  source <(chorad completion bash)\n"
     "  source <(chorad completion zsh)\n"
     "  chorad completion fish | source",
     completion_run},
    {"version", "", 0, 0, F_ETCDUTL | F_NO_OUTPUT, "print the version", NULL,
     version_run},
    {"help", "[<command>]", 0, 2, 0, "print the help of chorad or of a command",
     NULL, help_run},
};
const size_t tool_command_count =
    sizeof(tool_commands) / sizeof(tool_commands[0]);

static bool command_begins(const struct command *command, const char *word)
{
    size_t len = strcspn(command->name, " ");

    return strncmp(command->name, word, len) == 0 && word[len] == '\0';
}

const char *command_second_word(const struct command *command)
{
    const char *blank = strchr(command->name, ' ');

    return blank != NULL ? blank + 1 : NULL;
}

/* Returns the command that the first one or two of `n` words name, or NULL. */
static const struct command *find_command(int n, char *words[])
{
    bool has_second = n > 1 && words[1][0] != '-';
    bool has_siblings =
        false; /* "certs renw" is not "certs" with an argument */

    for (size_t i = 0; i < tool_command_count; i++) {
        const struct command *command = &tool_commands[i];
        const char *second = command_second_word(command);

        if (!command_begins(command, words[0]))
            continue;
        if (second != NULL)
            has_siblings = true;
        if (second != NULL
                ? has_second && strcmp(words[1], second) == 0
                : !(has_second && has_siblings) || command->max_args > 0)
            return command;
    }
    return NULL;
}

static bool is_etcdutl(const char *program)
{
    return strcmp(basename(program), "etcdutl") == 0;
}

bool tool_knows(int argc, char *argv[])
{
    int at = flags_skip(argc, argv, 1);

    /* The server takes only flags. So the line is a command if, after any
     * command flags, it has the first word of a command's name. */
    for (size_t i = 0; i < tool_command_count && at < argc; i++)
        if (command_begins(&tool_commands[i], argv[at]))
            return true;
    return argc > 0 && is_etcdutl(argv[0]);
}

/* etcdutl accepts flags before and between the words of a command, as in
 * "--data-dir DIR snapshot restore FILE". This moves the first two words to the front. */
static void move_command_to_front(int argc, char *argv[])
{
    for (int to = 1; to <= 2; to++) {
        int from = flags_skip(argc, argv, to);
        char *word;

        if (from >= argc || argv[from][0] == '-')
            return;
        word = argv[from];
        memmove(argv + to + 1, argv + to, (size_t)(from - to) * sizeof(*argv));
        argv[to] = word;
    }
}

static const char *argument_rule(const struct command *command)
{
    if (command->max_args == 0)
        return "takes no arguments besides flags";
    if (command->min_args == 0)
        return "takes at most one argument";
    if (command->min_args == 2)
        return "requires exactly two arguments";
    return command->max_args == 1 ? "requires exactly one argument"
                                  : "requires at least one argument";
}

/* An extra argument is usually the rest of a value whose quotes a shell has removed. */
static int report_argument_count(const struct command *command,
                                 const struct options *options)
{
    char *extra;

    (void)fprintf(stderr, "Error: %s %s", command->name,
                  argument_rule(command));
    if (options->n_args < command->min_args) {
        (void)fprintf(stderr, ": %s\n", command->args);
        return EXIT_BAD_USAGE;
    }
    /* The arguments of "cluster join" may be parts of a token. */
    if ((command->flags & F_JOIN) != 0) {
        (void)fprintf(stderr, ", but got %d.\n", options->n_args);
        return EXIT_BAD_USAGE;
    }
    extra = quote_shell_text(bytes_of_string(options->args[command->max_args]));
    (void)fprintf(
        stderr,
        ", so %s is unexpected. A value with blanks needs quotes, "
        "and a second pair of them after ssh.%s\n",
        extra,
        options->to_time != NULL
            ? " A time needs none in the form 2026-01-31T12:00 or 15m."
            : "");
    free(extra);
    return EXIT_BAD_USAGE;
}

static int run_for_member(const struct command *command,
                          struct options *options, bool as_etcdutl)
{
    struct member_settings *member = NULL;
    struct errmsg msg = {""};
    struct arena arena = {0};
    int code;

    if (!as_etcdutl &&
        (command->flags & (F_DATA_DIR | F_BACKUP | F_CONNECTION)) != 0)
        options->member = member = member_settings_find(options->cluster.dir);
    if (member_settings_complete(command, options, &arena, &msg) < 0)
        code = tool_fail(&msg);
    else if (config_in_image(environ))
        code = tool_run_in_image(command, *options);
    else
        code = command->run(options);
    arena_close(&arena);
    member_settings_free(member);
    return code;
}

static int run_command(const struct command *command, int argc, char *argv[])
{
    int words = command_second_word(command) != NULL ? 2 : 1;
    struct options options;

    if (!flags_read(command, argc, argv, words + 1, &options)) {
        (void)fprintf(stderr, "see chorad %s --help\n", command->name);
        return EXIT_BAD_USAGE;
    }
    if (options.help) {
        help_print(stdout, command);
        return EXIT_OK;
    }
    /* Arguments are counted after --help is handled, because --help needs
     * none. */
    if (options.n_args < command->min_args ||
        options.n_args > command->max_args)
        return report_argument_count(command, &options);
    return run_for_member(command, &options, is_etcdutl(argv[0]));
}

/* Handles words that name no command: lists the commands that begin with the first.
 * `asked`: the user has asked for help. */
static int list_family(int n, char *words[], bool asked)
{
    struct spelling search = {.typed = n > 1 ? words[1] : ""};
    bool is_help = strcmp(search.typed, "--help") == 0 ||
                   strcmp(search.typed, "-h") == 0 ||
                   strcmp(search.typed, "help") == 0 || (asked && n == 1);
    struct buf list = {0};

    for (size_t i = 0; i < tool_command_count; i++) {
        const struct command *command = &tool_commands[i];
        const char *second = command_second_word(command);

        if (!command_begins(command, words[0]))
            continue;
        buf_printf(&list, "chorad %s %s\n    %s\n", command->name,
                   command->args, command->brief);
        if (second != NULL)
            spelling_consider(&search, second, strlen(second));
    }
    if (list.len == 0) {
        tool_report_unknown(words[0]);
        return EXIT_BAD_USAGE;
    }
    if (n > 1 && !is_help) {
        (void)fprintf(stderr,
                      "Error: unknown command \"%s\" for \"chorad %s\".",
                      words[1], words[0]);
        if (search.name != NULL)
            (void)fprintf(stderr, " Did you mean \"chorad %s %s\"?", words[0],
                          search.name);
        (void)fputc('\n', stderr);
    }
    (void)fwrite(list.data, 1, list.len, is_help ? stdout : stderr);
    buf_close(&list);
    return is_help ? EXIT_OK : EXIT_BAD_USAGE;
}

static int help_run(const struct options *options)
{
    const struct command *command;

    if (options->n_args == 0) {
        tool_print_help(stdout);
        return EXIT_OK;
    }
    command = find_command(options->n_args, options->args);
    if (command == NULL)
        return list_family(options->n_args, options->args, true);
    help_print(stdout, command);
    return EXIT_OK;
}

int tool_main(int argc, char *argv[])
{
    const struct command *command;

    /* The modules' informational lines are noise for a command, whose output
     * may be read by a program. */
    log_set_level(LOG_WARN);
    log_set_json(false);
    move_command_to_front(argc, argv);
    /* The command can be missing only if the program was started under the name
     * etcdutl; see tool_knows. */
    if (argc == 2 && strcmp(argv[1], "--version") == 0)
        return version_run(NULL);
    if (argc == 1 || strcmp(argv[1], "--help") == 0 ||
        strcmp(argv[1], "-h") == 0)
        return help_run(&(struct options){0});
    if (argv[1][0] == '-')
        return tool_misuse("the command is missing, or a flag before it is "
                           "unknown; see \"etcdutl help\"");
    command = find_command(argc - 1, argv + 1);
    return command != NULL ? run_command(command, argc, argv)
                           : list_family(argc - 1, argv + 1, false);
}
