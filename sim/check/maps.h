/* The cluster map of each node: one that group 0 has committed, and never an older one than before.
 *
 * The book follows group 0's log by itself: it applies each committed entry to a map of its own and
 * keeps, by version, a hash of what that is encoded. Nodes are compared with it, and with each
 * other, whenever their map has another version than at the last look.
 */
#ifndef Q_SIM_CHECK_MAPS_H
#define Q_SIM_CHECK_MAPS_H

#include "base/os/buf.h"
#include "core/cluster/map.h"
#include "core/raft/raft.h"
#include "sim/check/violation.h"

/* What is known of one version. */
struct map_version {
    uint64_t hash; /* Of its encoding; 0 = nobody has it yet. */
    bool is_committed;
    node_id node;         /* Whose map it was first ... */
    uint64_t owners_hash; /* ... and whose keys are where by it. */
    bool has_owners;
};

/* An entry of group 0 that some log has held, and that is not in the book's map yet. */
struct map_entry {
    raft_index index;
    raft_term term;
    raft_term previous_term;
    enum raft_entry_kind kind;
    struct buf payload; /* Owned. */
};

struct map_book {
    struct violation *violation; /* Borrowed. */
    /* Owned. */
    struct cluster_map *map; /* As committed; version 0 before there is one. */
    struct cluster_map *scratch;
    struct bytes *args;
    struct map_version *versions; /* By version. */
    size_t version_capacity;
    /* Every replica may commit and compact an entry in a turn that ends with its death. */
    struct map_entry *pending;
    size_t pending_count;
    raft_index applied; /* Entries of group 0 that are in `map`. */
};

void map_book_init(struct map_book *book, struct violation *violation);
void map_book_deinit(struct map_book *book);
/* After a turn of a node with a replica of group 0: takes in what is newly committed. `alone` is
 * the node's map when it is the only voter, else NULL: it may have committed and dropped entries
 * of its log in a turn that ended with its death, which nobody else can show. */
void map_book_follow(struct map_book *book,
                     const struct raft *raft,
                     const struct cluster_map *alone);
/* The node's map after a turn. `owners_hash`: of who owns some keys, the same for all nodes.
 * `least`: the version it must not fall below; raised. */
void check_map(struct map_book *book,
               node_id node,
               const struct cluster_map *map,
               uint64_t owners_hash,
               uint64_t *least);
/* At the end: no node had a version that group 0 has never committed. */
void check_maps_committed(const struct map_book *book);

#endif
