/* One simulated machine: drives the production node through struct env as the server would. */
#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "front/session/turn.h"
#include "node/background/pacer.h"
#include "node/control/rebalance/slow_disk.h"
#include "node/groups/groups.h"
#include "node/links/channels.h"
#include "node/links/peer_message.h"
#include "sim/audit/retained_log.h"
#include "sim/fault/snapshot_corruption.h"
#include "sim/fault/stranded_writes.h"
#include "sim/workload/mixed/mixed.h"
#include "sim/world/draw.h"
#include "sim/world/host/access.h"
#include "sim/world/host/retained_log.h"
#include "sim/world/world.h"

#include <stdio.h>

/* ---- struct env ---- */

size_t host_group_count(const struct host *host)
{
    return host->node == NULL ? 0 : node_group_count(host->node->groups);
}

bool host_has_booted(const struct host *host)
{
    return host->node != NULL && node_cluster_id(host->node->ctx) != 0;
}

const struct raft *host_raft(const struct host *host, group_id group)
{
    const struct replica *replica =
        host->node != NULL ? groups_replica(host->node->groups, group) : NULL;
    return replica != NULL ? &replica->raft : NULL;
}

bool host_copy(const struct host *host, group_id group, struct leaderless_status *out_status)
{
    const size_t count = host->node != NULL ? node_leaderless_count(host->node->leaderless) : 0;
    for (size_t i = 0; i < count; i++) {
        node_leaderless_status(host->node->leaderless, i, out_status);
        if (out_status->group == group) {
            return true;
        }
    }
    return false;
}

bool host_has_replica(const struct host *host, group_id group)
{
    struct leaderless_status status;
    return host_raft(host, group) != NULL || host_copy(host, group, &status);
}

group_id host_group_of_key(const struct host *host, struct bytes key)
{
    return node_group_of_key(host->node->ctx, KEYSPACE_NONE, key);
}

bool host_leads(const struct host *host)
{
    for (size_t i = 0; i < host_group_count(host); i++) {
        if (node_raft(host->node->groups, node_group_at(host->node->groups, i))->role ==
            RAFT_LEADER) {
            return true;
        }
    }
    return false;
}

void host_note_sent(struct host *host, node_id to)
{
    host->said_at_us[to] = host->world->now_us;
    for (group_id group = 0; group < host->world->group_end; group++) {
        host->groups[group].sent_at_us[to] = host->world->now_us;
    }
}

static uint64_t env_monotonic_ms(void *context)
{
    const struct host *host = context;
    return sim_clock_monotonic_ms(&host->clock, host->world->now_us);
}

static uint64_t env_wall_ms(void *context)
{
    const struct host *host = context;
    struct world *world = host->world;
    const uint64_t ms = sim_clock_wall_ms(&host->clock, &world->prng, world->now_us);
    expiring_read_clock(&world->expiring, SIM_WALL_BASE_MS + world->now_us / MILLISECOND, ms);
    return ms;
}

static struct buf *begin_message(struct host *host, node_id to, bool is_control)
{
    if (host->node == NULL && !host->is_in_start) {
        return NULL; /* The process is being torn down. */
    }
    to = host_place_of(host, to);
    Q_CHECK(to != host->id);
    if (to == NODE_NONE) {
        return NULL; /* No host has that address. */
    }
    const struct network *network = &host->world->network;
    if (!network_is_connected(network, host->id, to)) {
        return NULL;
    }
    if (!network_takes(network, host->world->now_us, host->id, to, is_control)) {
        host_note_sent(host, to);
        return NULL;
    }
    Q_CHECK(host->sending_to == NODE_NONE);
    host->sending_to = to;
    host->sends_control = is_control;
    buf_clear(&host->outgoing);
    return &host->outgoing;
}

static struct buf *env_peer_begin(void *context, node_id to)
{
    return begin_message(context, to, false);
}

static struct buf *env_peer_begin_control(void *context, node_id to)
{
    return begin_message(context, to, true);
}

