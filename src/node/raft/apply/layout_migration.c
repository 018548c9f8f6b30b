#include "node/raft/apply/layout_migration.h"

#include "base/check.h"
#include "base/min_max.h"
#include "base/os/log.h"
#include "db/machine/keys.h"
#include "node/context/context.h"
#include "node/context/payload.h"
#include "node/raft/apply/recent_messages.h"
#include "node/raft/replica.h"
#include "node/raft/shard_clock.h"

/* Pause between two OP_MAINTAIN entries, each of which takes about a millisecond to apply. */
#define PAUSE_MS 4

/* Every write switches the layout, which message_stamp_bound relies on. */
static bool may_switch(const struct replica *replica)
{
    return !machine_has_trees(&replica->machine) && replica->group != CLUSTER_GROUP_ROOT;
}

struct payload *layout_migration_entry(struct replica *replica,
                                       const struct request *write,
                                       struct payload *encoded)
{
    const uint32_t flags =
        recent_messages_entry_flags(replica) | (may_switch(replica) ? REQUEST_USE_TREES : 0);
    if (flags == 0) {
        return payload_ref(encoded);
    }
    struct request request = *write;
    request.flags |= flags;
    struct payload *entry = payload_new(request_encoded_size(&request));
    struct writer w = writer_of(entry->data, entry->size);
    request_encode(&request, &w);
    Q_CHECK(!w.failed);
    return entry;
}

/* Whether the shard has keys in the old layout. An empty shard switches only at its first write, so
 * that idle groups stay quiesced. */
static bool has_old_keys(struct replica *replica)
{
    struct layout_migration *migration = &replica->layout_migration;
    const raft_index applied = replica->raft.applied_index;
    if (!may_switch(replica) || applied < replica->raft.log.last_index ||
        applied == migration->empty_index) {
        return false;
    }
    const int err = machine_find_any_key(&replica->machine);
    node_check_read(replica->ctx, err);
    migration->empty_index = err == Q_ENOTFOUND ? applied : 0;
    return migration->empty_index == 0;
}

static bool has_work(struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    const struct layout_migration *migration = &replica->layout_migration;
    return raft->role == RAFT_LEADER && raft->applied_index >= raft->term_start_index &&
           raft->transfer_target == NODE_NONE && replica_is_usable(replica) &&
           (migration->term != raft->hard.term || raft->applied_index >= migration->index) &&
           (machine_needs_maintenance(&replica->machine) || has_old_keys(replica));
}

bool layout_migration_is_converting(const struct replica *replica)
{
    const struct shard_meta *meta = &replica->machine.meta;
    return meta->list_count > 0 || (meta->layout.is_on && meta->layout.counted_to < KEY_PLACE_END);
}

void layout_migration_turn(struct replica *replica)
{
    struct layout_migration *migration = &replica->layout_migration;
    const bool is_converting = layout_migration_is_converting(replica);
    if (migration->was_converting && !is_converting) {
        log_event(LOG_INFO, "conversion_done", "group=%u", replica->group);
    }
    migration->was_converting = is_converting;
    if (replica->ctx->now_ms < migration->at_ms || !has_work(replica)) {
        return;
    }
    migration->at_ms = replica->ctx->now_ms + PAUSE_MS;
    if (shard_clock_propose(replica, &(struct request){.op = OP_MAINTAIN})) {
        migration->term = replica->raft.hard.term;
        migration->index = replica->raft.log.last_index;
    }
}

uint64_t layout_migration_deadline(struct replica *replica)
{
    const uint64_t at_ms = replica->layout_migration.at_ms;
    return has_work(replica) ? max_u64(at_ms, replica->ctx->now_ms) : UINT64_MAX;
}
