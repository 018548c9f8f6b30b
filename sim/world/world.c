/* Runs one seed: dispatches the events in order, moves through the phases and calls the
 * checkers. */
#include "sim/world/world.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "node/groups/groups.h"
#include "sim/audit/footprint.h"
#include "sim/audit/heap_count.h"
#include "sim/audit/live_bytes.h"
#include "sim/audit/progress_watch.h"
#include "sim/fault/budget.h"
#include "sim/fault/last_batch.h"
#include "sim/fault/stranded_writes.h"
#include "sim/workload/admin/archiver.h"
#include "sim/workload/admin/leader_moves.h"
#include "sim/workload/mixed/mixed.h"
#include "sim/workload/sequence/sequencer.h"
#include "sim/world/draw.h"
#include "sim/world/host/access.h"
#include "sim/world/host/retained_log.h"
#include "sim/world/phase_time.h"
#include "sim/world/storage/cold_engine.h"

#include <stdio.h>

#define SAMPLE_US  (500 * MILLISECOND)
#define POLL_US    (50 * MILLISECOND)
#define EVENTS_MAX UINT64_C(200000000) /* A run with more events is a livelock. */
/* More events than these without an advance of the clock are a livelock. */
#define EVENTS_AT_ONCE_MAX 1000000

void world_note(struct world *world, uint64_t a, uint64_t b)
{
    uint64_t hash = world->hash;
    hash = (hash ^ a) * UINT64_C(0x9E3779B97F4A7C15);
    hash = (hash ^ hash >> 29 ^ b) * UINT64_C(0xBF58476D1CE4E5B9);
    world->hash = hash ^ hash >> 32;
}

bool world_is_leaderless(const struct world *world, group_id group)
{
    const struct cluster_map *map = world->maps.map;
    const struct cluster_shard *shard =
        map->version > 0 && group >= GROUP_FIRST ? cluster_map_shard(map, group) : NULL;
    return shard != NULL &&
           cluster_map_keyspace(map, shard->keyspace)->engine == CLUSTER_ENGINE_LEADERLESS;
}

bool world_has_group(const struct world *world, group_id group)
{
    if (group < GROUP_FIRST) {
        return world->oracles[group].knows_members;
    }
    const struct cluster_map *map = world->maps.map;
    return map->version == 0
               ? group < GROUP_FIRST + world->options.shard_count
               : cluster_map_shard(map, group) != NULL && !world_is_leaderless(world, group);
}

static void name_group(struct world *world, group_id group)
{
    (void)snprintf(world->oracles[group].name, sizeof world->oracles[group].name,
                   "group %u: ", group);
    (void)snprintf(world->group_names[group], sizeof world->group_names[group], " group %u", group);
}

void world_meet_groups(struct world *world, group_id next)
{
    while (world->group_end < next && world->group_end < SIM_GROUPS_MAX) {
        name_group(world, world->group_end++);
    }
}

/* ---- phases ---- */

static const char *const PHASES[] = {"fire", "converge", "closing", "quiet", "over"};
static const char *const PURPOSES[] = {"load and faults", "faults are over, all must come to agree",
                                       "every key is read once more", "the leader must stay", ""};

static void enter_phase(struct world *world, enum phase phase, uint64_t limit_us)
{
    world->phase = phase;
    world->phase_until_us = world->now_us + limit_us;
    world_trace(world, "phase %s: %s", PHASES[phase], PURPOSES[phase]);
}

static bool clients_are_idle(const struct world *world)
{
    for (uint32_t i = 0; i < world->options.client_count; i++) {
        if (!client_is_idle(&world->clients[i])) {
            return false;
        }
    }
    for (uint32_t i = 0; i < world->options.teller_count; i++) {
        if (!bank_client_is_idle(&world->bank_clients[i])) {
            return false;
        }
    }
    for (uint32_t i = 0; i < world->options.rover_count; i++) {
        if (!causal_client_is_idle(&world->causal_clients[i])) {
            return false;
        }
    }
    return pipeliners_are_idle(world);
}

