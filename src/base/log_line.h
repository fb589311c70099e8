/* Builds a log line in one of its two encodings. Private to base. */
#ifndef CHORAD_BASE_LOG_LINE_H
#define CHORAD_BASE_LOG_LINE_H

#include "chorad/base/log.h"

/* A line buffer. `data` points to `room` until the line outgrows it, and then
 * to the heap. */
struct log_text {
    char *data;
    size_t len;
    size_t cap;
    char room[2048];
};

void log_text_init(struct log_text *text);
void log_text_close(struct log_text *text);

struct log_line {
    enum log_level level;
    const char *ts;
    const char *caller;
    const char *msg;
    const struct log_field *fields;
    size_t n_fields;
};

/* Both append the whole line with its newline. */
void log_json_line(struct log_text *out, const struct log_line *line);
void log_console_line(struct log_text *out, const struct log_line *line);

const char *log_level_name(enum log_level level);

#endif
