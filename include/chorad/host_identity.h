/* Writes and parses the identity of a managed host, "member:NAME:ID". It is the
 * common name of the host's certificates and the name of its user. Pure. */
#ifndef CHORAD_HOST_IDENTITY_H
#define CHORAD_HOST_IDENTITY_H

#include <stdbool.h>
#include <stdint.h>

#define HOST_IDENTITY_PREFIX "member:"
/* Sizes include the NUL. A common name has at most 64 characters. */
#define MANAGED_NAME_SIZE 41
#define MANAGED_IDENTITY_SIZE 65

void host_identity_format(const char *name, uint64_t id,
                          char out[MANAGED_IDENTITY_SIZE]);
/* Returns whether `user` has the form of an identity. Only then is `name` valid. */
bool host_identity_parse(const char *user, char name[MANAGED_NAME_SIZE]);

#endif
