/* Sets and reads a keyspace's import record, which says whether and from where it was imported
 * (docs/formats/import.md). */
#ifndef Q_CLI_IMPORT_STATE_H
#define Q_CLI_IMPORT_STATE_H

#include "cli/connect/cluster_client.h"
#include "cli/connect/cluster_session.h"
#include "core/cluster/import_record.h"

/* This key marks an unfinished import by a user who may not run Q.IMPORT.
 * It begins with CHECKPOINT_PREFIX, so exports recognize it. */
#define IMPORT_MARKER "__quorate_import__:unfinished"
/* The lock of a cut-over or a comparison (cli/follow/lock.h). */
#define IMPORT_LOCK_KEY "__quorate_import__:lock"
/* A command that counts the import tools' own keys that can exist without a checkpoint. They are
 * not data. */
#define IMPORT_COUNT_OWN_KEYS "EXISTS " IMPORT_MARKER " " IMPORT_LOCK_KEY

/* Sets the record of the reader's keyspace, or IMPORT_MARKER if that is not possible. Any state but
 * IMPORT_UNFINISHED deletes the marker. Warns if neither can be set. Results are as for
 * cluster_session_ask. */
int import_state_set(const struct cluster_client *client,
                     struct cluster_session *reader,
                     struct import_record record);
/* Counts the keys, except the marker and the lock. Results are as for cluster_session_ask. */
int import_state_count_keys(struct cluster_session *reader, int64_t *out_count);
/* Whether the keyspace's last import is known to have been cut over. */
bool import_state_is_cut_over(struct cluster_session *reader);

#endif
