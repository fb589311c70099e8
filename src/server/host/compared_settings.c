/* Decides when two members have the same setting. "chorad doctor" compares the texts, and
 * "chorad cluster set" their digests. /metrics needs no login, so neither has a secret. */
#include "internal.h"

#include "chorad/base/metrics.h"
#include "chorad/base/units.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static char *seconds_text(int64_t ns)
{
    return mem_printf("%.12gs", (double)ns / NS_PER_S);
}

static char *retention_text(const struct config *config)
{
    if (config->compaction_mode == CONFIG_COMPACT_PERIODIC)
        return seconds_text(config->compaction_retention);
    return mem_printf("%" PRId64,
                      config->compaction_mode == CONFIG_COMPACT_REVISION
                          ? config->compaction_retention
                          : 0);
}

char *host_location_text(const char *url)
{
    int len = (int)strlen(url);

    while (len > 0 && url[len - 1] == '/')
        len--;
    return mem_printf("%.*s", len, url);
}

char *host_setting_text(const struct config *config, const char *flag)
{
    const struct config_backup *backup = &config->backup;

    if (strcmp(flag, "auto-compaction-mode") == 0)
        return mem_strdup(config->compaction_mode == CONFIG_COMPACT_REVISION
                              ? "revision"
                              : "periodic");
    if (strcmp(flag, "auto-compaction-retention") == 0)
        return retention_text(config);
    if (strcmp(flag, "backup-retention") == 0)
        return seconds_text(backup->retention_ns);
    if (strcmp(flag, "backup-url") == 0)
        return host_location_text(backup->url);
    if (strcmp(flag, "backup-s3-endpoint") == 0)
        return host_location_text(
            strncmp(backup->url, "s3:", 3) == 0 ? backup->s3_endpoint : "");
    return config_flag_text(config, flag);
}

uint32_t host_setting_digest(const struct config *config, const char *flag)
{
    char digest[MANAGED_HEX_SIZE];
    char *text;
    const char *at;

    if (strstr(flag, "password") != NULL ||
        (config_flag_scope(flag) == CONFIG_SCOPE_HOST &&
         !config_is_set(config, flag)))
        return 0;
    text = host_setting_text(config, flag);
    /* A password in a URL is left out, because its digest would confirm a guess. */
    at = strrchr(text, '@');
    managed_digest(bytes_of_string(at != NULL ? at : text), digest);
    free(text);
    digest[2 * sizeof(uint32_t)] = '\0';
    return (uint32_t)strtoul(digest, NULL, 16) | 1;
}

void host_export_settings(const struct config *config)
{
    const char *flag;
    const char *form;

    for (size_t i = 0; (flag = config_flag_name(i, &form)) != NULL; i++) {
        const struct metric_label label = {"flag", flag};
        uint32_t digest = host_setting_digest(config, flag);

        if (digest != 0)
            metric_set(metric_gauge(HOST_SETTING_METRIC,
                                    "Digest of the value of a flag.", &label,
                                    1),
                       digest);
    }
}
