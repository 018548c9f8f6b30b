/* The life cycle of a simulated machine and its process: start, pause, crash and shutdown. */
#include "base/check.h"
#include "base/err.h"
#include "front/session/turn.h"
#include "node/leaderless/repair/page_reader.h"
#include "node/links/pieces.h"
#include "node/router/blocking/stream_history.h"
#include "sim/audit/health.h"
#include "sim/check/entries.h"
#include "sim/workload/mixed/mixed.h"
#include "sim/world/host/access.h"
#include "sim/world/host/process.h"
#include "sim/world/storage/cold_engine.h"
#include "sim/world/world.h"

#include <stdio.h>

void host_init(struct host *host, struct world *world, node_id id)
{
    *host = (struct host){.world = world, .id = id, .timer_at_us = UINT64_MAX};
    struct prng *prng = &world->prng;
    host->disk = disk_new(prng_next(prng));
    host->engine = sim_engine_new(prng_next(prng), world->options.engine_flush_ppm,
                                  world->options.engine_flush_polls, world->options.table_memory);
    const uint32_t drift = world->options.drift_ppm_max;
    host->clock.drift_ppm = (int32_t)prng_below(prng, (uint64_t)drift * 2 + 1) - (int32_t)drift;
    const uint32_t offset = world->options.wall_offset_ms_max;
    host->clock.wall_offset_ms =
        (int64_t)prng_below(prng, (uint64_t)offset * 2 + 1) - (int64_t)offset;
    sim_clock_boot(&host->clock, prng, 0);
    host_env_init(host);
}

static void set_address(char out[NODE_ADDRESS_SIZE_MAX], node_id id)
{
    (void)snprintf(out, NODE_ADDRESS_SIZE_MAX, "10.0.0.%u:7482", id);
}

/* Lets nodes keep logs of different lengths, so that a new leader may still have entries that the
 * old leader had discarded. */
static uint32_t keep_shift(const struct host *host)
{
    return host->world->options.log_keep_differs ? host->id % 3 * 2 : 0;
}

/* With lease_differs, the lease differs from node to node and changes with each restart. */
static uint32_t lease_ms_of(const struct host *host)
{
    const struct sim_options *options = &host->world->options;
    const uint64_t halves = options->lease_differs ? (host->id + host->incarnation) % 3 : 2;
    return (uint32_t)(options->lease_ms * halves / 2);
}

/* Every second start has a smaller memory budget than the one that the log was written with. */
static uint64_t log_memory_max_of(const struct host *host)
{
    if (host->world->options.catch_up != CATCH_UP_OFF) {
        return host->world->options.log_memory_max;
    }
    return host->world->options.log_memory_max << ((host->id + host->incarnation) % 2 * 4);
}

/* Returns the memory limit per command: the option command_memory times 1, 2 or 3, or 0 for no
 * limit. The factor changes with each start. */
static uint64_t command_memory_of(const struct host *host)
{
    return host->world->options.command_memory * ((host->id + host->incarnation) % 4);
}

/* Gives a joining node the current members as contacts, as an operator would: the initial nodes may
 * have left (seed 4221315). */
static void set_contacts(const struct host *host, struct node_options *out)
{
    const struct cluster_map *map = host->world->maps.map;
    for (size_t i = 0; i < map->node_count && out->contact_count < NODES_MAX; i++) {
        if (map->nodes[i].id != host->id) {
            set_address(out->contacts[out->contact_count++], map->nodes[i].id);
        }
    }
}

