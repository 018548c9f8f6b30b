/* Many production nodes in one process, for what a large cluster costs: files and engines in
 * memory, time that jumps in milliseconds, a network that loses nothing, no checkers.
 *
 * The nodes begin as members of a cluster map made here, of any size; ids are 1 to `count`. Every
 * message takes a millisecond, and so does every write of a log. */
#ifndef Q_TESTS_HARNESS_CROWD_H
#define Q_TESTS_HARNESS_CROWD_H

#include "core/cluster/map.h"
#include "node/links/peer_message.h"
#include "node/node.h"

#define CROWD_TYPES_MAX 128 /* Above every enum peer_message_type. */

struct crowd;
struct disk;
struct crowd_message;

struct crowd_place {
    struct crowd *crowd;
    node_id id;
    struct env env;
    struct disk *disk;
    struct engine *engine;
    struct node *node;
    struct buf out;
    bool job;        /* The log has something to write. */
    bool has_events; /* Since the last turn. */
    uint64_t deadline_ms;
    uint64_t turns;
};

/* What was sent, of each type. */
struct crowd_traffic {
    uint64_t messages[CROWD_TYPES_MAX];
    uint64_t bytes[CROWD_TYPES_MAX]; /* With the headers of frames. */
};

struct crowd {
    size_t count;
    uint64_t now_ms;
    struct cluster_map *map;      /* Owned: what all begin with. */
    struct crowd_place *places;   /* Owned: by id - 1. */
    struct crowd_message *first;  /* Owned: what is under way, in order of arrival. */
    struct crowd_message **last;  /* Where the next one is linked. */
    struct crowd_traffic traffic; /* Since it was last cleared. */
    uint64_t turns;               /* Likewise, of all nodes. */
    uint64_t writes_done;
    uint64_t writes_failed;
    size_t split; /* So many nodes are cut off from the others. */
    bool stopping;
};

/* Starts `count` nodes, at most CLUSTER_NODES_MAX, that share `shards` shards of `replication`
 * replicas, and connects all to all. End with crowd_close. */
void crowd_open(struct crowd *crowd,
                size_t count,
                uint16_t shards,
                uint8_t replication,
                uint32_t quiet_after_ms);
/* Likewise, with a map of the caller's, which is copied. */
void crowd_open_map(struct crowd *crowd, const struct cluster_map *map, uint32_t quiet_after_ms);
/* Cuts all links between the first `first` nodes and the others; 0 brings them back. */
void crowd_split(struct crowd *crowd, size_t first);
void crowd_close(struct crowd *crowd);
void crowd_run(struct crowd *crowd, uint64_t ms);
/* Every shard has a leader that has committed in its term and whom its members follow. */
bool crowd_is_settled(const struct crowd *crowd);
/* Groups of shards that are quiet on all their nodes. */
size_t crowd_quiet_count(const struct crowd *crowd);
/* Writes to the shard at that place of the map, at its leader's node. */
void crowd_write(struct crowd *crowd, size_t shard);
/* Forgets traffic and turns so far. */
void crowd_clear(struct crowd *crowd);
/* Messages of all types. */
uint64_t crowd_messages(const struct crowd *crowd);
uint64_t crowd_bytes(const struct crowd *crowd);

#endif
