/* Declares `chorad doctor`. */
#ifndef CHORAD_CMD_DOCTOR_H
#define CHORAD_CMD_DOCTOR_H

#include "cmd/cli.h"

extern const struct command doctor_command;

#endif
