/* Keeps the log level and the outputs. Adds the time and the caller to each
 * line, and writes it to the outputs. */
#include "chorad/base/log.h"

#include "chorad/base/err.h"
#include "chorad/base/mem.h"
#include "chorad/base/units.h"
#include "log_file.h"
#include "log_line.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static atomic_int min_level = LOG_INFO;
static atomic_bool as_json = true;
static atomic_bool is_reopen_wanted;

/* Guards the outputs and keeps lines whole. */
static pthread_mutex_t outputs_lock = PTHREAD_MUTEX_INITIALIZER;
/* Lines that are logged before the outputs are configured go to stderr. */
static struct log_file first_output = {.fd = STDERR_FILENO};
static struct log_file *outputs = &first_output;
static size_t n_outputs = 1;

static const char *const level_names[] = {
    [LOG_DEBUG] = "debug", [LOG_INFO] = "info",   [LOG_WARN] = "warn",
    [LOG_ERROR] = "error", [LOG_PANIC] = "panic", [LOG_FATAL] = "fatal",
};
#define N_LEVELS (sizeof(level_names) / sizeof(level_names[0]))

const char *log_level_name(enum log_level level)
{
    return level_names[level];
}

void log_set_level(enum log_level level)
{
    atomic_store_explicit(&min_level, (int)level, memory_order_relaxed);
}

enum log_level log_level(void)
{
    return (enum log_level)atomic_load_explicit(&min_level,
                                                memory_order_relaxed);
}

int log_level_parse(const char *name)
{
    for (size_t i = 0; i < N_LEVELS; i++) {
        if (strcmp(name, level_names[i]) == 0)
            return (int)i;
    }
    return -1;
}

void log_set_json(bool json)
{
    atomic_store_explicit(&as_json, json, memory_order_relaxed);
}

static void close_outputs(struct log_file *files, size_t n)
{
    for (size_t i = 0; i < n; i++)
        log_file_close(&files[i]);
    if (files != &first_output)
        free(files);
}

int log_set_rotated(const char *const *names, size_t n,
                    const struct log_rotator *rotator, size_t *bad)
{
    struct log_file *files = mem_zalloc(n * sizeof(*files));
    struct log_file *old;
    size_t n_old;

    for (size_t i = 0; i < n; i++) {
        int err = log_file_open(&files[i], names[i], rotator);

        if (err < 0) {
            close_outputs(files, i);
            if (bad != NULL)
                *bad = i;
            return err;
        }
    }
    pthread_mutex_lock(&outputs_lock);
    /* Switch only after all new outputs are open, so that a failure leaves the
     * old ones in place. */
    old = outputs;
    n_old = n_outputs;
    outputs = files;
    n_outputs = n;
    pthread_mutex_unlock(&outputs_lock);
    close_outputs(old, n_old);
    return 0;
}

int log_set_outputs(const char *const *names, size_t n, size_t *bad)
{
    return log_set_rotated(names, n, NULL, bad);
}

/* The results are logged after all files are open, so that each new file gets them. */
bool log_reopen(void)
{
    struct result {
        char *path;
        int err;
        struct errmsg msg;
    } * results;
    size_t n = 0;

    pthread_mutex_lock(&outputs_lock);
    results = mem_zalloc((n_outputs + 1) * sizeof(*results));
    for (size_t i = 0; i < n_outputs; i++) {
        if (!log_file_can_reopen(&outputs[i]))
            continue;
        results[n].path = mem_strdup(outputs[i].path);
        results[n].err = log_file_reopen(&outputs[i], &results[n].msg);
        n++;
    }
    pthread_mutex_unlock(&outputs_lock);
    for (size_t i = 0; i < n; i++) {
        if (results[i].err < 0)
            log_warn("failed to reopen the log file, so lines still go to the "
                     "old one; correct the path and send SIGHUP again",
                     LOG_STR("path", results[i].path),
                     LOG_STR("error", results[i].msg.text));
        else
            log_info("reopened the log file", LOG_STR("path", results[i].path));
        free(results[i].path);
    }
    free(results);
    return n > 0;
}

void log_reopen_later(void)
{
    atomic_store(&is_reopen_wanted, true);
}

