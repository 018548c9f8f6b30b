/* What the files of a replay share. */
#ifndef Q_NODE_OFFLINE_REPLAY_PRIVATE_H
#define Q_NODE_OFFLINE_REPLAY_PRIVATE_H

#include "base/os/hash_table.h"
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
    hlc_time last_stamp; /* Of the last entry that was added. */
    /* Entries up to this one are within the time limit, whatever their stamps say: a rewind has
     * shown that the clock was ahead. */
    raft_index rewind_index;
    uint64_t command_count;
    struct pending_stop *stops; /* Owned; descending, so that the last is the next. */
    size_t stop_count;
    /* From the first map that had it. */
    keyspace_id keyspace; /* KEYSPACE_NONE until then. */
    uint16_t index;
    uint64_t since_version; /* 0 = the base has it. */
    bool is_ignored;        /* Its keyspace is not wanted, or dropped. */
};

struct replay {
    struct replay_options options;
    struct replay_shard **shards; /* Owned. */
    size_t shard_count;
    struct replay_shard *root; /* NULL until it is loaded. */
    struct hash_table by_group;
    struct list waiting;
    uint64_t map_version; /* The last one whose shards were noted. */
    size_t added_size;    /* Since the queues were last worked off. */
    uint64_t held_back_ms;
    struct machine_shared shared;
    struct machine_scratch scratch;
    struct buf entry_room;
    struct buf reply;
    char error[240];
};

/* ---- order.c ---- */

/* NULL = neither a map nor an entry has named it. */
struct replay_shard *replay_find(const struct replay *replay, group_id group);
/* Whether all that the shard's next entry depends on in other shards is applied. */
bool replay_may_apply(const struct replay *replay,
                      const struct replay_shard *shard,
                      const struct raft_entry *entry);
/* The end of the slots that the shard with index `target` has from `source`, in the reshard that
 * the source is in. */
uint16_t replay_slots_received(const struct replay *replay,
                               const struct replay_shard *source,
                               uint16_t target);
/* Whether the other shards agree on the slots that this one has given and received. Only the base
 * can break that, because a reshard goes on while its shards are cut. */
bool replay_moves_agree(const struct replay *replay, const struct replay_shard *shard);

#endif
