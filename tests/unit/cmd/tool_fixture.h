/* The offline tools called in process, on directories that the modules
 * themselves have made. */
#ifndef CHORAD_TESTS_TOOL_FIXTURE_H
#define CHORAD_TESTS_TOOL_FIXTURE_H

#include "chorad/mvcc.h"
#include "chorad/tool.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

/* What tool_member puts into its store and its log. */
#define TOOL_MEMBER_ID UINT64_C(0x77)
#define TOOL_CLUSTER_ID UINT64_C(0xc1)
#define TOOL_LEASE 7
#define TOOL_ENTRIES 7
#define TOOL_TERM 2
#define TOOL_REVISION 6

struct tool_fixture {
    char root[32];
    char *out; /* what the last command printed, never NULL */
    char *err;
    uint64_t commit;       /* what the log of a member says of it; 0: all */
    struct mvcc_hash hash; /* of the newest member that was made */
};

int tool_setup(void **state);
int tool_teardown(void **state);

/* Runs "chorad <line>", split at blanks, with the root for each '%' in it. The
 * exit code. */
int tool_run(struct tool_fixture *f, const char *line);
/* The same for a command that has to succeed; what it printed. */
const char *tool_must(struct tool_fixture *f, const char *line);

/* <root>/<name> in fresh memory. */
char *tool_path(const struct tool_fixture *f, const char *name);

/* The directory of a member that was stopped: a lease, the keys "a" (put
 * twice) and "leased", and "b", which was deleted. */
void tool_member(struct tool_fixture *f, const char *name);
/* The member's store as a snapshot's file, with its SHA-256 behind it or
 * without. */
void tool_image(struct tool_fixture *f, const char *member, const char *name,
                bool with_sum);

#endif
