#include "sim/dialect/kept_data.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "node/control/map/removal.h"
#include "node/offline/offline_node.h"
#include "sim/world/storage/engine.h"

#define ERROR_SIZE 512

static int recover(const struct recover_disk *disk, char error[ERROR_SIZE])
{
    struct recover_survey survey;
    struct recover_plan plan;
    int err = recover_survey_take(disk, &survey, error, ERROR_SIZE);
    if (err != Q_OK) {
        return err;
    }
    err = recover_plan_make(&survey, 1, &plan, error, ERROR_SIZE);
    if (err == Q_OK) {
        err = recover_apply(disk, &plan, error, ERROR_SIZE);
        recover_plan_deinit(&plan);
    }
    recover_survey_deinit(&survey);
    return err;
}

/* An offline node does not apply its leaderless logs, so this starts an ordinary node in its
 * environment. */
static int start_offline(struct offline_node *jar,
                         const struct recover_disk *disk,
                         char error[ERROR_SIZE])
{
    struct identity identity;
    int err = identity_load(disk->files, &identity);
    err = err == Q_OK ? offline_node_open(jar, disk, &identity, error, ERROR_SIZE) : err;
    if (err != Q_OK) {
        return err;
    }
    struct node_options *options = offline_node_options_new(&identity, disk->wal_segment_size);
    options->is_in_jar = false;
    offline_node_close(jar);
    err = node_start(options, &jar->env, &jar->node, error, ERROR_SIZE);
    heap_free(options);
    return err;
}

static void read_key(struct testbed *bed, const struct node *node, uint32_t key)
{
    uint32_t value = ORDER_ABSENT;
    if (losses_read_stored(bed, node, key, &value)) {
        testbed_trace(bed, "set aside: k%u w%u", key, value);
        write_order_note_kept(&bed->order, key, value);
    }
}

void kept_data_read(struct testbed *bed, node_id place)
{
    const struct testnet_storage *storage = &bed->hosts[place].storage;
    struct testnet_storage copy = {.disk = disk_copy(storage->disk)};
    copy.engine = sim_engine_copy(storage->engine);
    disk_boot(copy.disk);
    sim_engine_power_on(copy.engine);
    const struct recover_disk disk = {disk_files(copy.disk), copy.engine,
                                      bed->testnet.options.wal_segment_size};
    char error[ERROR_SIZE] = "";
    struct offline_node jar;
    int err = removal_find_next_map(disk.files);
    err = err == Q_OK ? removal_mark_copy(disk.files) : err == Q_ENOTFOUND ? Q_OK : err;
    err = err == Q_OK ? recover(&disk, error) : err;
    err = err == Q_OK ? start_offline(&jar, &disk, error) : err;
    if (err == Q_OK) {
        for (uint32_t key = 0; key < ROUND_KEYS; key++) {
            read_key(bed, jar.node, key);
        }
        offline_node_close(&jar);
    } else {
        violation_report(&bed->violation, "set_aside",
                         "the data of host %u cannot be recovered: %s: %s", place, err_text(err),
                         error);
    }
    testnet_storage_deinit(&copy);
}

void kept_data_check(struct testbed *bed, const uint32_t values[ROUND_KEYS])
{
    for (uint32_t key = 0; key < ROUND_KEYS; key++) {
        if (bed->order.losses[key] != ORDER_LOSS_NONE &&
            (bed->losses.holders[key] & bed->round.wiped) == 0) {
            write_order_note_kept(&bed->order, key, values[key]);
            write_order_check_kept(&bed->order, key);
        }
    }
}
