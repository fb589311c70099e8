/* Adds the overlay or the section of the manual for Docker Compose to a remedy, if the doctor
 * runs in a member's container. */
#include "internal.h"

#include <string.h>

#define PAGE "docs/compose.md"

static const struct {
    const char *step; /* with its punctuation */
    const char *section;
} tasks[] = {
    [COMPOSE_TLS] = {"add the overlay docker-compose.tls.yml instead;",
                     "Turn on TLS"},
    [COMPOSE_RENEW] = {NULL, "Renew the certificates"},
    [COMPOSE_AUTH] = {"the overlay docker-compose.tls.yml requires client "
                      "certificates. For users,",
                      "Turn on authentication"},
    [COMPOSE_BACKUP] = {"add the overlay docker-compose.backup.yml;",
                        "Back up to the host"},
    [COMPOSE_SETTING] = {NULL, "Change a setting"},
    [COMPOSE_START] = {"\"docker compose up -d\" starts it. If its volume is "
                       "lost, do not remove the member;",
                       "Replace a lost volume"},
    [COMPOSE_REPLACE] = {NULL, "Replace a lost volume"},
    [COMPOSE_QUORUM] = {"\"docker compose up -d\" starts them. If their "
                        "volumes are lost,",
                        "Recover a lost quorum"},
    [COMPOSE_RESTORE] = {NULL, "Restore"},
    [COMPOSE_ABANDONED] = {NULL, "If the restore was abandoned"},
    [COMPOSE_NOSPACE] = {NULL, "Clear a NOSPACE alarm"},
    [COMPOSE_UPGRADE] = {NULL, "Upgrade"},
};

const char *remedy_in_compose(struct diagnosis *d, const char *remedy,
                              enum compose_task task)
{
    const char *step = tasks[task].step;

    if (!d->cluster->in_container ||
        (task == COMPOSE_SETTING && strstr(remedy, PAGE) != NULL))
        return remedy;
    return diagnosis_format(
        d, "%s With Docker Compose, %s%ssee \"%s\" in " PAGE ".", remedy,
        step != NULL ? step : "", step != NULL ? " " : "", tasks[task].section);
}
