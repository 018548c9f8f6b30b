/* A keyspace's import record (docs/formats/import.md), as the tools set and read it. */
#ifndef Q_CLI_IMPORT_IMPORT_STATE_H
#define Q_CLI_IMPORT_IMPORT_STATE_H

#include "cli/cluster_client.h"
#include "cli/cluster_session.h"

#define IMPORT_STATE_UNFINISHED "unfinished"
#define IMPORT_STATE_COPIED     "copied"
#define IMPORT_STATE_CUT_OVER   "cut-over"

/* Records the state in the reader's keyspace. A cluster before version 4 records nothing, and a
 * user without Q.IMPORT gets a warning. Results as of cluster_session_ask. */
int import_state_set(const struct cluster_client *client,
                     struct cluster_session *reader,
                     const char *state,
                     uint64_t database,
                     bool is_all);
/* Whether the keyspace's last import is known to have been cut over. */
bool import_state_is_cut_over(struct cluster_session *reader);

#endif
