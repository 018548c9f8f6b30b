/* Map 1, from which a cluster begins: its addresses, and the nonce that proves each one's identity.
 *
 * A node's id is its place in the list, from 1. Map 1 is the sorted static list with one nonce per
 * address, and what decides where keys live at first; the cluster id is a hash of it, so two
 * clusters can never share one by accident.
 *
 * Everything here is a pure value; the caller owns it.
 */
#ifndef Q_CORE_CLUSTER_GENESIS_H
#define Q_CORE_CLUSTER_GENESIS_H

#include "base/cursor.h"
#include "base/ids.h"
#include "base/limits.h"

/* Of all keyspaces: each is a Raft group on several nodes. */
#define CLUSTER_SHARDS_MAX 4096
/* Voters of one group: Raft gains nothing past it. */
#define CLUSTER_REPLICAS_MAX 7

/* host:port and a terminator: 255 bytes of DNS name, ':', five digits. */
#define CLUSTER_ADDRESS_SIZE_MAX 262

/* A terminated text. */
struct cluster_address {
    char text[CLUSTER_ADDRESS_SIZE_MAX];
};

/* What the first nodes of a cluster are all started with. Invariant after cluster_list_sort: the
 * addresses are sorted, distinct, 1..CLUSTER_NODES_MAX. */
struct cluster_list {
    struct cluster_address addresses[CLUSTER_NODES_MAX];
    size_t count;
    uint16_t shard_count; /* Of the first keyspace, up to CLUSTER_SHARDS_MAX; 0 = 1. */
    uint8_t replication;  /* Its replicas, up to CLUSTER_REPLICAS_MAX; 0 = as many as that. */
};

/* Version 0 = there is no map. Otherwise `nonces` has one non-zero entry per address. */
struct cluster_genesis {
    uint64_t version;
    uint64_t cluster_id; /* cluster_genesis_id of map 1; never 0. */
    struct cluster_list list;
    uint64_t nonces[CLUSTER_NODES_MAX];
};

/* An encoded list is a u8 count and sized (u16) texts, shards u16, replication u8; a map adds
 * version, id and nonces. */
#define CLUSTER_LIST_ENCODED_MAX    (4 + CLUSTER_NODES_MAX * (2 + CLUSTER_ADDRESS_SIZE_MAX))
#define CLUSTER_GENESIS_ENCODED_MAX (16 + CLUSTER_LIST_ENCODED_MAX + CLUSTER_NODES_MAX * 8)

/* Copies a terminated or bounded text. Q_OK; Q_EINVAL unless it is host:port, the host of
 * 1..255 printable characters without blanks or commas, the port 1..65535 without leading zeros. */
int cluster_address_set(struct cluster_address *address, struct bytes text);
/* Borrowed. Cannot fail. */
struct bytes cluster_address_bytes(const struct cluster_address *address);

/* Order of addresses: host bytes, then port as a number. <0, 0, >0. */
int cluster_address_compare(const struct cluster_address *a, const struct cluster_address *b);

/* Sorts in place. Q_OK; Q_EINVAL when the list is empty, too long, or names an address twice. */
int cluster_list_sort(struct cluster_list *list);
/* The id of an address, NODE_NONE when it is not in the list. */
node_id cluster_list_find(const struct cluster_list *list, struct bytes address);
bool cluster_list_equal(const struct cluster_list *a, const struct cluster_list *b);
/* The same addresses, whatever else there is. */
bool cluster_list_same_nodes(const struct cluster_list *a, const struct cluster_list *b);
/* The same shards and replication. */
bool cluster_list_same_settings(const struct cluster_list *a, const struct cluster_list *b);
/* Never 0, so that 0 can mean "none". */
uint64_t cluster_list_hash(const struct cluster_list *list);

/* The nonce of a listed node that was absent when a majority founded the cluster. No directory has
 * it, so that member has never voted or acknowledged anything: its seat is vacant. */
uint64_t cluster_vacant_nonce(node_id id);

/* The cluster id that this map has as map 1: a hash of its addresses and nonces. Never 0. */
uint64_t cluster_genesis_id(const struct cluster_genesis *map);

void cluster_list_write(struct writer *w, const struct cluster_list *list);
/* Sets r->failed on anything but a sorted list of distinct well-formed addresses, and on numbers
 * beyond their limits. */
void cluster_list_read(struct reader *r, struct cluster_list *out_list);
void cluster_genesis_write(struct writer *w, const struct cluster_genesis *map);
/* Also checks that nonces are not 0 and that the id of map 1 is its hash. */
void cluster_genesis_read(struct reader *r, struct cluster_genesis *out_map);

#endif