/* Whether all workloads have finished their final reads. */
static bool is_closed(const struct world *world)
{
    return world->closing_done == workload_key_count(&world->workload) &&
           (world->options.teller_count == 0 || world->bank_closed == BANK_LINES) &&
           causal_clients_are_closed(world) && pipeliners_are_closed(world) &&
           consumers_are_closed(world) && actors_are_closed(world) &&
           archiver_is_done(world->archiver) && mixed_is_done(world->mixed);
}

static void append_state(struct buf *out, const struct world *world, node_id id, group_id group)
{
    const struct raft *raft = host_raft(&world->hosts[id], group);
    buf_append_format(out, "; node %u%s: ", id, world->group_names[group]);
    if (raft == NULL) {
        buf_append_text(out, "down or booting");
        return;
    }
    buf_append_format(
        out, "role %d term %llu leader %u last %llu commit %llu applied %llu", (int)raft->role,
        (unsigned long long)raft->hard.term, raft->leader, (unsigned long long)raft->log.last_index,
        (unsigned long long)raft->commit_index, (unsigned long long)raft->applied_index);
}

static void append_copies(struct buf *out, const struct world *world)
{
    for (node_id id = 1; id <= world->options.node_count; id++) {
        trace_copies_of(world->hosts[id].node, out);
    }
}

/* Reports that a phase has timed out. The message describes the groups that have not converged, or
 * all groups if all have. */
static void report_liveness(struct world *world)
{
    const bool tells_all = final_has_converged(world);
    struct buf text = {0};
    for (group_id group = CLUSTER_GROUP_ROOT; group < world->group_end; group++) {
        for (node_id id = 1; id <= world->options.node_count; id++) {
            if (world_has_group(world, group) &&
                (tells_all || !final_group_has_converged(world, group))) {
                append_state(&text, world, id, group);
            }
        }
    }
    buf_append_text(&text, archiver_is_done(world->archiver) ? "" : "; the archiver is behind");
    buf_append_text(&text, corruption_is_anywhere(world) ? "; a silent change remains" : "");
    if (live_bytes_unsettled(world) != NULL) {
        buf_append_format(&text, "; %s", live_bytes_unsettled(world));
    }
    append_copies(&text, world);
    trace_moves(world->maps.map, &text);
    const struct bytes said = buf_bytes(&text);
    violation_report(&world->violation, "liveness",
                     "no end of phase %s in time after the faults%.*s", PHASES[world->phase],
                     (int)said.size, (const char *)said.data);
    buf_deinit(&text);
}

static void wake_clients(struct world *world)
{
    for (uint32_t i = 0; i < world->options.client_count; i++) {
        client_wake_after(&world->clients[i], i);
    }
    for (uint32_t i = 0; i < world->options.teller_count; i++) {
        bank_client_wake_after(&world->bank_clients[i], i);
    }
    for (uint32_t i = 0; i < world->options.rover_count; i++) {
        causal_client_wake_after(&world->causal_clients[i], i);
    }
    pipeliners_wake(world);
    consumers_wake(world);
}

/* Returns the group's leader and its highest term, as the nodes of the core know them. */
static struct quiet leading_now(const struct world *world, group_id group)
{
    struct quiet now = {0};
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const struct raft *raft = host_raft(&world->hosts[id], group);
        if (raft == NULL || !budget_is_in_core(world, id)) {
            continue;
        }
        now.leader = now.leader == NODE_NONE ? raft->leader : now.leader;
        now.term = raft->hard.term > now.term ? raft->hard.term : now.term;
    }
    return now;
}

static void enter_quiet(struct world *world)
{
    for (group_id group = CLUSTER_GROUP_ROOT; group < world->group_end; group++) {
        world->quiet[group] = leading_now(world, group);
        world->quiet[group].map_version = world->maps.map->version;
    }
    enter_phase(world, PHASE_QUIET, UINT64_C(8) * MILLISECOND * world->options.election_max_ms);
}

/* Whether a node outside the core has a higher term on disk than `term`. Such a node may crash soon
 * after each start; when it finally gets a message out, the leader has to step down once. */
static bool is_outdated_outside(const struct world *world, group_id group, raft_term term)
{
    bool found = false;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        found = found || (!budget_is_in_core(world, id) &&
                          world->oracles[group].mirrors[id].durable_term > term);
    }
    return found;
}

