/* Connects leaderless time (core/leaderless/clock/median_clock.h) to the node.
 *
 * The driver reads the clocks and the peers' announcements for each adjustment. It logs the clock's
 * record, with the stable time, in a stream of its own, and sets the pace of heartbeats.
 */
#ifndef Q_NODE_LEADERLESS_TIME_CLOCK_DRIVER_H
#define Q_NODE_LEADERLESS_TIME_CLOCK_DRIVER_H

#include "node/leaderless/shards.h"

/* The time that the nodes have agreed on, in ms since 1970. Never goes back. */
uint64_t leaderless_clock_now_ms(struct leaderless_shards *shards);
/* The same as of the last look at the others' clocks. */
uint64_t leaderless_clock_peek_ms(const struct leaderless_shards *shards);
/* A timestamp above all earlier ones, and above `after`. False if there is none yet; a later turn
 * reserves some. */
bool leaderless_clock_stamp(struct leaderless_shards *shards, hlc_time after, hlc_time *out_time);
/* True after a restart, until the logged ceiling has passed. The clock and this node's entries in V
 * are in the future then, and must not reach another node's clock or the stable time. */
bool leaderless_clock_awaits_ceiling(const struct leaderless_shards *shards);
/* The time here, or that of the others if this node is ahead of them, and waits. */
uint64_t leaderless_clock_earliest_ms(struct leaderless_shards *shards);
/* The clock word for an outgoing message, and that of an incoming one. */
uint64_t leaderless_clock_announce(struct leaderless_shards *shards);
void leaderless_clock_heard(struct leaderless_shards *shards, node_id from, uint64_t told);
/* After each message: now and then, repeats the time where bulk data cannot delay it. */
void leaderless_clock_send_ahead(struct leaderless_shards *shards, struct peer *peer);
/* Logs a new ceiling when timestamps are in demand and the reservation runs low. */
void leaderless_clock_reserve(struct leaderless_shards *shards);
/* Notes in the log when the wall clock here has jumped: a start may have nothing else to go by. */
void leaderless_clock_watch_wall(struct leaderless_shards *shards);
/* Call when more of the log is durable. Returns true if a new ceiling has taken effect, so that
 * writes that wait for a timestamp can continue. */
bool leaderless_clock_reserved(struct leaderless_shards *shards);
/* The clock as the log had it. False when the bytes are none of it. */
bool leaderless_clock_recover(struct leaderless_shards *shards, struct bytes state);
/* Something was written at this time. */
void leaderless_note_write(struct leaderless_shards *shards, hlc_time time);
/* Has all nodes beat and report until that time is stable; nothing if it is in the future. */
void leaderless_await_stable(struct leaderless_shards *shards, hlc_time time);
/* Keeps heartbeats and reports frequent for some seconds, because a request or a move waits. */
void leaderless_shards_are_busy(struct leaderless_shards *shards);
/* Between two beats and reports; 0 = none are needed, because all that was written is stable. */
uint32_t leaderless_shards_pace_ms(const struct leaderless_shards *shards);
/* There are replicas here, and their clock is set. */
bool leaderless_clock_is_set(const struct leaderless_shards *shards);

#endif
