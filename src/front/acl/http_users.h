/* /v1/cluster/users: listing, setting and deleting them (docs/reference/http.md). */
#ifndef Q_FRONT_ACL_HTTP_USERS_H
#define Q_FRONT_ACL_HTTP_USERS_H

#include "front/http/http_routes.h"

void http_users_list(struct http_session *http, const struct http_words *words);
void http_users_set(struct http_session *http, const struct http_words *words);
void http_users_delete(struct http_session *http, const struct http_words *words);

#endif
