/* Declares the step that completes a history of the catalogue. */
#ifndef CHORAD_BACKUP_RANGES_H
#define CHORAD_BACKUP_RANGES_H

#include "chorad/backup.h"

/* Fills in everything that follows from the history's sorted objects. */
void backup_find_ranges(struct backup_history *h);

#endif
