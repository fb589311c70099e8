/* Finds in the server log why the service's member did not start. */
#include "cmd/cluster/host.h"

#include "chorad/base/file.h"
#include "chorad/base/units.h"
#include "chorad/json.h"
#include "cmd/journal.h"

#include <ctype.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define SERVICE_LOG_BYTES_MAX ((size_t)1 << 20)
/* The journal can store a line shortly after systemctl has returned. */
#define JOURNAL_DELAY_NS (300 * NS_PER_MS)
#define JSON_LEVEL "{\"level\":\""

enum line_weight { LINE_ROUTINE, LINE_PROBLEM, LINE_CRASH, LINE_FATAL };

static bool has_log_level(const char *line, const char *level)
{
    char *json = mem_printf(JSON_LEVEL "%s\"", level);
    char *console = mem_printf("\t%s\t", level);
    bool has = strstr(line, json) != NULL || strstr(line, console) != NULL;

    free(json);
    free(console);
    return has;
}

/* "Failed at step" and "Main process exited" are from systemd. */
static enum line_weight weigh_log_line(const char *line)
{
    if (has_log_level(line, "fatal") || strstr(line, "Failed at step ") != NULL)
        return LINE_FATAL;
    if (strstr(line, "Main process exited, code=killed") != NULL ||
        strstr(line, "Main process exited, code=dumped") != NULL)
        return LINE_CRASH;
    return has_log_level(line, "error") || has_log_level(line, "warn")
               ? LINE_PROBLEM
               : LINE_ROUTINE;
}

static bool is_logged_before(const char *line, int64_t since_s)
{
    const char *field = strstr(line, "\"ts\":\"");
    struct tm time = {0};
    const char *zone =
        strptime(field != NULL ? field + strlen("\"ts\":\"") : line,
                 "%Y-%m-%dT%H:%M:%S.", &time);
    long offset_s;

    if (zone == NULL ||
        strptime(zone + strspn(zone, "0123456789"), "%z", &time) == NULL)
        return false;
    offset_s = time.tm_gmtoff;
    return timegm(&time) - offset_s < since_s;
}

static void quote_log_line(const char *line, struct errmsg *reason)
{
    static const char *const names[] = {"msg", "error", "advice"};
    const char *start = strstr(line, JSON_LEVEL);
    struct json_object *fields =
        start != NULL ? json_read(bytes_of_string(start), json_type_object)
                      : NULL;
    struct buf text = {0};

    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        struct json_object *value =
            json_member(fields, names[i], json_type_string);

        if (value != NULL)
            buf_printf(&text, "%s%s", text.len > 0 ? ": " : "",
                       json_object_get_string(value));
    }
    /* The console format begins with the time, the level and the caller. */
    for (int i = 0; i < 3 && strchr(line, '\t') != NULL; i++)
        line = strchr(line, '\t') + 1;
    if (text.len == 0)
        buf_printf(&text, "%s", line);
    for (size_t i = 0; i < text.len; i++)
        if (iscntrl(text.data[i]))
            text.data[i] = ' ';
    (void)err_set(reason, 0, "%.*s", (int)text.len, (const char *)text.data);
    json_object_put(fields);
    buf_close(&text);
}

bool service_log_find_reason(char *log, int64_t since_s, struct errmsg *reason)
{
    enum line_weight most = LINE_PROBLEM;
    const char *best = NULL;

    for (const char *line; (line = strsep(&log, "\n")) != NULL;) {
        enum line_weight weight = weigh_log_line(line);

        if (weight >= most && !is_logged_before(line, since_s)) {
            most = weight;
            best = line;
        }
    }
    if (best == NULL)
        return false;
    quote_log_line(best, reason);
    (void)err_wrap(reason, 0, "%s",
                   most == LINE_PROBLEM ? "the last problem in its log is"
                                        : "its log reports");
    return true;
}

/* The member can replace the file, so root follows no link and waits for no pipe. */
static void read_log_file_end(const char *path, struct buf *log)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    struct stat status;

    if (fd < 0)
        return;
    if (fstat(fd, &status) == 0 && S_ISREG(status.st_mode)) {
        uint64_t size = (uint64_t)status.st_size;
        size_t len =
            size < SERVICE_LOG_BYTES_MAX ? (size_t)size : SERVICE_LOG_BYTES_MAX;

        buf_append(log, "\n", 1);
        if (file_read_at(fd, size - len, buf_reserve(log, len), len, NULL) == 0)
            log->len += len;
    }
    (void)close(fd);
}

/* All outputs get the same lines, so one file is enough. */
static void read_service_log_file(const struct site *site, struct buf *log)
{
    struct env_list settings = {0};
    const char *value = site_read_settings(site, &settings, NULL) == 0
                            ? env_list_get(&settings, "ETCD_LOG_OUTPUTS")
                            : NULL;
    char *outputs = mem_strdup(value != NULL ? value : "");
    char *rest = outputs;
    const char *output = strsep(&rest, ",");

    while (output[0] != '/' && rest != NULL)
        output = strsep(&rest, ",");
    if (output[0] == '/')
        read_log_file_end(output, log);
    free(outputs);
    env_list_close(&settings);
}

void service_log_explain(const struct site *site, int64_t since_s,
                         struct errmsg *msg)
{
    struct errmsg failure = *msg;
    struct errmsg reason = {"read \"journalctl -u chorad\""};
    struct buf log = {0};

    (void)nanosleep(&(struct timespec){.tv_nsec = JOURNAL_DELAY_NS}, NULL);
    journal_read_service(since_s, &log);
    read_service_log_file(site, &log);
    /* A power failure can leave zeros in a log. */
    for (size_t i = 0; i < log.len; i++)
        if (log.data[i] == '\0')
            log.data[i] = '\n';
    buf_append(&log, "", 1);
    (void)service_log_find_reason((char *)log.data, since_s, &reason);
    (void)err_set(msg, 0, "%s; %s", failure.text, reason.text);
    buf_close(&log);
}
