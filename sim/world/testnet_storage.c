#include "sim/world/testnet_storage.h"

#include "base/err.h"
#include "sim/world/storage/engine.h"

void testnet_storage_init(struct testnet_storage *storage, struct prng *prng)
{
    storage->disk = disk_new(prng_next(prng));
    storage->engine = sim_engine_new(prng_next(prng), 0, 1, 0);
}

void testnet_storage_deinit(struct testnet_storage *storage)
{
    if (storage->disk != NULL) {
        disk_free(storage->disk);
        sim_engine_free(storage->engine);
    }
    *storage = (struct testnet_storage){0};
}

void testnet_power_on(struct testnet *testnet,
                      node_id place_id,
                      struct testnet_storage *storage,
                      struct prng *prng,
                      struct violation *violation,
                      const char *checker)
{
    if (storage->disk == NULL) {
        testnet_storage_init(storage, prng);
    }
    disk_boot(storage->disk);
    sim_engine_power_on(storage->engine);
    testnet->options.seed = prng_next(prng);
    char error[512] = "";
    if (testnet_start(testnet, place_id, disk_files(storage->disk), storage->engine, error,
                      sizeof error) != Q_OK) {
        violation_report(violation, checker, "node %u does not start: %s", place_id, error);
    }
}

void testnet_power_off(struct testnet *testnet,
                       node_id place_id,
                       const struct testnet_storage *storage)
{
    if (testnet_node(testnet, place_id) != NULL) {
        disk_power_loss(storage->disk);
        sim_engine_power_off(storage->engine);
        testnet_stop(testnet, place_id);
    }
}

void testnet_power_on_all(struct testnet *testnet,
                          struct testnet_storage *storages,
                          struct prng *prng,
                          struct violation *violation,
                          const char *checker)
{
    testnet_list_addresses(testnet);
    for (node_id id = 1; id <= testnet->options.address_count; id++) {
        testnet_power_on(testnet, id, &storages[id], prng, violation, checker);
    }
}

void testnet_tear_down(struct testnet *testnet, struct testnet_storage *storages)
{
    for (node_id id = 1; id <= testnet->options.address_count; id++) {
        testnet_power_off(testnet, id, &storages[id]);
        testnet_storage_deinit(&storages[id]);
    }
    testnet_deinit(testnet);
}
