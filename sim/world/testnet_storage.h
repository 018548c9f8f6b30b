/* The disk and engine of a machine in a ward, for scenarios that switch machines on and off. */
#ifndef Q_SIM_WORLD_TESTNET_STORAGE_H
#define Q_SIM_WORLD_TESTNET_STORAGE_H

#include "sim/check/violation.h"
#include "sim/world/storage/disk.h"
#include "sim/world/testnet.h"

struct ward_storage {
    struct disk *disk; /* Owned, as is the engine; NULL = there is none yet. */
    struct engine *engine;
};

void ward_storage_init(struct ward_storage *storage, struct prng *prng);
/* Leaves it zeroed. No node may be running on it. */
void ward_storage_deinit(struct ward_storage *storage);
/* Starts a node at that place, on empty storage if there is none yet. A start that fails is a
 * violation of `checker`. */
void ward_power_on(struct ward *ward,
                   node_id place_id,
                   struct ward_storage *storage,
                   struct prng *prng,
                   struct violation *violation,
                   const char *checker);
/* The machine loses power, if a node runs there. */
void ward_power_off(struct ward *ward, node_id place_id, const struct ward_storage *storage);
/* Lists and powers on places 1 to `options.address_count`. `storages` is indexed by place. */
void ward_power_on_all(struct ward *ward,
                       struct ward_storage *storages,
                       struct prng *prng,
                       struct violation *violation,
                       const char *checker);
/* Powers the same places off, and releases their storage and the ward. */
void ward_tear_down(struct ward *ward, struct ward_storage *storages);

#endif
