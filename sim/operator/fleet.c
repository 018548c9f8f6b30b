#include "sim/operator/fleet.h"

#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/map_buf.h"
#include "node/control/disaster/failover.h"
#include "node/control/map/removal.h"
#include "node/groups/groups.h"
#include "node/offline/failover/survivor.h"
#include "sim/operator/profiles.h"
#include "sim/world/clock.h"
#include "sim/world/storage/engine.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define FOUNDERS_MAX 5
#define REDIAL_MS    100
#define LEASE_MS     200
/* Interval for sampling which nodes answer and which leads group 0. */
#define SAMPLE_MS 10

/* ---- tracing ---- */

void fleet_trace(const struct fleet *fleet, const char *format, ...)
{
    if (!fleet->is_verbose) {
        return;
    }
    (void)printf("%9llu ms ", (unsigned long long)fleet->testnet.now_ms);
    va_list arguments;
    va_start(arguments, format);
    (void)vprintf(format, arguments);
    va_end(arguments);
    (void)printf("\n");
}

static void describe_members(const char *before, const struct cluster_members *set, struct buf *out)
{
    for (size_t i = 0; i < set->count; i++) {
        buf_append_format(out, "%s%u", i == 0 ? before : ",", set->nodes[i]);
    }
}

static void describe_shard(const struct cluster_shard *shard, struct buf *out)
{
    buf_append_format(out, " %u:", shard->group);
    describe_members("", &shard->replicas, out);
    if (!cluster_members_same(&shard->replicas, &shard->target)) {
        describe_members(">", &shard->target, out);
    }
    describe_members("/abandoned ", &shard->abandoned, out);
    buf_append_text(out, shard->spans_zones ? "/spans" : "");
}

void fleet_describe(const struct fleet *fleet, struct buf *out)
{
    const struct cluster_map *map = fleet->map;
    buf_append_text(out, "nodes");
    for (size_t i = 0; i < map->node_count; i++) {
        const struct cluster_node *node = &map->nodes[i];
        buf_append_format(out, " %u@%u", node->id, fleet_address_of(fleet, node));
        buf_append_text(out, node->zone.text);
        if (node->state != CLUSTER_NODE_NORMAL) {
            buf_append_format(out, "/%s", cluster_node_state_text(node->state));
        }
        if (node->replaces != NODE_NONE) {
            buf_append_format(out, "/replaces %u", node->replaces);
        }
        if (!fleet_is_reachable(fleet, node->id)) {
            buf_append_text(out, fleet_place_of(fleet, node->id) == NODE_NONE ? "/lost" : "/down");
        }
    }
    buf_append_text(out, "; map");
    describe_shard(&map->root, out);
    for (size_t k = 0; k < map->keyspace_count; k++) {
        const struct cluster_keyspace *keyspace = &map->keyspaces[k];
        buf_append_format(out, "; %s %s rf %u%s%s", cluster_engine_text(keyspace->engine),
                          keyspace->name.text, keyspace->replication,
                          keyspace->must_span_zones ? " span-zones" : "",
                          keyspace->next_count > 0 ? " resharding" : "");
        for (size_t i = 0; i < map->shard_count; i++) {
            if (map->shards[i].keyspace == keyspace->id) {
                describe_shard(&map->shards[i], out);
            }
        }
    }
}

static void trace_map(const struct fleet *fleet)
{
    if (fleet->is_verbose) {
        struct buf text = {0};
        fleet_describe(fleet, &text);
        fleet_trace(fleet, "  version %llu: %.*s", (unsigned long long)fleet->map->version,
                    (int)buf_size(&text), (const char *)buf_bytes(&text).data);
        buf_deinit(&text);
    }
}

/* ---- members and places ---- */

bool fleet_is_member(const struct fleet *fleet, node_id place)
{
    const struct fleet_machine *machine = &fleet->machines[place];
    const struct cluster_node *member = cluster_map_node(fleet->map, machine->number);
    return member != NULL && machine->cluster_id == fleet->map->cluster_id &&
           !cluster_node_is_lost(member) && fleet_address_of(fleet, member) == place;
}

