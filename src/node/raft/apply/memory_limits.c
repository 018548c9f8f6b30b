#include "node/raft/apply/memory_limits.h"

#include "base/inline.h"
#include "node/context/context.h"
#include "node/links/peers.h"
#include "node/raft/apply/recent_messages.h"
#include "node/raft/eviction/victims.h"
#include "node/raft/private.h"
#include "node/raft/shard_clock.h"
#include "node/raft/snapshot/snapshot_private.h"

#include <inttypes.h>

#define ASK_EVERY_MS 200
#define MIB          ((uint64_t)1024 * 1024)
/* Copies of a write that exist at admission: the input buffer and the log entry. */
#define COPIES_AT_ADMISSION 2

/* ---- between nodes: PEER_MEMORY is limit u64 | wants an answer u8 ---- */

static bool is_in_use(const struct groups *groups)
{
    return groups->memory_limits.is_in_use || groups->ctx->shared.memory.limit != 0;
}

static bool is_to_be_asked(const struct peer *peer)
{
    return peer->connected && peer->raft->memory_incarnation != peer->incarnation;
}

static void send_limit(struct groups *groups, node_id to, bool wants_answer)
{
    struct buf *out = links_send_begin(groups->links, to, PEER_MEMORY);
    if (out != NULL) {
        buf_append_uint(out, groups->ctx->shared.memory.limit, 8);
        buf_append_uint(out, wants_answer, 1);
        links_send_end(groups->links, to);
    }
}

static uint64_t ask_deadline(const struct groups *groups)
{
    for (size_t i = 0; is_in_use(groups) && i < links_peer_count(groups->links); i++) {
        if (is_to_be_asked(links_peer_at(groups->links, i))) {
            return groups->memory_limits.ask_at_ms;
        }
    }
    return UINT64_MAX;
}

void memory_limits_tick(struct groups *groups)
{
    if (groups->ctx->now_ms < ask_deadline(groups)) {
        return;
    }
    groups->memory_limits.ask_at_ms = groups->ctx->now_ms + ASK_EVERY_MS;
    for (size_t i = 0; i < links_peer_count(groups->links); i++) {
        const struct peer *peer = links_peer_at(groups->links, i);
        if (is_to_be_asked(peer)) {
            send_limit(groups, peer->id, true);
        }
    }
}

uint64_t memory_limits_deadline(const struct groups *groups)
{
    return max_u64(ask_deadline(groups), groups->ctx->now_ms);
}

void memory_limits_receive(struct groups *groups,
                           node_id from,
                           uint64_t incarnation,
                           struct reader *r)
{
    const uint64_t limit = read_u64(r);
    const bool wants_answer = read_u8(r) != 0;
    struct peer *peer = links_peer(groups->links, from);
    if (r->failed || limit > INT64_MAX || peer == NULL || incarnation != peer->incarnation) {
        return;
    }
    peer->raft->memory_limit = limit;
    peer->raft->memory_incarnation = incarnation;
    groups->memory_limits.is_in_use |= limit != 0;
    groups->memory_limits.changes++;
    if (wants_answer) {
        send_limit(groups, from, false);
    }
}

/* ---- limits ---- */

static uint64_t limit_of_node(const struct groups *groups, node_id id, uint64_t if_unknown)
{
    if (id == groups->ctx->self) {
        return groups->ctx->shared.memory.limit;
    }
    const struct peer *peer = links_peer(groups->links, id);
    return peer != NULL && peer->raft->memory_incarnation != 0 ? peer->raft->memory_limit
                                                               : if_unknown;
}

static uint64_t limit_of_shard(const struct groups *groups, group_id group, uint64_t if_unknown)
{
    const struct cluster_shard *shard = cluster_map_shard(groups->ctx->view.map, group);
    if (shard == NULL) {
        return if_unknown;
    }
    uint64_t limit = 0;
    for (size_t i = 0; i < shard->replicas.count; i++) {
        limit = min_nonzero(limit, limit_of_node(groups, shard->replicas.nodes[i], if_unknown));
    }
    for (size_t i = 0; i < shard->target.count; i++) {
        limit = min_nonzero(limit, limit_of_node(groups, shard->target.nodes[i], if_unknown));
    }
    return limit;
}

uint64_t memory_limit_of_node(const struct groups *groups, node_id id)
{
    return is_in_use(groups) ? limit_of_node(groups, id, 0) : 0;
}

uint64_t memory_limit_of_shard(const struct groups *groups, group_id group)
{
    return is_in_use(groups) ? limit_of_shard(groups, group, 0) : 0;
}

