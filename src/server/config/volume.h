/* Finds out which directories of a container outlive it. */
#ifndef CHORAD_CONFIG_VOLUME_H
#define CHORAD_CONFIG_VOLUME_H

#include <stdbool.h>

/* Whether the directory exists on a writable mount outside the container's own layer. */
bool volume_holds(const char *dir);

/* The same for a directory that may not exist yet. */
bool volume_would_hold(const char *dir);

/* Whether the user has mounted a volume there, as opposed to the anonymous one that an
 * image's VOLUME creates. */
bool volume_is_named(const char *mount_point);

#endif
