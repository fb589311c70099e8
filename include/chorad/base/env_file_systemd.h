/* Reads a file of variables as systemd reads an EnvironmentFile=. */
#ifndef CHORAD_BASE_ENV_FILE_SYSTEMD_H
#define CHORAD_BASE_ENV_FILE_SYSTEMD_H

#include "chorad/base/env_file.h"

/* Adds the assignments that a service gets to `list`. Unlike env_file_parse, it drops those after
 * "export" or a byte order mark. It also drops the line after a comment that ends in a
 * backslash, as systemd does before version 254.
 *
 * `mistake` describes the first assignment that is lost, or is empty. It quotes no value.
 * ERR_INVALID: systemd ignores the whole file. `list` then has what it would get otherwise. */
int env_file_parse_systemd(struct bytes text, struct env_list *list,
                           struct errmsg *mistake);

/* Call this before appending a line to `out`, which must end with a whole line. Adds an empty
 * line if a comment would otherwise continue. */
void env_file_end_comment(struct buf *out);

#endif
