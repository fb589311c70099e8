/* Prints the server's version, usage and flag help. */
#include "gates.h"

#include "chorad/base/defaults.h"
#include "chorad/config.h"
#include "flags.h"

#include <fnmatch.h>
#include <string.h>
#include <sys/utsname.h>

#define MARK_FULL ""
#define MARK_NO_EFFECT " [no effect]"
#define MARK_SILENT " [deprecated, no effect]"

/* An entry without a name is a heading, and one without a default is a flag of
 * an older etcd. */
static const struct entry {
    const char *name;
    const char *def;
    const char *mark;
    const char *text;
} entries[] = {
#define GROUP(title) {NULL, NULL, NULL, title},
#define FLAG(name, type, field, def, status, yaml, help)                       \
    {name, def, MARK_##status, help},
#define LEGACY(name, help) {name, NULL, " [deprecated]", help},
#define RENAMED(name, type, successor) LEGACY(name, "Use --" successor ".")
#define GATE(name, gate)                                                       \
    LEGACY(name, "Use --feature-gates=" gate "=true|false.")
#define REMOVED(name, type, advice) LEGACY(name, advice)
#include "flags.def"
    {NULL, NULL, NULL, "Flags of etcd 3.4 to 3.6"},
#include "legacy.def"
#undef GROUP
#undef FLAG
#undef LEGACY
#undef RENAMED
#undef GATE
#undef REMOVED
};

/* The server overrides this weak symbol with the one that cmake/Commit.cmake
 * generates. */
__attribute__((weak)) const char *config_commit = "unknown";

void config_print_version(FILE *out)
{
    struct utsname machine;

    /* Tools that expect etcd parse this first line. */
    (void)fprintf(out, "etcd Version: %s\n", CONFIG_ETCD_VERSION);
    (void)fprintf(out, "chorad Version: %s\n", CHORAD_VERSION);
    (void)fprintf(out, "Git SHA: %s\n", config_commit);
    (void)fprintf(out, "C Compiler: %s\n", __VERSION__);
    if (uname(&machine) == 0)
        (void)fprintf(out, "OS/Arch: %s/%s\n", machine.sysname,
                      machine.machine);
}

void config_print_usage(FILE *out)
{
    static const char text[] =
        "Run a member:\n"
        "  chorad [flags]\n"
        "    Start the server with these flags.\n"
        "\n"
        "  chorad --version\n"
        "    Print the version.\n"
        "\n"
        "  chorad -h | --help\n"
        "    Print this help.\n"
        "\n"
        "  chorad --config-file <path>\n"
        "    Read all settings from a YAML file. Other flags and environment\n"
        "    variables are then ignored.\n"
        "\n"
        "  Every flag has an environment variable, such as ETCD_DATA_DIR for\n"
        "  --data-dir. Setting both a flag and its variable is an error.\n";

    (void)fputs(text, out);
}

/* Breaks the text at blanks, so that lines end before the 80th column. */
static void print_wrapped(FILE *out, const char *text)
{
    const size_t width = 75;

    while (*text != '\0') {
        size_t len = strlen(text);

        if (len > width) {
            len = width;
            while (len > 1 && text[len] != ' ')
                len--;
        }
        (void)fprintf(out, "    %.*s\n", (int)len, text);
        text += len;
        text += strspn(text, " ");
    }
}

/* Defaults are printed in quotes, as in etcd's help. */
static void print_entry(FILE *out, const struct entry *entry)
{
    const struct flag *flag;

    if (entry->name == NULL) {
        (void)fprintf(out, "\n%s:\n", entry->text);
        return;
    }
    (void)fprintf(out, "  --%s", entry->name);
    if (entry->def != NULL)
        (void)fprintf(out, " '%s'", entry->def);
    (void)fprintf(out, "%s\n", entry->mark);
    print_wrapped(out, entry->text);
    flag = flag_find(entry->name, strlen(entry->name));
    if (flag_is_size(flag) && !flag_is_legacy(flag))
        (void)fprintf(out,
                      "    Takes a size such as 100MB or 8GiB, or a number of "
                      "%s.\n",
                      flag->type == FLAG_MIB ? "MiB" : "bytes");
    if (strcmp(entry->name, "feature-gates") == 0) {
        /* As in etcd's help, the gates are listed below their flag. */
        for (size_t i = 0; gates_help(i) != NULL; i++)
            (void)fprintf(out, "    %s%s\n", gates_help(i),
                          gates_has_effect(i) ? "" : MARK_NO_EFFECT);
    }
}

void config_print_help(FILE *out)
{
    for (size_t i = 0; i < sizeof(entries) / sizeof(entries[0]); i++)
        print_entry(out, &entries[i]);
}

static const char *describe_value(const struct flag *flag)
{
    static const char *const values[][2] = {
        {"*-dir", "DIR"},
        {"*-file", "FILE"},
        {"discovery-@(cert|key|cacert)", "FILE"},
        {"initial-cluster-state", "new|existing"},
        {"auto-compaction-mode", "periodic|revision"},
        {"tls-*-version", "TLS1.2|TLS1.3"},
        {"metrics", "basic|extensive"},
        {"log-level", "debug|info|warn|error|panic|fatal"},
        {"log-format", "json|console"},
        {"log-outputs", "default|stderr|stdout|systemd/journal"}};

    for (size_t i = 0; i < sizeof(values) / sizeof(values[0]); i++)
        if (fnmatch(values[i][0], flag->name, FNM_EXTMATCH) == 0)
            return values[i][1];
    return flag_is_bool(flag) ? NULL : "";
}

const char *config_flag_name(size_t i, const char **value)
{
    /* The legacy flags come last in the table, so the first of them ends the
     * list. */
    if (i >= flag_count || flag_is_legacy(&flag_table[i]))
        return NULL;
    *value = describe_value(&flag_table[i]);
    return flag_table[i].name;
}
