/* POST /v1/cluster/keyspaces/NAME/commands: Redis commands, with JSON for RESP.
 *
 * DESIGN
 *
 * The commands are given to a RESP session without a connection that has the request's user. So
 * parsing, ACLs, order and limits are those of a pipeline of a Redis client, and no command needs
 * code here. command_filter.h says which commands are refused.
 */
#ifndef Q_FRONT_HTTP_KEYS_COMMANDS_H
#define Q_FRONT_HTTP_KEYS_COMMANDS_H

#include "front/http/routes.h"

#define HTTP_COMMANDS_MAX 1000
/* Of all replies together; further ones are replaced by an error. */
#define HTTP_COMMANDS_REPLIES_MAX ((size_t)16 * 1024 * 1024)

void http_commands_post(struct http_session *http, const struct http_words *words);

#endif
