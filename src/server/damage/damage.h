/* Heals a node whose RocksDB files or log are corrupt
 * (docs/decisions/0067-full-disks-and-damage.md).
 *
 * The cell that finds the damage writes the file DAMAGED, and a directory with that file is never
 * served. If the other replicas can do without the data, the directory's contents are moved to
 * damaged-TIME/, and the node joins as a new member that replaces the old one. The new member has
 * no vote until Raft gives it one, so no member forgets a vote or an acknowledgement. Otherwise the
 * data stay in place, and the process waits and logs why.
 */
#ifndef Q_SERVER_DAMAGE_DAMAGE_H
#define Q_SERVER_DAMAGE_DAMAGE_H

#include "server/config/config.h"

#define DAMAGE_TEXT_SIZE 1600

/* Marks a cell's directory as damaged; the caller has locked it. Returns false if that fails, or
 * the directory has no readable membership of a cluster. The damage is then an ordinary error. */
bool damage_mark(const char *directory, const char *reason);
/* True when a directory of the process is marked. */
bool damage_is_marked(const struct config *config);

/* Whether the marked directories could be set aside now; else `out_why` says why not, and what to
 * do. Blocks while it tries the peers' addresses. */
bool damage_can_heal(const struct config *config, char out_why[DAMAGE_TEXT_SIZE]);
/* Sets the marked directories aside; a crash leaves them marked. Returns false, with `out_why`, on
 * failure. */
bool damage_set_aside(const struct config *config, char out_why[DAMAGE_TEXT_SIZE]);
/* If the node's data were set aside, configures it to join its former cluster. It must never found
 * another one. */
void damage_choose_contacts(struct config *config);

/* Defined in waiting.c. Waits until no directory is marked (Q_OK) or a stop signal arrives
 * (Q_EAGAIN), and answers liveness probes meanwhile. Other errors fill `error`. */
int damage_heal(const struct config *config, char *error, size_t error_size);

#endif
