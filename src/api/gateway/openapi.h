/* The description of the gateway in OpenAPI 3.0. Its text is made while the
 * server is built, by openapi/make.c. */
#ifndef CHORAD_GATEWAY_OPENAPI_H
#define CHORAD_GATEWAY_OPENAPI_H

#include "chorad/base/mem.h"

struct bytes openapi_json(void);

#endif
