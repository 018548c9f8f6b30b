/* Checks that each node's cluster map is one that group 0 committed, and that its version never
 * decreases.
 *
 * A `map_book` follows group 0's log independently of the nodes: it applies each committed entry to
 * its own map, and records a hash of each version's encoding. Whenever a node's map version
 * changes, the map is compared with the book and with the other nodes' maps.
 */
#ifndef Q_SIM_CHECK_MAPS_H
#define Q_SIM_CHECK_MAPS_H

#include "base/os/buf.h"
#include "core/cluster/map.h"
#include "core/raft/raft.h"
#include "sim/check/violation.h"

/* What is known of one version. */
struct map_version {
    uint64_t hash; /* Hash of the encoded map; 0 = not seen yet. */
    bool is_committed;
    node_id node;         /* The first node that had this version. */
    uint64_t owners_hash; /* Hash of which shards own some sample keys. */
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
    struct cluster_map *map; /* The committed map; version 0 until there is one. */
    struct cluster_map *scratch;
    struct bytes *args;
    struct map_version *versions; /* By version. */
    size_t version_capacity;
    /* Copies of unapplied entries. They are needed because a replica may commit and compact an
     * entry in a turn that ends with its crash. */
    struct map_entry *pending;
    size_t pending_count;
    raft_index applied; /* The last entry of group 0 that was applied to `map`. */
};

void map_book_init(struct map_book *book, struct violation *violation);
void map_book_deinit(struct map_book *book);
/* Applies newly committed entries. Call after a turn of a node that has a replica of group 0.
 * `alone` is the node's map if the node is the only voter, else NULL. The book copies that map if
 * it has missed entries: a sole voter may commit and compact entries in a turn that ends with its
 * crash, and no other node has them. */
void map_book_follow(struct map_book *book,
                     const struct raft *raft,
                     const struct cluster_map *alone);
/* Checks a node's map after a turn. `owners_hash` is a hash of the owners of some sample keys, and
 * must be equal on all nodes. `*least` is the lowest version allowed, and is raised to the map's
 * version. */
void check_map(struct map_book *book,
               node_id node,
               const struct cluster_map *map,
               uint64_t owners_hash,
               uint64_t *least);
/* Call at the end of a run: checks that no node had a version that group 0 never committed. */
void check_maps_committed(const struct map_book *book);

#endif
