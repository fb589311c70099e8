/* Finds the likely slips in a prefix that an operator has typed. Commands take a prefix
 * literally, as etcdctl does, so a slip is only a warning and changes no exit code. */
#ifndef CHORAD_CMD_TYPED_PREFIX_H
#define CHORAD_CMD_TYPED_PREFIX_H

#include "chorad/base/mem.h"

/* If several apply, the first in this order counts. */
enum prefix_slip {
    PREFIX_PLAIN,     /* also the empty prefix */
    PREFIX_INVISIBLE, /* a blank at an end, or an unprintable byte such as a CR */
    PREFIX_QUOTED,
    PREFIX_VARIABLE,
    PREFIX_PATTERN,
    PREFIX_LIST,
    PREFIX_EMPTY_FOLDER, /* two slashes at the end */
    PREFIX_NO_SLASH,
};

/* Pure. */
enum prefix_slip prefix_find_slip(struct bytes prefix);

/* Prints one line on stderr if the prefix has a slip, and returns the slip. The line begins
 * with "Warning: the prefix", and says which keys the prefix covers. */
enum prefix_slip prefix_warn_of_slip(struct bytes prefix);

/* For a command that has found no key under the prefix. A missing slash cannot be the cause. */
void prefix_explain_no_match(struct bytes prefix);

#endif
