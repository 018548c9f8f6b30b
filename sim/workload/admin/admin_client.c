#include "sim/workload/admin/admin_client.h"

#include "base/err.h"
#include "base/hash.h"
#include "sim/fault/budget.h"
#include "sim/operator/keyspace_commands.h"
#include "sim/workload/admin/leader_moves.h"
#include "sim/workload/sequence/sequencer.h"
#include "sim/world/draw.h"
#include "sim/world/host/process.h"
#include "sim/world/world.h"

/* With an archiver that reads this rarely, the operator only moves replicas, so that they return to
 * nodes whose logs it still needs. Reshards would replace the shards before that. */
#define LAGGING_ARCHIVER_US (5 * SECOND)

static void wake_later(struct world *world)
{
    const uint64_t in_us = draw_exponential(&world->prng, world->options.steward_every_us);
    events_push(&world->events,
                (struct event){.at_us = world->now_us + in_us, .kind = EVENT_ADMIN});
}

void admin_client_init(struct world *world)
{
    world->admin = (struct admin_client){.world = world};
    cache_admin_init(world);
    if (world->options.steward_every_us > 0) {
        wake_later(world);
    }
}

/* ---- drawing commands ---- */

/* Returns the groups to reserve for restarts of leaderless reshards: each node removal may give
 * every such reshard new groups. `removals` and `shards` are what a new command would add. */
static size_t groups_for_restarts(const struct world *world, size_t removals, size_t shards)
{
    const struct cluster_map *map = world->maps.map;
    for (size_t i = 0; i < map->node_count; i++) {
        removals += map->nodes[i].state == CLUSTER_NODE_REMOVING;
    }
    for (size_t i = 0; i < map->keyspace_count; i++) {
        shards += map->keyspaces[i].succeeds != KEYSPACE_NONE ? map->keyspaces[i].shard_count : 0;
    }
    return removals * shards;
}

/* Whether there is room for `groups` more groups, leaving some for SELECT, which may create
 * keyspaces at any time. */
static bool has_room(const struct world *world, const struct cluster_map *map, size_t groups)
{
    const size_t databases = (world->options.database != 0 ? 1u : 0) +
                             (world->options.swapper ? 2u : 0) +
                             (sequencers_have_database(&world->options) ? 1u : 0);
    /* The node that is asked may have an old map. */
    const group_id next = map->next_group > world->group_end ? map->next_group : world->group_end;
    return next + groups + databases + groups_for_restarts(world, 0, 0) <= SIM_GROUPS_MAX;
}

static node_id pick_member(struct world *world, const struct cluster_map *map)
{
    return map->nodes[prng_below(&world->prng, map->node_count)].id;
}

static bool draw_target(struct world *world,
                        const struct cluster_map *map,
                        struct cluster_command *out)
{
    const size_t which = (size_t)prng_below(&world->prng, map->shard_count + 1);
    const struct cluster_shard *shard = which == 0 ? &map->root : &map->shards[which - 1];
    struct cluster_members members = {0};
    for (int tries = 0; tries < 50 && members.count < shard->target.count; tries++) {
        const node_id id = pick_member(world, map);
        if (!cluster_members_have(&members, id)) {
            members.nodes[members.count++] = id;
        }
    }
    *out = (struct cluster_command){.kind = CLUSTER_COMMAND_TARGET,
                                    .made_for = shard->changed,
                                    .epoch = shard->epoch,
                                    .group = shard->group,
                                    .members = members};
    return members.count == shard->target.count;
}

static bool draw_state(struct world *world,
                       const struct cluster_map *map,
                       struct cluster_command *out)
{
    const struct cluster_node *node = cluster_map_node(map, pick_member(world, map));
    enum cluster_node_state state = CLUSTER_NODE_NORMAL;
    if (node->state == CLUSTER_NODE_NORMAL) {
        const size_t restarts = groups_for_restarts(world, 1, 0);
        const bool goes = world->options.joiner_count > 0 && prng_chance(&world->prng, 1, 2) &&
                          !sim_has_cells(world, node->id) &&
                          (restarts == 0 || has_room(world, map, restarts));
        state = goes ? CLUSTER_NODE_REMOVING : CLUSTER_NODE_DRAINING;
    }
    *out = (struct cluster_command){.kind = CLUSTER_COMMAND_STATE,
                                    .made_for = node->changed,
                                    .node = {.id = node->id, .state = state}};
    return node->state != CLUSTER_NODE_JOINING && node->state != CLUSTER_NODE_REMOVING;
}

static bool draw_replication(struct world *world,
                             const struct cluster_map *map,
                             struct cluster_command *out)
{
    keyspace_draw_alter(&world->prng, map, out);
    if (world->options.benign == BENIGN_LINKS && out->keyspace.replication < 3) {
        out->keyspace.replication = 3; /* With fewer, isolating one node would break a majority. */
    }
    /* The order within a shard holds with either setting, and while it changes. */
    const bool is_full = world->options.pipeliner_count > 0 &&

