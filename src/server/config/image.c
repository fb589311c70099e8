/* Applies the defaults of the container image, which sets CHORAD_IMAGE. The
 * image cannot supply them itself: ETCD_* variables would conflict with the
 * user's flags, and a Kubernetes `command` would bypass an entrypoint
 * script. */
#include "sources.h"

#include "chorad/base/file.h"

#include <fnmatch.h>
#include <string.h>

#define BITNAMI_CONFIG "/opt/bitnami/etcd/conf/etcd.yaml"
#define YES "@(yes|true|1)*([[:space:]])"

#define AUTH_ADVICE                                                            \
    "Remove the variable, and set ETCD_LISTEN_CLIENT_URLS and "                \
    "ETCD_ADVERTISE_CLIENT_URLS. Existing data keeps its users and its "       \
    "authentication. On a new cluster, run \"chorad cluster enable-auth "      \
    "--user root\" in the container before you publish its port."

/* Startup fails if an environment entry matches one of these patterns, because
 * only the scripts of Bitnami's etcd image implement those settings. */
static const struct {
    const char *pattern;
    const char *advice;
} refused[] = {
    {"ETCD_ROOT_PASSWORD?(_FILE)=?*", AUTH_ADVICE},
    {"ALLOW_NONE_AUTHENTICATION=!(|" YES ")", AUTH_ADVICE},
    {"ETCD_@(START_FROM_SNAPSHOT|DISASTER_RECOVERY)=" YES,
     "Remove the variable. To start from a snapshot, first run \"etcdutl "
     "snapshot restore FILE --data-dir " BITNAMI_DATA "\"."},
    {"ETCD_CFG_*=?*", "Remove CFG_ from the variable's name."},
    {"ETCD_ON_K8S=" YES,
     "Bitnami's chart needs its own image. Install chorad's chart, and "
     "restore a snapshot into it."},
    {"@(ALLOW_NONE_AUTHENTICATION|ETCD_@(NAME|*_URLS|INITIAL_CLUSTER*|*AUTO_"
     "TLS|"
     "CLIENT_CERT_AUTH|START_FROM_SNAPSHOT|DISASTER_RECOVERY|*_FILE))_FILE=?*",
     "Set the variable without the last _FILE to the contents of the file."},
};

/* Returns the first "NAME=value" that matches, or NULL. */
static const char *match_variable(char *const env[], const char *pattern)
{
    while (*env != NULL &&
           fnmatch(pattern, *env, FNM_EXTMATCH | FNM_CASEFOLD) != 0)
        env++;
    return *env;
}

static int refuse_bitnami_settings(char *const env[],
                                   const struct config *config,
                                   struct errmsg *msg)
{
    for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++) {
        const char *entry = match_variable(env, refused[i].pattern);

        if (entry != NULL)
            return err_set(msg, ERR_INVALID,
                           "%.*s asks for a feature of Bitnami's image that "
                           "this image does not have\n%s",
                           (int)strcspn(entry, "="), entry, refused[i].advice);
    }
    if (config->config_file[0] == '\0' && file_exists(BITNAMI_CONFIG))
        return err_set(msg, ERR_INVALID,
                       "only Bitnami's image reads " BITNAMI_CONFIG
                       " by default\nSet ETCD_CONFIG_FILE to that path.");
    return 0;
}

static void set_default(struct config *config, const char *name,
                        const char *value)
{
    if (!config_is_set(config, name))
        (void)flag_set(flag_find(name, strlen(name)), config, value, NULL);
}

bool config_in_image(char *const env[])
{
    return match_variable(env, "CHORAD_IMAGE=" YES) != NULL;
}

int image_apply_defaults(char *const env[], struct config *config,
                         struct errmsg *msg)
{
    int err;

    config->in_image = config_in_image(env);
    config->keeps_root = match_variable(env, "CHORAD_KEEP_ROOT=" YES) != NULL;
    if (!config->in_image)
        return 0;
    err = refuse_bitnami_settings(env, config, msg);
    if (err < 0)
        return err;
    if (config->config_file[0] == '\0' &&
        match_variable(env, "ALLOW_NONE_AUTHENTICATION=" YES) != NULL) {
        set_default(config, "listen-client-urls", "http://0.0.0.0:2379");
        set_default(config, "advertise-client-urls", "http://127.0.0.1:2379");
    }
    return image_find_data(config, msg);
}
