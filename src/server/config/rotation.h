/* Parses --log-rotation-config-json. */
#ifndef CHORAD_CONFIG_ROTATION_H
#define CHORAD_CONFIG_ROTATION_H

#include "chorad/config.h"

/* Sets config->log_rotation. ERR_INVALID if the text is not a JSON object or a
 * field has the wrong type. A size of 0 or less means the default, 100 MiB. */
int rotation_parse(struct config *config, struct errmsg *msg);

#endif
