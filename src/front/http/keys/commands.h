/* POST /v1/cluster/keyspaces/NAME/commands: runs Redis commands, with JSON in place of RESP.
 *
 * DESIGN
 *
 * The commands go to an internal RESP session that has no connection and acts as the request's
 * user. So parsing, ACLs, ordering and limits are the same as for a Redis client's pipeline, and no
 * command needs its own code here. command_filter.h says which commands are refused.
 */
#ifndef Q_FRONT_HTTP_KEYS_COMMANDS_H
#define Q_FRONT_HTTP_KEYS_COMMANDS_H

#include "front/http/routes.h"

#define HTTP_COMMANDS_MAX 1000
/* Limit on the total size of the replies. Beyond it, a large reply is replaced by an error, unless
 * its command or a later one may write: then it is kept, and no further command begins. */
#define HTTP_COMMANDS_REPLIES_MAX ((size_t)16 * 1024 * 1024)

void http_commands_post(struct http_session *http, const struct http_words *words);

#endif
