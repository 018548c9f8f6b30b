#include "sim/world/testnet_storage.h"

#include "base/err.h"
#include "sim/world/storage/engine.h"

void ward_storage_init(struct ward_storage *storage, struct prng *prng)
{
    storage->disk = disk_new(prng_next(prng));
    storage->engine = sim_engine_new(prng_next(prng), 0, 1, 0);
}

void ward_storage_deinit(struct ward_storage *storage)
{
    if (storage->disk != NULL) {
        disk_free(storage->disk);
        sim_engine_free(storage->engine);
    }
    *storage = (struct ward_storage){0};
}

void ward_power_on(struct ward *ward,
                   node_id place_id,
                   struct ward_storage *storage,
                   struct prng *prng,
                   struct violation *violation,
                   const char *checker)
{
    if (storage->disk == NULL) {
        ward_storage_init(storage, prng);
    }
    disk_boot(storage->disk);
    sim_engine_power_on(storage->engine);
    ward->options.seed = prng_next(prng);
    char error[512] = "";
    if (ward_start(ward, place_id, disk_files(storage->disk), storage->engine, error,
                   sizeof error) != Q_OK) {
        violation_report(violation, checker, "node %u does not start: %s", place_id, error);
    }
}

void ward_power_off(struct ward *ward, node_id place_id, const struct ward_storage *storage)
{
    if (ward_node(ward, place_id) != NULL) {
        disk_power_loss(storage->disk);
        sim_engine_power_off(storage->engine);
        ward_stop(ward, place_id);
    }
}

void ward_power_on_all(struct ward *ward,
                       struct ward_storage *storages,
                       struct prng *prng,
                       struct violation *violation,
                       const char *checker)
{
    ward_list_addresses(ward);
    for (node_id id = 1; id <= ward->options.address_count; id++) {
        ward_power_on(ward, id, &storages[id], prng, violation, checker);
    }
}

void ward_tear_down(struct ward *ward, struct ward_storage *storages)
{
    for (node_id id = 1; id <= ward->options.address_count; id++) {
        ward_power_off(ward, id, &storages[id]);
        ward_storage_deinit(&storages[id]);
    }
    ward_deinit(ward);
}
