/* The disk and engine of a machine in a ward, for scenarios that switch machines on and off. */
#ifndef Q_SIM_WORLD_TESTNET_STORAGE_H
#define Q_SIM_WORLD_TESTNET_STORAGE_H

#include "sim/check/violation.h"
#include "sim/world/storage/disk.h"
#include "sim/world/testnet.h"

struct testnet_storage {
    struct disk *disk; /* Owned, as is the engine; NULL = there is none yet. */
    struct engine *engine;
};

void testnet_storage_init(struct testnet_storage *storage, struct prng *prng);
/* Leaves it zeroed. No node may be running on it. */
void testnet_storage_deinit(struct testnet_storage *storage);
/* Starts a node at that place, on empty storage if there is none yet. A start that fails is a
 * violation of `checker`. */
void testnet_power_on(struct testnet *testnet,
                      node_id place_id,
                      struct testnet_storage *storage,
                      struct prng *prng,
                      struct violation *violation,
                      const char *checker);
/* The machine loses power, if a node runs there. */
void testnet_power_off(struct testnet *testnet,
                       node_id place_id,
                       const struct testnet_storage *storage);
/* Lists and powers on places 1 to `options.address_count`. `storages` is indexed by place. */
void testnet_power_on_all(struct testnet *testnet,
                          struct testnet_storage *storages,
                          struct prng *prng,
                          struct violation *violation,
                          const char *checker);
/* Powers the same places off, and releases their storage and the ward. */
void testnet_tear_down(struct testnet *testnet, struct testnet_storage *storages);

#endif
