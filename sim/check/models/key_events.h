/* Checks that each committed change gives its keyspace event once to a subscriber that stays
 * connected (checker `events`).
 *
 * One client sends numbered writes, one at a time. Each is a transaction that deletes the key of
 * the last acknowledged write, sets a new key with a short TTL, and appends to it. So a committed
 * write's key has the events `set`, `expire` and `append`, and later `del` or `expired`. A refused
 * write has none. A connection must get the events of all writes that were sent after its
 * subscription was confirmed.
 */
#ifndef Q_SIM_CHECK_MODELS_KEY_EVENTS_H
#define Q_SIM_CHECK_MODELS_KEY_EVENTS_H

#include "base/bytes.h"
#include "sim/check/violation.h"

#define KEY_EVENTS_WRITES_MAX  1024
#define KEY_EVENTS_SUBSCRIBERS 2

enum key_write_outcome { KEY_WRITE_UNKNOWN, KEY_WRITE_ACKNOWLEDGED, KEY_WRITE_REFUSED };

/* What a subscriber has received on its current connection. */
struct received_events {
    uint8_t of_write[KEY_EVENTS_WRITES_MAX + 1]; /* A bit for each event. */
    uint32_t owed_from; /* The first write whose events must arrive; 0 = not subscribed yet. */
};

/* Writes are numbered from 1. */
struct key_events {
    struct violation *violation; /* Borrowed. */
    enum key_write_outcome outcomes[KEY_EVENTS_WRITES_MAX + 1];
    uint32_t write_count;
    uint32_t last_acknowledged; /* 0 = none. */
    struct received_events received[KEY_EVENTS_SUBSCRIBERS];
};

/* Records the reply to the last write. */
void key_events_answered(struct key_events *events, enum key_write_outcome outcome);
/* Records that the subscription of the current connection is confirmed. */
void key_events_subscribed(struct key_events *events, uint32_t subscriber);
/* Records that `name` has arrived for the key of `write`. `is_ordered` says that all writes so far
 * went to one shard, so that the events of earlier writes must have arrived. */
void key_events_delivered(struct key_events *events,
                          uint32_t subscriber,
                          uint32_t write,
                          struct bytes name,
                          bool is_ordered);
/* Whether the subscriber is owed the events of an acknowledged write, whether or not it has them.
 */
bool key_events_are_owed(const struct key_events *events, uint32_t subscriber);
/* Whether an event that the subscriber is owed has not arrived yet. */
bool key_events_are_missing(const struct key_events *events, uint32_t subscriber);

#endif