static void set_node_options(struct host *host, struct node_options *out)
{
    const struct sim_options *options = &host->world->options;
    *out = (struct node_options){
        .address_count = host->world->founder_count,
        .heartbeat_ms = options->heartbeat_ms,
        .election_min_ms = options->election_min_ms,
        .election_max_ms = options->election_max_ms,
        .linger_ms = options->linger_ms,
        .snapshot_chunk_size = options->snapshot_chunk,
        .background_rate = options->background_rate,
        .quiet_after_ms = options->quiet_after_ms,
        .preloads = options->preload,
        .lease_ms = lease_ms_of(host),
        .request_timeout_ms = options->request_timeout_ms,
        .value_size_max = VALUE_SIZE_DEFAULT,
        .bitmap_size_max = BITMAP_SIZE_MAX,
        .log_keep_bytes = options->log_keep_bytes << keep_shift(host),
        .log_retain_min = options->log_retain_min,
        .hint_bytes_max = options->hints ? LOG_KEEP_BYTES : 0,
        .log_memory_max = log_memory_max_of(host),
        .window_bytes_max = log_memory_max_of(host) / 4,
        .pieces_bytes_max = log_memory_max_of(host),
        .command_memory_max = command_memory_of(host),
        .wal_segment_size = options->wal_segment_size,
        .append_size_max = options->append_size_max,
        .apply_size_max = options->apply_size_max,
        .purge_max = options->purge_max,
        .script_slice_steps = options->script_slice_steps,
        .command_slice_steps = entries_slice_steps(host),
        .work_max = options->work_max,
        .changes_bytes_max = options->changes_size,
        .parked_max = options->parked_max,
        .waiting_bytes_max = host_waiting_bytes_max(options),
        .stream_history_max =
            host_waiting_bytes_max(options) < WAITING_BYTES_MAX ? STREAM_HISTORY_BYTES_MIN : 0,
        .inflight_max = options->inflight_max,
        .shard_count = options->shard_count,
        .replication = options->replication,
        .dead_after_ms = options->dead_after_ms,
        .replace_after_ms = options->replace_after_ms,
        .replaces_stopped = options->replaces_stopped,
        .removed_wait_ms = options->removed_wait_ms,
        .prefer_after_ms = options->prefer_after_ms,
        .checksum_every_ms = options->checksum_every_ms,
        .checksum_step_bytes = options->checksum_step,
        .version_max = rolling_upgrade_version_max(host),
        .seed = prng_next(&host->world->prng)};
    if (options->zone_count > 0) {
        out->zone[0] = (char)('a' + host->id % options->zone_count);
    }
    set_address(out->self, host->id);
    for (node_id id = 1; id <= host->world->founder_count; id++) {
        set_address(out->addresses[id - 1], id);
    }
    if (host->id > host->world->founder_count) { /* A node that joins later. */
        out->address_count = 0;
        set_contacts(host, out);
        const struct cluster_node *first =
            cluster_map_node(host->world->maps.map, sim_first_cell(host->world, host->id));
        out->first_cell = first != NULL && first->id != host->id ? first->nonce : 0;
    }
}

static void set_front(struct host *host)
{
    host->front = (struct front){.node = host->node,
                                 .env = &host->env,
                                 .started_at_ms = host->env.monotonic_ms(host),
                                 .value_size_max = VALUE_SIZE_DEFAULT,
                                 .bitmap_size_max = BITMAP_SIZE_MAX,
                                 .data_directory = "/sim"};
    front_init(&host->front);
    (void)snprintf(host->front.run_id, sizeof host->front.run_id, "%040llx",
                   (unsigned long long)host->incarnation);
}

static void idle_woke(void *context, struct session *session)
{
    const struct host *host = context;
    (void)session;
    violation_report(&host->world->violation, "protocol",
                     "node %u tells something to a client that has not asked", host->id);
}

static void connect_idle(struct host *host)
{
    for (uint32_t i = 0; i < host->world->options.idle_connections; i++) {
        host->idle[i] = session_new(&host->front, SESSION_RESP, "10.1.0.2:1", idle_woke, host);
    }
}

static void start_later(struct host *host, uint64_t at_us)
{
    events_push(&host->world->events, (struct event){.at_us = at_us,
                                                     .kind = EVENT_START,
                                                     .node = host->id,
                                                     .incarnation = host->incarnation});
}

static void retry_start(struct host *host)
{
    if (disk_is_down(host->disk) && prng_chance(&host->world->prng, 1, 2)) {
        disk_power_loss(host->disk); /* The injected crash was a power loss. */
    } else {
        disk_kill(host->disk);
    }
    Q_CHECK(disk_open_count(host->disk) == 0);
    start_later(host, host->world->now_us + 100 * MILLISECOND);
}

