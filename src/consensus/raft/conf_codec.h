/* Formats configuration changes for log lines. */
#ifndef RAFT_CONF_CODEC_H
#define RAFT_CONF_CODEC_H

#include "chorad/raft.h"

/* Appends the change to `out` as Go's %v prints it, and returns the NUL-terminated
 * text. The caller closes `out`. */
const char *conf_change_text(const struct raft_conf_change *cc,
                             struct buf *out);

#endif
