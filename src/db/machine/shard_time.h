/* Shard time, and how it is set back after clocks were ahead (docs/decisions/0041).
 *
 * The stamps of entries are versions, so they never go back. Shard time, by which keys expire and
 * request ids are judged, is the last stamp less an offset, and OP_CLOCK raises that offset. Stored
 * deadlines and ids are times of day, and stay as they are.
 *
 * The offset never shrinks. So a stamp that was made with an outdated offset, or that was never
 * committed, cannot move shard time ahead.
 *
 * OP_CLOCK: a = the time to rewind to, b = the least offset; 0 = none. A rewind does nothing while
 * an expired key is still stored, or slots are being handed over: expired keys must stay gone.
 */
#ifndef Q_DB_MACHINE_SHARD_TIME_H
#define Q_DB_MACHINE_SHARD_TIME_H

#include "base/ids.h"
#include "db/machine/request_ids/id_ranges.h"

/* The row "clock" beside META: u64 each in this order, then the ranges. A shard has none, and this
 * is all zero, until its first OP_CLOCK. */
struct shard_time {
    uint64_t offset_ms;
    uint64_t floor_ms;      /* Shard time when the offset last changed; it is not below that. */
    uint64_t rewound_by_ms; /* Of the last rewind; 0 = there was none. */
    uint64_t rewound_to_ms;
    uint64_t id_scan_ms;      /* No row of a request id is older. */
    struct id_ranges evicted; /* Refines shard_meta.id_evicted_ms, which is their end. */
    bool is_stored;           /* The shard has the row. */
    bool has_changed;         /* Since it was written. */
};

struct machine;

/* Shard time once an entry with that stamp is applied, if it is no OP_CLOCK. */
uint64_t shard_time_at(const struct shard_time *time, hlc_time stamp);
/* The smallest stamp that brings shard time to `ms`. */
hlc_time shard_time_stamp(const struct shard_time *time, uint64_t ms);
/* Whether expired keys may still be stored. */
bool shard_time_has_expired_keys(const struct machine *machine);
/* Whether nothing in the state keeps a rewind from taking effect now. */
bool shard_time_may_rewind(const struct machine *machine);
/* Whether an id of that time may have been evicted. */
bool shard_time_has_evicted(const struct machine *machine, uint64_t id_ms);
/* Ids of these times may have been evicted, here or by a shard that hands keys over. */
void shard_time_note_evicted(struct machine *machine, struct id_range range);
/* Creates the row, if there is none. */
void shard_time_begin(struct machine *machine);

/* Q_OK, also when there is no row; Q_ECORRUPT or the engine's error. */
int shard_time_load(struct machine *machine);
/* Into the overlay, if it has changed. */
void shard_time_store(struct machine *machine);

#endif