                         prng_chance(&world->prng, 1, 2);
    out->keyspace.order = is_full ? CLUSTER_ORDER_FULL : CLUSTER_ORDER_PARTIAL;
    return true;
}

static bool draw_creation(struct world *world,
                          const struct cluster_map *map,
                          struct cluster_command *out)
{
    const uint16_t shards = (uint16_t)prng_between(&world->prng, 1, 2);
    if (!has_room(world, map, shards) || map->keyspace_count >= 4) {
        return false;
    }
    keyspace_draw_create(&world->prng, map, CLUSTER_ENGINE_RAFT, shards, out);
    return true;
}

/* Returns the keyspace that SELECT has created, while this map shows no write to it; else NULL. */
static const struct cluster_keyspace *find_provisional(const struct world *world,
                                                       const struct cluster_map *map)
{
    const struct cluster_keyspace *keyspace =
        cluster_map_keyspace_by_number(map, (uint16_t)world->options.database);
    return keyspace != NULL && keyspace->is_provisional ? keyspace : NULL;
}

/* Creates a keyspace with the provisional one's number. This races with the first write, and must
 * fail if that write came first. */
static bool draw_replacement(struct world *world,
                             const struct cluster_map *map,
                             const struct cluster_keyspace *provisional,
                             struct cluster_command *out)
{
    *out = (struct cluster_command){
        .kind = CLUSTER_COMMAND_CREATE, .made_for = map->version, .keyspace = *provisional};
    out->keyspace.id = KEYSPACE_NONE;
    out->keyspace.is_provisional = false;
    return has_room(world, map, 1);
}

/* Draws placement rules for prefixes of the workloads' keys, with a separate generator that leaves
 * the admin client's other draws unchanged. */
static void draw_prefixes(const struct world *world,
                          const struct cluster_keyspace *present,
                          struct cluster_keyspace *wanted)
{
    static const char *const PREFIXES[] = {
        "x", "xa", "xl", "xs", "a", "c", "canary:", "f", "k", "l", "r", "t", "y"};
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("prefixes"), world->options.seed));
    if (!prng_chance(&prng, 1, 3)) {
        return; /* Most runs keep whole slots. */
    }
    prng_init(&prng, world->options.seed + world->now_us);
    if (prng_chance(&prng, 1, 3)) {
        wanted->shard_count = present->shard_count;
    }
    if (prng_chance(&prng, 1, 3)) {
        wanted->prefixes = (struct prefix_rules){0};
    }
    const bool adds = prng_chance(&prng, 2, 3);
    for (size_t i = 0; adds && i < sizeof PREFIXES / sizeof PREFIXES[0]; i++) {
        if (prng_chance(&prng, 1, 2)) {
            (void)prefix_rules_add(&wanted->prefixes, bytes_of_text(PREFIXES[i])); /* All fit. */
        }
    }
}

/* Draws a reshard. If the drawn shard count is the current one, the command cancels a reshard. */
static bool draw_reshard(struct world *world,
                         const struct cluster_map *map,
                         struct cluster_command *out)
{
    /* Mostly the keyspace that all clients use. */
    const size_t which =
        prng_chance(&world->prng, 3, 4) ? 0 : (size_t)prng_below(&world->prng, map->keyspace_count);
    keyspace_draw_reshard(&world->prng, &map->keyspaces[which], 8, out);
    if (which == 0) {
        draw_prefixes(world, &map->keyspaces[0], &out->keyspace);
    }
    const size_t shards = out->keyspace.shard_count;
    const bool has_successor = map->keyspaces[which].engine == CLUSTER_ENGINE_LEADERLESS;
    return has_room(world, map,
                    shards + (has_successor ? groups_for_restarts(world, 0, shards) : 0));
}

/* Sets or deletes one of three users. No client logs in; the checker `map` verifies that all nodes
 * end up with the same users. */
static bool draw_user(struct world *world,
                      const struct cluster_map *map,
                      struct cluster_command *out)
{
    const bool deletes = prng_chance(&world->prng, 1, 3);
    *out = (struct cluster_command){
        .kind = deletes ? CLUSTER_COMMAND_DELETE_USER : CLUSTER_COMMAND_SET_USER,
        .made_for = map->users_changed,
        .user = {.is_enabled = true, .salt.iterations = 1, .password_count = 1, .keys = "~*"}};
    out->user.name[0] = (char)('a' + prng_below(&world->prng, 3));
    out->user.passwords[0].bytes[0] = (uint8_t)prng_below(&world->prng, 4);
    return true;
}