static void env_peer_end(void *context, node_id to)
{
    struct host *host = context;
    const bool is_nonmember = to >= LINK_NONMEMBER_FIRST;
    to = host_place_of(host, to);
    Q_CHECK(host->sending_to == to);
    /* A process has no node id until it knows its cluster, and nonmembers have none
     * (net/peer/peer_link.h). */
    const bool has_number = host_has_booted(host);
    const struct frame frame = {.flags = host->sends_control ? FRAME_CONTROL : 0,
                                .from = has_number ? node_self(host->node->ctx) : NODE_NONE,
                                .to = has_number && !is_nonmember ? to : NODE_NONE,
                                .cluster_id =
                                    host->node == NULL ? 0 : node_cluster_id(host->node->ctx),
                                .body = buf_bytes(&host->outgoing)};
    const struct network_way way = {.from = host->id,
                                    .to = to,
                                    .frame = &frame,
                                    .shares = frame.to != NODE_NONE && host_has_booted(host)};
    host_check_leaving(host, to, frame.body);
    host->sending_to = NODE_NONE;
    const uint64_t lost = host->world->network.lost;
    network_carry(&host->world->network, host->world->now_us, &way);
    trace_message(host->world, host->id, "->", to, frame.body,
                  host->world->network.lost > lost ? " (lost)" : "");
    if (host->world->network.overtakers > 0) {
        violation_report(&host->world->violation, "order",
                         "a frame from %u to %u overtakes one on their other connection", host->id,
                         to);
    }
}

static void env_log_start(void *context)
{
    struct host *host = context;
    Q_CHECK(!host->log_wanted && !host->log_is_busy);
    host->log_wanted = true;
    for (size_t i = 0; i < host_group_count(host); i++) {
        const group_id group = node_group_at(host->node->groups, i);
        const struct raft *raft = host_raft(host, group);
        host->groups[group].saving_index = raft->saving_index;
        host->groups[group].hard = raft->saved_hard;
    }
}

/* Does nothing: the simulator buffers no messages, and checks only the order in which the node
 * sends them. */
static void env_flush(void *context)
{
    (void)context;
}

void host_env_init(struct host *host)
{
    host->env = (struct env){.context = host,
                             .monotonic_ms = env_monotonic_ms,
                             .wall_ms = env_wall_ms,
                             .peer_begin = env_peer_begin,
                             .peer_begin_control = env_peer_begin_control,
                             .peer_end = env_peer_end,
                             .log_start = env_log_start,
                             .log_read_start = host_history_start_read,
                             .flush = env_flush};
}

/* ---- turns ---- */

/* Tells the checkers which entries of each group the starting log job holds. */
static void note_job(struct host *host)
{
    struct world *world = host->world;
    for (size_t i = 0; i < host_group_count(host); i++) {
        const group_id group = node_group_at(host->node->groups, i);
        if (damage_is_checked_here(host, group)) {
            continue;
        }
        const struct host_group *of = &host->groups[group];
        struct mirror *mirror = &world->oracles[group].mirrors[host->id];
        mirror_job_begins(mirror, of->saving_index, of->hard,
                          host_raft(host, group)->log.start_index);
        world_trace(world, "node %u%s writes entries [%llu, %llu], term %llu, vote %u", host->id,
                    world->group_names[group], (unsigned long long)mirror->job_from,
                    (unsigned long long)mirror->job_last, (unsigned long long)mirror->job_term,
                    mirror->job_vote);
    }
}

/* Writes the pending batch of the log. The job ends with an EVENT_LOG, which syncs it. */
static void start_log_job(struct host *host)
{
    struct world *world = host->world;
    host->log_wanted = false;
    host->log_is_busy = true;
    host->log_started_us = world->now_us;
    note_job(host);
    const int err = wal_job_write(node_wal(host->node->ctx));
    uint64_t takes_us = 10 + draw_exponential(&world->prng, world->options.sync_mean_us);
    if (world->now_us < host->hung_until_us) {
        takes_us = host->hung_until_us - world->now_us;
    } else if (world->now_us < host->slow_until_us) {
        takes_us *= prng_between(&world->prng, 1, FAULT_SLOW_FACTOR);
        if (prng_chance(&world->prng, 1, 8)) {
            takes_us = host->slow_until_us - world->now_us; /* Hangs until the fault ends. */
        }
        takes_us = takes_us > 8 * SECOND ? 8 * SECOND : takes_us;
    }
    takes_us += host_limits_charge_disk(host);
    if (host->disk_hangs) {
        return; /* The job never ends. */
    }
    events_push(&world->events, (struct event){.at_us = world->now_us + takes_us,
                                               .kind = EVENT_LOG,
                                               .node = host->id,
                                               .incarnation = host->incarnation,
                                               .a = (uint64_t)-err});
}

