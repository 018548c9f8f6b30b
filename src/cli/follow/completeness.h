/* Checks, during the cut-over of `quorate import redis`, that the copy in Quorate has all of the
 * source's data. These checks come in addition to comparing replication offsets. The functions
 * return Q_OK, or an error with a message in target.error. */
#ifndef Q_CLI_FOLLOW_COMPLETENESS_H
#define Q_CLI_FOLLOW_COMPLETENESS_H

#include "cli/follow/lanes.h"
#include "cli/follow/observer.h"

/* Compares the number of keys in each open keyspace with the counts of the source, which must be
 * closed to writes. Returns Q_ESTALE if keys are missing. Databases with keys that the import does
 * not cover are added to `left_out`. */
int completeness_check_counts(struct observer *observer,
                              struct import_lanes *lanes,
                              json_t *left_out);
/* Reads a master's replication stream from the checkpoint's position to the master's offset.
 * Returns Q_ESTALE if that part has a write, or is no longer available. With `may_expire`,
 * deletions count as expiry and not as writes. */
int completeness_check_stream(struct observer *observer, size_t index, bool may_expire);

#endif
