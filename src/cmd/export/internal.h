/* Declares the parts of "chorad export". */
#ifndef CHORAD_CMD_EXPORT_INTERNAL_H
#define CHORAD_CMD_EXPORT_INTERNAL_H

#include "chorad/store.h"

/* Prints a warning for each kind of rule in the store that etcd does not enforce. */
void export_warn_of_rules(struct store *store);

#endif
