/* Clients that rush at the same two keys at once: a counter, and a setting that is mostly read.
 *
 * Transactions read the setting under a shared lock and increment the counter. Then transactions
 * and plain commands increment both. No increment may be lost, and a higher count must not go with
 * an older setting.
 */
#ifndef Q_SIM_WORKLOAD_TRANSACTIONS_HOT_KEYS_H
#define Q_SIM_WORKLOAD_TRANSACTIONS_HOT_KEYS_H

#include "sim/workload/actor.h"

#define HOT_KEY_CLIENTS 4
#define HOT_KEY_STEPS   7
#define HOT_KEY_COUNT   3

enum hot_key_kind {
    HOT_KEY_READ_AND_COUNT,
    HOT_KEY_COUNT_ALONE,
    HOT_KEY_SET_ACROSS,
    HOT_KEY_SET_ALONE
};

struct hot_key_client {
    uint32_t rush; /* From 1; it is in the names of the keys. */
    uint32_t step;
    enum hot_key_kind kind;
    uint32_t settings_before; /* Those that were returned when it sent its request. */
};

/* A bit for each value that an increment has returned. */
struct hot_key_keys {
    uint32_t counts;
    uint32_t settings;
    uint8_t setting_at[HOT_KEY_CLIENTS * HOT_KEY_STEPS + 1]; /* By count, plus 1; 0 = unknown. */
};

struct hot_key_clients {
    struct hot_key_client clients[HOT_KEY_CLIENTS];
    struct hot_key_keys keys[HOT_KEY_COUNT + 1];
};

void hot_key_clients_init(struct world *world);

#endif
