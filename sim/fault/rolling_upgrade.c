#include "sim/fault/rolling_upgrade.h"

#include "node/links/upgrade.h"
#include "sim/world/host/process.h"
#include "sim/world/world.h"

#define RESTART_MAX_US (300 * MILLISECOND)

uint16_t rolling_upgrade_version_max(const struct host *host)
{
    const struct world *world = host->world;
    const bool is_old =
        world->options.upgrades && !world->admin.rolling_upgrade.is_upgraded[host->id];
    return is_old ? CLUSTER_VERSION_MIN : CLUSTER_VERSION_MAX;
}

static void install(struct world *world, node_id id, bool is_upgraded)
{
    struct rolling_upgrade *rolling_upgrade = &world->admin.rolling_upgrade;
    world_trace(world, "operator %s node %u", is_upgraded ? "upgrades" : "rolls back", id);
    rolling_upgrade->is_upgraded[id] = is_upgraded;
    rolling_upgrade->was_upgraded[id] = rolling_upgrade->was_upgraded[id] || is_upgraded;
    if (world->hosts[id].node != NULL) {
        sim_crash_process(&world->hosts[id], false, prng_below(&world->prng, RESTART_MAX_US));
    }
}

void rolling_upgrade_step(struct world *world)
{
    const struct rolling_upgrade *rolling_upgrade = &world->admin.rolling_upgrade;
    /* Founders that are all upgraded before their first start would form a finalized cluster. */
    const bool is_founded = world->maps.map->version > 0;
    if (!world->options.upgrades || !is_founded || rolling_upgrade->is_finalizing) {
        return;
    }
    if (world->maps.map->cluster_version != CLUSTER_VERSION_MIN) {
        violation_report(&world->violation, "upgrade",
                         "the cluster has version %u, although nobody has finalized it",
                         (unsigned)world->maps.map->cluster_version);
    }
    /* At first, upgrade slowly and with rollbacks. Later, upgrade at every step, so that most runs
     * finalize. */
    const bool is_early = world->now_us < world->options.duration_us / 4;
    if (is_early && prng_chance(&world->prng, 3, 5)) {
        return;
    }
    const node_id count = world->options.node_count;
    const node_id first = (node_id)prng_below(&world->prng, count);
    const bool upgrades = !is_early || prng_chance(&world->prng, 7, 8);
    for (node_id i = 0; i < count; i++) {
        const node_id id = (first + i) % count + 1;
        if (rolling_upgrade->is_upgraded[id] != upgrades) {
            install(world, id, upgrades);
            return;
        }
    }
}

static void check_members(struct world *world, const struct host *asked)
{
    const struct cluster_map *map = node_map(asked->node->ctx);
    for (size_t i = 0; i < map->node_count; i++) {
        const node_id id = map->nodes[i].id;
        if (id <= world->options.node_count && !world->admin.rolling_upgrade.was_upgraded[id]) {
            violation_report(&world->violation, "upgrade",
                             "node %u agrees to finalize, but node %u has never been upgraded",
                             asked->id, id);
        }
    }
}

bool rolling_upgrade_draw_finalize(struct host *host, struct cluster_command *out_command)
{
    struct world *world = host->world;
    struct rolling_upgrade *rolling_upgrade = &world->admin.rolling_upgrade;
    if (!world->options.upgrades || !rolling_upgrade->is_upgraded[host->id] ||
        node_has_version(host->node->ctx, CLUSTER_VERSION_MAX) || prng_chance(&world->prng, 1, 5)) {
        return false;
    }
    struct buf why = {0};
    const bool agrees = node_finalize_command(host->node->links, out_command, &why);
    if (!agrees) {
        world_trace(world, "node %u refuses to finalize: %.*s", host->id, (int)buf_size(&why),
                    (const char *)buf_bytes(&why).data);
        buf_deinit(&why);
        return false;
    }
    check_members(world, host);
    rolling_upgrade->is_finalizing = true;
    /* Upgrade the remaining machines (not yet members, or just rolled back), which the finalized
     * cluster would refuse. */
    for (node_id id = 1; id <= world->options.node_count; id++) {
        if (!rolling_upgrade->is_upgraded[id]) {
            install(world, id, true);
        }
    }
    /* An upgrade above kills a process, which may also have run this host's node. */
    return host->node != NULL;
}
