/* Declarations shared by the files that replay archived logs onto a base backup (replay.h). */
#ifndef Q_NODE_OFFLINE_REPLAY_PRIVATE_H
#define Q_NODE_OFFLINE_REPLAY_PRIVATE_H

#include "base/os/hash_table.h"
#include "db/cross_shard/messages.h"
#include "node/offline/replay/queue.h"
#include "node/offline/replay/replay.h"

struct pending_stop {
    raft_index index;
    size_t tag;
};

struct replay_shard {
    struct hash_entry link;
    struct list waiting_link; /* In replay->waiting while its queue has entries. */
    struct machine machine;
    struct replay_queue queue;
    hlc_time last_stamp; /* Timestamp of the last entry that was added. */
    /* Entries up to this index count as within the replay's time limit, whatever their timestamps
     * say. The shard's clock had run ahead, and the OP_CLOCK entry at this index set it back to a
     * time within the limit. */
    raft_index rewind_index;
    hlc_time write_stamp; /* Timestamp of the last entry that was added and may change keys. */
    uint64_t command_count;
    struct pending_stop *stops; /* Owned. Sorted descending, so the next stop is last. */
    size_t stop_count;
    /* The next three fields come from the first map that had the shard. */
    keyspace_id keyspace; /* KEYSPACE_NONE until a map has the shard. */
    uint16_t index;
    uint64_t since_version; /* That map's version; 0 = the base backup has the shard. */
    uint64_t last_version;  /* The version of the last map that had it. */
    hlc_time base_time;     /* Its time in the base backup. */
    /* For a flush that is decided in a shard which is not replayed: the last one whose COMMIT this
     * shard has reached, and the last one that all shards of its keyspace have reached. */
    struct attempt_id reached_flush;
    struct attempt_id agreed_flush;
    bool is_ignored; /* The keyspace is leaderless, not wanted, or dropped. */
};

struct replay {
    struct replay_options options;
    struct replay_shard **shards; /* Owned. */
    size_t shard_count;
    struct replay_shard *root; /* Group 0; NULL until it is loaded. */
    struct hash_table by_group;
    struct list waiting;
    uint64_t map_version; /* The last map version whose shards were noted. */
    size_t added_size;    /* Bytes added since the queues were last applied. */
    uint64_t held_back_ms;
    struct machine_shared shared;
    struct machine_scratch scratch;
    struct buf entry_room;
    struct buf reply;
    char error[240];
};

/* ---- order.c ---- */

/* Returns the shard of `group`; NULL if neither a map nor an entry has named it. */
struct replay_shard *replay_find(const struct replay *replay, group_id group);
/* Whether everything in other shards that the shard's next entry depends on has been applied. */
bool replay_may_apply(const struct replay *replay,
                      struct replay_shard *shard,
                      const struct raft_entry *entry);
/* Returns the slot below which the shard with index `target` has received its keys from `source`,
 * in the source's current reshard. */
uint16_t replay_slots_received(const struct replay *replay,
                               const struct replay_shard *source,
                               uint16_t target);
/* Whether the other shards agree on the slots that this one has given and received. Only the base
 * backup can break that, because a reshard continues while its shards' snapshots are taken. */
bool replay_moves_agree(const struct replay *replay, const struct replay_shard *shard);

#endif
