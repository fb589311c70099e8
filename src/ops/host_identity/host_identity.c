/* Writes and parses the identity of a managed host. */
#include "chorad/host_identity.h"

#include <inttypes.h>
#include <stdio.h>

void host_identity_format(const char *name, uint64_t id,
                          char out[MANAGED_IDENTITY_SIZE])
{
    (void)snprintf(out, MANAGED_IDENTITY_SIZE,
                   HOST_IDENTITY_PREFIX "%s:%" PRIx64, name, id);
}

bool host_identity_parse(const char *user, char name[MANAGED_NAME_SIZE])
{
    int end = 0;

    (void)sscanf(user, HOST_IDENTITY_PREFIX "%40[^:]:%*16[0-9a-f]%n", name,
                 &end);
    return end > 0 && user[end] == '\0';
}