/* Formats the local time with microseconds and a zone: "Z" for UTC, otherwise
 * an offset such as "+0200". */
static void print_time(char *out, size_t size)
{
    struct timespec now;
    struct tm tm;
    char date[32];
    char zone[8];

    (void)clock_gettime(CLOCK_REALTIME, &now);
    if (localtime_r(&now.tv_sec, &tm) == NULL ||
        strftime(date, sizeof(date), "%Y-%m-%dT%H:%M:%S", &tm) == 0 ||
        strftime(zone, sizeof(zone), "%z", &tm) == 0) {
        out[0] = '\0';
        return;
    }
    (void)snprintf(out, size, "%s.%06ld%s", date, now.tv_nsec / (long)NS_PER_US,
                   tm.tm_gmtoff == 0 ? "Z" : zone);
}

/* Returns the last directory and the file name, as zap's short caller format
 * does. */
static const char *short_path(const char *file)
{
    int slashes = 0;

    for (const char *p = file + strlen(file); p > file; p--) {
        if (p[-1] == '/' && ++slashes == 2)
            return p;
    }
    return file;
}

/* Logs the problems of an output. An output reports each kind of problem at
 * most once a minute, so these lines cannot trigger each other endlessly. */
static void log_trouble(const struct log_trouble *trouble)
{
    if (trouble->lost > 0)
        log_warn(
            "dropped log lines that could not be written; check the log output",
            LOG_STR("path", trouble->where), LOG_U64("lines", trouble->lost));
    if (trouble->unrotated < 0)
        log_warn("failed to rotate the log file; it will keep growing",
                 LOG_STR("path", trouble->where),
                 LOG_STR("error", err_text(trouble->unrotated)));
    if (trouble->journal_errno != 0)
        log_warn("failed to send log lines to the journal; writing them to "
                 "stderr; check systemd-journald",
                 LOG_STR("error", strerror(trouble->journal_errno)));
}

static bool has_stderr_output(void)
{
    for (size_t i = 0; i < n_outputs; i++) {
        if (outputs[i].is_stderr)
            return true;
    }
    return false;
}

/* The lock gives the lines the same order in all outputs. */
static void write_line(const struct log_line *line, const struct log_text *text)
{
    struct log_trouble trouble = {0};

    pthread_mutex_lock(&outputs_lock);
    for (size_t i = 0; i < n_outputs; i++) {
        /* The journal falls back to stderr, unless the line goes there anyway. */
        if (outputs[i].is_journal &&
            (log_file_send_to_journal(&outputs[i], line, text, &trouble) ||
             has_stderr_output()))
            continue;
        log_file_write(&outputs[i], text->data, text->len, &trouble);
    }
    pthread_mutex_unlock(&outputs_lock);
    /* This logs too, so it must run without the lock. */
    log_trouble(&trouble);
}

void log_write(enum log_level level, const char *file, int line,
               const char *msg, const struct log_field *fields, size_t n)
{
    /* Preserve errno, because callers may use it after logging an error. */
    int saved_errno = errno;
    char ts[64];
    char caller[256];
    struct log_text text;
    struct log_line parts = {
        .level = level,
        .ts = ts,
        .caller = caller,
        .msg = msg,
        .fields = fields,
        .n_fields = n,
    };

    if (atomic_exchange(&is_reopen_wanted, false))
        (void)log_reopen();
    print_time(ts, sizeof(ts));
    (void)snprintf(caller, sizeof(caller), "%s:%d", short_path(file), line);
    log_text_init(&text);
    if (atomic_load_explicit(&as_json, memory_order_relaxed))
        log_json_line(&text, &parts);
    else
        log_console_line(&text, &parts);

    write_line(&parts, &text);
    log_text_close(&text);
    errno = saved_errno;
}

/* Syncs the outputs, so that the fatal message survives if the machine goes
 * down too. */
_Noreturn void log_fatal_exit(void)
{
    pthread_mutex_lock(&outputs_lock);
    for (size_t i = 0; i < n_outputs; i++)
        (void)fsync(outputs[i].fd);
    /* Skip the exit handlers, which would destroy state that other threads
     * still use. The lock stays held, so that no further line is logged. */
    _exit(EXIT_FAILURE);
}