static uint64_t next_deadline_us(const struct host *host)
{
    const uint64_t node_ms = node_next_deadline(host->node);
    const uint64_t front_ms = front_deadline(&host->front);
    return sim_clock_world_us(&host->clock, node_ms < front_ms ? node_ms : front_ms);
}

static void arm_timer(struct host *host)
{
    struct world *world = host->world;
    uint64_t at_us = next_deadline_us(host);
    if (at_us == UINT64_MAX || at_us >= host->timer_at_us) {
        return;
    }
    if (at_us <= world->now_us) {
        at_us = world->now_us + 100; /* An overdue timer must not stop simulated time. */
    }
    host->timer_at_us = at_us;
    events_push(&world->events, (struct event){.at_us = at_us,
                                               .kind = EVENT_TIMER,
                                               .node = host->id,
                                               .incarnation = host->incarnation});
}

static void collect_clients(struct host *host)
{
    struct world *world = host->world;
    for (uint32_t i = 0; i < world->options.client_count; i++) {
        struct client *client = &world->clients[i];
        if (client->host == host->id && client->has_output) {
            client_collect(client);
        }
    }
    for (uint32_t i = 0; i < world->options.teller_count; i++) {
        struct bank_client *bank_client = &world->bank_clients[i];
        if (bank_client->host == host->id && bank_client->has_output) {
            bank_client_collect(bank_client);
        }
    }
    for (uint32_t i = 0; i < world->options.rover_count; i++) {
        struct causal_client *causal_client = &world->causal_clients[i];
        if (causal_client->host == host->id && causal_client->has_output) {
            causal_client_collect(causal_client);
        }
    }
    pipeliners_collect(world, host->id);
    consumers_collect(world, host->id);
    actors_collect(world, host->id);
    mixed_collect(world->mixed, host->id);
}

static bool is_starved(const struct host *host)
{
    return host->world->now_us < host->starved_until_us;
}

/* A node may stop itself only after a disk failure. Otherwise the restart would hide a bug. */
static void check_stop(const struct host *host, const char *error)
{
    if (!disk_has_failed(host->disk)) {
        violation_report(&host->world->violation, "stops",
                         "node %u stops itself though its disk has never failed it: %s", host->id,
                         error == NULL ? "" : error);
    }
}

void host_turn(struct host *host)
{
    struct world *world = host->world;
    host->turn_scheduled = false;
    node_turn(host->node);
    host_check_turn(host);
    const char *error = NULL;
    const int err = node_health(host->node->ctx, &error);
    if (err == Q_EGONE) {
        host_leave(host);
        return;
    }
    if (err != Q_OK) {
        world_trace(world, "node %u stops itself: %s", host->id, error == NULL ? "" : error);
        if (!damage_stopped(host, err, error)) {
            check_stop(host, error);
        }
        host_crash(host, false,
                   host->is_condemned ? FOREVER
                                      : prng_between(&world->prng, 10, 2000) * MILLISECOND);
        return;
    }
    host_memory_check(host);
    work_limit_prompt_readers(host);
    host_access_start(host);
    front_turn(&host->front);
    host_access_turn(host);
    host_follow_links(host);
    damage_observe(host);
    snapshot_corruption_turn(host);
    (void)host_limits_charge_disk(host); /* The delay applies only to log jobs. */
    if (host->log_wanted) {
        start_log_job(host);
    }
    collect_clients(host);
    arm_timer(host);
    if (is_starved(host)) {
        host_pause(host, prng_between(&world->prng, 10, 300) * MILLISECOND);
    }
}

void host_touch(struct host *host)
{
    struct world *world = host->world;
    const uint64_t delay_max_us = is_starved(host) ? 0 : world->options.turn_delay_us;
    if (delay_max_us == 0 && !is_starved(host)) {
        host_turn(host);
        return;
    }
    if (host->turn_scheduled) {
        return;
    }
    /* A starved node's turn comes after all the events that accumulated during its pause. */
    host->turn_scheduled = true;
    const uint64_t delay_us = prng_below(&world->prng, delay_max_us + 1);
    events_push(&world->events, (struct event){.at_us = world->now_us + delay_us,
                                               .kind = EVENT_TURN,
                                               .node = host->id,
                                               .incarnation = host->incarnation});
}

