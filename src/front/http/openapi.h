/* Provides the OpenAPI 3 description of the native API: docs/reference/openapi/native.json,
 * embedded at build time. */
#ifndef Q_FRONT_HTTP_OPENAPI_H
#define Q_FRONT_HTTP_OPENAPI_H

#include "base/bytes.h"

/* Returns the JSON text, which is statically allocated. */
struct bytes http_openapi(void);

#endif
