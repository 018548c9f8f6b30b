/* Links to addresses that are not peers: the members that a joining node was told to contact, and
 * outside nodes that get an answer from this node.
 *
 * Each nonmember has at most one queued message, the newest, which is sent when the link is up.
 * Nothing is retransmitted: the asking side repeats its request.
 */
#ifndef Q_NODE_LINKS_NONMEMBERS_H
#define Q_NODE_LINKS_NONMEMBERS_H

#include "base/bytes.h"
#include "base/ids.h"
#include "base/os/buf.h"
#include "core/cluster/genesis.h"
#include "node/links/peer_message.h"
#include "node/parts.h"

/* Limit on the links. To add another, the link that would expire first is dropped. */
#define NONMEMBERS_MAX 16
/* A temporary link stays for this long after its last message was queued. */
#define NONMEMBER_STAYS_MS 10000

struct nonmember {
    node_id id; /* From LINK_NONMEMBER_FIRST on; never reused by a process. */
    struct cluster_address address;
    bool connected;
    bool has_message;
    enum peer_message_type type; /* Type of the queued message. */
    struct buf message;          /* Body of the queued message, without the header. */
    uint64_t until_ms;           /* UINT64_MAX: stays until nonmembers_forget. */
};

struct nonmembers {
    struct nonmember *all; /* Owned; sorted by id. */
    size_t count;
    node_id given; /* Number of ids assigned so far. */
};

/* Keeps a link to the address until nonmembers_forget, adding the link if there is none. */
void nonmembers_keep(struct links *links, const struct cluster_address *address);
/* Sends the message now, or when a link to that address is up. `body` is copied. */
void nonmembers_send(struct links *links,
                     const struct cluster_address *address,
                     enum peer_message_type type,
                     struct bytes body);
/* A message waits for the link to that address, and the next one would replace it. */
bool nonmembers_has_unsent(const struct links *links, const struct cluster_address *address);
/* Drops the message that is queued for the address, if it has that type. */
void nonmembers_cancel_send(struct links *links,
                            const struct cluster_address *address,
                            enum peer_message_type type);
void nonmembers_changed(struct links *links, node_id id, bool connected);
/* Drops the links that have expired. */
void nonmembers_tick(struct links *links);
uint64_t nonmembers_deadline(const struct links *links);
/* Drops all links. */
void nonmembers_forget(struct links *links);

#endif
