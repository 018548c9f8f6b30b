/* Decodes the HELLO messages with which new nodes found a cluster; boot.c writes them. Pure. */
#ifndef Q_CORE_CLUSTER_BOOT_HELLO_H
#define Q_CORE_CLUSTER_BOOT_HELLO_H

#include "core/cluster/boot/founding.h"
#include "core/cluster/genesis.h"

#define HELLO_ASKS 1u /* The sender wants a hello back. */
#define HELLO_MAP  2u /* A map follows, not a list with the nonces heard so far. */
#define HELLO_VOTE 4u /* A majority decides on the map; a vote comes last. Never with MAP. */

/* A decoded HELLO. Layout: u8 flags, u16-sized own address, u64 own nonce, u64 own round, then with
 * HELLO_MAP a map, else a list and for each address the u64 nonce known (0 = not heard yet); at the
 * end for each address the u64 round last heard, and with HELLO_VOTE the vote (founding.h). */
struct hello {
    bool asks;
    bool has_map;
    struct cluster_address self;
    uint64_t nonce;
    uint64_t round;
    struct cluster_genesis map; /* Without HELLO_MAP: version 0, list and nonces as sent. */
    uint64_t rounds[CLUSTER_NODES_MAX];
    bool has_vote;
    struct founding_vote vote;
};

/* `out_hello` must be zeroed. Q_OK, or Q_EPROTO when the body is malformed. */
int hello_read(struct bytes body, struct hello *out_hello);

#endif
