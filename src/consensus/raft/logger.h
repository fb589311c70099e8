/* Formats the core's log lines, only if their level is enabled. */
#ifndef RAFT_LOGGER_H
#define RAFT_LOGGER_H

#include "chorad/raft.h"
#include <inttypes.h>

struct logger {
    raft_log_cb log;
    void *arg;
    enum raft_log_level level;
};

static inline bool logger_enabled(const struct logger *logger,
                                  enum raft_log_level level)
{
    return logger->log != NULL && level >= logger->level;
}

void logger_line(const struct logger *logger, enum raft_log_level level,
                 const char *fmt, ...) __attribute__((format(printf, 3, 4)));

/* Logs the message and aborts. For states in which continuing is unsafe, e.g. when
 * the leader relies on entries that this member has lost. */
_Noreturn void logger_fatal(const struct logger *logger, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));

#define RAFT_LOG(logger, level, ...)                                           \
    do {                                                                       \
        if (logger_enabled((logger), (level)))                                 \
            logger_line((logger), (level), __VA_ARGS__);                       \
    } while (0)

#endif
