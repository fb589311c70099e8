/* Writes log lines to one file or stream. Private to base. */
#ifndef CHORAD_BASE_LOG_FILE_H
#define CHORAD_BASE_LOG_FILE_H

#include "chorad/base/err.h"
#include "log_line.h"

#include <sys/types.h>

struct log_file {
    int fd;
    char *path;   /* NULL: a stream of the process; not ours to close */
    size_t piece; /* so much at a time, each if it is taken; 0: it is a file */
    void *rotation; /* the rotator's state; NULL: never rotated */
    int (*before_write)(void *state, const char *path, int *fd, size_t len);
    uint64_t lost;         /* lines that could not be written */
    bool torn;             /* the last one was written in part */
    uint64_t next_word_ns; /* not to speak of troubles before */
    uint64_t timeout_ns;   /* when it is whole again */
    uint64_t waited_ns;    /* for a reader, of it */
    bool is_stderr;        /* the output "stderr" or "default" */
    bool
        is_journal; /* `fd` is stderr, for lines that the journal does not accept */
    int journal_fd;
    uint64_t journal_warning_due_ns;
};

/* What a line has to say of the file itself, once it is written. */
struct log_trouble {
    uint64_t lost;     /* lines before this one; 0: none */
    int unrotated;     /* why it goes on in a full file; 0: it doesn't */
    int journal_errno; /* why a line did not reach the journal; 0: it did */
    char where[256];   /* the path, or the stream */
};

/* Opens "stderr", "stdout", "default", "systemd/journal" or a path for appending.
 * `rotator` opens the path unless it is NULL; then the mode is 0644.
 * ERR_* of open(2). */
int log_file_open(struct log_file *file, const char *output,
                  const struct log_rotator *rotator);
void log_file_close(struct log_file *file);

/* Writes a line, of `len` bytes, in one write(2), into a new file if the
 * present one is full. What can't be written, or what nobody reads, is dropped;
 * what can't be rotated grows, and is tried again later. Never waits for more
 * than the file system takes for a name, or a moment for a reader. `trouble` is
 * filled once a minute at most. */
void log_file_write(struct log_file *file, const char *data, size_t len,
                    struct log_trouble *trouble);

/* Sends a line to the journal, and waits at most as long as for any other reader. False
 * if the journal did not accept it. `trouble` is filled once a minute at most. */
bool log_file_send_to_journal(struct log_file *file,
                              const struct log_line *line,
                              const struct log_text *text,
                              struct log_trouble *trouble);

#endif
