/* Reports the progress of a long operation: as a bar on a terminal, otherwise
 * as lines in the server log or on stderr. One thread at a time may use it. */
#ifndef CHORAD_BASE_PROGRESS_METER_H
#define CHORAD_BASE_PROGRESS_METER_H

#include <stddef.h>
#include <stdint.h>

enum progress_meter_style {
    PROGRESS_METER_SILENT,
    PROGRESS_METER_BAR,   /* one line on stderr, redrawn in place */
    PROGRESS_METER_LOG,   /* log lines */
    PROGRESS_METER_LINES, /* plain lines on stderr */
};

struct progress_meter {
    enum progress_meter_style style;
    const char *what; /* "taking over etcd's data" */
    uint64_t began_ns;
    uint64_t logged_at_ns;
    size_t drawn; /* width of the displayed bar, in columns */
};

/* Returns PROGRESS_METER_BAR if stderr is a terminal, else `otherwise`. */
enum progress_meter_style progress_meter_style(
    enum progress_meter_style otherwise);

/* Starts the meter. `what` is borrowed. */
void progress_meter_begin(struct progress_meter *meter,
                          enum progress_meter_style style, const char *what);

/* Reports that `done` of `total` and `records` records are complete. Cheap to
 * call often: it prints every 5 s, or redraws a bar every 100 ms. */
void progress_meter_at(struct progress_meter *meter, uint64_t done,
                       uint64_t total, uint64_t records);

/* Erases the bar, if any. Call it after success and after failure. */
void progress_meter_end(struct progress_meter *meter);

/* Writes "42 %, 1500000 records, 750000/s, 3 s left" to `out`. Pure. */
void progress_meter_text(char *out, size_t size, uint64_t done, uint64_t total,
                         uint64_t records, uint64_t took_ns);

/* Whole percent done, at most 100. */
unsigned progress_meter_percent(uint64_t done, uint64_t total);

#endif
