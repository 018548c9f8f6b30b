/* Workload that checks client-side caching: one actor increments keys, and others cache them under
 * CLIENT TRACKING.
 *
 * When a read shows that a cached value is outdated, the node must send an invalidation of the key
 * or of all keys. In the closing phase every cached key is read again, and every such invalidation
 * must arrive.
 */
#ifndef Q_SIM_WORKLOAD_COMMANDS_TRACKING_CLIENT_H
#define Q_SIM_WORKLOAD_COMMANDS_TRACKING_CLIENT_H

#include "sim/workload/actor.h"

#define CACHERS     2
#define CACHED_KEYS 48

struct tracking_client {
    struct cached_value {
        int64_t value;        /* 0 = the key did not exist. */
        uint64_t outdated_us; /* When a read showed another value; 0 = none has. */
        bool is_cached;
        bool is_checked; /* Read again in the closing phase. */
    } keys[CACHED_KEYS];
    uint32_t asked; /* Key of the GET in flight; CACHED_KEYS = another command. */
};

void tracking_clients_init(struct world *world);

#endif
