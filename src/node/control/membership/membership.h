/* How a node founds or joins a cluster, and what members do for those who join. */
#ifndef Q_NODE_CONTROL_MEMBERSHIP_MEMBERSHIP_H
#define Q_NODE_CONTROL_MEMBERSHIP_MEMBERSHIP_H

#include "base/bytes.h"
#include "node/parts.h"

struct cluster_address;
struct known_cluster;

void membership_init(struct control *control);
void membership_deinit(struct control *control);
/* The peer address that the node was started with. The map may have another. */
struct cluster_address membership_own_address(const struct node_context *ctx);
/* Whether the node is a founder, or wants to be one. */
bool membership_has_list(const struct control *control);
/* Whether the node may not found a cluster because it knows of one, but hears none of its
 * members. */
bool membership_is_blocked(const struct control *control);
/* Writes what the node is waiting for to become a member, as a terminated string; empty once it is
 * a member. */
void membership_text(const struct control *control, char *out, size_t size);

/* Which data directory a node runs on, and how that directory became part of its cluster. */
struct node_origin {
    uint64_t nonce;
    uint64_t incarnation;
    bool is_first_start;
    bool is_founder;
    bool is_recovered;
};
struct node_origin node_origin(const struct control *control);

/* boot_driver.c */
int boot_driver_start(struct control *control, char *error, size_t error_size);
void boot_driver_tick(struct control *control);
/* Sends a HELLO body to an address, which need not be a peer's. */
void boot_driver_send(struct control *control, const struct cluster_address *to, struct bytes body);
/* Handles a HELLO from any sender. */
void boot_driver_receive(struct control *control, struct bytes body);
/* Call when a member of `cluster` lists this node's address, but with the nonce of another data
 * directory. */
void boot_driver_claimed(struct control *control, const struct known_cluster *cluster);
uint64_t boot_driver_deadline(const struct control *control);

#endif
