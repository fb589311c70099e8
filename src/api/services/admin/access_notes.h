/* Adds the member's notes on access (chorad/auth_notes.h) to a response. */
#ifndef CHORAD_SERVICES_ADMIN_ACCESS_NOTES_H
#define CHORAD_SERVICES_ADMIN_ACCESS_NOTES_H

#include "chorad/auth_notes.h"
#include "chorad_clients.pb-c.h"

/* The result is in the arena. */
Chorad__AccessNotes *access_notes_collect(struct auth *auth,
                                          struct arena *arena);

#endif
