/* Declares `chorad doctor`. */
#ifndef CHORAD_CMD_DOCTOR_H
#define CHORAD_CMD_DOCTOR_H

#include "cmd/cli.h"

/* Returns an `enum exit_code`. */
int doctor_run(const struct options *options);

#endif
