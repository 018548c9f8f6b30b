/* SELECT, and the databases 1 to 15 that need no set-up (docs/decisions/0058).
 *
 * SELECT of such a number creates a provisional keyspace, and the first write claims it. Both are
 * changes of the cluster map, and the command that needs one is held until this node has it.
 */
#ifndef Q_FRONT_RESP_COMMANDS_SELECT_H
#define Q_FRONT_RESP_COMMANDS_SELECT_H

#include "front/acl/resp_access.h"

#define DATABASE_COUNT 16

/* Before a known command is served. Held: the session is woken later. Refused: the error is in
 * resp->scratch. */
enum access_verdict resp_select_prepare(struct call *call);
/* Abandons a change that is under way. */
void resp_select_free(struct resp_session *resp);

#endif
