/* Returns the leaderless writes of a node that was removed while it was away (decision 0209).
 *
 *   a shard drops the node -> the map awaits it, and tombstones stay (core/cluster/departures.h)
 *   the node learns that   -> it saves the replicas' versions in a file, and goes on without them
 *   while it has the file  -> it offers the file's batches to the members (handover_message.h)
 *   all replicas have them -> it deletes the file, and a member ends the wait
 *
 * The file stays when the node starts over, so a node without a cluster can send it. A member takes
 * the keys of its own shards (leaderless/moves/adoption.h), and names an owner of the others. It
 * keeps no state, so every message may be lost or repeated. If the shards' replicas change before
 * the writes are stable, the whole file is offered again.
 *
 * If the map does not await the node, later deletions may be forgotten. The file is then *set
 * aside*: it is kept and reported, and is sent only if an operator renames it. So is a file whose
 * writes cannot be taken or become stable because the removed node holds a member's address.
 */
#ifndef Q_NODE_CONTROL_MAP_HANDOVER_H
#define Q_NODE_CONTROL_MAP_HANDOVER_H

#include "base/cursor.h"
#include "node/parts.h"

/* handover_sender.c */
/* Looks for files to send. Call it at startup, and after storing one. */
void handover_start(struct control *control);
void handover_stop(struct control *control);
/* Whether a file is being sent. */
bool handover_is_pending(const struct control *control);
/* Whether the directory had a file that is set aside, when the node last looked. */
bool handover_has_set_aside(const struct control *control);
void handover_receive_answer(struct control *control, struct reader *r);
void handover_tick(struct control *control);
uint64_t handover_deadline(const struct control *control);

/* handover_receiver.c */
void handover_receive_offer(struct control *control, struct reader *r);
/* Records the progress of the map's waits, and ends those that are over. */
void awaited_tick(struct control *control);
uint64_t awaited_deadline(const struct control *control);

#endif
