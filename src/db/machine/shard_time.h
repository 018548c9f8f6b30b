/* Shard time, the clock by which a shard's keys and request ids expire, and how it is set back
 * (*rewound*) after node clocks were ahead (docs/decisions/0041).
 *
 * The timestamps of log entries serve as versions, so they never go back. Shard time is the last
 * timestamp minus an offset, and OP_CLOCK raises that offset. Stored expiry times and request ids
 * are times of day, and stay as they are.
 *
 * The offset never shrinks. A leader makes a timestamp by adding the offset that it knows to its
 * clock. So a timestamp from an outdated offset is too low rather than too high, and cannot move
 * shard time ahead.
 *
 * OP_CLOCK: a = the time to rewind to, b = the least offset; 0 = none. A rewind does nothing while
 * an expired key is still stored, or slots are being migrated, because expired keys must stay gone.
 */
#ifndef Q_DB_MACHINE_SHARD_TIME_H
#define Q_DB_MACHINE_SHARD_TIME_H

#include "base/ids.h"
#include "db/machine/request_ids/id_ranges.h"

/* Stored in the row "clock" of the META space: u64 each in this order, then the ranges. Until its
 * first OP_CLOCK a shard has no such row, and this struct is all zero. */
struct shard_time {
    uint64_t offset_ms;
    uint64_t floor_ms;      /* Shard time when the offset last changed; a lower bound since. */
    uint64_t rewound_by_ms; /* The size of the last rewind; 0 = there was none. */
    uint64_t rewound_to_ms;
    uint64_t id_scan_ms; /* No stored request id is older. */
    /* Time ranges of evicted request ids; they end at shard_meta.id_evicted_ms. */
    struct id_ranges evicted;
    bool is_stored;   /* The shard has the row. */
    bool has_changed; /* Changed since the row was written. */
};

struct machine;

/* Returns shard time after an entry with this timestamp is applied, unless that entry is an
 * OP_CLOCK. */
uint64_t shard_time_at(const struct shard_time *time, hlc_time stamp);
/* Returns the smallest timestamp that brings shard time to `ms`. */
hlc_time shard_time_stamp(const struct shard_time *time, uint64_t ms);
/* Whether expired keys may still be stored. */
bool shard_time_has_expired_keys(const struct machine *machine);
/* Whether nothing in the state keeps a rewind from taking effect now. */
bool shard_time_may_rewind(const struct machine *machine);
/* Whether a request id with this time may have been evicted. */
bool shard_time_has_evicted(const struct machine *machine, uint64_t id_ms);
/* Records that request ids in this time range may have been evicted, here or by a shard that
 * migrates keys here. */
void shard_time_note_evicted(struct machine *machine, struct id_range range);
/* Creates the row, if there is none. */
void shard_time_begin(struct machine *machine);

/* Q_OK, also when there is no row; Q_ECORRUPT or the engine's error. */
int shard_time_load(struct machine *machine);
/* Writes the row into the overlay, if it has changed. */
void shard_time_store(struct machine *machine);

#endif
