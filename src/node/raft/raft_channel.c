#include "node/raft/raft_channel.h"

#include "node/context/context.h"

/* The most unacknowledged bytes of group 0's entries on a control channel. */
#define CONTROL_ENTRIES_SIZE_MAX ((size_t)64 * 1024)

/* Whether a probe counts as bulk data. An empty probe does too, because it may repeat a probe with
 * entries, and must not overtake that one. */
static bool is_bulk_probe(const struct raft_log *log, const struct raft_message *probe)
{
    if (probe->entry_count == 0 || probe->prev_index < log->start_index) {
        return true;
    }
    size_t size = 0;
    for (uint32_t i = 1; i <= probe->entry_count; i++) {
        size += raft_entry_size(raft_log_at(log, probe->prev_index + i));
    }
    return size > CONTROL_ENTRIES_SIZE_MAX;
}

/* Group 0 also replicates scripts and function libraries, which can have megabytes. Appends behind
 * those stay on the data channel, or the follower would reject them for the gap. */
static bool is_bulk_append(const struct raft *raft, const struct raft_message *append)
{
    const struct raft_progress *progress = raft_progress_of(raft, append->to);
    if (progress == NULL) {
        return true;
    }
    return progress->state == RAFT_PROBE
               ? progress->probe_is_unacknowledged && is_bulk_probe(&raft->log, append)
               : progress->inflight_bytes > CONTROL_ENTRIES_SIZE_MAX;
}

enum channel raft_channel_of(const struct replica *replica, const struct raft_message *message)
{
    const bool is_append = message->kind == RAFT_MSG_APPEND;
    /* A shard's acknowledgements use the data channel, where they share a socket write with
     * forwarded requests. */
    const bool is_data = replica->group == CLUSTER_GROUP_ROOT
                             ? is_append && is_bulk_append(&replica->raft, message)
                             : is_append || message->kind == RAFT_MSG_APPEND_REPLY;
    return is_data || !link_channels_are_separate(replica->ctx) ? CHANNEL_DATA : CHANNEL_CONTROL;
}
