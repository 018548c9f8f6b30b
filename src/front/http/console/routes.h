/* Serves the web console's files, and the routes that tell the page its user and the address of the
 * lab (the fault-injection API of `quorate dev`).
 *
 * The files need no login: they hold no data, and the page asks for the password itself.
 */
#ifndef Q_FRONT_HTTP_CONSOLE_ROUTES_H
#define Q_FRONT_HTTP_CONSOLE_ROUTES_H

#include "front/http/routes.h"

/* Answers a GET of a console file, or of / if HTML is requested. Returns false for any other
 * request. */
bool http_console_serve_file(struct http_session *http);

/* GET /v1/cluster/session */
void http_console_session(struct http_session *http, const struct http_words *words);
/* GET /v1/cluster/lab */
void http_console_lab(struct http_session *http, const struct http_words *words);

#endif