/* Checks that no leader in the core is replaced without a reason. A leader outside the core may be
 * replaced; the run then returns to the closing phase, and its successor must stay. */
static void check_leader_change(struct world *world)
{
    for (group_id group = CLUSTER_GROUP_ROOT; group < world->group_end; group++) {
        const struct quiet *before = &world->quiet[group];
        const struct quiet now = leading_now(world, group);
        if (now.term == before->term) {
            continue;
        }
        if (!budget_is_in_core(world, before->leader) ||
            is_outdated_outside(world, group, before->term) ||
            leader_moves_explain(world, group, before->leader, now.term) ||
            before->map_version != world->maps.map->version) {
            enter_phase(world, PHASE_CLOSING, LIVENESS_US);
            return;
        }
        oracle_report(&world->oracles[group], "liveness",
                      "the leader changed though nothing was wrong: term %llu, then %llu",
                      (unsigned long long)before->term, (unsigned long long)now.term);
    }
}

/* The first node outside the core that leads the group; NODE_NONE when there is none. */
static node_id outside_leader(const struct world *world, group_id group)
{
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const struct raft *raft = host_raft(&world->hosts[id], group);
        if (raft != NULL && raft->role == RAFT_LEADER && !budget_is_in_core(world, id)) {
            return id;
        }
    }
    return NODE_NONE;
}

/* Asks the nodes outside the core that lead a group to resign. Returns whether there were any. */
static bool ask_to_hand_over(struct world *world)
{
    bool is_asked[SIM_NODES_MAX + 1] = {false};
    bool any = false;
    for (group_id group = CLUSTER_GROUP_ROOT; group < world->group_end; group++) {
        const node_id id = outside_leader(world, group);
        if (id == NODE_NONE || is_asked[id]) {
            continue;
        }
        world_trace(world, "node %u is asked to give its leadership away", id);
        world->asked_to_hand_over_us = world->now_us;
        is_asked[id] = true;
        any = true;
        node_resign(world->hosts[id].node->groups);
        host_touch(&world->hosts[id]);
    }
    return any;
}

/* Powers off the nodes outside the core that still lead a group, because their leadership transfer
 * does not get through. Returns whether there were any. */
static bool turn_off(struct world *world)
{
    bool any = false;
    for (group_id group = CLUSTER_GROUP_ROOT; group < world->group_end; group++) {
        const node_id id = outside_leader(world, group);
        if (id != NODE_NONE) {
            world_trace(world, "node %u is turned off for good", id);
            host_crash(&world->hosts[id], true, FOREVER);
            any = true;
        }
    }
    return any;
}

/* A leader outside the core may be too slow for the group to converge, or have flapping links, and
 * still legitimately keep its leadership. As an operator would, this asks it to resign, and powers
 * it off if that does not help. Each step happens once and restarts the phase's time limit. Returns
 * whether the phase continues. */
static bool transfer_leadership(struct world *world)
{
    if (!world->has_handed_over && ask_to_hand_over(world)) {
        world->has_handed_over = true;
        enter_phase(world, world->phase, LIVENESS_US);
    } else if (world->has_handed_over && !world->has_turned_off &&
               world->now_us >= world->phase_until_us && turn_off(world)) {
        world->has_turned_off = true;
        enter_phase(world, world->phase, LIVENESS_US);
    }
    return world->has_handed_over && world->now_us < world->phase_until_us;
}

/* Repeats the request to resign if such a node still leads after the time that a transfer may take.
 * The single message that triggers the transfer may be lost on its links (seed 715985). */
static void hand_over_again(struct world *world)
{
    const uint64_t transfer_us = 2 * MILLISECOND * world->options.election_max_ms;
    if (world->has_handed_over && world->now_us >= world->asked_to_hand_over_us + transfer_us) {
        (void)ask_to_hand_over(world);
    }
}

