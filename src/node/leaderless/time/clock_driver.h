/* Connects leaderless time (core/leaderless/clock/median_clock.h), from which leaderless writes get
 * their timestamps, to the node.
 *
 * The driver reads the local clocks and the peers' announced times for each adjustment. It logs the
 * clock's record, with the stable time, in a WAL stream of its own, and sets the pace of
 * heartbeats. The record holds a "ceiling", an upper bound on the timestamps issued. The stable
 * time is the time up to which all replicas have all writes.
 */
#ifndef Q_NODE_LEADERLESS_TIME_CLOCK_DRIVER_H
#define Q_NODE_LEADERLESS_TIME_CLOCK_DRIVER_H

#include "node/leaderless/shards.h"

/* Stamp time, by which timestamps are issued and accepted, in ms since 1970. */
uint64_t leaderless_clock_now_ms(struct leaderless_shards *shards);
/* Like leaderless_clock_now_ms, but without first adjusting to the peers' clocks. */
uint64_t leaderless_clock_peek_ms(const struct leaderless_shards *shards);
/* Leaderless time, by which keys expire. The second does not first adjust to the peers' clocks. */
uint64_t leaderless_clock_expiry_ms(struct leaderless_shards *shards);
uint64_t leaderless_clock_peek_expiry_ms(const struct leaderless_shards *shards);
/* Converts a recent timestamp to leaderless time, so that it can be compared with an expiry. */
hlc_time leaderless_clock_expiry_at(const struct leaderless_shards *shards, hlc_time stamp);
/* Issues a timestamp above all earlier ones, and above `after`. Returns false if none is available
 * yet; a later turn logs a higher ceiling. */
bool leaderless_clock_stamp(struct leaderless_shards *shards, hlc_time after, hlc_time *out_time);
/* True after a restart, until the time has passed the logged ceiling. Until then this node's
 * timestamps and its entries in version vectors are in the future, and must not reach another
 * node's clock or the stable time. */
bool leaderless_clock_awaits_ceiling(const struct leaderless_shards *shards);
/* Returns a leaderless time that will not be taken back, so that values may be destroyed by it:
 * this node's, or the peers' if that is earlier. 0 while the node only guesses the time. */
uint64_t leaderless_clock_earliest_ms(struct leaderless_shards *shards);
/* Whether most replicas refuse the timestamp, as too far ahead. */
bool leaderless_clock_is_refused(struct leaderless_shards *shards, hlc_time time);
/* The first returns the encoded time for an outgoing message. The second takes that of an incoming
 * one. */
uint64_t leaderless_clock_announce(struct leaderless_shards *shards);
void leaderless_clock_heard(struct leaderless_shards *shards, node_id from, uint64_t told);
/* Raises stamp time to `time_ms` if that is later, and logs a large step. `from` is the peer that
 * has announced it, or NODE_NONE for a write that is handed over. */
void leaderless_clock_follow_stamps(struct leaderless_shards *shards,
                                    node_id from,
                                    uint64_t time_ms);
/* Called after each message. Periodically repeats the time on the control channel, where bulk data
 * cannot delay it, and announces a stamp time that is ahead. */
void leaderless_clock_send_ahead(struct leaderless_shards *shards, struct peer *peer);
/* Logs a new ceiling when timestamps are in demand and the time approaches the old one. */
void leaderless_clock_reserve(struct leaderless_shards *shards);
/* Logs the clock's record when the local wall clock has jumped, because a restart may have no other
 * time source. */
void leaderless_clock_watch_wall(struct leaderless_shards *shards);
/* Call when more of the log is durable. Returns true if a new ceiling has taken effect, so that
 * writes that wait for a timestamp can continue. */
bool leaderless_clock_reserved(struct leaderless_shards *shards);
/* Restores the clock from its logged record. Returns false if `state` is malformed. */
bool leaderless_clock_recover(struct leaderless_shards *shards, struct bytes state);
/* Notes a write at `time`, so that heartbeats continue until that time is stable. */
void leaderless_note_write(struct leaderless_shards *shards, hlc_time time);
/* Makes all nodes send heartbeats and reports until `time` is stable. Ignores a time in the
 * future. */
void leaderless_await_stable(struct leaderless_shards *shards, hlc_time time);
/* Keeps heartbeats and reports frequent for some seconds, because a request or a move waits. */
void leaderless_shards_are_busy(struct leaderless_shards *shards);
/* Returns the interval of heartbeats and reports; 0 = none are needed, because all writes are
 * stable. */
uint32_t leaderless_shards_pace_ms(const struct leaderless_shards *shards);
/* Whether this node has leaderless replicas and their clock is set. */
bool leaderless_clock_is_set(const struct leaderless_shards *shards);

#endif
