/* Finds AWS's credentials and config files, and applies the precedence of settings. */
#include "s3_profile.h"

#include "chorad/base/file.h"

#include <stdlib.h>
#include <strings.h>

#define FILE_BYTES_MAX ((size_t)1 << 20)

char *s3_setting(const char *option, const char *variable,
                 const char *fallback_variable)
{
    const char *const values[] = {
        option, variable != NULL ? getenv(variable) : NULL,
        fallback_variable != NULL ? getenv(fallback_variable) : NULL};
    char *value = NULL;

    for (size_t i = 0; i < 3 && value == NULL; i++)
        if (values[i] != NULL)
            value = s3_trimmed(bytes_of_string(values[i]));
    return value;
}

int s3_file_read(struct s3_file *file, struct errmsg *msg)
{
    int err = file_read(file->path, FILE_BYTES_MAX, &file->text, msg);

    if (err == 0 && file->text.len > 0 &&
        memchr(file->text.data, '\0', file->text.len) != NULL)
        return err_set(msg, ERR_MALFORMED,
                       "%s: the file is binary or UTF-16: save it as UTF-8",
                       file->path);
    return err;
}

struct s3_ini s3_file_ini(const struct s3_file *file)
{
    return (struct s3_ini){bytes_of(file->text.data, file->text.len),
                           file->is_config};
}

char *s3_file_get(const struct s3_file *file, const char *profile,
                  const char *name)
{
    return s3_ini_get(s3_file_ini(file), "profile", profile, name);
}

/* Expands "~/", which a systemd unit or a pod leaves as it is. */
static char *locate_file(const char *variable, const char *usual_path)
{
    char *given = s3_setting(NULL, variable, NULL);
    const char *path = given != NULL ? given : usual_path;
    const char *home = getenv("HOME");
    char *located = home != NULL && strncmp(path, "~/", 2) == 0
                        ? mem_printf("%s%s", home, path + 1)
                        : mem_strdup(path);

    free(given);
    return located;
}

int s3_profile_load(struct s3_profile *profile, const char *credentials_file,
                    struct errmsg *msg)
{
    char *name = s3_setting(NULL, "AWS_PROFILE", "AWS_DEFAULT_PROFILE");
    struct errmsg config_msg;

    *profile = (struct s3_profile){
        .name = name != NULL ? name : mem_strdup("default"),
        .credentials.path = credentials_file != NULL
                                ? mem_strdup(credentials_file)
                                : locate_file("AWS_SHARED_CREDENTIALS_FILE",
                                              "~/.aws/credentials"),
        .config = {locate_file("AWS_CONFIG_FILE", "~/.aws/config"), true},
    };
    if (s3_file_read(&profile->credentials, &profile->unreadable) ==
        ERR_MALFORMED)
        return err_set(msg, ERR_INVALID, "%s", profile->unreadable.text);
    if (s3_file_read(&profile->config, &config_msg) == ERR_MALFORMED)
        return err_set(msg, ERR_INVALID, "%s", config_msg.text);
    return 0;
}

void s3_profile_close(struct s3_profile *profile)
{
    free(profile->name);
    free(profile->credentials.path);
    free(profile->config.path);
    buf_close(&profile->credentials.text);
    buf_close(&profile->config.text);
}

char *s3_profile_get(const struct s3_profile *profile, const char *variable,
                     const char *name)
{
    char *value = s3_setting(NULL, variable, NULL);

    if (value == NULL)
        value = s3_file_get(&profile->credentials, profile->name, name);
    if (value == NULL)
        value = s3_file_get(&profile->config, profile->name, name);
    return value;
}

bool s3_profile_is(const struct s3_profile *profile, const char *variable,
                   const char *name, const char *value)
{
    char *setting = s3_profile_get(profile, variable, name);
    bool equal = setting != NULL && strcasecmp(setting, value) == 0;

    free(setting);
    return equal;
}

char *s3_profile_endpoint(const struct s3_profile *profile, const char *service,
                          const char *variable)
{
    char *url = s3_setting(NULL, variable, "AWS_ENDPOINT_URL");
    char *section;

    if (url != NULL ||
        s3_profile_is(profile, "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS",
                      "ignore_configured_endpoint_urls", "true"))
        return url;
    section = s3_profile_get(profile, NULL, "services");
    if (section != NULL) {
        char *name = mem_printf("%s.endpoint_url", service);

        url = s3_ini_get(s3_file_ini(&profile->config), "services", section,
                         name);
        free(name);
        free(section);
    }
    return url != NULL ? url : s3_profile_get(profile, NULL, "endpoint_url");
}