node_id fleet_place_of(const struct fleet *fleet, node_id number)
{
    for (node_id place = 1; place <= SIM_NODES_MAX; place++) {
        if (fleet->machines[place].number == number && fleet_is_member(fleet, place)) {
            return place;
        }
    }
    return NODE_NONE;
}

node_id fleet_address_of(const struct fleet *fleet, const struct cluster_node *member)
{
    node_id place = 1;
    while (strcmp(fleet->testnet.places[place].address, member->peer.text) != 0) {
        place++;
        Q_CHECK(place <= SIM_NODES_MAX);
    }
    return place;
}

bool fleet_is_reachable(const struct fleet *fleet, node_id number)
{
    const struct testnet_place *place = &fleet->testnet.places[fleet_place_of(fleet, number)];
    return place->node != NULL && !place->is_isolated;
}

node_id fleet_draw_reachable(struct fleet *fleet)
{
    const size_t count = fleet->map->node_count;
    const size_t first = prng_below(&fleet->prng, count);
    for (size_t i = 0; i < count; i++) {
        const node_id number = fleet->map->nodes[(first + i) % count].id;
        const node_id place = fleet_place_of(fleet, number);
        if (fleet_is_reachable(fleet, number) &&
            node_map(testnet_node(&fleet->testnet, place)->ctx) != NULL) {
            return place;
        }
    }
    return NODE_NONE;
}

node_id fleet_free_place(const struct fleet *fleet)
{
    for (node_id place = SIM_NODES_MAX; place > 0; place--) {
        char address[NODE_ADDRESS_SIZE_MAX];
        testnet_address(&fleet->testnet, place, address);
        if (fleet->machines[place].storage.disk == NULL &&
            cluster_map_node_by_peer(fleet->map, bytes_of_text(address)) == NULL) {
            return place;
        }
    }
    return NODE_NONE;
}

size_t fleet_count_lost(const struct fleet *fleet, const struct cluster_members *members)
{
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++) {
        count += fleet_place_of(fleet, members->nodes[i]) == NODE_NONE;
    }
    return count;
}

/* ---- machines ---- */

static void set_command_line(struct fleet *fleet, const struct fleet_machine *machine)
{
    struct node_options *options = &fleet->testnet.options;
    *options = fleet->options;
    options->seed = prng_next(&fleet->prng);
    options->zone[0] = machine->zone;
    options->await_invite = machine->command == MACHINE_AWAITS;
    if (machine->command == MACHINE_JOINS) {
        testnet_address(&fleet->testnet, machine->contact,
                        options->contacts[options->contact_count++]);
    }
    for (node_id id = 1; machine->command == MACHINE_LISTED && id <= fleet->founder_count; id++) {
        testnet_address(&fleet->testnet, id, options->addresses[options->address_count++]);
    }
}

struct recover_disk fleet_disk(const struct fleet *fleet, node_id place)
{
    const struct testnet_storage *storage = &fleet->machines[place].storage;
    return (struct recover_disk){.files = disk_files(storage->disk),
                                 .engine = storage->engine,
                                 .wal_segment_size = fleet->options.wal_segment_size};
}

/* As the server does, empties the disk of a stopped node that a failover has left behind. */
static void prepare_rejoin(struct fleet *fleet, node_id place)
{
    struct fleet_machine *machine = &fleet->machines[place];
    struct removal removal;
    disk_boot(machine->storage.disk);
    if (!removal_is_pending(disk_files(machine->storage.disk), &removal) || !removal.rejoins) {
        disk_kill(machine->storage.disk);
        return;
    }
    Q_MARK(FAILBACK_REJOINS);
    fleet_wipe(fleet, place);
    testnet_storage_init(&machine->storage, &fleet->prng);
    disk_boot(machine->storage.disk);
    const int err = removal_store(disk_files(machine->storage.disk), &removal);
    Q_CHECK(err == Q_OK);
    disk_kill(machine->storage.disk);
    machine->restarts = true;
}

/* A node that has left the cluster or was abandoned exits. So does one whose new zone is refused,
 * which gets its former zone back, and one that refuses a damaged disk. A failover restarts nodes.
 * Nothing else may stop one. */
