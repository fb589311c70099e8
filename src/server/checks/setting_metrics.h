/* Exports the settings that "chorad doctor" examines as chorad_setting_info. */
#ifndef CHORAD_SERVER_SETTING_METRICS_H
#define CHORAD_SERVER_SETTING_METRICS_H

#include "chorad/config.h"

void setting_metrics_open(const struct config *config);

#endif
