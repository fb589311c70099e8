/* Reads settings from the YAML configuration file, and warns about unknown and
 * duplicate keys. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/defaults.h"
#include "chorad/base/spelling.h"
#include "chorad/config.h"
#include "flags.h"
#include "yaml_tree.h"
#include "yaml_value.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define UNKNOWN_KEY "unknown key in the configuration file is ignored"
/* More than the number of sections in flags.def, plus the top level. */
#define SECTIONS_MAX 16

/* A map in the file. Its path is the first `len` bytes of `path`, including the
 * final dot; `len` is 0 at the top level. */
struct section {
    const struct tree_node *node;
    const char *path;
    size_t len;
};

/* Sections are queued, and read after the section that contains them. */
struct reader {
    struct config *config;
    struct errmsg *msg;
    struct section queue[SECTIONS_MAX];
    size_t n_queued;
};

/* Returns the first flag whose key path continues the section with `key`. As in
 * etcd, case is ignored. */
static const struct flag *find_key(const struct section *section,
                                   const char *key)
{
    size_t len = strlen(key);

    for (size_t i = 0; i < flag_count; i++) {
        const char *path = flag_key(&flag_table[i]);

        if (path != NULL && strncmp(path, section->path, section->len) == 0 &&
            strncasecmp(path + section->len, key, len) == 0 &&
            strcspn(path + section->len, ".") == len)
            return &flag_table[i];
    }
    return NULL;
}

/* A valid key: `len` bytes at `offset` of a flag's key path. */
struct suggestion {
    const struct flag *flag;
    size_t offset;
    size_t len;
    size_t cost;
};

/* Among equally near keys, one in the same section wins. */
static void consider_key(struct suggestion *best, struct suggestion key,
                         const struct section *section, size_t distance)
{
    const char *path = flag_key(key.flag);
    bool here = path != NULL && key.offset == section->len &&
                strncmp(path, section->path, section->len) == 0;

    if (distance == SPELLING_UNRELATED)
        return;
    key.cost = 2 * distance + !here;
    if (best->flag == NULL || key.cost < best->cost)
        *best = key;
}

/* Compares `typed` with each part of each key path, and with each flag name. */
static struct suggestion nearest_key(const struct section *section,
                                     const char *typed)
{
    struct suggestion best = {0};

    for (size_t i = 0; i < flag_count; i++) {
        const char *name = flag_table[i].name;
        size_t by_name = spelling_distance(typed, name, strlen(name));
        const char *path = flag_key(&flag_table[i]);
        struct suggestion key = {.flag = &flag_table[i]};

        if (flag_table[i].type == FLAG_IGNORED)
            continue;
        for (size_t at = 0; path != NULL; at += key.len + 1) {
            key.offset = at;
            key.len = strcspn(path + at, ".");
            consider_key(&best, key, section,
                         spelling_distance(typed, path + at, key.len));
            if (path[at + key.len] == '\0')
                break;
        }
        consider_key(&best, key, section, by_name);
        if (path != NULL)
            consider_key(&best, key, section,
                         spelling_distance(typed, path, strlen(path)));
    }
    return best;
}

static char *advise_on_key(const struct section *section, const char *typed)
{
    struct suggestion best = nearest_key(section, typed + strspn(typed, "-"));
    const char *path = best.flag == NULL ? NULL : flag_key(best.flag);

    if (best.flag == NULL)
        return mem_strdup("no similar key exists. See chorad --help.");
    if (path == NULL)
        return mem_printf("--%s can be set only as a flag or a variable, "
                          "without --config-file.",
                          best.flag->name);
    if (best.offset == 0)
        return mem_printf("did you mean \"%.*s\"%s?", (int)best.len, path,
                          section->len > 0 ? " at the top level" : "");
    return mem_printf("did you mean \"%.*s\" under \"%.*s\"?", (int)best.len,
                      path + best.offset, (int)best.offset - 1, path);
}

