/* What a process does about a corrupt table file or log.
 *
 * DESIGN (docs/decisions/0067-full-disks-and-damage.md)
 *
 * The cell that finds the damage leaves the file DAMAGED, and nothing in a directory with that file
 * is served again. If the other replicas can do without it, its contents are moved to
 * damaged-TIME/, and the node joins as a new member that replaces the old one. The new member has
 * no vote until Raft has given it one, so no vote or acknowledgement is forgotten by the node that
 * made it. Otherwise the data stay where they are, and the process waits and says why.
 */
#ifndef Q_SERVER_DAMAGE_DAMAGE_H
#define Q_SERVER_DAMAGE_DAMAGE_H

#include "server/config/config.h"

#define DAMAGE_TEXT_SIZE 1600

/* Marks a cell's directory, which the caller has locked. False when it could not be marked, or
 * nothing is known of its cluster: then the damage is an ordinary error. */
bool damage_mark(const char *directory, const char *reason);
/* True when a directory of the process is marked. */
bool damage_is_marked(const struct config *config);

/* Whether the marked directories could be set aside now; else `out_why` says why not, and what to
 * do. Blocks while it tries the peers' addresses. */
bool damage_can_heal(const struct config *config, char out_why[DAMAGE_TEXT_SIZE]);
/* Sets them aside; a crash leaves them marked. False, with `out_why`, when that failed. */
bool damage_set_aside(const struct config *config, char out_why[DAMAGE_TEXT_SIZE]);
/* A node whose data were set aside joins their cluster. It must never found another one. */
void damage_choose_contacts(struct config *config);

/* waiting.c: returns when no directory is marked any more (Q_OK), or a signal says to stop
 * (Q_EAGAIN). Meanwhile the process answers liveness probes. Other errors come with a text. */
int damage_heal(const struct config *config, char *error, size_t error_size);

#endif