static bool draw_command(struct world *world,
                         const struct cluster_map *map,
                         struct cluster_command *out)
{
    if (leader_moves_draw(world, map, out)) {
        return true;
    }
    if (cache_admin_draw(world, map, out)) {
        return out->kind == CLUSTER_COMMAND_ALTER ||
               has_room(world, map, out->keyspace.shard_count);
    }
    const uint32_t user_percent = world->options.user_percent;
    if (user_percent > 0 && prng_chance(&world->prng, user_percent, 100)) {
        return draw_user(world, map, out);
    }
    const struct cluster_keyspace *provisional = find_provisional(world, map);
    if (provisional != NULL && prng_chance(&world->prng, 3, 4)) {
        return draw_replacement(world, map, provisional, out);
    }
    if (world->options.archiver_every_us >= LAGGING_ARCHIVER_US) {
        return prng_chance(&world->prng, 1, 4) ? draw_state(world, map, out)
                                               : draw_target(world, map, out);
    }
    switch (prng_below(&world->prng, 14)) {
    case 0:
    case 1: return draw_state(world, map, out);
    case 2: return draw_replication(world, map, out);
    case 3: return draw_creation(world, map, out);
    case 4: return keyspace_draw_drop(&world->prng, map, out);
    case 5:
    case 6:
    case 7:
    case 8:
    case 9:
    case 10: return draw_reshard(world, map, out);
    default: return draw_target(world, map, out);
    }
}

/* ---- sending commands ---- */

static void on_changed(struct map_change *change)
{
    struct admin_client *admin = change->owner;
    admin->is_busy = false;
    admin->done += change->result == Q_OK;
    admin->stale += change->result == Q_ESTALE;
    admin->refused += change->result == Q_EINVAL;
    admin->unsure += change->result == Q_EUNKNOWN;
    world_trace(admin->world, "operator: %s%s%s", err_text(change->result),
                change->text[0] == '\0' ? "" : ": ", change->text);
    struct world *world = admin->world;
    if (change->result == Q_OK && cache_admin_hurries(world)) {
        admin->extra_wakes++;
        events_push(&world->events, (struct event){.at_us = world->now_us, .kind = EVENT_ADMIN});
    }
}

static const char *name_of(enum cluster_command_kind kind)
{
    static const char *const NAMES[] = {[CLUSTER_COMMAND_STATE] = "a node's state",
                                        [CLUSTER_COMMAND_CREATE] = "a new keyspace",
                                        [CLUSTER_COMMAND_ALTER] = "other settings of a keyspace",
                                        [CLUSTER_COMMAND_DROP] = "a keyspace less",
                                        [CLUSTER_COMMAND_TARGET] = "a shard elsewhere",
                                        [CLUSTER_COMMAND_FINALIZE] = "finalizing the upgrade",
                                        [CLUSTER_COMMAND_PIN_LEADER] = "a pinned leader",
                                        [CLUSTER_COMMAND_EVICT_LEADERS] =
                                            "an eviction of leaders, or its end",
                                        [CLUSTER_COMMAND_SET_USER] = "a user",
                                        [CLUSTER_COMMAND_DELETE_USER] = "a user less",
                                        [CLUSTER_COMMAND_RESHARD] = "another number of shards"};
    return NAMES[kind];
}

static void request_change(struct world *world)
{
    struct admin_client *admin = &world->admin;
    const node_id id = (node_id)prng_between(&world->prng, 1, world->options.node_count);
    struct host *host = &world->hosts[id];
    const struct cluster_map *map =
        host_has_booted(host) && !host_is_paused(host) ? node_map(host->node->ctx) : NULL;
    struct cluster_command command;
    if (admin->is_busy || map == NULL) {
        return;
    }
    if (!rolling_upgrade_draw_finalize(host, &command) &&
        (host->node == NULL || !draw_command(world, map, &command))) {
        return;
    }
    world_trace(world, "operator asks node %u for %s, group %u, node %u", id, name_of(command.kind),
                command.group, command.node.id);
    admin->is_busy = true;
    admin->asked++;
    admin->change = (struct map_change){.done = on_changed, .owner = admin};
    router_change_map(host->node->router, &admin->change, &command, 0);
    host_touch(host);
}

/* Starts the next joining machine, only after the previous one has its node number, so that node
 * numbers equal machine numbers. */
static bool set_up(struct world *world)
{
    const node_id next = world->maps.map->next_node;
    if (world->maps.map->version == 0 || next > world->options.node_count ||
        !world->hosts[next].is_absent) {
        return false;
    }
    world_trace(world, "node %u is set up, to join", next);
    world->hosts[next].is_absent = false;
    events_push(&world->events, (struct event){.at_us = world->now_us,
                                               .kind = EVENT_START,
                                               .node = next,
                                               .incarnation = world->hosts[next].incarnation});
    return true;
}

void admin_client_wake(struct world *world)
{
    if (world->phase != PHASE_FIRE) {
        return;
    }
    /* Changes stop after three quarters of the fault phase, so that they can finish. Like a real
     * operator, the client moves nothing while a machine is down for good or has a damaged disk. */
    const bool is_early = world->now_us < world->options.duration_us / 4 * 3;
    if (is_early && budget_is_sound(world) && !(prng_chance(&world->prng, 1, 4) && set_up(world))) {
        request_change(world);
        rolling_upgrade_step(world);
    }
    if (world->admin.extra_wakes > 0) {
        world->admin.extra_wakes--;
    } else {
        wake_later(world);
    }
}

bool admin_client_is_idle(const struct world *world)
{
    return !world->admin.is_busy;
}