/* Announces a client address. Nothing in the simulator dials it, but the nodes exchange it. */
static void advertise(const struct host *host)
{
    struct client_address address = {
        .name = LISTENER_DEFAULT, .protocol = CLIENT_RESP, .port = 7480};
    (void)snprintf(address.host, sizeof address.host, "10.1.0.%u", host->id);
    node_advertise(host->node->control, &address, 1);
}

/* Handles a node's report that it has left the cluster, which is valid only if group 0 has removed
 * it. */
static void has_left(struct host *host)
{
    struct world *world = host->world;
    world_trace(world, "node %u has left the cluster", host->id);
    if (!cluster_map_is_gone(world->maps.map, CLUSTER_GONE_NODE, host->id)) {
        violation_report(&world->violation, "left", "node %u leaves, and the map still has it",
                         host->id);
    }
    host->is_absent = true;
}

void host_leave(struct host *host)
{
    has_left(host);
    host_crash(host, false, FOREVER);
}

static bool start_node(struct host *host)
{
    struct world *world = host->world;
    struct node_options options;
    set_node_options(host, &options);
    if (world->options.rover_count > 0) {
        /* Undo the fault that sets the wall clock wrong by an hour. A node that starts and hears no
         * peer takes the timestamps of leaderless writes from its own clock, and other nodes would
         * accept them only an hour later (docs/internals/leaderless.md, clocks). */
        host->clock.wall_hour_ms = 0;
    }
    char error[512] = "";
    host->env.files = disk_files(host->disk);
    host->env.engine = host->engine;
    host->env.cache_loader = world->options.preload ? sim_engine_loader(host->engine) : NULL;
    cold_engine_attach(host);
    host_memory_start(host, &options);
    host->is_in_start = true;
    const int err = node_start(&options, &host->env, &host->node, error, sizeof error);
    host->is_in_start = false;
    if (err == Q_OK && causal_clients_message_size_max(world) != SIZE_MAX) {
        pieces_set_limit(host->node->links, causal_clients_message_size_max(world));
    }
    if (err == Q_OK) {
        advertise(host);
        health_watch(host);
        host_limits_watch(host);
        entries_watch(host);
        page_set_keys_max(host->node->leaderless, world->options.page_keys);
        return true;
    }
    host->node = NULL;
    world_trace(world, "node %u does not start: %s: %s", host->id, err_text(err), error);
    if (err == Q_EGONE) {
        has_left(host);
        return false;
    }
    if (faults_died_in_start(host)) {
        return false;
    }
    if (damage_start_failed(host, err, error)) {
        return false;
    }
    if (err == Q_ECORRUPT || err == Q_EINVAL || !disk_has_failed(host->disk)) {
        violation_report(&world->violation, "start", "node %u does not start: %s: %s", host->id,
                         err_text(err), error);
    }
    return false;
}

static void dial(struct world *world, node_id from, node_id to)
{
    events_push(&world->events,
                (struct event){.at_us = world->now_us + prng_below(&world->prng, 50000),
                               .kind = EVENT_RECONNECT,
                               .a = from,
                               .b = to});
}

static void tear_down(struct host *host)
{
    struct node *node = host->node;
    host->node = NULL; /* From here on, the node's messages are dropped. */
    host->paused_until_us = 0;
    if (wal_in_flight(node_wal(node->ctx))) {
        wal_job_end(node_wal(node->ctx), Q_EIO);
    }
    node_free(node);
    host->log_wanted = false;
    host->log_is_busy = false;
    for (group_id group = 0; group < host->world->group_end; group++) {
        mirror_crashed(&host->world->oracles[group].mirrors[host->id]);
    }
}

/* Whether the process can start now. A start syncs the identity file, so it waits while the disk
 * hangs. */
static bool may_start(struct host *host)
{
    const uint64_t now_us = host->world->now_us;
    if (host->is_absent) {
        return false;
    }
    if (host->is_condemned && host->damage.watch != WATCH_NONMEMBER) {
        return false;
    }
    if (host->hung_until_us > now_us) {
        start_later(host, host->hung_until_us);
        return false;
    }
    if (!damage_may_start(host)) {
        if (!host->is_condemned) {
            start_later(host, now_us + 200 * MILLISECOND);
        }
        return false;
    }
    return true;
}