static void warn_unknown_key(struct config *config,
                             const struct section *section,
                             const struct tree_node *key)
{
    char *name;
    char *advice;

    /* Past the limit on warnings, the expensive search for a suggestion is
     * skipped. */
    if (!config_can_warn(config))
        return;
    name =
        mem_printf("%.*s%.100s", (int)section->len, section->path, key->text);
    advice = advise_on_key(section, key->text);
    config_warn(config, UNKNOWN_KEY, "key", name, "Line %zu: %s", key->line,
                advice);
    free(advice);
    free(name);
}

static int read_known_key(struct reader *r, const struct section *section,
                          const struct flag *flag,
                          const struct tree_entry *entry)
{
    const char *path = flag_key(flag);
    size_t end = section->len + strlen(entry->key->text);

    if (path[end] == '\0')
        return setting_read(flag, entry->value, r->config, r->msg);
    if (setting_kind(entry->value) == KIND_NULL)
        return 0;
    if (entry->value->type != TREE_MAP)
        return setting_wrong_kind(entry->key->text, entry->value, KIND_MAP,
                                  r->msg);
    CHECK(r->n_queued < SECTIONS_MAX);
    r->queue[r->n_queued++] = (struct section){entry->value, path, end + 1};
    return 0;
}

static int read_section(struct reader *r, const struct section *section)
{
    const struct tree_entry *last[CONFIG_FLAGS_MAX] = {0};
    const struct tree_entry *e;
    int err = 0;

    for (e = section->node->entries; e != NULL; e = e->next) {
        const struct flag *flag = find_key(section, e->key->text);

        if (flag != NULL)
            last[flag_index(flag)] = e;
    }
    for (e = section->node->entries; e != NULL && err == 0; e = e->next) {
        const struct flag *flag = find_key(section, e->key->text);
        const struct tree_entry *winner =
            flag == NULL ? NULL : last[flag_index(flag)];

        if (winner == NULL)
            warn_unknown_key(r->config, section, e->key);
        else if (winner == e)
            err = read_known_key(r, section, flag, e);
        else if (!e->merged)
            config_warn(
                r->config, "duplicate key in the configuration file is ignored",
                "key", e->key->text, "Line %zu is overridden by line %zu.%s",
                e->key->line, winner->key->line,
                winner->merged ? " Put \"<<\" first in its section." : "");
    }
    return err;
}

static int read_document(const struct tree *tree, struct config *config,
                         struct errmsg *msg)
{
    struct reader r = {config, msg, {{tree->root, "", 0}}, 1};
    int err = 0;

    if (tree->extra_line != 0)
        config_warn(config, "only the first YAML document is read", NULL, NULL,
                    "Line %zu and all later lines are ignored. Remove the "
                    "\"---\" or \"...\" above it.",
                    tree->extra_line);
    if (tree->root == NULL || setting_kind(tree->root) == KIND_NULL) {
        config_warn(config, "the configuration file is empty", NULL, NULL,
                    "All settings have their default values.");
        return 0;
    }
    if (tree->root->type != TREE_MAP)
        return err_set(msg, ERR_INVALID,
                       "config file line %zu: expected YAML lines of the form "
                       "\"key: value\"",
                       tree->root->line);
    for (size_t i = 0; i < r.n_queued && err == 0; i++)
        err = read_section(&r, &r.queue[i]);
    return err;
}

int config_read_yaml(struct config *config, const char *yaml, size_t len,
                     struct errmsg *msg)
{
    struct tree tree;
    int err = tree_parse(&tree, bytes_of(yaml, len), msg);

    if (err == 0)
        err = read_document(&tree, config, msg);
    arena_close(&tree.arena);
    if (err < 0)
        return err;
    /* The default of --initial-cluster would conflict with discovery. */
    if ((config->discovery.srv[0] != '\0' ||
         config->discovery.endpoints.n > 0) &&
        strcmp(config->initial_cluster, DEFAULT_INITIAL_CLUSTER) == 0)
        value_str(&config->initial_cluster, "");
    /* As in etcd, 0 means the default. */
    if (config->self_signed_cert_validity_years == 0)
        config->self_signed_cert_validity_years = 1;
    return 0;
}
