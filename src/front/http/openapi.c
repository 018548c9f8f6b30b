#include "front/http/openapi.h"

#include "front/openapi_native.h" /* Generated: scripts/embed.cmake. */

struct bytes http_openapi(void)
{
    return bytes_of(openapi_native, sizeof openapi_native);
}
