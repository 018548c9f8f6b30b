/* The disk and storage engine of a testnet machine, for scenarios that switch machines on and
 * off. */
#ifndef Q_SIM_WORLD_TESTNET_STORAGE_H
#define Q_SIM_WORLD_TESTNET_STORAGE_H

#include "sim/check/violation.h"
#include "sim/world/storage/disk.h"
#include "sim/world/testnet.h"

struct testnet_storage {
    struct disk *disk; /* Owned, like `engine`; NULL = not created yet. */
    struct engine *engine;
};

void testnet_storage_init(struct testnet_storage *storage, struct prng *prng);
/* Frees the storage and zeroes the struct. No node may be running on it. */
void testnet_storage_deinit(struct testnet_storage *storage);
/* Starts a node at that place, creating empty storage if there is none yet. A failed start is
 * reported as a violation of `checker`. */
void testnet_power_on(struct testnet *testnet,
                      node_id place_id,
                      struct testnet_storage *storage,
                      struct prng *prng,
                      struct violation *violation,
                      const char *checker);
/* Simulates a power loss at that place, if a node runs there. */
void testnet_power_off(struct testnet *testnet,
                       node_id place_id,
                       const struct testnet_storage *storage);
/* Calls testnet_list_addresses, and powers on places 1 to `options.address_count`. `storages` is
 * indexed by place. */
void testnet_power_on_all(struct testnet *testnet,
                          struct testnet_storage *storages,
                          struct prng *prng,
                          struct violation *violation,
                          const char *checker);
/* Powers off places 1 to `options.address_count`, and frees their storage and the testnet. */
void testnet_tear_down(struct testnet *testnet, struct testnet_storage *storages);

#endif
