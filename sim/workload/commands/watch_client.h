/* Somebody who watches all keys of the first keyspace while there are faults: reads what has
 * changed from where it was, now from this node and then from that one.
 *
 * What is judged: no change comes twice, and in the end the last change seen of each key is the one
 * that the state is from. Whoever was told that changes are forgotten knows no key any more,
 * and a change from before that moment may be followed by one that it has missed.
 */
#ifndef Q_SIM_WORKLOAD_COMMANDS_WATCH_CLIENT_H
#define Q_SIM_WORKLOAD_COMMANDS_WATCH_CLIENT_H

#include "base/prng.h"
#include "core/hlc/hlc.h"
#include "front/watch/feed.h"

struct world;

/* The last change of a key. */
struct sighting {
    uint8_t *key; /* Owned. */
    size_t key_size;
    hlc_time version;
    bool is_gone;
    bool is_expiry; /* Of the key or of fields. A write may follow with the same version. */
};

struct watch_client {
    struct world *world;
    struct prng prng; /* Its own, so that others draw what they would without it. */
    struct feed feed;
    bool is_reading;
    bool knows_all;             /* It has missed nothing since the beginning. */
    hlc_time newest_stamp;      /* Of any entry that a replica has had so far. */
    hlc_time missed_until;      /* No missed change is newer. */
    struct buf position;        /* Empty = it has not begun. */
    struct sighting *sightings; /* Owned. */
    size_t sighting_count;
    size_t sighting_capacity;
    uint64_t changes; /* Seen so far. */
};

void watch_client_init(struct watch_client *watcher, struct world *world);
void watch_client_deinit(struct watch_client *watcher);
void watch_client_wake(struct watch_client *watcher);
/* The end: reads what is left, and compares. */
void watch_client_check(struct watch_client *watcher);

#endif
