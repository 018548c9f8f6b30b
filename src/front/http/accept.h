/* Parses the header Accept (RFC 9110, 12.5.1), for routes that answer with JSON or one other
 * type. */
#ifndef Q_FRONT_HTTP_ACCEPT_H
#define Q_FRONT_HTTP_ACCEPT_H

#include "wire/http.h"

/* True when the request names `upper_type` (upper case), and ranks it above application/json: by
 * its weight, or else by coming first. A wildcard prefers neither. */
bool http_accept_prefers(const struct http_request *request, const char *upper_type);

#endif
