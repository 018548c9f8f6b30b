/* SELECT, and the automatic creation of databases 1 to 15 (docs/decisions/0058).
 *
 * SELECT of such a number creates a provisional keyspace, and the first write makes it permanent
 * ("claims" it). Both are changes of the cluster map, and the command that needs one is held until
 * this node's map has it.
 */
#ifndef Q_FRONT_RESP_COMMANDS_SELECT_H
#define Q_FRONT_RESP_COMMANDS_SELECT_H

#include "front/acl/resp_access.h"

#define DATABASE_COUNT 16

/* Call before a known command is served. After ACCESS_HELD the session is woken later. After
 * ACCESS_REFUSED the error is in resp->scratch. */
enum access_verdict resp_select_prepare(struct call *call);
/* Returns whether the call is a well-formed MOVE or COPY that names a database other than the
 * selected one. */
bool call_names_database(const struct call *call, int64_t *out_number);
/* Completes the request of such a call, or of any MOVE. Returns false after printing an error. */
bool call_find_destination(struct call *call);
/* Abandons a map change in progress. */
void resp_select_free(struct resp_session *resp);

#endif