static void handle_exit(struct fleet *fleet, node_id place, int result, const char *error)
{
    fleet_trace(fleet, "machine %u exits: %s", place, error);
    struct fleet_machine *machine = &fleet->machines[place];
    const struct cluster_node *member = cluster_map_node(fleet->map, machine->number);
    const struct node *node = testnet_node(&fleet->testnet, place);
    if (fleet->zones != NULL && strstr(error, "cannot change to zone") != NULL) {
        machine->zone = (char)(member != NULL ? member->zone.text[0] : machine->zone);
        machine->restarts = true;
    } else if (node != NULL && node_restarts_for_failover(node->ctx)) {
        machine->restarts = true;
    } else if (machine->is_damaged && result != Q_EGONE && machine->retry_ms > 0) {
        machine->restarts = true;
    } else if (machine->is_damaged && result != Q_EGONE) {
        fleet_wipe(fleet, place);
    } else if (result != Q_EGONE || fleet_is_member(fleet, place)) {
        violation_report(fleet->violation, FLEET_CHECKER, "node %u on machine %u stops: %s",
                         fleet->machines[place].number, place, error);
    }
    fleet_stop(fleet, place);
    if (result == Q_EGONE && fleet->load != NULL) {
        prepare_rejoin(fleet, place);
    }
}

void fleet_start(struct fleet *fleet, node_id place)
{
    struct fleet_machine *machine = &fleet->machines[place];
    if (testnet_node(&fleet->testnet, place) != NULL) {
        return;
    }
    Q_CHECK(machine->command != MACHINE_UNUSED);
    if (machine->storage.disk == NULL) {
        testnet_storage_init(&machine->storage, &fleet->prng);
    }
    disk_boot(machine->storage.disk);
    sim_engine_power_on(machine->storage.engine);
    set_command_line(fleet, machine);
    machine->started_at_ms = fleet->testnet.now_ms;
    char error[512] = "";
    const struct recover_disk disk = fleet_disk(fleet, place);
    disk_die_after(machine->storage.disk, machine->dies_after);
    int err = failover_finish(&disk, error, sizeof error);
    const bool has_died = disk_is_down(machine->storage.disk);
    disk_die_after(machine->storage.disk, 0);
    machine->dies_after = 0;
    if (err == Q_OK && !has_died) {
        err = testnet_start(&fleet->testnet, place, disk.files, disk.engine, error, sizeof error);
    }
    if (err != Q_OK || has_died) {
        disk_power_loss(machine->storage.disk);
        sim_engine_power_off(machine->storage.engine);
        machine->restarts = has_died;
        Q_MARK_IF(FAILOVER_POWER_LOST, has_died);
        if (!has_died) {
            handle_exit(fleet, place, err, error);
        }
        return;
    }
    if (fleet->load != NULL) {
        testnet_watch_links(&fleet->testnet, place);
        load_attach(fleet->load, place);
    }
    /* Advertise as the server does. Nodes that share no group hear from each other only through
     * these messages. */
    const struct client_address none = {0};
    node_advertise(testnet_node(&fleet->testnet, place)->control, &none, 0);
}

static void check_zones(struct fleet *fleet)
{
    if (fleet->zones != NULL) {
        spanned_zones_check(fleet->zones, &fleet->testnet, fleet->map, fleet->violation);
    }
}

void fleet_stop(struct fleet *fleet, node_id place)
{
    check_zones(fleet);
    if (fleet->load != NULL && testnet_node(&fleet->testnet, place) != NULL) {
        fleet->testnet.places[place].is_isolated = true; /* A dead process cancels no requests. */
        load_detach(fleet->load, place);
    }
    testnet_power_off(&fleet->testnet, place, &fleet->machines[place].storage);
    fleet->testnet.places[place].is_isolated = false;
}

void fleet_wipe(struct fleet *fleet, node_id place)
{
    struct fleet_machine *machine = &fleet->machines[place];
    fleet_stop(fleet, place);
    testnet_storage_deinit(&machine->storage);
    machine->cluster_id = 0;
    machine->number = NODE_NONE;
    machine->is_damaged = false;
    machine->retry_ms = 0;
    machine->restarts = false;
}

