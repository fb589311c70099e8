/* Reads S3 credentials from the environment or a file. */
#include "s3_credentials.h"

#include "chorad/base/file.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#define FILE_BYTES_MAX ((size_t)1 << 20)

static char *strip_blanks(char *text)
{
    size_t len;

    while (isspace((unsigned char)*text))
        text++;
    for (len = strlen(text); len > 0 && isspace((unsigned char)text[len - 1]);)
        text[--len] = '\0';
    return text;
}

char *s3_setting(const char *option, const char *variable,
                 const char *fallback_variable)
{
    const char *const values[] = {
        option, variable != NULL ? getenv(variable) : NULL,
        fallback_variable != NULL ? getenv(fallback_variable) : NULL};

    for (size_t i = 0; i < 3; i++) {
        char *copy = mem_strdup(values[i] != NULL ? values[i] : "");
        const char *value = strip_blanks(copy);

        if (value[0] != '\0')
            return memmove(copy, value, strlen(value) + 1);
        free(copy);
    }
    return NULL;
}

/* The values are sent in HTTP headers. */
static int check_credentials(const struct s3_credentials *credentials,
                             struct errmsg *msg)
{
    const char *const values[] = {credentials->key_id, credentials->secret,
                                  credentials->token};
    static const char *const names[] = {"access key ID", "secret access key",
                                        "session token"};

    for (size_t i = 0; i < 3; i++) {
        if (values[i] == NULL && i < 2)
            return err_set(msg, ERR_INVALID, "the %s is missing", names[i]);
        for (const char *c = values[i]; c != NULL && *c != '\0'; c++)
            if (*c < ' ' || *c > '~')
                return err_set(
                    msg, ERR_INVALID,
                    "the %s contains a control or non-ASCII character",
                    names[i]);
    }
    return 0;
}

/* A comment starts at the beginning of the line or after a blank. */
static char *strip_comment(char *line)
{
    for (char *c = line; *c != '\0'; c++) {
        if ((*c == '#' || *c == ';') &&
            (c == line || isspace((unsigned char)c[-1]))) {
            *c = '\0';
            break;
        }
    }
    return strip_blanks(line);
}

static char *skip_keyword(char *text, const char *keyword)
{
    size_t len = strlen(keyword);

    return strip_blanks(strncmp(text, keyword, len) == 0 ? text + len : text);
}

static void parse_assignment(struct s3_credentials *credentials, char *line)
{
    char *value = line;
    const char *key = skip_keyword(strsep(&value, "="), "export ");
    char **field =
        strcasecmp(key, "aws_access_key_id") == 0       ? &credentials->key_id
        : strcasecmp(key, "aws_secret_access_key") == 0 ? &credentials->secret
        : strcasecmp(key, "aws_session_token") == 0     ? &credentials->token
                                                        : NULL;
    size_t len;

    if (field == NULL || value == NULL)
        return;
    value = strip_blanks(value);
    len = strlen(value);
    if (len >= 2 && (value[0] == '"' || value[0] == '\'') &&
        value[len - 1] == value[0]) {
        value[len - 1] = '\0';
        value++;
    }
    free(*field);
    *field = s3_setting(value, NULL, NULL);
}

int s3_credentials_parse(struct s3_credentials *credentials, struct bytes text,
                         const char *profile, struct errmsg *msg)
{
    bool selected = true;
    char *copy;
    char *rest;
    int err;

    *credentials = (struct s3_credentials){0};
    if (text.len > 0 && memchr(text.data, '\0', text.len) != NULL)
        return err_set(msg, ERR_INVALID,
                       "the file is binary or UTF-16: save it as UTF-8");
    copy = mem_printf("%.*s", (int)text.len,
                      text.len > 0 ? (const char *)text.data : "");
    rest = skip_keyword(copy, "\xef\xbb\xbf");
    while (rest != NULL) {
        char *line = strip_comment(strsep(&rest, "\r\n"));

        if (line[0] == '[') {
            line[strcspn(line, "]")] = '\0';
            selected = strcmp(skip_keyword(line + 1, "profile "), profile) == 0;
        } else if (selected) {
            parse_assignment(credentials, line);
        }
    }
    free(copy);
    err = check_credentials(credentials, msg);
    return err < 0 ? err_wrap(msg, err, "profile [%s]", profile) : 0;
}

static int read_credentials_file(struct s3_credentials *credentials,
                                 const char *path, struct errmsg *msg)
{
    char *profile = s3_setting(NULL, "AWS_PROFILE", NULL);
    struct buf text = {0};
    int err = file_read(path, FILE_BYTES_MAX, &text, msg);

    if (err == 0) {
        err = s3_credentials_parse(credentials, bytes_of(text.data, text.len),
                                   profile != NULL ? profile : "default", msg);
        if (err < 0)
            err = err_wrap(msg, err, "%s", path);
    }
    buf_close(&text);
    free(profile);
    return err < 0 ? err_wrap(msg, ERR_INVALID, "read the S3 credentials") : 0;
}

/* Returns NULL if no variable names a file and the home directory has none. */
static char *default_credentials_file(void)
{
    char *path = s3_setting(NULL, "AWS_SHARED_CREDENTIALS_FILE", NULL);
    const char *home = getenv("HOME");

    if (path != NULL || home == NULL)
        return path;
    path = mem_printf("%s/.aws/credentials", home);
    if (file_exists(path))
        return path;
    free(path);
    return NULL;
}

int s3_credentials_load(struct s3_credentials *credentials, const char *file,
                        struct errmsg *msg)
{
    char *path;
    int err;

    *credentials = (struct s3_credentials){0};
    if (file != NULL)
        return read_credentials_file(credentials, file, msg);
    credentials->key_id = s3_setting(NULL, "AWS_ACCESS_KEY_ID", NULL);
    credentials->secret = s3_setting(NULL, "AWS_SECRET_ACCESS_KEY", NULL);
    if (credentials->key_id != NULL || credentials->secret != NULL) {
        credentials->token = s3_setting(NULL, "AWS_SESSION_TOKEN", NULL);
        err = check_credentials(credentials, msg);
        return err < 0
                   ? err_wrap(
                         msg, err,
                         "check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
                   : 0;
    }
    path = default_credentials_file();
    if (path == NULL)
        return err_set(msg, ERR_INVALID,
                       "no S3 credentials: set AWS_ACCESS_KEY_ID and "
                       "AWS_SECRET_ACCESS_KEY, "
                       "or AWS_SHARED_CREDENTIALS_FILE");
    err = read_credentials_file(credentials, path, msg);
    free(path);
    return err;
}

void s3_credentials_close(struct s3_credentials *credentials)
{
    free(credentials->key_id);
    free(credentials->secret);
    free(credentials->token);
    *credentials = (struct s3_credentials){0};
}
