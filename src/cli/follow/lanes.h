/* Applies a source's commands to the target exactly once.
 *
 * A lane is the part of one master's stream that one transaction can cover: a keyspace, or a hash
 * slot if the keyspace has several shards. Each lane has a key that holds the offset of its last
 * applied command. A batch is a transaction that watches this key and advances it, so a batch whose
 * outcome is unknown can be settled by reading the key, and a replayed command is recognized by its
 * offset. Different lanes are committed in parallel, each on its own connection.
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
    struct lane *lanes; /* Owned: by slot if it is sharded, else by stream. */
    size_t lane_count;
};

/* Where a command stands in the source. */
struct origin {
    size_t stream;
    uint64_t offset;      /* Of its last byte. */
    uint64_t transaction; /* Equal for commands that must take effect together. */
};

/* The caller sets the first two members and zeroes the rest. */
struct import_lanes {
    struct target *target;               /* Borrowed. */
    const struct checkpoint *checkpoint; /* Borrowed. */
    struct space spaces[DATABASES_MAX];
    size_t space_count;
    uint64_t furthest[MASTERS_MAX]; /* By stream: the greatest offset that lanes_open has read. */
    size_t waiting_count;           /* Commands that are not committed, ... */
    size_t waiting_size;            /* ... and their bytes. */
    bool has_shards;                /* Some keyspace is sharded. */
    bool has_flush; /* A waiting FLUSHDB will rewrite the head, which must not change meanwhile. */
    /* Private. */
    bool is_stalled; /* The last wave finished no lane. */
    struct retry retry;
    struct buf waiting; /* Pointers to the lanes that have any. */
    struct cluster_session connections[LANE_CONNECTIONS];
    uint32_t *tags; /* Owned: by slot, a number that hashes to it. */
};

/* Forgets the keyspaces and the waiting commands, and releases everything. It is usable again. */
void lanes_clear(struct import_lanes *lanes);
/* Adds the keyspace of a database, and reads the keys of its lanes. Results as of target_ask. */
int lanes_open(struct import_lanes *lanes, unsigned database, struct space **out_space);
/* NULL if it is not open. */
struct space *lanes_find(struct import_lanes *lanes, unsigned database);
/* Deletes the keys of a keyspace's lanes. Results as of target_ask. */
int lanes_delete_keys(struct import_lanes *lanes, struct space *space);
/* Counts a keyspace's keys, without those of the import's state. Results as of target_ask. *out_own
 * counts the import's keys. */
int lanes_count_data(struct import_lanes *lanes,
                     struct space *space,
                     int64_t *out_count,
                     int64_t *out_own);
/* Sets a keyspace's import record. Q_OK, or Q_EUNAVAILABLE with target->error. */
int lanes_record_state(struct import_lanes *lanes,
                       struct space *space,
                       enum import_state state,
                       uint32_t write_digest);

/* `key` matters only in a sharded keyspace. */
struct lane *lane_of(struct space *space, const struct origin *origin, struct bytes key);
bool lane_has_applied(const struct lane *lane, const struct origin *origin);
/* Adds a command, unless the lane has applied its offset. */
void lanes_add(struct import_lanes *lanes,
               struct lane *lane,
               const struct origin *origin,
               const struct bytes *words,
               size_t count);
/* The same for FLUSHDB, which must spare the import's own state. The keyspace has one lane. */
void lanes_add_flush(struct import_lanes *lanes, struct space *space, const struct origin *origin);

/* Applies all waiting commands, for as long as that takes. Q_OK. With target->error: Q_EAGAIN, a
 * lane's key has an unexpected value; Q_ESTALE, only a new snapshot can get past a command;
 * Q_ECORRUPT, the cluster refuses one. After these, call lanes_clear. */
int lanes_commit(struct import_lanes *lanes);
/* The same for one wave: at most a transaction for each connection. */
int lanes_commit_some(struct import_lanes *lanes);

#endif
