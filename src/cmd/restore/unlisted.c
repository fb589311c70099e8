/* Finds the members of the old cluster that the settings do not list. The new cluster would lack
 * them, so they would keep the old data, and could serve it as a separate cluster. */
#include "internal.h"

#include "chorad/base/url_compare.h"

#include <inttypes.h>
#include <stdlib.h>

/* ---- comparing members ---- */

static bool member_has_url(const struct cluster_member *member, const char *url)
{
    for (char **own = member->peer_urls; *own != NULL; own++)
        if (url_same_but_for_tls(*own, url))
            return true;
    return false;
}

/* Returns the entry of --initial-cluster that has a peer URL of `member`, or NULL. */
static const struct config_member *find_listed(
    const struct config *config, const struct cluster_member *member)
{
    for (size_t i = 0; i < config->n_members; i++) {
        const struct config_member *entry = &config->members[i];

        for (size_t j = 0; j < entry->peer_urls.n; j++)
            if (member_has_url(member, entry->peer_urls.items[j].text))
                return entry;
    }
    return NULL;
}

static const struct config_member *find_own_entry(const struct config *config)
{
    for (size_t i = 0; i < config->n_members; i++)
        if (strcmp(config->members[i].name, config->name) == 0)
            return &config->members[i];
    return NULL;
}

/* The default peer URL means nothing if the server has its own only on its command line. */
static bool has_own_url(const struct config *config)
{
    return config_is_set(config, "initial-advertise-peer-urls");
}

/* The restored member itself is not left outside, even if its URL has changed. */
static const struct config_member *find_successor(
    const struct config *config, const struct cluster_member *member)
{
    const struct config_member *entry = find_listed(config, member);

    return entry == NULL && strcmp(member->name, config->name) == 0
               ? find_own_entry(config)
               : entry;
}

/* ---- lists in the form of --initial-cluster ---- */

static void append_peer(struct buf *list, const char *name, const char *url)
{
    buf_printf(list, "%s%s=%s", list->len > 0 ? "," : "", name, url);
}

static void append_old_member(struct buf *list,
                              const struct cluster_member *member)
{
    for (char **url = member->peer_urls; *url != NULL; url++)
        append_peer(list, member->name, *url);
}

static void print_all_members(const struct config *config,
                              const struct cluster_list *old)
{
    struct buf list = {0};

    for (size_t i = 0; i < old->n; i++) {
        const struct config_member *entry =
            has_own_url(config) ? find_successor(config, &old->members[i])
                                : find_listed(config, &old->members[i]);

        if (entry == NULL)
            append_old_member(&list, &old->members[i]);
        for (size_t j = 0; entry != NULL && j < entry->peer_urls.n; j++)
            append_peer(&list, entry->name, entry->peer_urls.items[j].text);
    }
    (void)fprintf(stderr, "Its members are: ETCD_INITIAL_CLUSTER=%.*s\n",
                  (int)list.len, (const char *)list.data);
    buf_close(&list);
}

/* ---- the checks ---- */

/* A member that has never started has no name, so its ID stands for one. */
static void name_unstarted(struct cluster_list *list)
{
    for (size_t i = 0; i < list->n; i++) {
        struct cluster_member *member = &list->members[i];

        if (member->name[0] != '\0')
            continue;
        free(member->name);
        member->name = mem_printf("%" PRIx64, member->id);
    }
}

static bool is_known_unlisted(const struct cluster_list *unlisted,
                              const struct cluster_member *member)
{
    return cluster_member_at(unlisted->members, unlisted->n,
                             member->peer_urls) != NULL;
}

/* Adds the unlisted members of `old` that are new to `unlisted`, and prints them. Returns whether
 * there are any. */
static bool add_unlisted(const struct config *config, struct cluster_list *old,
                         const char *prefix, struct cluster_list *unlisted)
{
    struct buf list = {0};
    size_t known = unlisted->n;

    name_unstarted(old);
    for (size_t i = 0; i < old->n; i++) {
        const struct cluster_member *member = &old->members[i];

        if (find_successor(config, member) != NULL ||
            is_known_unlisted(unlisted, member))
            continue;
        append_old_member(&list, member);
        unlisted->members =
            mem_realloc(unlisted->members, (unlisted->n + 1) * sizeof(*member));
        unlisted->members[unlisted->n++] = cluster_member_copy(member);
    }
    if (unlisted->n > known) {
        (void)fprintf(stderr,
                      "%s has members that --initial-cluster lacks: %.*s\n",
                      prefix, (int)list.len, (const char *)list.data);
        print_all_members(config, old);
    }
    buf_close(&list);
    return unlisted->n > known;
}

int restore_check_old_members(const struct restore_job *job,
                              struct cluster_list *unlisted, struct errmsg *msg)
{
    struct cluster_list old;
    bool has_unlisted;

    replaced_read_members(job->request.data_dir, &old);
    has_unlisted =
        add_unlisted(&job->member->config, &old, "The old cluster", unlisted);
    cluster_list_close(&old);
    if (!has_unlisted)
        return 0;
    if (job->options->drop_unlisted_members) {
        (void)fputs("Warning: the new cluster drops the unlisted members. "
                    "Never start them with their old data.\n",
                    stderr);
        return 0;
    }
    return err_set(
        msg, ERR_INVALID,
        "the settings from %.100s do not list all members of the old cluster, "
        "so nothing was changed. The others would keep their data, and could "
        "serve as a separate cluster. Put the ETCD_INITIAL_CLUSTER above into "
        "the settings of every member, and run the restore again. If the "
        "unlisted members are gone for good or have new URLs, pass "
        "--drop-unlisted-members instead",
        job->member->origin);
}

static bool lists_this_member(const struct config *config,
                              const struct cluster_list *list)
{
    for (size_t i = 0; i < list->n; i++)
        if (find_listed(config, &list->members[i]) == find_own_entry(config) ||
            (!has_own_url(config) &&
             strcmp(list->members[i].name, config->name) == 0))
            return true;
    return false;
}

/* The source may be older than a member's removal, so this is no reason to refuse. */
void restore_note_source_members(const struct restore_job *job,
                                 struct cluster_list *source,
                                 struct cluster_list *unlisted)
{
    const struct config *config = &job->member->config;

    if (lists_this_member(config, source) &&
        add_unlisted(config, source, "Warning: the source's cluster", unlisted))
        (void)fputs(
            "If the unlisted members still exist, they could serve their old "
            "data as a separate cluster. In that case, start no member: put "
            "all members into the ETCD_INITIAL_CLUSTER of each, and restore "
            "again.\n",
            stderr);
}
