/* A cut-over's checks, beside the importer's offsets, that the copy has everything. Functions
 * return Q_OK, or an error with target.error. */
#ifndef Q_CLI_FOLLOW_COMPLETENESS_H
#define Q_CLI_FOLLOW_COMPLETENESS_H

#include "cli/follow/lanes.h"
#include "cli/follow/observer.h"

/* Compares the number of keys in each open keyspace with the closed source's own counts. Q_ESTALE:
 * keys are missing. Databases with keys that the import does not cover are added to `left_out`. */
int completeness_check_counts(struct observer *observer,
                              struct import_lanes *lanes,
                              json_t *left_out);
/* Reads a master's stream from the head's position to the master's offset. Q_ESTALE: it has a
 * write, or is no longer available. `may_expire`: deletions count as expiry. */
int completeness_check_stream(struct observer *observer, size_t index, bool may_expire);

#endif