void host_message(struct host *host, struct event *event)
{
    struct world *world = host->world;
    const node_id from = (node_id)event->a;
    const uint64_t clogged_until_us = network_clogged_until(&world->network, from, host->id);
    if (clogged_until_us > world->now_us) {
        struct event later = *event;
        later.at_us = clogged_until_us;
        event->data = NULL;
        events_push(&world->events, later);
        return;
    }
    struct frame frame;
    const int err = network_arrive(&world->network, event, &frame);
    if (err == Q_ECORRUPT || err == Q_EAGAIN) {
        world_trace(world, "node %u breaks the connection of %u: %s", host->id, from,
                    err == Q_EAGAIN ? "it ended within a frame" : "a frame is wrong");
        const bool is_own = event->is_sent_back || event->is_returned;
        faults_break(world, is_own ? host->id : from, is_own ? from : host->id);
    }
    if (err == Q_OK) {
        network_note_arrival(&world->network, event, &frame, world->now_us);
    }
    if (err == Q_EBUSY ||
        (err == Q_OK && (frame.flags & FRAME_CONTROL) == 0 && !event->is_sent_back)) {
        link_channels_note_data(host->node->links, from, event->is_partial);
    }
    if (err != Q_OK || readiness_audit_drops(world, frame.body) ||
        stranded_writes_drops(world, from, host->id, frame.body)) {
        return;
    }
    world_note(world, hash_bytes(frame.body), event->node);
    trace_message(world, host->id, "<-", from, frame.body, "");
    host->heard_at_us[from] = world->now_us;
    faults_note_frame(host, &frame);
    host_receive(host, &frame);
    host_touch(host);
}

void host_peer(struct host *host, node_id peer, bool connected)
{
    host_note_sent(host, peer);
    host_notify_links(host, peer, connected);
    host_touch(host);
}

/* Tells the checkers that the log job's entries of each group are durable. */
static void note_sync(struct host *host)
{
    for (group_id group = CLUSTER_GROUP_ROOT; group < host->world->group_end; group++) {
        struct oracle *oracle = &host->world->oracles[group];
        struct mirror *mirror = &oracle->mirrors[host->id];
        if (mirror->is_up && !damage_is_checked_here(host, group)) {
            mirror_job_synced(mirror);
            check_durable_vote(oracle, mirror);
        }
    }
}

static void trace_sync(const struct host *host, int result)
{
    const struct world *world = host->world;
    struct buf ends = {0};
    for (group_id group = CLUSTER_GROUP_ROOT; group < world->group_end && world->options.verbose;
         group++) {
        buf_append_format(&ends, ",%s its disk ends at %llu", world->group_names[group],
                          (unsigned long long)world->oracles[group].mirrors[host->id].durable_last);
    }
    const struct bytes text = buf_bytes(&ends);
    world_trace(world, "node %u has synced: %s%.*s", host->id, err_text(result), (int)text.size,
                (const char *)text.data);
    buf_deinit(&ends);
}

void host_log(struct host *host, const struct event *event)
{
    Q_CHECK(host->log_is_busy);
    int result = -(int)event->a;
    if (result == Q_OK) {
        const uint64_t syncs = disk_sync_count(host->disk);
        result = wal_job_sync(node_wal(host->node->ctx));
        if (result == Q_OK && disk_sync_count(host->disk) > syncs) {
            note_sync(host);
        }
    }
    trace_sync(host, result);
    host->log_is_busy = false;
    node_log_done(host->node, result);
    retained_log_note_job(host);
    pacer_note_sync(node_pacer(host->node->ctx), env_monotonic_ms(host),
                    host->world->now_us - host->log_started_us);
    slow_disk_note_write(host->node->control, host->world->now_us - host->log_started_us);
    host_touch(host);
}

void host_timer(struct host *host, const struct event *event)
{
    if (event->at_us != host->timer_at_us) {
        /* This event was superseded by an earlier timer, or delayed by a pause. */
        if (host->timer_at_us > host->world->now_us) {
            return;
        }
    }
    host->timer_at_us = UINT64_MAX;
    if (next_deadline_us(host) > host->world->now_us) {
        arm_timer(host); /* The deadline has moved since; no turn is due. */
        return;
    }
    if (is_starved(host)) {
        host_touch(host);
    } else {
        host_turn(host);
    }
}
