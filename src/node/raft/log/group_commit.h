/* Group commit: briefly holds a log write so that clients that have just been answered can join it
 * (docs/decisions/0087).
 *
 * Clients that wait for each reply tend to split into batches that take turns, each with its own
 * syncs. So a node that answers a small batch of writes holds its appends and its next log write
 * until those replies are out, and then for as long as each poll of the sockets brings further
 * writes. It never sleeps to wait for writes.
 */
#ifndef Q_NODE_RAFT_LOG_GROUP_COMMIT_H
#define Q_NODE_RAFT_LOG_GROUP_COMMIT_H

#include "node/parts.h"

#include <stdbool.h>
#include <stdint.h>

/* For writes that no local leader proposes: record that one has been passed on, or has been
 * answered. */
void group_commit_note_write(struct groups *groups);
void group_commit_note_answer(struct groups *groups);

/* Begins, continues or ends the hold. Call it before the output of a turn is collected. */
void group_commit_turn(struct groups *groups);
/* While true, no append is released, and the next turn is due at once. */
bool group_commit_is_on(const struct groups *groups);
/* Whether the next log write must wait. The hold also covers entries from other nodes' leaders,
 * which would otherwise get a sync of their own just before this node's. */
bool group_commit_holds_log(const struct groups *groups);
/* Returns the current time during a hold, else UINT64_MAX. */
uint64_t group_commit_deadline(const struct groups *groups);

#endif
