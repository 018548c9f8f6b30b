/* Holds back the start of a process whose cluster is below CLUSTER_VERSION_MIN, until its members
 * agree to the upgrade (node/control/membership/old_data/member_wait.h).
 *
 * Starting a node writes to its directory, so this comes first, and changes no file but LOCK. The
 * process is alive and not ready meanwhile (server/standby.h). Each cell is a member, and listens
 * on its own peer port. When one cell may open, all may.
 */
#ifndef Q_SERVER_OLD_DATA_WAIT_H
#define Q_SERVER_OLD_DATA_WAIT_H

#include "server/config/config.h"

/* Returns Q_OK at once if no cell is a member of an old cluster. Otherwise it waits, and then
 * raises the version of the cells' directories. Q_EAGAIN: a signal says to stop. For other errors,
 * `error` has the text. */
int old_data_wait(const struct config *config, char *error, size_t error_size);

#endif
