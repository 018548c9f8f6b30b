/* Advertises this node's client addresses to its peers, which need them for redirects.
 *
 * The addresses can change at every start, so they are not in the cluster map, whose changes need a
 * majority. A node sends them (PEER_ABOUT) when a connection comes up or they change, and then
 * every second until the peer confirms their hash. Messages of a sender's earlier processes are
 * dropped, so the last list received is the current one.
 *
 *   asks u8 (1: answer me), hash u64 of the list that the sender has of the receiver (0 = none),
 *   count u8, and for each address: protocol u8, port u16, name and host, each u8 size + bytes
 */
#ifndef Q_NODE_CONTROL_MEMBERSHIP_ADVERTISE_H
#define Q_NODE_CONTROL_MEMBERSHIP_ADVERTISE_H

#include "base/cursor.h"
#include "base/os/buf.h"
#include "node/control/health/routing_hints.h"

#define ADVERTISE_AGAIN_MS 1000
/* Interval of PEER_ADDRESSES. Most starts finish their rollback check sooner. */
#define ADVERTISE_WAITING_MS 500
/* Largest size of a message after its header. */
#define ADVERTISE_SIZE_MAX                                                                         \
    (10 + (size_t)LISTENERS_MAX * (5 + LISTENER_NAME_SIZE + CLIENT_HOST_SIZE))

struct advertise_list {
    size_t count;
    struct client_address addresses[LISTENERS_MAX];
};

void advertise_list_write(struct writer *w, const struct advertise_list *list);
/* Reads to the end of the input. Sets r->failed on anything that is not a list of distinct names
 * with addresses that a client could use. */
void advertise_list_read(struct reader *r, struct advertise_list *out_list);

/* advertise_send schedules sending the list when a peer's connection comes up or, with `forgot`,
 * when the peer has restarted. */
struct peer;
void advertise_send(const struct node_context *ctx, struct peer *peer, bool forgot);
/* Asks the peer for its addresses, even if they are known. Only an active node answers. */
void advertise_ask(struct control *control, const struct peer *peer);
void advertise_receive(struct control *control, node_id from, struct reader *r);
/* Handles a PEER_ADDRESSES, whose body is the list. A node sends it while its rollback check keeps
 * it from giving a sign of life, so that `quorate recover zone` finds it without a majority. */
void advertise_receive_waiting(struct control *control, node_id from, struct reader *r);
/* Sends the list to the peers that have not confirmed it. */
void advertise_tick(struct control *control);
/* When advertise_tick has something to do; UINT64_MAX = never. */
uint64_t advertise_next_deadline(const struct control *control);

#endif
