/* Faults that deliver messages late: replies to a leader that has been deposed since, and forwarded
 * requests to a process that has restarted since. Random delays seldom produce these cases. */
#include "node/links/peer_message.h"
#include "sim/fault/kinds.h"
#include "sim/world/host/process.h"

#define REDELIVER_POLL_US (100 * MILLISECOND)
#define REDELIVER_POLLS   30

/* ---- stale_leader ---- */

static bool is_running(const struct host *host)
{
    return host->node != NULL && !host_is_paused(host);
}

static bool leads_a_shard(const struct host *host)
{
    for (group_id group = GROUP_FIRST; group < host->world->group_end; group++) {
        const struct raft *raft = host_raft(host, group);
        if (raft != NULL && raft->role == RAFT_LEADER) {
            return true;
        }
    }
    return false;
}

/* Returns the first running host that fits, searching from a random one; NULL if there is none. */
static struct host *find_host(struct world *world, bool (*fits)(const struct host *host))
{
    const node_id count = world->options.node_count;
    const node_id first = (node_id)prng_below(&world->prng, count);
    for (node_id i = 0; i < count && count > 1; i++) {
        struct host *host = &world->hosts[(first + i) % count + 1];
        if (is_running(host) && fits(host)) {
            return host;
        }
    }
    fault_found_nothing(world);
    return NULL;
}

/* Holds back everything sent to a leader. The leader sends heartbeats for a little longer, is
 * suspended until its peers have replaced it, and takes reads again before the old replies arrive.
 * It runs for less than an election timeout in all, so CheckQuorum does not depose it. */
void fault_stale_leader(struct world *world)
{
    const struct host *host = find_host(world, leads_a_shard);
    if (host == NULL) {
        return;
    }
    const uint64_t heartbeat_us = world->options.heartbeat_ms * MILLISECOND;
    const uint64_t election_us = world->options.election_max_ms * MILLISECOND;
    const uint64_t before_us = prng_between(&world->prng, heartbeat_us / 2, 2 * heartbeat_us);
    const uint64_t pause_us = prng_between(&world->prng, election_us, 3 * election_us);
    const uint64_t after_us = prng_between(&world->prng, heartbeat_us, 3 * heartbeat_us);
    const uint64_t until_us = world->now_us + before_us + pause_us + after_us;
    for (node_id peer = 1; peer <= world->options.node_count; peer++) {
        if (peer != host->id) {
            network_clog(&world->network, peer, host->id, until_us);
        }
    }
    world_trace(world, "node %u receives nothing for %llu ms", host->id,
                (unsigned long long)((until_us - world->now_us) / MILLISECOND));
    fault_ends_after(world, FAULT_STALE_LEADER, before_us, pause_us << 8 | host->id);
}

void fault_stale_leader_pause(struct world *world, uint64_t what)
{
    struct host *host = &world->hosts[what & 0xff];
    const uint64_t pause_us = what >> 8;
    if (world->phase != PHASE_FIRE || damage_needs_calm(world) || !is_running(host)) {
        return;
    }
    host_pause(host, pause_us);
    if (world->options.lease_ms == 0) { /* Leases assume that no clock stops. */
        sim_clock_suspend(&host->clock, world->now_us, world->now_us + pause_us);
    }
}

/* ---- redeliver ---- */

void faults_note_frame(struct host *host, const struct frame *frame)
{
    struct reader r = reader_of(frame->body);
    struct peer_header header;
    peer_header_read(&r, &header);
    const bool is_forward = header.type == PEER_FORWARD || header.type == PEER_FORWARD_ORDERED;
    if (r.failed || !is_forward || frame->body.size > KEPT_FORWARD_SIZE_MAX ||
        frame->cluster_id != host->world->cluster_id) {
        return;
    }
    struct kept_forward *kept = &host->recent.frames[host->recent.count++ % KEPT_FORWARDS_MAX];
    kept->from = frame->from;
    kept->size = frame->body.size;
    memcpy(kept->body, frame->body.data, frame->body.size);
}

static bool has_forwards(const struct host *host)
{
    return host->recent.count > 0 && !host->is_damaged;
}

/* A process restarts at once, and the last requests that were forwarded to it arrive once more. The
 * new process does not remember their ids, so it cannot recognize them as duplicates. */
void fault_redeliver(struct world *world)
{
    struct host *host = find_host(world, has_forwards);
    if (host == NULL) {
        return;
    }
    host->stale = host->recent;
    host->stale_for = host->incarnation + 1;
    sim_crash_process(host, false, prng_between(&world->prng, 1, 50) * MILLISECOND);
    fault_ends_after(world, FAULT_REDELIVER, REDELIVER_POLL_US, host->id);
}

static size_t count_requests(const struct host *host)
{
    struct node_load load;
    node_load(host->node, &load);
    return load.requests;
}

static void redeliver(struct host *host, const struct kept_forward *kept)
{
    struct world *world = host->world;
    const struct frame frame = {.from = kept->from,
                                .to = host->id,
                                .cluster_id = world->cluster_id,
                                .body = bytes_of(kept->body, kept->size)};
    trace_message(world, host->id, "<-", kept->from, frame.body, " (redelivered)");
    const size_t before = count_requests(host);
    host->heard_at_us[kept->from] = world->now_us;
    host_receive(host, &frame);
    if (count_requests(host) > before) {
        violation_report(&world->violation, "incarnation",
                         "node %u takes a request that node %u forwarded to its previous process",
                         host->id, kept->from);
    }
}

/* Waits a while for the restarted process to lead again, since only a leader would execute a Raft
 * request, and then redelivers the frames. */
void fault_redeliver_end(struct world *world, uint64_t what)
{
    struct host *host = &world->hosts[what & 0xff];
    const uint64_t polls = what >> 8;
    if (world->phase != PHASE_FIRE || damage_needs_calm(world) || host->is_damaged ||
        host->incarnation > host->stale_for) {
        return;
    }
    const bool is_up =
        is_running(host) && host_has_booted(host) && host->incarnation == host->stale_for;
    if (polls < REDELIVER_POLLS && !(is_up && leads_a_shard(host))) {
        fault_ends_after(world, FAULT_REDELIVER, REDELIVER_POLL_US, (polls + 1) << 8 | host->id);
        return;
    }
    if (!is_up) {
        return;
    }
    for (size_t i = 0; i < host->stale.count && i < KEPT_FORWARDS_MAX; i++) {
        redeliver(host, &host->stale.frames[i]);
    }
    host->stale.count = 0;
    host_touch(host);
}