static void step_fire(struct world *world)
{
    const bool enumerates = world->options.partition_nodes > 0;
    if (enumerates) {
        partitions_step(world);
    }
    watch_progress(world);
    catch_up_step(world);
    stranded_writes_step(world);
    /* Permanent faults must not begin while a damaged node needs an undisturbed network. */
    if (world->now_us < world->phase_until_us || damage_needs_calm(world)) {
        return;
    }
    if (enumerates) {
        partitions_end(world);
    }
    damage_clear_away(world);
    faults_heal(world);
    world->faults_ended_us = world->now_us;
    /* With purge_max=1, each page of a removed collection takes a log entry. */
    enter_phase(world, PHASE_CONVERGE,
                world->options.purge_max == 1 ? 3 * LIVENESS_US : LIVENESS_US);
    wake_clients(world);
}

/* Extra time to converge at the end of the quiet phase. A leader may just have proposed an entry on
 * its own (a checksum, while a reachable node takes no part in the round). Or a follower in one of
 * many groups may have lost enough heartbeats to ask for pre-votes. Both are transient. */
#define CALM_WITHIN_US (10 * SECOND)

/* Whether a core node still has a log sync from the fault phase, or a leadership transfer, in
 * progress. A slow sync lasts up to 8 s, and a leader that waits for it rightly hands over its
 * leadership (seed 94001256). The quiet phase begins after both. */
static bool is_fault_lingering(const struct world *world)
{
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const struct host *host = &world->hosts[id];
        if (!budget_is_in_core(world, id)) {
            continue;
        }
        if (host->log_is_busy && host->log_started_us <= world->faults_ended_us) {
            return true;
        }
        for (group_id group = CLUSTER_GROUP_ROOT; group < world->group_end; group++) {
            const struct raft *raft = host_raft(host, group);
            if (raft != NULL && raft->role == RAFT_LEADER && raft->transfer_target != NODE_NONE) {
                return true;
            }
        }
    }
    return false;
}

static void end_quiet(struct world *world)
{
    const bool is_overdue = world->now_us >= world->phase_until_us + CALM_WITHIN_US;
    if (!final_has_converged(world)) {
        if (is_overdue && !phase_extend_for_backlog(world)) {
            report_liveness(world);
        }
    } else if (is_overdue || !final_has_purge_backlog(world)) {
        world->phase = PHASE_OVER;
    }
}

static void step_phase(struct world *world)
{
    const bool late = world->now_us >= world->phase_until_us;
    const bool enumerates = world->options.partition_nodes > 0;
    corruption_compare(world);
    if (world->phase != PHASE_FIRE) {
        last_batch_waive_lost_nodes(world);
    }
    switch (world->phase) {
    case PHASE_FIRE: step_fire(world); return;
    case PHASE_CONVERGE:
        hand_over_again(world);
        corruption_speed_up_repair(world);
        phase_extend_for_work(world);
        if (enumerates) {
            partitions_step_healed(world);
        }
        if (clients_are_idle(world) && final_has_converged(world)) {
            enter_phase(world, PHASE_CLOSING, LIVENESS_US);
            wake_clients(world);
        } else if (late && !transfer_leadership(world) && !phase_extend_for_backlog(world)) {
            report_liveness(world);
        }
        return;
    case PHASE_CLOSING:
        hand_over_again(world);
        if (!world->is_closed && is_closed(world)) {
            world->is_closed = true;
            client_wake_after(&world->clients[0], 0);
        }
        phase_extend_for_work(world);
        if (is_closed(world) && key_audit_is_done(world) && final_has_converged(world) &&
            !is_fault_lingering(world)) {
            if (world->now_us > world->network.replays_until_us) {
                enter_quiet(world);
            } else {
                /* A replayed heartbeat may still arrive and wake a quiesced group. Wait for it,
                 * with a new time limit for whatever starts meanwhile (seed 5202300). */
                world->phase_until_us = world->now_us + LIVENESS_US;
            }
        } else if (late && !transfer_leadership(world) && !phase_extend_for_backlog(world)) {
            report_liveness(world);
        }
        return;
    case PHASE_QUIET:
        check_leader_change(world);
        if (late && world->phase == PHASE_QUIET) {
            end_quiet(world);
        }
        return;
    case PHASE_OVER: return;
    }
}

/* ---- events ---- */