/* Arms the pending read fault, which strikes at once or after a few reads. */
static void fail_reads(struct host *host)
{
    struct disk_faults *faults = disk_faults(host->disk);
    faults->reads = host->reads;
    if (host->reads == READ_WORKS) {
        return;
    }
    faults->reads_before = (uint32_t)prng_below(&host->world->prng, 4);
    if (host->reads != READ_FAILS_ALWAYS || prng_chance(&host->world->prng, 1, 8)) {
        host->reads = READ_WORKS; /* Later starts are not affected. */
    }
}

void host_start(struct host *host)
{
    struct world *world = host->world;
    Q_CHECK(host->node == NULL);
    if (!may_start(host)) {
        return;
    }
    host->incarnation++;
    host->log_wanted = false;
    host->log_is_busy = false;
    host->has_raft = false;
    host->timer_at_us = UINT64_MAX;
    host->turn_scheduled = false;
    host->sending_to = NODE_NONE;
    host->stop = (struct host_stop){0};
    host->map_version = 0;
    host->links_version = 0;
    memset(host->links_told, 0, sizeof host->links_told);
    for (group_id group = 0; group < world->group_end; group++) {
        host->groups[group].hashed_at = 0;
        host->groups[group].fenced_since_us = FOREVER;
    }
    if (host->said_incarnation > host->said_before) {
        host->said_before = host->said_incarnation;
    }
    host->said_incarnation = 0;
    disk_boot(host->disk);
    sim_engine_power_on(host->engine);
    damage_before_start(host);
    fail_reads(host);
    faults_starting(host);
    if (!start_node(host)) {
        if (host->is_condemned || host->is_absent) {
            disk_kill(host->disk);
            sim_engine_power_off(host->engine);
        } else {
            retry_start(host);
        }
        return;
    }
    world_trace(world, "node %u started", host->id);
    if (!damage_started(host)) {
        tear_down(host);
        damage_undo(host);
        retry_start(host);
        return;
    }
    disk_faults(host->disk)->reads = READ_WORKS;
    disk_faults(host->disk)->reads_before = 0;
    faults_started(host);
    set_front(host);
    connect_idle(host);
    if (host_has_booted(host)) {
        host_check_startup(host);
    }
    for (node_id peer = 1; peer <= world->options.node_count; peer++) {
        host->heard_at_us[peer] = HEARD_NEVER;
        host->exit_told_ms[peer] = 0;
        host->incarnation_of[peer] = 0;
        if (peer != host->id && !world->hosts[peer].is_absent) {
            dial(world, host->id, peer);
            dial(world, peer, host->id);
        }
    }
    host_turn(host);
}

static void disconnect_idle(struct host *host)
{
    for (size_t i = 0; i < IDLE_MAX; i++) {
        session_free(host->idle[i]);
        host->idle[i] = NULL;
    }
}

static void disconnect_clients(struct host *host)
{
    struct world *world = host->world;
    for (uint32_t i = 0; i < world->options.client_count; i++) {
        if (world->clients[i].host == host->id) {
            client_disconnect(&world->clients[i]);
        }
    }
    for (uint32_t i = 0; i < world->options.teller_count; i++) {
        if (world->bank_clients[i].host == host->id) {
            bank_client_disconnect(&world->bank_clients[i]);
        }
    }
    for (uint32_t i = 0; i < world->options.rover_count; i++) {
        if (world->causal_clients[i].host == host->id) {
            causal_client_disconnect(&world->causal_clients[i]);
        }
    }
    pipeliners_disconnect(world, host->id);
    consumers_disconnect(world, host->id);
    actors_disconnect(world, host->id);
    mixed_disconnect(world->mixed, host->id);
    disconnect_idle(host);
    front_stop(&host->front);
    host_access_stop(host);
    if (host->front.session_count != 0) {
        violation_report(&world->violation, "bounds", "node %u has %zu sessions without a client",
                         host->id, host->front.session_count);
    }
}

