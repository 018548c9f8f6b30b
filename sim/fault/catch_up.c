#include "sim/fault/catch_up.h"

#include "base/err.h"
#include "base/hash.h"
#include "node/raft/leadership.h"
#include "sim/fault/kinds.h"
#include "sim/world/draw.h"

#define KIB UINT64_C(1024)
#define MIB (KIB * KIB)

/* A log segment is written twice: as zeros, and with its entries. */
#define DISK_AMPLIFICATION 2
#define LARGE_VALUES       2
#define STEP_GAP_US        (3 * SECOND)
#define STALL_SPREAD_US    (100 * MILLISECOND)

/* ---- options ---- */

static void draw_limits(struct sim_options *out, struct prng *prng)
{
    out->data_size = prng_between(prng, 8, 12) * MIB;
    out->network.link_rate = draw_log_uniform(prng, MIB, 2 * MIB);
    out->network.delay_min_us = draw_log_uniform(prng, 500, 40000);
    out->disk_rate = out->network.link_rate * prng_between(prng, 2, 12);
    out->disk_size = out->data_size * prng_between(prng, 6, 12);
    out->wal_segment_size = 256 * KIB;
    out->log_retain_min = MIB;
    out->log_keep_bytes = draw_log_uniform(prng, 384 * KIB, 512 * KIB);
    out->log_memory_max = 4 * out->log_keep_bytes; /* The same ratio as in the real server. */
    out->table_memory = prng_chance(prng, 1, 2) ? (uint32_t)MIB : 0;
}

bool catch_up_is_drawn(uint64_t seed)
{
    /* sim/run/focused.c reserves other seeds for its special runs, none with this remainder. */
    return seed % 48 == 39;
}

void catch_up_draw(struct sim_options *out, enum catch_up_mode mode)
{
    static const enum catch_up_mode MODES[] = {CATCH_UP_RESTART, CATCH_UP_RESTART,
                                               CATCH_UP_REPLACE, CATCH_UP_REPLACE,
                                               CATCH_UP_LARGE,   CATCH_UP_RESHARD};
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("catch up"), out->seed));
    draw_limits(out, &prng);
    const enum catch_up_mode drawn = MODES[prng_below(&prng, sizeof MODES / sizeof MODES[0])];
    out->catch_up = mode != CATCH_UP_OFF ? mode : drawn;
    out->bulk_leaderless = prng_chance(&prng, 1, 3);
    out->missed_percent = (uint32_t)draw_log_uniform(&prng, 20, 150);
    out->interruptions = (uint32_t)prng_below(&prng, INTERRUPT_ALL + 1);
    out->node_count = out->catch_up == CATCH_UP_REPLACE || prng_chance(&prng, 1, 3) ? 4 : 3;
    out->replication = 3;
    out->client_count = 2;
    out->operation_count = 200;
    out->duration_us = 30 * SECOND;
    out->request_timeout_ms = 5000;
    out->linger_ms = (uint32_t)prng_below(&prng, 3);
    out->quiet_after_ms = prng_chance(&prng, 1, 2) ? 1000 : 0;
    out->disks_stall_ms = prng_chance(&prng, 2, 3) ? (uint32_t)prng_between(&prng, 800, 2000) : 0;
}

const char *catch_up_misfit(const struct sim_options *options)
{
    const uint32_t nodes_min = options->catch_up == CATCH_UP_REPLACE ? 4 : 3;
    const bool fits = options->node_count >= nodes_min && options->replication == 3 &&
                      options->shard_count == 1 && options->data_size >= MIB &&
                      catch_up_capacity(options) >= KIB;
    return options->catch_up == CATCH_UP_OFF || fits
               ? NULL
               : "catch_up needs shards=1, replication=3, 3 nodes (4 for a replacement), a "
                 "data_size of 1 MiB and a link_rate of 1 KiB at least";
}

uint64_t catch_up_capacity(const struct sim_options *options)
{
    const uint64_t disk = options->disk_rate / DISK_AMPLIFICATION;
    return disk > 0 && disk < options->network.link_rate ? disk : options->network.link_rate;
}

/* ---- the cluster ---- */

static const struct cluster_shard *shard_of(const struct world *world)
{
    return cluster_map_shard(world->maps.map, world->catch_up.group);
}

