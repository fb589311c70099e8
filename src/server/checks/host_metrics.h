/* Exports the release, settings and host limits that "chorad doctor" checks. */
#ifndef CHORAD_SERVER_HOST_METRICS_H
#define CHORAD_SERVER_HOST_METRICS_H

#include "chorad/config.h"

/* Call it at startup, once the data directory exists. */
void host_metrics_open(const struct config *config);

/* Returns the series of chorad_restart_would_fail for that cause. */
struct metric *host_metrics_restart_gauge(const char *cause);

/* Makes `text` the current description of this kind of problem, or withdraws that if it is
 * NULL. *current belongs to the caller, and is NULL at first. /metrics needs no login, so the
 * text must hold no secret. */
void host_metrics_describe(struct metric **current, const char *kind,
                           const char *text);

/* Returns whether the package's systemd unit, which sets STATE_DIRECTORY, runs
 * this member with neither flags nor a configuration file. Only then is every
 * setting controlled by an environment variable, because a variable overrides
 * neither of those. */
bool host_is_packaged_service(const struct config *config);

#endif
