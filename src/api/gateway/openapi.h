/* Provides the OpenAPI 3.0 description of the gateway. openapi/make.c generates
 * its text at build time. */
#ifndef CHORAD_GATEWAY_OPENAPI_H
#define CHORAD_GATEWAY_OPENAPI_H

#include "chorad/base/mem.h"

struct bytes openapi_json(void);

#endif