static bool is_for_dead_process(const struct world *world, const struct event *event)
{
    if (event->node == NODE_NONE) {
        return false;
    }
    const struct host *host = &world->hosts[event->node];
    if (event->kind == EVENT_START) {
        return host->node != NULL || event->incarnation != host->incarnation;
    }
    /* Messages go to the machine, not to one process: the connection's epoch filters them. */
    return host->node == NULL ||
           (event->kind != EVENT_MESSAGE && event->incarnation != host->incarnation);
}

static void sample(struct world *world)
{
    struct footprint footprint;
    footprint_of_world(world, &footprint);
    retained_log_sample(world);
    for (node_id id = 1; id <= world->options.node_count; id++) {
        host_sample(&world->hosts[id]);
        host_history_sample(&world->hosts[id], &footprint);
    }
    events_push(&world->events,
                (struct event){.at_us = world->now_us + SAMPLE_US, .kind = EVENT_SAMPLE});
}

static void dispatch_event(struct world *world, struct event *event)
{
    struct host *host = &world->hosts[event->node];
    switch (event->kind) {
    case EVENT_MESSAGE: host_message(host, event); break;
    case EVENT_TIMER: host_timer(host, event); break;
    case EVENT_TURN:
        if (host->turn_scheduled) {
            host_turn(host);
        }
        break;
    case EVENT_LOG: host_log(host, event); break;
    case EVENT_LOG_READ: host_history_read(host); break;
    case EVENT_FETCH: cold_engine_fetched(host); break;
    case EVENT_PEER: host_peer(host, (node_id)event->a, event->b != 0); break;
    case EVENT_REQUEST: client_request(&world->clients[event->a], event); break;
    case EVENT_START: host_start(host); break;
    case EVENT_RECONNECT: faults_reconnect(world, event); break;
    case EVENT_CLIENT: client_wake(&world->clients[event->a], event); break;
    case EVENT_CLIENT_TIMEOUT: client_timeout(&world->clients[event->a], event); break;
    case EVENT_READ: client_read(&world->clients[event->a], event); break;
    case EVENT_BANK: bank_client_wake(&world->bank_clients[event->a], event); break;
    case EVENT_BANK_REQUEST: bank_client_request(&world->bank_clients[event->a], event); break;
    case EVENT_BANK_TIMEOUT: bank_client_timeout(&world->bank_clients[event->a], event); break;
    case EVENT_CAUSAL: causal_client_wake(&world->causal_clients[event->a], event); break;
    case EVENT_CAUSAL_REQUEST:
        causal_client_request(&world->causal_clients[event->a], event);
        break;
    case EVENT_CAUSAL_TIMEOUT:
        causal_client_timeout(&world->causal_clients[event->a], event);
        break;
    case EVENT_PIPELINER: pipeliner_wake(&world->pipeliners[event->a], event); break;
    case EVENT_PIPELINER_REQUEST: pipeliner_request(&world->pipeliners[event->a], event); break;
    case EVENT_CONSUMER: consumer_wake(&world->consumers.all[event->a], event); break;
    case EVENT_CONSUMER_REQUEST:
        connection_deliver(&world->consumers.all[event->a].connection, event);
        break;
    case EVENT_ACTOR: actor_wake(&world->actors.all[event->a], event); break;
    case EVENT_ACTOR_REQUEST: actor_deliver(&world->actors.all[event->a], event); break;
    case EVENT_MIXED: mixed_happen(world->mixed, event); break;
    case EVENT_PASSWORD: host_access_hashed(host); break;
    case EVENT_ADMIN: admin_client_wake(world); break;
    case EVENT_BACKUP: backup_client_wake(&world->backup); break;
    case EVENT_ARCHIVER: archiver_wake(world->archiver); break;
    case EVENT_CACHE: feed_cache_wake(&world->cache); break;
    case EVENT_WATCH: watch_client_wake(&world->watcher); break;
    case EVENT_FAULT: faults_happen(world, event); break;
    case EVENT_FAULT_END: faults_end(world, event); break;
    case EVENT_SAMPLE: sample(world); break;
    case EVENT_PHASE:
        step_phase(world);
        events_push(&world->events,
                    (struct event){.at_us = world->now_us + POLL_US, .kind = EVENT_PHASE});
        break;
    }
}