static const struct cluster_keyspace *keyspace_of(const struct world *world)
{
    return cluster_map_keyspace_by_number(world->maps.map,
                                          world->options.bulk_leaderless ? BULK_DATABASE : 0);
}

/* NODE_NONE if the shard has no leader. */
static node_id find_leader(const struct world *world)
{
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const struct raft *raft = host_raft(&world->hosts[id], world->catch_up.group);
        if (raft != NULL && raft->role == RAFT_LEADER) {
            return id;
        }
    }
    return NODE_NONE;
}

/* Returns the position in the shard's target of a replica that is neither the leader nor the
 * receiver. */
static size_t find_follower(const struct world *world)
{
    const struct cluster_members *target = &shard_of(world)->target;
    size_t at = target->count - 1;
    while (target->nodes[at] == find_leader(world) ||
           target->nodes[at] == world->catch_up.receiver) {
        at--;
    }
    return at;
}

static void map_changed(struct map_change *change)
{
    if (change->result != Q_OK) {
        catch_up_audit_error(change->owner, NODE_NONE, bytes_of_text(change->text));
    }
}

static void change_map(struct world *world, const struct cluster_command *command)
{
    struct host *host = &world->hosts[1];
    if (host->node != NULL) {
        world->catch_up.change = (struct map_change){.done = map_changed, .owner = world};
        router_change_map(host->node->router, &world->catch_up.change, command, 0);
        host_touch(host);
    }
}

static void create_keyspace(struct world *world)
{
    const bool is_quorum = prng_chance(&world->catch_up.prng, 2, 3);
    const struct cluster_command command = {
        .kind = CLUSTER_COMMAND_CREATE,
        .made_for = world->maps.map->version,
        .keyspace = {.name = {"bulk"},
                     .number = BULK_DATABASE,
                     .engine = CLUSTER_ENGINE_LEADERLESS,
                     .placement = CLUSTER_PLACEMENT_SLOTS,
                     .level = is_quorum ? CLUSTER_LEVEL_QUORUM : CLUSTER_LEVEL_ONE,
                     .floor = CLUSTER_LEVEL_ONE,
                     .replication = 3,
                     .shard_count = 1,
                     .value_size_max = VALUE_SIZE_DEFAULT}};
    change_map(world, &command);
}

static void move_replica(struct world *world)
{
    const struct cluster_shard *shard = shard_of(world);
    struct cluster_command command = {.kind = CLUSTER_COMMAND_TARGET,
                                      .made_for = shard->changed,
                                      .epoch = shard->epoch,
                                      .group = shard->group,
                                      .members = shard->target};
    command.members.nodes[find_follower(world)] = world->catch_up.receiver;
    change_map(world, &command);
}

static void split_shard(struct world *world)
{
    const struct cluster_keyspace *keyspace = keyspace_of(world);
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_RESHARD, .made_for = keyspace->changed, .keyspace = *keyspace};
    command.keyspace.shard_count = 2;
    change_map(world, &command);
}

/* ---- interruptions ---- */

static void isolate_receiver(struct world *world, uint64_t takes_us)
{
    const node_id receiver = world->catch_up.receiver;
    struct partition *partition = faults_partition_new(world);
    if (partition == NULL) {
        return;
    }
    for (node_id id = 1; id <= world->options.node_count; id++) {
        partition->blocks[receiver][id] = id != receiver;
        partition->blocks[id][receiver] = id != receiver;
    }
    partition->resets = prng_chance(&world->catch_up.prng, 1, 2);
    faults_partition_begin(world, partition, takes_us);
}

static void transfer_leadership(struct world *world)
{
    const node_id leader = find_leader(world);
    if (leader != NODE_NONE) {
        node_transfer(world->hosts[leader].node->groups, world->catch_up.group,
                      shard_of(world)->target.nodes[find_follower(world)]);
        host_touch(&world->hosts[leader]);
    }
}