/* ---- at the leader ---- */

static uint64_t limit_at_end_of_log(const struct replica *replica)
{
    const struct shard_meta *meta = &replica->machine.meta;
    for (raft_index i = replica->raft.log.last_index; i > meta->applied_index; i--) {
        const struct raft_entry *entry = raft_log_at(&replica->raft.log, i);
        struct request request;
        if (entry->kind == RAFT_ENTRY_COMMAND &&
            request_decode(entry->payload, &request, replica->ctx->args) == Q_OK &&
            request.op == OP_MEMORY_LIMIT) {
            return (uint64_t)request.a;
        }
    }
    return meta->layout.memory_limit;
}

/* Proposes the shard's limit if it has changed. Returns false if a new limit is due, but could not
 * be proposed. */
static bool update_limit(struct replica *replica)
{
    struct logged_limit *logged = &replica->logged_limit;
    struct logged_limit now = {.term = replica->raft.hard.term,
                               .changes = replica->groups->memory_limits.changes,
                               .map_version = replica->ctx->view.map->version};
    if (logged->term != now.term) {
        *logged = (struct logged_limit){.bytes = limit_at_end_of_log(replica), .term = now.term};
    } else if (logged->changes == now.changes && logged->map_version == now.map_version) {
        return true;
    }
    now.bytes = min_nonzero(limit_of_shard(replica->groups, replica->group, logged->bytes),
                            replica->ctx->shared.memory.limit);
    if (now.bytes != logged->bytes) {
        const struct request entry = {.op = OP_MEMORY_LIMIT,
                                      .flags = recent_messages_entry_flags(replica),
                                      .a = (int64_t)now.bytes};
        if (!shard_clock_propose(replica, &entry)) {
            return false;
        }
        replica_touch(replica);
    }
    *logged = now;
    return true;
}

/* Whether the in-memory copies of a write of `size` bytes are affordable: followers can apply it,
 * and the leader has the memory now. */
static bool affords_copies(struct replica *replica, uint64_t size, uint64_t limit)
{
    const bool is_alone = replica->raft.configuration.voter_count == 1;
    const uint64_t copies = (is_alone ? METER_ENTRY_COPIES_MIN : METER_ENTRY_COPIES) * size;
    return METER_APPLY_COPIES * size <= meter_entry_limit(limit) &&
           copies <= meter_budget_of_limit(limit) &&
           meter_affords(&replica->ctx->shared.memory, copies, COPIES_AT_ADMISSION * size);
}

Q_NOINLINE static enum memory_verdict admit_write(struct replica *replica,
                                                  const struct request *write,
                                                  size_t size,
                                                  uint64_t *out_limit)
{
    replica->groups->memory_limits.is_in_use = true;
    if (!update_limit(replica)) {
        return MEMORY_LIMIT_NOT_LOGGED;
    }
    const uint64_t limit = replica->logged_limit.bytes;
    *out_limit = limit;
    if (limit == 0 || !meter_may_refuse(write)) {
        return MEMORY_FITS;
    }
    return affords_copies(replica, size, limit) ? MEMORY_FITS : MEMORY_REFUSED;
}

enum memory_verdict memory_limits_admit(struct replica *replica,
                                        const struct request *write,
                                        size_t size,
                                        uint64_t *out_limit)
{
    const bool has_limits =
        is_in_use(replica->groups) || replica->machine.meta.layout.memory_limit != 0;
    return !has_limits || replica->group == CLUSTER_GROUP_ROOT
               ? MEMORY_FITS
               : admit_write(replica, write, size, out_limit);
}

void memory_limits_fail(struct node_context *ctx, const struct machine *machine)
{
    node_fail(ctx, Q_ENOMEM,
              "committed log entry %" PRIu64 " of shard %u needs more than the %" PRIu64
              " MiB that this node's memory budget gives it; it was not applied, and nothing is "
              "lost: start this node once with --memory %" PRIu64 "M, and that much memory",
              machine->meta.applied_index, machine->group, ctx->shared.memory.ceiling / MIB,
              (meter_budget_of_limit(machine->meter.needed) + MIB - 1) / MIB);
}

uint64_t memory_of_histories(const struct groups *groups)
{
    return groups->change_memory.bytes + groups->message_memory.bytes + victims_memory(groups);
}

uint64_t memory_of_snapshots(const struct groups *groups)
{
    return staging_status(groups->snapshots->staging).queued_size;
}
