/* Simulated clients that contend for the same two keys in simultaneous bursts ("rushes"): a
 * counter, and a setting that is mostly read.
 *
 * First, transactions read the setting under a shared lock and increment the counter. Then
 * transactions and plain commands increment both keys. No increment may be lost, and a transaction
 * that got a higher count than another must not have read an older setting.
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
    uint32_t rush; /* Number of the rush, from 1; part of the key names. */
    uint32_t step;
    enum hot_key_kind kind;
    uint32_t settings_before; /* hot_key_keys.settings when the request was sent. */
};

/* Results of one rush. `counts` and `settings` have a bit for each value that an increment has
 * returned. */
struct hot_key_keys {
    uint32_t counts;
    uint32_t settings;
    /* Per count: setting read + 1; 0 = unknown. */
    uint8_t setting_at[HOT_KEY_CLIENTS * HOT_KEY_STEPS + 1];
};

struct hot_key_clients {
    struct hot_key_client clients[HOT_KEY_CLIENTS];
    struct hot_key_keys keys[HOT_KEY_COUNT + 1];
};

void hot_key_clients_init(struct world *world);

#endif