void fleet_adopt(struct fleet *fleet, const struct cluster_map *map)
{
    for (node_id place = 1; place <= SIM_NODES_MAX; place++) {
        struct fleet_machine *machine = &fleet->machines[place];
        if (fleet_is_member(fleet, place) && cluster_map_node(map, machine->number) != NULL) {
            machine->cluster_id = map->cluster_id;
        }
    }
    if (fleet->zones != NULL) {
        memset(fleet->zones, 0, sizeof *fleet->zones);
    }
    cluster_map_copy(fleet->map, map);
    fleet->map_changes++;
    trace_map(fleet);
}

/* ---- steps ---- */

static bool has_cut(const struct testnet_place *place)
{
    return memchr(place->is_cut, true, sizeof place->is_cut) != NULL;
}

/* Tells the tolerance checker which nodes answer, and the term in which group 0 has a leader with a
 * majority. */
static void sample(struct fleet *fleet)
{
    const struct cluster_map *map = fleet->map;
    raft_term term = 0;
    size_t voters = 0;
    for (size_t i = 0; i < map->node_count; i++) {
        const node_id number = map->nodes[i].id;
        const struct testnet_place *place = &fleet->testnet.places[fleet_place_of(fleet, number)];
        const bool is_reachable = place->node != NULL && !place->is_isolated;
        const bool takes_part =
            is_reachable && node_is_active(place->node->groups) && !has_cut(place);
        /* A joining node is in the map before its disk records its number. */
        const bool may_answer = is_reachable || map->nodes[i].state == CLUSTER_NODE_JOINING;
        tolerance_note_node(&fleet->tolerance, number, may_answer, takes_part,
                            fleet->testnet.now_ms);
        if (takes_part) {
            const struct raft *raft = node_raft(place->node->groups, CLUSTER_GROUP_ROOT);
            term = raft->role == RAFT_LEADER && raft->hard.term > term ? raft->hard.term : term;
            voters += cluster_members_have(&map->root.replicas, number);
        }
    }
    const bool has_majority = 2 * voters > map->root.replicas.count;
    tolerance_note_leader(&fleet->tolerance, has_majority ? term : 0, fleet->testnet.now_ms);
}

static void follow_map(struct fleet *fleet, const struct cluster_map *map)
{
    if (fleet->map->version > 0) {
        if (map->cluster_id != fleet->map->cluster_id || map->version <= fleet->map->version) {
            return;
        }
        sample(fleet);
        tolerance_check(&fleet->tolerance, fleet->map, map, fleet->testnet.now_ms);
    }
    cluster_map_copy(fleet->map, map);
    fleet->map_changes++;
    trace_map(fleet);
}

/* A survivor of a failover is a member of the new cluster before it has applied the plan. */
static bool is_recovering(const struct fleet *fleet, node_id place, const struct cluster_map *map)
{
    return fleet->load != NULL && fleet_is_member(fleet, place) &&
           map->cluster_id != fleet->map->cluster_id;
}

static void check_machine(struct fleet *fleet, node_id place)
{
    const struct node *node = testnet_node(&fleet->testnet, place);
    const struct cluster_map *map = node_map(node->ctx);
    if (map != NULL && !is_recovering(fleet, place, map)) {
        fleet->machines[place].cluster_id = map->cluster_id;
        fleet->machines[place].number = node_self(node->ctx);
        follow_map(fleet, map);
    }
    const char *error = "";
    const int health = node_health(node->ctx, &error);
    if (health != Q_OK) {
        handle_exit(fleet, place, health, error);
    }
}

