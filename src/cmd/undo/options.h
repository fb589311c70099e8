/* Declares the options of "chorad undo". Its flags are in command.c. */
#ifndef CHORAD_CMD_UNDO_OPTIONS_H
#define CHORAD_CMD_UNDO_OPTIONS_H

#include "cmd/backup_flags.h"
#include "cmd/connection.h"

struct undo_options {
    bool progress;
    const char *prefix;
    struct target_options target;
    uint64_t until_revision;
    bool only_deletes;
    bool overwrite;
    bool yes;
    struct backup_options backup;
    const char *write_out;
    struct connection_options connection;
};

#endif
