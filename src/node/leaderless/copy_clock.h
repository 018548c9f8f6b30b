/* The common time of the nodes, and the stamps of what is written here (copies.h).
 */
#ifndef Q_NODE_LEADERLESS_COPY_CLOCK_H
#define Q_NODE_LEADERLESS_COPY_CLOCK_H

#include "node/leaderless/copies.h"

/* The time that the nodes have agreed on, in ms since 1970. Never goes back. */
uint64_t copies_wall_ms(struct copies *copies);
/* The same as of the last look at the others' clocks. */
uint64_t copies_time_ms(const struct copies *copies);
/* A time above every one given out, and above `after`. False when there is none now: it is being
 * seen to. */
bool copies_stamp(struct copies *copies, hlc_time after, hlc_time *out_time);
/* True after a restart, until the logged ceiling has passed. The clock and this node's entries in V
 * are in the future then, and must not reach another node's clock or the stable time. */
bool copies_await_ceiling(const struct copies *copies);
/* The time here, or that of the others if this node is ahead of them, and waits. */
uint64_t copies_earliest_ms(struct copies *copies);
/* What a message tells of the time here, and what one of a peer said. */
uint64_t copies_tell_wall(struct copies *copies);
void copies_heard_wall(struct copies *copies, node_id from, uint64_t told);
/* Sees to it that times can be given out, if anybody wants some. */
void copies_reserve(struct copies *copies);
/* Notes in the log when the wall clock here has jumped: a start may have nothing else to go by. */
void copies_watch_wall(struct copies *copies);
/* The log is durable further on. */
void copies_reserved(struct copies *copies);
/* The clock as the log had it. False when the bytes are none of it. */
bool copies_recover_clock(struct copies *copies, struct bytes state);
/* Something was written at this time. */
void copies_saw(struct copies *copies, hlc_time time);
/* Somebody waits for an answer, or for replicas to come or go: beats and reports are frequent. */
void copies_are_busy(struct copies *copies);
/* Between two beats and reports; 0 = none are needed, because all that was written is stable. */
uint32_t copies_pace_ms(const struct copies *copies);
/* There are copies here, and their clock is set. */
bool copies_know_time(const struct copies *copies);

#endif
