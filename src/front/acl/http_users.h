/* HTTP routes for users. /v1/cluster/users lists, sets and deletes them
 * (docs/reference/http.md). */
#ifndef Q_FRONT_ACL_HTTP_USERS_H
#define Q_FRONT_ACL_HTTP_USERS_H

#include "front/http/routes.h"

#include <jansson.h>

void http_users_list(struct http_session *http, const struct http_words *words);
void http_users_set(struct http_session *http, const struct http_words *words);
void http_users_delete(struct http_session *http, const struct http_words *words);
/* /v1/cluster/user-records exports and imports users with their password hashes, for backup and
 * restore. */
void http_users_export(struct http_session *http, const struct http_words *words);
void http_users_import(struct http_session *http, const struct http_words *words);
/* The array that the export answers with. The caller owns it. */
json_t *http_users_records(const struct cluster_map *map);

#endif
