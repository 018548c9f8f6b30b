/* A simulated client that follows the change feed of the default keyspace during the faults. Each
 * read continues from the last position, on a random node.
 *
 * It checks that no change is delivered twice, and that at the end the last change seen for each
 * key matches the stored state. When the feed reports missed changes, the client forgets all keys.
 * For a change that is older than that report, the check then allows that a later change of the key
 * was missed.
 */
#ifndef Q_SIM_WORKLOAD_COMMANDS_WATCH_CLIENT_H
#define Q_SIM_WORKLOAD_COMMANDS_WATCH_CLIENT_H

#include "base/prng.h"
#include "core/hlc/hlc.h"
#include "front/watch/feed.h"

struct world;

/* The last change seen for a key. */
struct sighting {
    uint8_t *key; /* Owned. */
    size_t key_size;
    hlc_time version;
    bool is_gone;
    bool is_expiry; /* The key or fields expired. A write with the same version may follow. */
};

struct watch_client {
    struct world *world;
    struct prng prng; /* Separate generator: other clients' draws do not depend on it. */
    struct feed feed;
    bool is_reading;
    bool knows_all;             /* No change has been missed since the start. */
    hlc_time newest_stamp;      /* Newest timestamp of any replica's log entries. */
    hlc_time missed_until;      /* No missed change is newer than this. */
    struct buf position;        /* Feed position; empty = not started. */
    struct sighting *sightings; /* Owned. */
    size_t sighting_count;
    size_t sighting_capacity;
    uint64_t changes; /* Number of changes seen so far. */
};

void watch_client_init(struct watch_client *watcher, struct world *world);
void watch_client_deinit(struct watch_client *watcher);
void watch_client_wake(struct watch_client *watcher);
/* At the end of a run: reads the remaining changes and compares them with the stored state. */
void watch_client_check(struct watch_client *watcher);

#endif