void fleet_step(struct fleet *fleet)
{
    testnet_step(&fleet->testnet);
    one_cluster_check(&fleet->one_cluster, &fleet->testnet, fleet->violation);
    for (node_id place = 1; place <= SIM_NODES_MAX; place++) {
        if (testnet_node(&fleet->testnet, place) != NULL) {
            check_machine(fleet, place);
        }
        struct fleet_machine *machine = &fleet->machines[place];
        if (machine->restarts &&
            fleet->testnet.now_ms >= machine->started_at_ms + machine->retry_ms) {
            machine->restarts = false;
            fleet_start(fleet, place);
        }
    }
    if (fleet->load != NULL) {
        load_step(fleet->load);
    }
    if (fleet->testnet.now_ms % SAMPLE_MS == 0) {
        sample(fleet);
        check_zones(fleet);
    }
}

void fleet_prepare(struct fleet *fleet, uint64_t seed, bool is_verbose, struct violation *violation)
{
    *fleet = (struct fleet){.violation = violation, .is_verbose = is_verbose, .map = map_new()};
    prng_init(&fleet->prng, seed);
    tolerance_init(&fleet->tolerance, violation);
}

void fleet_found(struct fleet *fleet)
{
    testnet_init(&fleet->testnet, &fleet->options, SIM_WALL_BASE_MS);
    fleet->testnet.is_event_driven = true;
    fleet->testnet.redial_ms = REDIAL_MS;
    if (fleet->load != NULL) {
        fleet->testnet.hooks = load_hooks(fleet->load);
    }
    for (node_id place = 1; place <= fleet->founder_count; place++) {
        fleet->machines[place].command = MACHINE_LISTED;
        fleet->machines[place].zone = (char)(fleet->zones != NULL ? "ba"[place % 2] : '\0');
        fleet_start(fleet, place);
    }
}

void fleet_init(struct fleet *fleet, uint64_t seed, bool is_verbose, struct violation *violation)
{
    fleet_prepare(fleet, seed, is_verbose, violation);
    fleet->founder_count = prng_between(&fleet->prng, 1, FOUNDERS_MAX);
    const char *profile = profiles_draw(&fleet->prng, fleet->founder_count, &fleet->options);
    /* A cluster that has not been finalized lacks the newest commands, and must be repaired too. */
    fleet->options.version_max = prng_chance(&fleet->prng, 1, 5) ? CLUSTER_VERSION_MIN : 0;
    fleet_trace(fleet,
                "%zu founders, profile %s, dead after %u ms, replaced after %u ms, version %u",
                fleet->founder_count, profile, fleet->options.dead_after_ms,
                fleet->options.replace_after_ms, fleet->options.version_max);
    fleet_found(fleet);
}

static void draw_zones(struct fleet *fleet)
{
    fleet->zones = heap_alloc(sizeof *fleet->zones);
    fleet->founder_count = prng_between(&fleet->prng, 4, 6);
    profiles_draw_none(&fleet->prng, &fleet->options);
    /* Only --replace-after lets the planner choose the zone of a lost node's replicas. */
    fleet->options.replace_after_ms = prng_chance(&fleet->prng, 1, 2) ? 3000 : 0;
}

void fleet_init_in_zones(struct fleet *fleet,
                         uint64_t seed,
                         bool is_verbose,
                         struct violation *violation)
{
    fleet_prepare(fleet, seed, is_verbose, violation);
    draw_zones(fleet);
    fleet_found(fleet);
}

void fleet_init_for_failovers(struct fleet *fleet,
                              uint64_t seed,
                              bool is_verbose,
                              struct violation *violation)
{
    fleet_prepare(fleet, seed, is_verbose, violation);
    draw_zones(fleet);
    fleet->options.shard_count++;
    fleet->options.lease_ms = prng_chance(&fleet->prng, 1, 3) ? LEASE_MS : 0;
    fleet->load = load_new(&fleet->testnet, prng_next(&fleet->prng), violation);
    fleet_found(fleet);
    for (node_id place = 1; place <= SIM_NODES_MAX; place++) {
        fleet->testnet.places[place].latency_ms = prng_below(&fleet->prng, 8);
    }
}

void fleet_deinit(struct fleet *fleet)
{
    for (node_id place = 1; place <= SIM_NODES_MAX; place++) {
        fleet_wipe(fleet, place);
    }
    testnet_deinit(&fleet->testnet);
    load_free(fleet->load);
    heap_free(fleet->zones);
    heap_free(fleet->map);
}