void world_run_until(struct world *world, uint64_t until_us)
{
    struct event event;
    uint64_t at_once = 0;
    while (world->phase != PHASE_OVER && !world->violation.found &&
           events_next_at(&world->events) <= until_us && events_pop(&world->events, &event)) {
        Q_CHECK(event.at_us >= world->now_us);
        at_once = event.at_us == world->now_us ? at_once + 1 : 0;
        if (at_once == EVENTS_AT_ONCE_MAX) {
            violation_report(&world->violation, "liveness",
                             "livelock: time stands still, with events of kind %d at node %u",
                             (int)event.kind, event.node);
        }
        world->now_us = event.at_us;
        trace_ends(world);
        if (is_for_dead_process(world, &event)) {
            heap_free(event.data);
            continue;
        }
        if (event.node != NODE_NONE && event.kind != EVENT_START &&
            host_is_paused(&world->hosts[event.node])) {
            event.at_us = world->hosts[event.node].paused_until_us;
            events_push(&world->events, event);
            continue;
        }
        world_note(world, event.at_us, (uint64_t)event.kind << 32 | event.node);
        dispatch_event(world, &event);
        trace_changes(world);
        heap_free(event.data);
        if (++world->event_count == EVENTS_MAX) {
            violation_report(&world->violation, "liveness", "the run does not end");
        }
    }
    if (until_us != UINT64_MAX && world->phase != PHASE_OVER && !world->violation.found) {
        world->now_us = until_us;
    }
}

/* ---- the world ---- */

static void init_groups(struct world *world)
{
    for (group_id group = 0; group < SIM_GROUPS_MAX; group++) {
        oracle_init(&world->oracles[group], world->options.node_count, &world->violation);
    }
    world->group_end = GROUP_FIRST + 1;
    name_group(world, CLUSTER_GROUP_ROOT);
    world_meet_groups(world, GROUP_FIRST + world->options.shard_count);
    if (world->group_end > GROUP_FIRST + 1) {
        name_group(world, GROUP_FIRST);
    }
}

struct world *world_new(const struct sim_options *options)
{
    struct world *world = heap_alloc(sizeof *world);
    world->options = *options;
    world->founder_count = options->node_count;
    world->options.node_count += options->joiner_count;
    prng_init(&world->prng,
              options->seed ^ UINT64_C(0x5157524154450001) ^ (uint64_t)options->variation << 40);
    network_init(&world->network, &options->network, &world->events, prng_next(&world->prng));
    world->network.node_count = world->options.node_count;
    workload_init(&world->workload, prng_next(&world->prng), options);
    init_groups(world);
    map_book_init(&world->maps, &world->violation);
    admin_client_init(world);
    canaries_init(world);
    catch_up_init(world);
    backup_client_init(&world->backup, world);
    world->archiver = archiver_new(world);
    feed_cache_init(&world->cache, world);
    watch_client_init(&world->watcher, world);
    world->operations_left = options->operation_count;
    world->history = history_new();
    expiring_init(&world->expiring);
    world->local_reads = heap_alloc(LOCAL_READS_MAX * sizeof *world->local_reads);
    for (node_id id = 1; id <= world->options.node_count; id++) {
        host_init(&world->hosts[id], world, id);
        if (id > world->founder_count) {
            world->hosts[id].is_absent = true;
            continue;
        }
        events_push(&world->events, (struct event){.at_us = prng_below(&world->prng, 2 * SECOND),
                                                   .kind = EVENT_START,
                                                   .node = id});
    }
    for (uint32_t i = 0; i < options->client_count; i++) {
        client_init(&world->clients[i], world, i);
    }
    bank_init(&world->bank, &world->violation);
    for (uint32_t i = 0; i < options->teller_count; i++) {
        bank_client_init(&world->bank_clients[i], world, i);
    }
    causal_clients_init(world);
    pipeliners_init(world);
    consumers_init(world);
    model_clients_init(world);
    pubsub_init(world);
    cross_clients_init(world);
    deadlines_init(world);
    contenders_init(world);
    functions_init(world);
    kill_client_init(world);
    hot_key_clients_init(world);
    tracking_clients_init(world);
    large_commands_init(world);
    work_limit_init(world);
    swap_db_init(world);
    expiry_hold_init(world);
    cache_writers_init(world);
    backup_moment_init(world);
    world->mixed = mixed_new(world);
    world->sequencers = sequencers_new(world);
    enter_phase(world, PHASE_FIRE, options->duration_us);
    wake_clients(world);
    faults_init(world);
    events_push(&world->events, (struct event){.at_us = SAMPLE_US, .kind = EVENT_SAMPLE});
    events_push(&world->events, (struct event){.at_us = POLL_US, .kind = EVENT_PHASE});
    return world;
}

