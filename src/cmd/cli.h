/* Declares what a command is, and the exit codes and the output that all commands share. */
#ifndef CHORAD_CMD_CLI_H
#define CHORAD_CMD_CLI_H

#include "chorad/base/err.h"
#include "chorad/base/progress_meter.h"
#include "chorad/snapshot.h"
#include "cmd/common_flags.h"

#include <stdio.h>

enum exit_code {
    EXIT_OK = 0,
    EXIT_FAILED = 1,
    EXIT_DAMAGED = 3, /* also: skipped keys, warnings */
    EXIT_CRITICAL = 4,
    EXIT_BAD_USAGE = 128,
};

/* ---- commands ---- */

struct member_defaults;
struct member_settings;

/* One run of a command. */
struct invocation {
    void *options; /* the command's own struct, filled from its flags */
    char **args;   /* the positional arguments */
    int n_args;
    bool wants_help;
    /* The member in whose environment the command runs, or NULL; see cmd/member_settings.h. */
    const struct member_settings *member;
};

/* dispatch/commands.c lists these. */
struct command {
    const char *name; /* one word or two */
    const char *args; /* "<file>" */
    int min_args;
    int max_args;
    bool has_secret_args; /* no error may quote them */
    const char *brief;
    const char *help; /* details after `brief`; may be NULL */
    const struct flag *flags;
    size_t options_size;
    /* Most commands leave these two unset; see cmd/member_defaults.h. */
    void (*take_defaults)(struct member_defaults *defaults, void *options);
    /* Such a command must also call image_run_command itself if it has DATA_DIR_FLAGS. */
    bool skips_member_defaults;
    /* Returns an `enum exit_code`. */
    int (*run)(const struct invocation *call);
};

/* Parses the words of argv after the first, and may reorder them. Prints an error and returns
 * false if they are invalid. The caller frees call->options in either case. */
bool command_parse(const struct command *command, int argc, char *argv[],
                   struct invocation *call);

/* ---- results ---- */

struct print_field {
    const char *column; /* of the table: "total keys" */
    const char *json;   /* "totalKey" */
    const char *label;  /* of -w fields: "Keys" */
    const char *text;
    const char *json_text; /* NULL: `text`, in quotes */
};

/* Returns whether the output format is supported, and prints an error if not. Call
 * it before any long work. */
bool print_knows(const char *format);
/* The same for REPORT_FORMAT_FLAG. */
bool print_knows_report(const char *format);
/* Prints the fields in that format, and returns EXIT_OK. */
int print_fields(const char *format, const struct print_field *fields,
                 size_t n);
/* Prints "Error: <text>" on stderr, and returns EXIT_FAILED. */
int tool_fail(const struct errmsg *msg);
/* The same for a usage error; returns EXIT_BAD_USAGE. */
int tool_misuse(const char *text);

/* Prints the reason if it differs from `reported`, and sleeps before the next attempt. */
void retry_pause(const char *prefix, const struct errmsg *reason,
                 struct errmsg *reported);

/* Starts a progress meter: a bar on a terminal, or else lines if `progress`
 * is set. */
void tool_progress_meter(struct progress_meter *meter, bool progress,
                         const char *what);
/* A snapshot_progress_cb whose argument is such a meter. */
int tool_report(void *meter, const struct snapshot_progress *at);

#endif
