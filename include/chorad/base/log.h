/* Writes structured log lines, as JSON {"level","ts","caller","msg",fields...}
 * or console text, to stderr or files. Any thread may log. */
#ifndef CHORAD_BASE_LOG_H
#define CHORAD_BASE_LOG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum log_level {
    LOG_DEBUG,
    LOG_INFO,
    LOG_WARN,
    LOG_ERROR,
    LOG_PANIC,
    LOG_FATAL,
};

enum log_field_type {
    LOG_FIELD_STR,
    LOG_FIELD_BYTES, /* a string with a length, need not be UTF-8 */
    LOG_FIELD_I64,
    LOG_FIELD_U64,
    LOG_FIELD_F64,
    LOG_FIELD_BOOL,
    LOG_FIELD_DURATION, /* nanoseconds, printed as Go does: "1.5ms" */
    LOG_FIELD_HEX,      /* an id: lower hex in quotes */
    LOG_FIELD_STRS,     /* a list of strings: ["a","b"] */
};

struct log_field {
    const char *key;
    enum log_field_type type;
    union {
        const char *str;
        const char *const *strs;
        int64_t i64;
        uint64_t u64;
        double f64;
    } v;
    size_t len;
};

#define LOG_STR(k, s) ((struct log_field){(k), LOG_FIELD_STR, {.str = (s)}, 0})
#define LOG_BYTES(k, s, n)                                                     \
    ((struct log_field){(k), LOG_FIELD_BYTES, {.str = (const char *)(s)}, (n)})
#define LOG_I64(k, n) ((struct log_field){(k), LOG_FIELD_I64, {.i64 = (n)}, 0})
#define LOG_U64(k, n) ((struct log_field){(k), LOG_FIELD_U64, {.u64 = (n)}, 0})
#define LOG_F64(k, n) ((struct log_field){(k), LOG_FIELD_F64, {.f64 = (n)}, 0})
#define LOG_BOOL(k, b)                                                         \
    ((struct log_field){(k), LOG_FIELD_BOOL, {.u64 = (b)}, 0})
#define LOG_NS(k, ns)                                                          \
    ((struct log_field){(k), LOG_FIELD_DURATION, {.i64 = (int64_t)(ns)}, 0})
#define LOG_HEX(k, id)                                                         \
    ((struct log_field){(k), LOG_FIELD_HEX, {.u64 = (id)}, 0})

#define LOG_STRS(k, s, n)                                                      \
    ((struct log_field){(k), LOG_FIELD_STRS, {.strs = (s)}, (n)})

/* Sets the level below which lines are dropped. */
void log_set_level(enum log_level level);
enum log_level log_level(void);
/* Parses "debug", "info", "warn", "error", "panic" or "fatal"; otherwise -1. */
int log_level_parse(const char *name);
void log_set_json(bool json);

/* Sends lines to these outputs: "stderr", "stdout", "default" (stderr) or file
 * paths, opened for append. Returns 0, or an error with the output's index in
 * *bad. Before the first call, lines go to stderr. After it, logging waits at
 * most about 20 ms per second for a slow pipe, socket or terminal; lines that
 * cannot be written are dropped and counted. */
int log_set_outputs(const char *const *outputs, size_t n, size_t *bad);

/* Hooks that let a higher layer rotate log files (see chorad/logrotate.h). */
struct log_rotator {
    /* Opens `path` for appending. Returns the descriptor, or an error. Sets
     * *state, which the log later frees with free(), if the file is rotated. */
    int (*open)(const void *settings, const char *path, void **state);
    /* Called under the log's lock before `len` bytes are written, so it must
     * not log. To rotate, it replaces *fd with a different descriptor. */
    int (*before_write)(void *state, const char *path, int *fd, size_t len);
    const void *settings; /* used only during log_set_rotated */
};

/* Like log_set_outputs, but `rotator` opens the files. Streams are not rotated.
 * If a rotation fails, the file keeps growing and gets a warning once a minute. */
int log_set_rotated(const char *const *outputs, size_t n,
                    const struct log_rotator *rotator, size_t *bad);

/* Opens each output that is a regular file again by its path, so that another program can
 * rotate it, and logs the result. After a failure, lines still go to the old file. Returns
 * false if no output is such a file. */
bool log_reopen(void);
/* Makes the next line call log_reopen first. Safe in a signal handler. */
void log_reopen_later(void);

/* Writes the line regardless of the level; one write(2) per output. */
void log_write(enum log_level level, const char *file, int line,
               const char *msg, const struct log_field *fields, size_t n);

#define LOG_AT(level, msg, ...)                                                \
    do {                                                                       \
        if ((level) >= log_level()) {                                          \
            const struct log_field fields_[] = {{0},                           \
                                                __VA_ARGS__ __VA_OPT__(, )};   \
            log_write((level), __FILE__, __LINE__, (msg), fields_ + 1,         \
                      sizeof(fields_) / sizeof(fields_[0]) - 1);               \
        }                                                                      \
    } while (0)

#define log_debug(...) LOG_AT(LOG_DEBUG, __VA_ARGS__)
#define log_info(...) LOG_AT(LOG_INFO, __VA_ARGS__)
#define log_warn(...) LOG_AT(LOG_WARN, __VA_ARGS__)
#define log_error(...) LOG_AT(LOG_ERROR, __VA_ARGS__)

/* Logs at level fatal and ends the process with exit code 1. */
_Noreturn void log_fatal_exit(void);
#define log_fatal(...)                                                         \
    do {                                                                       \
        LOG_AT(LOG_FATAL, __VA_ARGS__);                                        \
        log_fatal_exit();                                                      \
    } while (0)

#endif