void world_free(struct world *world)
{
    for (uint32_t i = 0; i < world->options.client_count; i++) {
        client_deinit(&world->clients[i]);
    }
    for (uint32_t i = 0; i < world->options.teller_count; i++) {
        bank_client_deinit(&world->bank_clients[i]);
    }
    causal_clients_deinit(world);
    pipeliners_deinit(world);
    consumers_deinit(world);
    actors_deinit(world);
    mixed_free(world->mixed);
    sequencers_free(world->sequencers);
    model_clients_deinit(world);
    cross_clients_deinit(world);
    contenders_deinit(world);
    bank_deinit(&world->bank);
    for (node_id id = 1; id <= world->options.node_count; id++) {
        host_deinit(&world->hosts[id]);
    }
    backup_client_deinit(&world->backup);
    backup_moment_deinit(world);
    archiver_free(world->archiver);
    feed_cache_deinit(&world->cache);
    watch_client_deinit(&world->watcher);
    for (size_t i = 0; i < world->local_read_count; i++) {
        heap_free(world->local_reads[i].data);
    }
    heap_free(world->local_reads);
    for (size_t i = 0; i < sizeof world->closings / sizeof world->closings[0]; i++) {
        buf_deinit(&world->closings[i]);
    }
    history_free(world->history);
    expiring_deinit(&world->expiring);
    workload_deinit(&world->workload);
    events_deinit(&world->events);
    corruption_deinit(&world->silent);
    eviction_checker_deinit(&world->eviction_checker);
    map_book_deinit(&world->maps);
    for (group_id group = 0; group < SIM_GROUPS_MAX; group++) {
        oracle_deinit(&world->oracles[group]);
    }
    heap_free(world);
}

static void check_heap(struct world *world, size_t peak)
{
    struct footprint footprint;
    footprint_of_world(world, &footprint);
    footprint_check_heap(&world->violation, &footprint, peak);
}

/* Checks that the run has freed everything that it allocated. */
static void check_leaks(struct world_result *result, size_t live_before)
{
    if (heap_count_live() != live_before) {
        violation_report(&result->violation, "leak", "%zu bytes are left at the end, %zu before",
                         heap_count_live(), live_before);
    }
}

void world_run(const struct sim_options *options, struct world_result *out_result)
{
    const size_t live_before = heap_count_live();
    heap_count_begin();
    marks_clear();
    struct world *world = world_new(options);
    world_run_until(world, UINT64_MAX);
    const size_t heap_peak = heap_count_peak() - live_before; /* Excludes the final checks. */
    check_heap(world, heap_peak);
    final_check_run(world);
    if (world->violation.found) {
        world_trace(world, "VIOLATION of %s: %s", world->violation.checker,
                    world->violation.reason);
    }
    world->violation.at_us = world->now_us;
    world_note(world, world->operations_done, history_count(world->history));
    marks_read(world->coverage.marks);
    *out_result = (struct world_result){.seed = options->seed,
                                        .simulated_us = world->now_us,
                                        .operations = world->operations_done,
                                        .events = world->event_count,
                                        .faults = world->fault_count,
                                        .hash = world->hash,
                                        .has_ended = true,
                                        .undecided = world->undecided,
                                        .heap_peak = heap_peak,
                                        .partition = world->partition_watch.figures,
                                        .coverage = world->coverage,
                                        .violation = world->violation};
    memcpy(out_result->faults_by_class, world->faults_by_class, sizeof world->faults_by_class);
    world_free(world);
    check_leaks(out_result, live_before);
}
