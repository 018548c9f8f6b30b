/* The native interface in the words of OpenAPI 3: docs/reference/openapi/native.json, as it was
 * when this was built. */
#ifndef Q_FRONT_HTTP_OPENAPI_H
#define Q_FRONT_HTTP_OPENAPI_H

#include "base/bytes.h"

/* JSON; lasts. */
struct bytes http_openapi(void);

#endif
