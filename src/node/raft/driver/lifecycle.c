/* Allocates and frees the table of groups and its Raft replicas, with the state that each feature
 * keeps in them. */
#include "base/array.h"
#include "base/check.h"
#include "base/os/heap.h"
#include "db/machine/memory/long_entry.h"
#include "node/context/context.h"
#include "node/context/payload.h"
#include "node/groups/changes.h"
#include "node/groups/disk_space.h"
#include "node/groups/groups.h"
#include "node/raft/apply/recent_messages.h"
#include "node/raft/apply/reply_cache.h"
#include "node/raft/checksum/checksum.h"
#include "node/raft/checksum/quarantine.h"
#include "node/raft/driver/driver.h"
#include "node/raft/eviction/eviction.h"
#include "node/raft/eviction/victims.h"
#include "node/raft/liveness.h"
#include "node/raft/log/archive_holds.h"
#include "node/raft/log/log_sender.h"
#include "node/raft/private.h"
#include "node/raft/replica.h"
#include "node/raft/snapshot/snapshot.h"

#define RING_FIRST 16 /* Initial log ring size, a power of two; most groups are idle. */

struct replica *replica_new(struct groups *groups, group_id group)
{
    struct replica *replica = heap_alloc(sizeof *replica);
    replica->groups = groups;
    replica->ctx = groups->ctx;
    replica->group = group;
    replica->timer.rank = group;
    replica->capacity = RING_FIRST;
    replica->slots = heap_alloc(replica->capacity * sizeof *replica->slots);
    replica->payloads = heap_alloc(replica->capacity * sizeof *replica->payloads);
    /* No payload is held: payload_first > payload_last. */
    replica->payload_first = 1;
    list_init(&replica->dirty_link);
    list_init(&replica->saving_link);
    list_init(&replica->linger_link);
    list_init(&replica->gated);
    checksum_init(&replica->checks);
    quarantine_init(&replica->quarantine);
    list_init(&replica->stream_link);
    changes_init(&replica->changes);
    list_init(&replica->messages.records);
    reply_cache_init(&replica->reply_cache);
    groups->events.replica_added(replica);
    return replica;
}

void replica_free(struct replica *replica)
{
    for (raft_index i = replica->payload_first; i <= replica->payload_last; i++) {
        payload_unref(*replica_payload_slot(replica, i));
    }
    replica_drop_gated(replica);
    struct groups *groups = replica->groups;
    timer_heap_clear(&groups->timers, &replica->timer);
    list_remove(&replica->dirty_link);
    list_remove(&replica->saving_link);
    list_remove(&replica->linger_link);
    groups->log_bytes -= replica->log_bytes_noted;
    groups->ctx->log_memory -= replica->log_memory_noted;
    changes_clear(replica->groups, &replica->changes);
    recent_messages_clear(replica);
    reply_cache_clear(replica);
    machine_deinit(&replica->machine);
    groups->events.replica_freed(replica);
    heap_free(replica->witnesses);
    heap_free(replica->follower_lags);
    heap_free(replica->payloads);
    heap_free(replica->slots);
    heap_free(replica);
}

struct groups *groups_new(struct node_context *ctx,
                          struct links *links,
                          struct groups_events events)
{
    struct groups *groups = heap_alloc(sizeof *groups);
    groups->ctx = ctx;
    groups->links = links;
    disk_space_init(groups);
    eviction_init(groups);
    snapshots_init(groups);
    list_init(&groups->streams);
    list_init(&groups->streams_wanted);
    list_init(&groups->checks_due);
    list_init(&groups->checksums);
    list_init(&groups->reports);
    list_init(&groups->fenced);
    list_init(&groups->dirty);
    list_init(&groups->saving);
    list_init(&groups->batches);
    list_init(&groups->linger.replicas);
    list_init(&groups->linger.peers);
    list_init(&groups->kept_outcomes);
    liveness_init(groups);
    log_sender_init(groups);
    archive_holds_init(groups);
    victims_init(groups);
    list_init(&groups->message_memory.records);
    list_init(&groups->change_memory.blocks);
    groups->change_memory.notifications = notifications_new();
    const size_t changes_max = groups->ctx->options.changes_bytes_max;
    groups->change_memory.bytes_max = changes_max > 0 ? changes_max : CHANGES_BYTES_MAX;
    groups->events = events;
    return groups;
}

void groups_free(struct groups *groups)
{
    Q_CHECK(groups->replica_count == 0);
    disk_space_deinit(groups);
    eviction_deinit(groups);
    snapshots_deinit(groups);
    groups_free_routes(groups);
    log_sender_deinit(groups);
    archive_holds_deinit(groups);
    victims_deinit(groups);
    heap_free(groups->log_tails.items);
    reply_cache_expire(groups, UINT64_MAX);
    timer_heap_deinit(&groups->timers);
    buf_deinit(&groups->replies);
    buf_deinit(&groups->own_starts);
    long_entry_free(groups->long_entry);
    payload_unref(groups->long_entry_payload);
    notifications_free(groups->change_memory.notifications);
    heap_free(groups->change_memory.times);
    heap_free(groups->replicas);
    heap_free(groups->routes);
    heap_free(groups->trace);
    heap_free(groups);
}

void groups_add(struct groups *groups, struct replica *replica)
{
    struct route *route = groups_route(groups, replica->group);
    Q_CHECK(route != NULL && route->replica == NULL);
    groups->has_taken_part = node_is_active(groups);
    route->replica = replica;
    route->announced = NODE_NONE; /* Leader notices are ignored once there is a local replica. */
    size_t place = groups->replica_count++;
    while (place > 0 && groups->replicas[place - 1]->group > replica->group) {
        groups->replicas[place] = groups->replicas[place - 1];
        place--;
    }
    groups->replicas[place] = replica;
    replica_note_log(replica);
    replica_touch(replica);
}

void groups_detach_replica(struct groups *groups, struct replica *replica)
{
    snapshot_send_leave(replica);
    snapshot_receive_leave(replica);
    checksum_leave(replica);
    eviction_leave(replica);
    list_remove(&replica->quarantine.link);
    liveness_leave(replica);
    log_sender_leave(replica);
    groups_route(groups, replica->group)->replica = NULL;
    size_t place = 0;
    while (groups->replicas[place] != replica) {
        place++;
    }
    ARRAY_REMOVE(groups->replicas, groups->replica_count, place, 1);
}
