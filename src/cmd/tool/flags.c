/* Parses an offline command's flags into struct options with getopt_long. */
#include "internal.h"

#include "chorad/base/check.h"

#include <errno.h>
#include <getopt.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#define AT(field) offsetof(struct options, field)

const struct flag_info tool_flags[] = {
    {F_DATA_DIR, "data-dir", 0, FLAG_IS_TEXT, AT(data_dir), "DIR", NULL,
     "The member's data directory."},
    {F_WAL_DIR, "wal-dir", 0, FLAG_IS_TEXT, AT(wal_dir), "DIR", NULL,
     "The WAL directory. By default, the WAL is in the data directory."},
    {F_TO, "to", 0, FLAG_IS_TEXT, AT(to), "DIR", NULL,
     "The destination directory. It must be new or empty."},
    {F_MEMBER, "name", 0, FLAG_IS_TEXT, AT(name), "NAME", "default",
     "Name of this member."},
    {F_MEMBER, "initial-cluster", 0, FLAG_IS_TEXT, AT(initial_cluster),
     "NAME=URL,...", "default=http://localhost:2380",
     "All members of the new cluster, with their peer URLs."},
    {F_MEMBER, "initial-cluster-token", 0, FLAG_IS_TEXT,
     AT(initial_cluster_token), "TOKEN", "etcd-cluster",
     "Token from which the new cluster's IDs are derived. Use the same one\n"
     "for all members."},
    {F_MEMBER, "initial-advertise-peer-urls", 0, FLAG_IS_TEXT,
     AT(initial_advertise_peer_urls), "URL,...", "http://localhost:2380",
     "Peer URLs of this member."},
    {F_RESTORE, "skip-hash-check", 0, FLAG_IS_BOOL, AT(skip_hash_check), NULL,
     NULL,
     "Accept a file whose trailing checksum is missing or wrong, such as a\n"
     "copy of etcd's database file."},
    {F_RESTORE, "bump-revision", 0, FLAG_IS_NUMBER, AT(bump_revision), "N",
     NULL,
     "Increase the revision by N, so that clients never see it decrease.\n"
     "Requires --mark-compacted."},
    {F_RESTORE, "mark-compacted", 0, FLAG_IS_BOOL, AT(mark_compacted), NULL,
     NULL,
     "Mark all earlier revisions as compacted, which cancels old watches.\n"
     "Requires --bump-revision."},
    {F_RESTORE, "initial-memory-map-size", 0, FLAG_IS_TEXT, AT(map_size), "N",
     NULL, "[no effect] Accepted for compatibility with etcdutl."},
    {F_REV, "rev", 0, FLAG_IS_NUMBER, AT(rev), "N", NULL,
     "Highest revision to hash. The default is the latest."},
    {F_WRITE_OUT, "write-out", 'w', FLAG_IS_TEXT, AT(write_out),
     "simple|fields|json|table", "simple", "Output format."},
    {F_PROGRESS, "progress", 0, FLAG_IS_BOOL, AT(progress), NULL, NULL,
     "Print progress periodically. A terminal always shows a progress bar."},
    {F_CERTS, "out", 0, FLAG_IS_TEXT, AT(out), "DIR", "certs",
     "Output directory. It is created if necessary."},
    {F_CERTS, "members", 0, FLAG_IS_TEXT, AT(members), "NAME,...", "default",
     "Host names at which the members reach each other."},
    {F_CERTS, "host", 0, FLAG_IS_TEXT, AT(host), "HOST,...", "localhost",
     "Additional host names and addresses at which clients reach the\n"
     "members."},
    {F_CERTS, "days", 0, FLAG_IS_NUMBER, AT(days), "N", "365",
     "Validity in days. The CA is valid ten times as long."},
    {F_CONFIRM, "confirm", 0, FLAG_IS_BOOL, AT(confirm), NULL, NULL,
     "Apply the plan. Without this flag, the command is a dry run."},
    {F_HELP, "help", 'h', FLAG_IS_BOOL, AT(help), NULL, NULL,
     "Print this help."},
};
const size_t tool_flag_count = sizeof(tool_flags) / sizeof(tool_flags[0]);

#define FLAGS_MAX 24

static char program[] = "chorad";

static void *option_field(const struct flag_info *info, struct options *options)
{
    return (char *)options + info->at;
}

static bool take_flag_value(const struct flag_info *info,
                            struct options *options, const char *value)
{
    char *end;

    if (info->type == FLAG_IS_TEXT) {
        *(const char **)option_field(info, options) = value;
        return true;
    }
    if (info->type == FLAG_IS_BOOL) {
        /* With or without a value, as etcdutl's flags are. */
        bool off = value != NULL && strcmp(value, "false") == 0;

        *(bool *)option_field(info, options) = !off;
        return value == NULL || off || strcmp(value, "true") == 0;
    }
    errno = 0;
    *(uint64_t *)option_field(info, options) = strtoull(value, &end, 10);
    return errno == 0 && *value >= '0' && *value <= '9' && *end == '\0';
}

/* Those that the command takes, for getopt; *letters gets the short ones. */
/* A flag that the command doesn't take is unknown to getopt, too. */
static void make_table(const struct command *command, struct option *table,
                       char *letters)
{
    size_t n = 0;

    /* One more for the end of the table. */
    CHECK(tool_flag_count < FLAGS_MAX);
    for (size_t i = 0; i < tool_flag_count; i++) {
        const struct flag_info *info = &tool_flags[i];

        if (!((command->flags | F_HELP) & (unsigned)info->flag))
            continue;
        table[n++] = (struct option){
            info->name,
            info->type == FLAG_IS_BOOL ? optional_argument : required_argument,
            /* Above all characters, which are the short ones. */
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

bool flags_read(const struct command *command, int argc, char *argv[],
                int first, struct options *options)
{
    struct option table[FLAGS_MAX + 1];
    char letters[2 * FLAGS_MAX + 1];
    int c;

    *options = (struct options){0};
    for (size_t i = 0; i < tool_flag_count; i++)
        if (tool_flags[i].fallback != NULL)
            (void)take_flag_value(&tool_flags[i], options,
                                  tool_flags[i].fallback);
    make_table(command, table, letters);
    /* getopt takes the word before the flags for the program's name. */
    argv += first - 1;
    argc -= first - 1;
    argv[0] = program;
    /* glibc's way to make getopt begin anew, also with another table. */
    optind = 0;
    while ((c = getopt_long(argc, argv, letters, table, NULL)) != -1) {
        const struct flag_info *info = find_flag(c);

        if (info == NULL)
            return false;
        if (!take_flag_value(info, options, optarg)) {
            (void)fprintf(
                stderr, "Error: invalid value \"%s\" for --%s: expected %s\n",
                optarg, info->name,
                info->type == FLAG_IS_BOOL ? "true or false"
                                           : "a non-negative integer");
            return false;
        }
    }
    options->args = argv + optind;
    options->n_args = argc - optind;
    return true;
}
