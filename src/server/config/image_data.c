/* Finds the data directory in the container image. The image replaces etcd's
 * and Bitnami's images, so it also uses the volumes that were mounted for
 * them. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/base/mem.h"
#include "chorad/data_dir.h"
#include "sources.h"
#include "volume.h"

#include <stdlib.h>
#include <unistd.h>

#define ETCD_WORKING_DIR "/var/lib/etcd"
#define BITNAMI_ADVICE                                                         \
    "Set the data directory to " BITNAMI_DATA ", or remove that volume."

static bool holds_member(const char *dir)
{
    return file_exists(data_path(dir, DATA_MEMBER).text) ||
           file_exists(data_path(dir, DATA_NEW).text) ||
           file_exists(data_path(dir, DATA_REJOIN_PENDING).text);
}

static bool is_unused_default(const char *dir)
{
    return file_is_same(dir, CONFIG_IMAGE_DATA_DIR) && !holds_member(dir) &&
           !volume_is_named(CONFIG_IMAGE_DATA_DIR);
}

/* etcd's image runs in ETCD_WORKING_DIR, so a relative `dir` may refer to a
 * volume there. If this process runs in /, and ETCD_WORKING_DIR/dir is on a
 * volume, that path is returned. But etcd's older images run in /, so `dir` is
 * kept if it exists only under /, unless it is this image's unused default. */
char *config_image_path(const char *dir)
{
    struct data_path moved = data_path(ETCD_WORKING_DIR, dir);
    bool is_moved = dir[0] != '\0' && dir[0] != '/' && file_is_same(".", "/") &&
                    volume_would_hold(moved.text) &&
                    (file_exists(moved.text) || !file_exists(dir) ||
                     is_unused_default(dir));

    return mem_strdup(is_moved ? moved.text : dir);
}

static void resolve_image_path(char **dir)
{
    char *given = *dir;

    *dir = config_image_path(given);
    free(given);
}

/* Chooses the default directory that holds a member's data, and fails if two
 * do. Without data, the first one whose volume is mounted is chosen. A named
 * volume at CONFIG_IMAGE_DATA_DIR is tried first, and wins outright if it holds
 * a store. */
static int choose_data_dir(struct config *config, const char *by_name,
                           struct errmsg *msg)
{
    struct data_path of_etcd = data_path(ETCD_WORKING_DIR, by_name);
    const struct {
        const char *volume;
        const char *dir;
    } defaults[] = {{BITNAMI_DATA, BITNAMI_DATA},
                    {"/bitnami/etcd", BITNAMI_DATA},
                    {"/bitnami", BITNAMI_DATA},
                    {"/opt" BITNAMI_DATA, "/opt" BITNAMI_DATA},
                    {by_name, by_name},
                    {access(".", W_OK) == 0 ? "." : NULL, by_name},
                    {of_etcd.text, of_etcd.text},
                    {ETCD_WORKING_DIR, of_etcd.text},
                    {NULL, ETCD_WORKING_DIR},
                    {NULL, CONFIG_IMAGE_DATA_DIR}};
    const char *with_data = NULL;
    const char *chosen =
        volume_is_named(CONFIG_IMAGE_DATA_DIR) ? CONFIG_IMAGE_DATA_DIR : NULL;
    bool is_settled =
        chosen != NULL && file_exists(CONFIG_IMAGE_DATA_DIR "/" DATA_STORE);

    for (size_t i = 0;
         !is_settled && i < sizeof(defaults) / sizeof(defaults[0]); i++) {
        const char *dir = defaults[i].dir;

        if (chosen == NULL && defaults[i].volume != NULL &&
            volume_holds(defaults[i].volume))
            chosen = dir;
        if (!holds_member(dir))
            continue;
        if (with_data != NULL && !file_is_same(with_data, dir))
            return err_set(msg, ERR_INVALID,
                           "both %s and %s hold a member's data\nChoose one "
                           "with --data-dir or ETCD_DATA_DIR.",
                           with_data, dir);
        chosen = with_data = dir;
    }
    value_str(&config->data_dir,
              chosen != NULL ? chosen : CONFIG_IMAGE_DATA_DIR);
    return 0;
}

/* Refuses a data directory without a member if the data is, or belongs, in
 * BITNAMI_DATA. Bitnami's image overrides ETCD_DATA_DIR, so a deployment made
 * for it may set a directory that it has never used. */
static int check_given_data_dir(const char *dir, struct errmsg *msg)
{
    bool has_data = false;
    int err = file_check_exists(BITNAMI_DATA "/" DATA_MEMBER, &has_data, NULL);

    if (holds_member(dir) || file_is_same(dir, BITNAMI_DATA))
        return 0;
    if (err < 0 || has_data)
        return err_set(msg, ERR_INVALID,
                       "the data directory %s is empty, but " BITNAMI_DATA
                       " %s a member's data\n" BITNAMI_ADVICE,
                       dir, has_data ? "holds" : "is unreadable and may hold");
    if (volume_would_hold(BITNAMI_DATA) &&
        (!volume_would_hold(dir) || is_unused_default(dir)))
        return err_set(msg, ERR_INVALID,
                       "the data directory %s would be lost with the "
                       "container, while " BITNAMI_DATA
                       " is on a volume\n" BITNAMI_ADVICE,
                       dir);
    return 0;
}

int image_find_data(struct config *config, struct errmsg *msg)
{
    char *by_name;
    int err;

    resolve_image_path(&config->data_dir);
    resolve_image_path(&config->wal_dir);
    if (config->data_dir[0] != '\0')
        return check_given_data_dir(config->data_dir, msg);
    by_name = mem_printf("%s.etcd", config->name);
    err = choose_data_dir(config, by_name, msg);
    free(by_name);
    return err;
}
