#include "sim/fault/snapshot_corruption.h"

#include "node/raft/snapshot/snapshot_private.h"
#include "sim/world/world.h"
#include "store/ingester.h"

#include <stdio.h>

#define ONE_TURN_IN 64

static void check_sound(const struct host *host, const char *path)
{
    if (disk_is_rotten(host->disk, path)) {
        violation_report(&host->world->violation, "staged",
                         "node %u replaces its state with the damaged file %s", host->id, path);
    }
}

void snapshot_corruption_turn(struct host *host)
{
    struct world *world = host->world;
    if (!world->options.staged_rot) {
        return;
    }
    const struct snapshots *snapshots = host->node->groups->snapshots;
    const uint32_t part_count = snapshots->incoming.at.part_count;
    char path[INGEST_PATH_SIZE] = "snapshots/incoming";
    if (groups_any_is_installing(host->node->groups) || snapshots->incoming.is_complete) {
        check_sound(host, "snapshots/install");
        for (uint32_t i = 0; i < part_count && disk_has_file(host->disk, "snapshots/ingest"); i++) {
            (void)snprintf(path, sizeof path, INGEST_PART_PATH, i);
            check_sound(host, path);
        }
        return;
    }
    if (world->phase != PHASE_FIRE || (part_count == 0 && snapshots->overtaking == NULL) ||
        !prng_chance(&world->prng, 1, ONE_TURN_IN)) {
        return;
    }
    if (snapshots->overtaking == NULL) {
        (void)snprintf(path, sizeof path, INGEST_PART_PATH,
                       (uint32_t)prng_below(&world->prng, part_count));
    }
    if (disk_rot_in_use(host->disk, path, &world->prng)) {
        world_trace(world, "a bit flips in %s of node %u", path, host->id);
    }
}
