#include "sim/fault/last_batch.h"

#include "base/err.h"
#include "node/control/lifecycle/cut_log.h"
#include "node/leaderless/inspect/replica_status.h"
#include "sim/fault/budget.h"
#include "sim/fault/kinds.h"
#include "sim/world/draw.h"
#include "sim/world/world.h"
#include "store/wal/internal.h"
#include "store/wal/reader.h"

/* The end event of the fault has the victim's id, and this bit if it only restarts the victim. */
#define RESTARTS_AGAIN (UINT64_C(1) << 32)

/* A leaderless replica that lacks its own writes stops for good, as on an old copy of its disk. */
static bool may_be_victim(const struct host *host)
{
    return fault_may_damage(host, DAMAGE_LAST_BATCH) &&
           node_leaderless_count(host->node->leaderless) == 0;
}

void fault_last_batch(struct world *world)
{
    const node_id count = world->options.node_count;
    const struct host *victim = fault_pick_host(world);
    if (victim == NULL || !may_be_victim(victim)) {
        fault_found_nothing(world);
        return;
    }
    const uint64_t alone_us = draw_log_uniform(&world->prng, 50 * MILLISECOND, 2 * SECOND);
    for (node_id i = 0; i < (count - 1) / 2; i++) {
        host_crash(&world->hosts[(victim->id + i) % count + 1], false, alone_us + MILLISECOND);
    }
    fault_ends_after(world, FAULT_LAST_BATCH, alone_us, victim->id);
}

void fault_last_batch_end(struct world *world, uint64_t what)
{
    struct host *victim = &world->hosts[(node_id)what];
    if (world->phase != PHASE_FIRE || damage_needs_calm(world)) {
        return;
    }
    if ((what & RESTARTS_AGAIN) != 0) {
        host_crash(victim, false, 10 * MILLISECOND);
        return;
    }
    if (!may_be_victim(victim)) {
        return;
    }
    const uint64_t down_us = prng_between(&world->prng, 4, 8) * SECOND;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        if (id != victim->id) {
            host_crash(&world->hosts[id], false, down_us);
        }
    }
    damage_begin(victim, DAMAGE_LAST_BATCH);
    fault_ends_after(world, FAULT_LAST_BATCH, prng_between(&world->prng, 0, down_us),
                     victim->id | RESTARTS_AGAIN);
}

static void visit_segment(void *newest, const char *name)
{
    (void)wal_segment_name_parse(name, newest); /* Names come in order. */
}

/* Overwrites the header, or the whole sector that it is in. */
static bool destroy_header(struct host *host, struct file *file, uint64_t offset)
{
    const struct files *files = disk_files(host->disk);
    struct prng *prng = &host->damage.prng;
    uint8_t noise[WAL_ALIGN];
    for (size_t i = 0; i < sizeof noise; i++) {
        noise[i] = (uint8_t)prng_next(prng);
    }
    const size_t size = prng_chance(prng, 1, 2) ? WAL_BATCH_HEADER_SIZE : sizeof noise;
    return files->write(files->context, file, offset, bytes_of(noise, size)) == Q_OK &&
           files->sync(files->context, file) == Q_OK;
}

static bool rot_segment(struct host *host, struct file *file, uint64_t segment, uint64_t size)
{
    const struct files *files = disk_files(host->disk);
    struct prng *prng = &host->damage.prng;
    struct wal_reader reader = {0};
    wal_reader_start(&reader, files, file, segment, size);
    struct wal_batch last = {.body_size = 0};
    for (uint64_t offset = 0; wal_reader_header(&reader, offset, &last);) {
        offset += wal_batch_size(last.body_size);
    }
    if (last.at.segment != 0 && prng_chance(prng, 1, 2)) {
        wal_reader_deinit(&reader);
        return destroy_header(host, file, last.at.offset);
    }
    const uint64_t spoiled_size =
        WAL_BATCH_HEADER_SIZE + (prng_chance(prng, 1, 4) ? 0 : last.body_size);
    const uint64_t at = last.at.offset + prng_below(prng, spoiled_size);
    const struct bytes found = wal_reader_bytes(&reader, at, last.at.segment != 0 ? 1 : 0);
    const uint8_t flipped = (uint8_t)(found.size > 0 ? found.data[0] ^ 1U << at % 8 : 0);
    wal_reader_deinit(&reader);
    return found.size > 0 &&
           files->write(files->context, file, at, bytes_of(&flipped, 1)) == Q_OK &&
           files->sync(files->context, file) == Q_OK;
}

bool last_batch_rot(struct host *host)
{
    const struct files *files = disk_files(host->disk);
    uint64_t segment = 0;
    (void)files->list(files->context, WAL_DIRECTORY, visit_segment, &segment);
    char path[WAL_PATH_SIZE];
    wal_segment_path(segment, path);
    struct file *file = NULL;
    if (files->open(files->context, path, false, &file) != Q_OK) {
        return false;
    }
    const bool is_rotten = rot_segment(host, file, segment, disk_file_size(host->disk, path));
    files->close(files->context, file);
    return is_rotten;
}

void last_batch_note_loss(struct host *host)
{
    for (group_id group = CLUSTER_GROUP_ROOT; group < host->world->group_end; group++) {
        struct oracle *oracle = &host->world->oracles[group];
        if (host_raft(host, group) != NULL) {
            mirror_recovered(oracle, &oracle->mirrors[host->id], host_raft(host, group), true);
        }
    }
}

void last_batch_waive_lost_nodes(struct world *world)
{
    for (node_id id = 1; id <= world->options.node_count; id++) {
        struct host *host = &world->hosts[id];
        if (!budget_is_in_core(world, id) || !host_has_booted(host) ||
            !wal_is_cut(node_wal(host->node->ctx))) {
            continue;
        }
        for (node_id lost = 1; lost <= world->options.node_count; lost++) {
            if (world->hosts[lost].is_outside || world->hosts[lost].is_condemned) {
                (void)cut_log_waive(host->node->control, lost);
            }
        }
    }
}
