/* Applies the commands of a Redis replication stream to the target cluster exactly once.
 *
 * A lane is the part of one master's stream that one transaction can cover: a keyspace, or a hash
 * slot if the keyspace has several shards. Each lane has a key that holds the offset of its last
 * applied command. A batch is a transaction that watches this key and advances it, so the unknown
 * outcome of a batch can be resolved by reading the key, and a replayed command is recognized by
 * its offset. Different lanes are committed in parallel, each on its own connection. One such set
 * of parallel transactions is a wave.
 */
#ifndef Q_CLI_FOLLOW_LANES_H
#define Q_CLI_FOLLOW_LANES_H

#include "cli/connect/retry.h"
#include "cli/follow/checkpoint.h"
#include "core/cluster/import_record.h"

#define LANE_CONNECTIONS 256

struct lane;

/* A keyspace of the import. */
struct space {
    unsigned database;
    struct cluster_session reader;
    bool is_sharded;
    /* Owned: indexed by hash slot if the keyspace is sharded, else by stream. */
    struct lane *lanes;
    size_t lane_count;
};

/* The position of a command in the source's streams. */
struct origin {
    size_t stream;
    uint64_t offset;      /* The offset of the command's last byte. */
    uint64_t transaction; /* Equal for commands that must take effect together. */
};

/* The caller sets the first two members and zeroes the rest. */
struct import_lanes {
    struct target *target;               /* Borrowed. */
    const struct checkpoint *checkpoint; /* Borrowed. */
    struct space spaces[DATABASES_MAX];
    size_t space_count;
    uint64_t furthest[MASTERS_MAX]; /* By stream: the greatest offset that lanes_open has read. */
    size_t waiting_count;           /* Commands that are not committed yet. */
    size_t waiting_size;            /* The bytes of those commands. */
    bool has_shards;                /* Some keyspace is sharded. */
    bool has_flush; /* A waiting FLUSHDB will rewrite the head, which must not change meanwhile. */
    /* Private. */
    bool is_stalled; /* The last wave advanced no lane. */
    struct retry retry;
    struct buf waiting; /* Pointers to the lanes that have waiting commands. */
    struct cluster_session connections[LANE_CONNECTIONS];
    uint32_t *tags; /* Owned: for each slot, a number that hashes to it, for use as a hash tag. */
};

/* Forgets the keyspaces and the waiting commands, and releases everything. `lanes` can be used
 * again. */
void lanes_clear(struct import_lanes *lanes);
/* Adds the keyspace of a database, and reads the keys of its lanes. Results are as for
 * target_ask. */
int lanes_open(struct import_lanes *lanes, unsigned database, struct space **out_space);
/* Returns the keyspace of a database, or NULL if it is not open. */
struct space *lanes_find(struct import_lanes *lanes, unsigned database);
/* Deletes the keys of a keyspace's lanes. Results are as for target_ask. */
int lanes_delete_keys(struct import_lanes *lanes, struct space *space);
/* Counts a keyspace's data keys in *out_count, and the keys that hold the import's state in
 * *out_own. Results are as for target_ask. */
int lanes_count_data(struct import_lanes *lanes,
                     struct space *space,
                     int64_t *out_count,
                     int64_t *out_own);
/* Sets a keyspace's import record. Returns Q_OK, or Q_EUNAVAILABLE with target->error set. */
int lanes_record_state(struct import_lanes *lanes,
                       struct space *space,
                       enum import_state state,
                       uint32_t write_digest);

/* Returns the lane for a command. `key` matters only in a sharded keyspace. */
struct lane *lane_of(struct space *space, const struct origin *origin, struct bytes key);
bool lane_has_applied(const struct lane *lane, const struct origin *origin);
/* Adds a command, unless the lane has applied its offset. */
void lanes_add(struct import_lanes *lanes,
               struct lane *lane,
               const struct origin *origin,
               const struct bytes *words,
               size_t count);
/* Like lanes_add, for FLUSHDB, which must preserve the import's own state. The keyspace must have
 * only one lane. */
void lanes_add_flush(struct import_lanes *lanes, struct space *space, const struct origin *origin);

/* Applies all waiting commands, however long that takes. Returns Q_OK, or one of these with
 * target->error set, after which the caller must call lanes_clear:
 * - Q_EAGAIN: a lane's key has an unexpected value.
 * - Q_ESTALE: only a new snapshot can get past a command.
 * - Q_ECORRUPT: the cluster refuses a command. */
int lanes_commit(struct import_lanes *lanes);
/* Like lanes_commit, but runs only one wave. */
int lanes_commit_some(struct import_lanes *lanes);

#endif
