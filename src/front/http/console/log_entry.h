/* Converts a Raft log entry to JSON. The command is included only if the user may read its keys. */
#ifndef Q_FRONT_HTTP_CONSOLE_LOG_ENTRY_H
#define Q_FRONT_HTTP_CONSOLE_LOG_ENTRY_H

#include "front/session/session.h"
#include "node/raft/inspect/entry_view.h"

#include <jansson.h>

/* The caller owns the result. */
json_t *log_entry_json(const struct session *session,
                       group_id group,
                       const struct entry_view *entry);

#endif
