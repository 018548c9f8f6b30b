/* The web console's files, and the routes that tell a page who it is and where the lab is.
 *
 * The files need no login: they hold no data, and the page asks for the password itself.
 */
#ifndef Q_FRONT_HTTP_CONSOLE_ROUTES_H
#define Q_FRONT_HTTP_CONSOLE_ROUTES_H

#include "front/http/routes.h"

/* Answers GET of a file, or of / if HTML is asked for. False: the request is for neither. */
bool http_console_serve_file(struct http_session *http);

/* GET /v1/cluster/session */
void http_console_session(struct http_session *http, const struct http_words *words);
/* GET /v1/cluster/lab */
void http_console_lab(struct http_session *http, const struct http_words *words);

#endif
