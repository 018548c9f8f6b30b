/* The body of PEER_USAGE: what a node reports of one keyspace that has an
 * eviction policy. docs/formats/peer-messages.md has its bytes. */
#ifndef Q_NODE_RAFT_EVICTION_USAGE_MESSAGE_H
#define Q_NODE_RAFT_EVICTION_USAGE_MESSAGE_H

#include "base/cursor.h"
#include "base/ids.h"
#include "base/os/buf.h"
#include "core/cluster/map_limits.h"

/* No size in a message is larger, so that the sum over all shards cannot overflow. */
#define USAGE_BYTES_MAX (UINT64_C(1) << 50)

struct eviction_counts {
    uint64_t evicted_keys;
    uint64_t delayed_writes;
    uint64_t refused_writes;
    /* The live bytes that reshards have copied into shards, and deleted as copies. Only nodes of
     * the previous release use them. */
    uint64_t copied_bytes;
    uint64_t cleaned_bytes;
};

/* The sender's part in the keyspace. */
struct node_usage {
    bool leads;                    /* It leads at least one shard. */
    uint64_t led_bytes;            /* The live bytes of those shards. */
    uint64_t rank;                 /* The highest rank among them (usage.h). */
    struct eviction_counts counts; /* Since its process started. */
};

/* A shard's size at one point of its log. */
struct shard_size {
    group_id group;
    uint64_t index; /* The last applied entry. */
    uint64_t bytes;
    int64_t moved;     /* In the running reshard (db/machine/live_bytes.h). */
    bool is_complete;  /* All keys have been counted. */
    bool has_victims;  /* The policy covers some of its keys, and expiry is not held. */
    bool is_exhausted; /* Its leader has found no victim all the same. */
};

struct usage_row {
    struct shard_size size;
    bool is_from_follower;
    bool has_room; /* Writes that the leader has sent back should be sent again now. */
};

/* A message is a head and any number of rows. */
void usage_head_write(struct buf *out, keyspace_id keyspace, const struct node_usage *usage);
void usage_row_write(struct buf *out, const struct usage_row *row);
/* These mark `r` as failed if the bytes are malformed. */
struct node_usage usage_head_read(struct reader *r, keyspace_id *out_keyspace);
struct usage_row usage_row_read(struct reader *r);

#endif
