/* Sorts a role's permissions. Pure. */
#ifndef CHORAD_AUTH_PERM_ORDER_H
#define CHORAD_AUTH_PERM_ORDER_H

#include "chorad/auth.h"

/* Sorts by key, ordering equal keys as etcd does with Go 1.26's sort.Sort,
 * which is unstable but deterministic. The order matters: it is stored, RoleGet
 * returns it, and it decides which permission a repeated grant changes. */
void perm_order(struct auth_permission *perms, size_t n);

#endif
