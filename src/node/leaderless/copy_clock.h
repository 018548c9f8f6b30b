/* The common time of the nodes, and the stamps of what is written here (copies.h).
 */
#ifndef Q_NODE_LEADERLESS_COPY_CLOCK_H
#define Q_NODE_LEADERLESS_COPY_CLOCK_H

#include "node/leaderless/copies.h"

/* The time that the nodes have agreed on, in ms since 1970. Never goes back. */
uint64_t copies_wall_ms(struct node *node);
/* The same as of the last look at the others' clocks. */
uint64_t copies_time_ms(const struct node *node);
/* A time above every one given out, and above `after`. False when there is none now: it is being
 * seen to. */
bool copies_stamp(struct node *node, hlc_time after, hlc_time *out_time);
/* The time here, or that of the others if this node is ahead of them, and waits. */
uint64_t copies_earliest_ms(struct node *node);
/* What a message tells of the time here, and what one of a peer said. */
uint64_t copies_tell_wall(struct node *node);
void copies_heard_wall(struct node *node, node_id from, uint64_t told);
/* Sees to it that times can be given out, if anybody wants some. */
void copies_reserve(struct node *node);
/* Notes in the log when the wall clock here has jumped: a start may have nothing else to go by. */
void copies_watch_wall(struct node *node);
/* The log is durable further on. */
void copies_reserved(struct node *node);
/* The clock as the log had it. False when the bytes are none of it. */
bool copies_recover_clock(struct node *node, struct bytes state);
/* Something was written at this time. */
void copies_saw(struct node *node, hlc_time time);
/* Somebody waits for an answer, or for replicas to come or go: beats and reports are frequent. */
void copies_are_busy(struct node *node);
/* Between two beats and reports; 0 = none are needed, because all that was written is stable. */
uint32_t copies_pace_ms(const struct node *node);
/* There are copies here, and their clock is set. */
bool copies_know_time(const struct node *node);

#endif
