/* The genesis map (map 1), from which a cluster starts: the founding nodes' addresses, and for each
 * the random nonce that identifies its data directory.
 *
 * Map 1 holds the sorted static address list, one nonce per address, and the initial shard count
 * and replication factor. A node's id is its position in the list, counted from 1. The cluster id
 * is a hash of map 1, so two clusters do not share an id by accident.
 *
 * All types here are plain values that the caller owns.
 */
#ifndef Q_CORE_CLUSTER_GENESIS_H
#define Q_CORE_CLUSTER_GENESIS_H

#include "base/cursor.h"
#include "base/ids.h"
#include "base/limits.h"

/* Limit for all keyspaces together, because each shard is a Raft group on several nodes. */
#define CLUSTER_SHARDS_MAX 4096
/* Limit on the voters of one group. Raft gains nothing from more. */
#define CLUSTER_REPLICAS_MAX 7

/* host:port and a terminator: 255 bytes of DNS name, ':', five digits. */
#define CLUSTER_ADDRESS_SIZE_MAX 262

/* A NUL-terminated host:port. */
struct cluster_address {
    char text[CLUSTER_ADDRESS_SIZE_MAX];
};

/* The configuration that all founding nodes are started with. After cluster_list_sort, the
 * addresses are sorted and distinct, and there are 1..CLUSTER_NODES_MAX of them. */
struct cluster_list {
    struct cluster_address addresses[CLUSTER_NODES_MAX];
    size_t count;
    uint16_t shard_count; /* Shards of the first keyspace, up to CLUSTER_SHARDS_MAX; 0 = 1. */
    uint8_t replication;  /* Replicas per shard, up to CLUSTER_REPLICAS_MAX; 0 = that maximum. */
    bool awaits_restore;  /* The first keyspace is created with a mark (restore_mark.h). */
};

/* Version 0 = there is no map. Otherwise `nonces` has one non-zero entry per address. */
struct cluster_genesis {
    uint64_t version;
    uint64_t cluster_id; /* cluster_genesis_id of map 1; never 0. */
    struct cluster_list list;
    uint64_t nonces[CLUSTER_NODES_MAX];
};

/* An encoded list is a u8 count and sized (u16) texts, shards u16, replication u8 with
 * `awaits_restore` as its highest bit; a map adds version, id and nonces. */
#define CLUSTER_LIST_ENCODED_MAX    (4 + CLUSTER_NODES_MAX * (2 + CLUSTER_ADDRESS_SIZE_MAX))
#define CLUSTER_GENESIS_ENCODED_MAX (16 + CLUSTER_LIST_ENCODED_MAX + CLUSTER_NODES_MAX * 8)

/* Copies `text` into `address`. Returns Q_EINVAL unless it is host:port, with a host of 1..255
 * printable characters without blanks or commas, and a port in 1..65535 without leading zeros. */
int cluster_address_set(struct cluster_address *address, struct bytes text);
/* The result points into `address`. */
struct bytes cluster_address_bytes(const struct cluster_address *address);

/* Compares by host bytes, then by port number. Returns <0, 0 or >0. */
int cluster_address_compare(const struct cluster_address *a, const struct cluster_address *b);

/* Sorts in place. Q_OK; Q_EINVAL when the list is empty, too long, or names an address twice. */
int cluster_list_sort(struct cluster_list *list);
/* The id of an address, NODE_NONE when it is not in the list. */
node_id cluster_list_find(const struct cluster_list *list, struct bytes address);
bool cluster_list_equal(const struct cluster_list *a, const struct cluster_list *b);
/* Compares only the addresses. */
bool cluster_list_same_nodes(const struct cluster_list *a, const struct cluster_list *b);
/* Compares all but the addresses. */
bool cluster_list_same_settings(const struct cluster_list *a, const struct cluster_list *b);
/* Never 0, so that 0 can mean "none". */
uint64_t cluster_list_hash(const struct cluster_list *list);
/* The same without `awaits_restore`, which nodes that are started later need not have. */
uint64_t cluster_list_shared_hash(const struct cluster_list *list);

/* The placeholder nonce of a listed node that was absent when a majority founded the cluster. No
 * directory has this nonce, so that member has never voted or acknowledged anything. */
uint64_t cluster_vacant_nonce(node_id id);

/* The cluster version of map 1: the one that all founders' nonces are tagged with
 * (core/cluster/version.h), or 1 if they differ. Placeholder nonces are ignored. */
uint16_t cluster_genesis_version(const struct cluster_genesis *genesis);

/* Computes the cluster id from the genesis map: a hash of its address list, settings and nonces.
 * Never 0. */
uint64_t cluster_genesis_id(const struct cluster_genesis *map);

void cluster_list_write(struct writer *w, const struct cluster_list *list);
/* Sets r->failed on anything but a sorted list of distinct well-formed addresses, and on numbers
 * beyond their limits. */
void cluster_list_read(struct reader *r, struct cluster_list *out_list);
void cluster_genesis_write(struct writer *w, const struct cluster_genesis *map);
/* Also checks that nonces are not 0 and that the id of map 1 is its hash. */
void cluster_genesis_read(struct reader *r, struct cluster_genesis *out_map);

#endif