/* Interrupts the refill after 40, 60 and 80 % of the bytes that the receiver lacked. */
static void interrupt(struct world *world)
{
    struct catch_up *run = &world->catch_up;
    if (run->interruptions == 0 || world->now_us < run->next_step_us ||
        catch_up_audit_percent(world) < 40 + 20 * (uint64_t)run->step_count) {
        return;
    }
    const uint32_t kind = run->interruptions & -run->interruptions;
    const uint64_t takes_us = kind == INTERRUPT_CUT ? prng_between(&run->prng, 11, 13) * SECOND
                              : kind == INTERRUPT_RESTART ? SECOND
                                                          : 0;
    world_trace(world, "catch-up: interruption %u", kind);
    run->interruptions &= ~kind;
    run->step_count++;
    run->next_step_us = world->now_us + takes_us + SECOND;
    catch_up_audit_disturb(world, takes_us);
    if (kind == INTERRUPT_CUT) {
        isolate_receiver(world, takes_us);
    } else if (kind == INTERRUPT_LEADER) {
        transfer_leadership(world);
    } else {
        host_crash(&world->hosts[run->receiver], false, takes_us);
    }
}

/* Stalls all disks at once. Real replicas apply the same entries, so their flushes and compactions
 * block all logs together. */
static void stall_disks(struct world *world)
{
    struct catch_up *run = &world->catch_up;
    const bool is_bulk = run->stage == CATCH_UP_LOADING || run->stage == CATCH_UP_RESHARDING;
    if (!is_bulk || world->options.disks_stall_ms == 0 || world->now_us < run->next_stall_us ||
        world->now_us < run->stage_began_us + STEP_GAP_US) {
        return;
    }
    const uint64_t until_us = world->now_us + world->options.disks_stall_ms * MILLISECOND;
    world_trace(world, "catch-up: all disks stall for %u ms", world->options.disks_stall_ms);
    for (node_id id = 1; id <= world->options.node_count; id++) {
        world->hosts[id].hung_until_us = until_us + prng_below(&run->prng, STALL_SPREAD_US);
    }
    run->next_stall_us = until_us + 3 * STEP_GAP_US;
}

/* ---- stages ---- */

static const char *const STAGES[] = {"forming",   "loading",       "settling",   "absent",
                                     "refilling", "setting large", "resharding", "draining"};

static void enter_stage(struct world *world, enum catch_up_stage stage)
{
    struct catch_up *run = &world->catch_up;
    const uint64_t capacity = catch_up_capacity(&world->options);
    run->stage = stage;
    run->stage_began_us = world->now_us;
    run->stage_began_bytes = run->bulk.sent_bytes;
    world_trace(world, "catch-up: %s; the receiver is node %u", STAGES[stage], run->receiver);
    bulk_set_rate(world, stage == CATCH_UP_LOADING    ? BULK_UNPACED
                         : stage == CATCH_UP_DRAINING ? 0
                         : stage == CATCH_UP_ABSENT   ? capacity * 2 / 3
                                                      : capacity / 3);
}

static void form_cluster(struct world *world)
{
    struct catch_up *run = &world->catch_up;
    const struct cluster_map *map = world->maps.map;
    if (world->now_us < run->next_step_us || map->version == 0 || !final_has_converged(world)) {
        return;
    }
    if (keyspace_of(world) == NULL) {
        run->next_step_us = world->now_us + STEP_GAP_US;
        create_keyspace(world);
        return;
    }
    for (size_t i = 0; i < map->shard_count; i++) {
        if (map->shards[i].keyspace == keyspace_of(world)->id) {
            run->group = map->shards[i].group;
        }
    }
    if (world->options.catch_up == CATCH_UP_RESTART) {
        run->receiver = shard_of(world)->target.nodes[find_follower(world)];
    } else if (world->options.catch_up == CATCH_UP_REPLACE) {
        do {
            run->receiver++;
        } while (cluster_members_have(&shard_of(world)->target, run->receiver));
    }
    run->bulk.avoided = run->receiver;
    run->audit.load_began_us = world->now_us;
    enter_stage(world, CATCH_UP_LOADING);
}

static void await_current(struct world *world)
{
    struct catch_up *run = &world->catch_up;
    const struct cluster_members *replicas = &shard_of(world)->replicas;
    for (size_t i = 0; i < replicas->count; i++) {
        if (world->now_us < run->stage_began_us + SECOND ||
            !catch_up_audit_is_current(world, replicas->nodes[i])) {
            return;
        }
    }
    if (world->options.catch_up == CATCH_UP_RESTART) {
        catch_up_audit_disturb(world, 0);
        host_crash(&world->hosts[run->receiver], prng_chance(&run->prng, 1, 2), FOREVER);
        enter_stage(world, CATCH_UP_ABSENT);
    } else if (world->options.catch_up == CATCH_UP_REPLACE) {
        catch_up_audit_begin_refill(world, world->options.data_size);
        move_replica(world);
        enter_stage(world, CATCH_UP_REFILLING);
    } else if (world->options.catch_up == CATCH_UP_RESHARD) {
        split_shard(world);
        enter_stage(world, CATCH_UP_RESHARDING);
    } else {
        enter_stage(world, CATCH_UP_SETTING_LARGE);
    }
}

