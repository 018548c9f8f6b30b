/* Clients that rush at the same two keys at once: a counter, and a setting that is mostly read.
 *
 * Transactions read the setting under a shared lock and increment the counter. Then transactions
 * and plain commands increment both. No increment may be lost, and a higher count must not go with
 * an older setting.
 */
#ifndef Q_SIM_WORKLOAD_TRANSACTIONS_HOT_KEYS_H
#define Q_SIM_WORKLOAD_TRANSACTIONS_HOT_KEYS_H

#include "sim/workload/actor.h"

#define RUSH_CLIENTS 4
#define RUSH_STEPS   7
#define RUSH_COUNT   3

enum rush_kind { RUSH_READ_AND_COUNT, RUSH_COUNT_ALONE, RUSH_SET_ACROSS, RUSH_SET_ALONE };

struct rush_client {
    uint32_t rush; /* From 1; it is in the names of the keys. */
    uint32_t step;
    enum rush_kind kind;
    uint32_t settings_before; /* Those that were returned when it sent its request. */
};

/* A bit for each value that an increment has returned. */
struct rush_keys {
    uint32_t counts;
    uint32_t settings;
    uint8_t setting_at[RUSH_CLIENTS * RUSH_STEPS + 1]; /* By count, plus 1; 0 = unknown. */
};

struct rushes {
    struct rush_client clients[RUSH_CLIENTS];
    struct rush_keys keys[RUSH_COUNT + 1];
};

void rushes_init(struct world *world);

#endif