/* After a power loss nothing closes the machine's connections, so its peers may notice late. */
static void disconnect_peers(struct host *host, bool power)
{
    struct world *world = host->world;
    for (node_id peer = 1; peer <= world->options.node_count; peer++) {
        if (peer == host->id) {
            continue;
        }
        faults_break(world, host->id, peer);
        if (power && prng_chance(&world->prng, 1, 2)) {
            faults_half_open(world, peer, host->id);
        } else {
            faults_break(world, peer, host->id);
        }
    }
}

/* Cleans up after the process has ended, and schedules the restart. */
static void clean_up(struct host *host, bool power, uint64_t down_us)
{
    struct world *world = host->world;
    host->stop = (struct host_stop){0};
    *disk_faults(host->disk) = (struct disk_faults){0};
    if (disk_open_count(host->disk) != 0) {
        violation_report(&world->violation, "bounds", "node %u left %llu files open", host->id,
                         (unsigned long long)disk_open_count(host->disk));
    }
    disconnect_peers(host, power);
    if (host->clock.origin_us > world->now_us) {
        sim_clock_suspend(&host->clock, world->now_us, world->now_us);
    }
    if (power) {
        host->hung_until_us = 0;
        sim_clock_boot(&host->clock, &world->prng, world->now_us);
    }
    if (down_us != FOREVER) {
        start_later(host, world->now_us + down_us);
    }
}

void host_crash(struct host *host, bool power, uint64_t down_us)
{
    const struct world *world = host->world;
    if (host->node == NULL) {
        return;
    }
    world_trace(world, "node %u %s for %llu ms", host->id, power ? "loses power" : "is killed",
                (unsigned long long)(down_us / MILLISECOND));
    if (power) {
        disk_power_loss(host->disk);
    } else {
        disk_kill(host->disk);
    }
    sim_engine_power_off(host->engine);
    disconnect_clients(host);
    tear_down(host);
    clean_up(host, power, down_us);
}

void host_stop(struct host *host, uint64_t down_us)
{
    world_trace(host->world, "node %u has stopped for %llu ms", host->id,
                (unsigned long long)(down_us / MILLISECOND));
    disconnect_clients(host);
    tear_down(host);
    disk_kill(host->disk);
    sim_engine_power_off(host->engine);
    clean_up(host, false, down_us);
}

void host_deinit(struct host *host)
{
    disconnect_idle(host);
    if (host->node != NULL) {
        front_stop(&host->front);
        host_access_stop(host);
        disk_kill(host->disk);
        sim_engine_power_off(host->engine);
        tear_down(host);
    }
    buf_deinit(&host->outgoing);
    damage_deinit(host);
    cold_engine_free(host);
    sim_engine_free(host->engine);
    disk_free(host->disk);
}

/* ---- pauses ---- */

bool host_is_paused(const struct host *host)
{
    return host->node != NULL && host->world->now_us < host->paused_until_us;
}

/* Shifts the times at which peers were last heard by the length of a pause, so that the checkers
 * let an election continue where it was interrupted. */
static void shift_heard(struct host *host, int64_t by_us)
{
    const struct world *world = host->world;
    for (node_id peer = 1; peer <= world->options.node_count; peer++) {
        if (host->heard_at_us[peer] != HEARD_NEVER) {
            host->heard_at_us[peer] += (uint64_t)by_us;
        }
    }
}

void host_pause(struct host *host, uint64_t takes_us)
{
    const struct world *world = host->world;
    host->paused_until_us = takes_us == FOREVER ? FOREVER : world->now_us + takes_us;
    if (takes_us != FOREVER) {
        shift_heard(host, (int64_t)takes_us);
    }
}

void host_resume(struct host *host)
{
    struct world *world = host->world;
    if (!host_is_paused(host)) {
        return;
    }
    const uint64_t until_us = host->paused_until_us;
    host->paused_until_us = world->now_us;
    shift_heard(host, (int64_t)world->now_us - (int64_t)until_us);
    if (host->clock.origin_us > world->now_us) {
        sim_clock_suspend(&host->clock, world->now_us, world->now_us);
    }
    events_hasten(&world->events, host->id, until_us, world->now_us);
    if (host->timer_at_us == until_us) {
        host->timer_at_us = world->now_us;
    }
}