static void stay_absent(struct world *world)
{
    struct catch_up *run = &world->catch_up;
    const uint64_t missed = run->bulk.sent_bytes - run->stage_began_bytes;
    if (missed >= world->options.data_size * world->options.missed_percent / 100) {
        catch_up_audit_begin_refill(world, missed);
        host_start(&world->hosts[run->receiver]);
        enter_stage(world, CATCH_UP_REFILLING);
    }
}

static void refill(struct world *world)
{
    const struct catch_up *run = &world->catch_up;
    const bool is_done = world->now_us >= run->next_step_us &&
                         cluster_members_have(&shard_of(world)->replicas, run->receiver) &&
                         catch_up_audit_is_current(world, run->receiver);
    catch_up_audit_refill(world, is_done);
    if (is_done) {
        enter_stage(world, CATCH_UP_DRAINING);
    } else {
        interrupt(world);
    }
}

static void set_large(struct world *world)
{
    struct catch_up *run = &world->catch_up;
    if (world->now_us < run->next_step_us) {
        return;
    }
    if (run->step_count++ == LARGE_VALUES) {
        enter_stage(world, CATCH_UP_DRAINING);
        return;
    }
    const uint64_t takes_ms =
        world->options.election_max_ms * prng_between(&run->prng, 12, 20) / 10;
    const uint64_t size = world->options.network.link_rate * takes_ms / 1000;
    run->bulk.large_size = size < VALUE_SIZE_DEFAULT ? size : VALUE_SIZE_DEFAULT;
    run->next_step_us = world->now_us + STEP_GAP_US;
}

/* Reports a stage that takes too long. No stage needs to move the data more than a few times. */
static void check_stage_ends(struct world *world)
{
    const struct catch_up *run = &world->catch_up;
    const uint64_t copy_us = world->options.data_size * SECOND / catch_up_capacity(&world->options);
    const uint64_t took_us = world->now_us - run->stage_began_us;
    if (took_us > 30 * SECOND + 8 * copy_us) {
        violation_report(&world->violation, "catches_up",
                         "still %s after %llu ms; one copy of the data takes %llu ms",
                         STAGES[run->stage], (unsigned long long)(took_us / MILLISECOND),
                         (unsigned long long)(copy_us / MILLISECOND));
    }
}

void catch_up_init(struct world *world)
{
    if (world->options.catch_up == CATCH_UP_OFF) {
        return;
    }
    prng_init(&world->catch_up.prng, prng_next(&world->prng));
    world->catch_up.interruptions = world->options.interruptions;
    world->catch_up.next_step_us = STEP_GAP_US;
    bulk_init(world);
}

void catch_up_step(struct world *world)
{
    const struct catch_up *run = &world->catch_up;
    if (world->options.catch_up == CATCH_UP_OFF) {
        return;
    }
    world->phase_until_us = world->now_us + SECOND;
    catch_up_audit_step(world);
    check_stage_ends(world);
    stall_disks(world);
    switch (run->stage) {
    case CATCH_UP_FORMING: form_cluster(world); return;
    case CATCH_UP_LOADING:
        if (run->bulk.sent_bytes >= world->options.data_size) {
            enter_stage(world, CATCH_UP_SETTLING);
        }
        return;
    case CATCH_UP_SETTLING: await_current(world); return;
    case CATCH_UP_ABSENT: stay_absent(world); return;
    case CATCH_UP_REFILLING: refill(world); return;
    case CATCH_UP_SETTING_LARGE: set_large(world); return;
    case CATCH_UP_RESHARDING:
        if (keyspace_of(world)->shard_count == 2 && final_is_placed(world)) {
            enter_stage(world, CATCH_UP_DRAINING);
        }
        return;
    case CATCH_UP_DRAINING:
        if (bulk_is_idle(world)) {
            world->phase_until_us = world->now_us;
        }
        return;
    }
}
