/* Links to addresses that are not those of peers: the members a newcomer was told of, and those who
 * asked this node something and get an answer.
 *
 * Each nonmember has one message waiting at most, the newest: it leaves when the link is up. What
 * matters is asked for again by whoever wants it.
 */
#ifndef Q_NODE_LINKS_NONMEMBERS_H
#define Q_NODE_LINKS_NONMEMBERS_H

#include "base/bytes.h"
#include "base/ids.h"
#include "base/os/buf.h"
#include "core/cluster/genesis.h"
#include "node/links/peer_message.h"
#include "node/parts.h"

/* At a time: the oldest guest goes before another one comes. */
#define NONMEMBERS_MAX 16
/* A guest's link stays so long after it was told something last. */
#define NONMEMBER_STAYS_MS 10000

struct nonmember {
    node_id id; /* From LINK_NONMEMBER_FIRST on, never given twice by a process. */
    struct cluster_address address;
    bool connected;
    bool has_message;
    enum peer_message_type type; /* Of the message that waits ... */
    struct buf message;          /* ... and its body behind the header. */
    uint64_t until_ms;           /* UINT64_MAX: stays until nonmembers_forget. */
};

struct nonmembers {
    struct nonmember *all; /* Owned; by id. */
    size_t count;
    node_id given; /* Ids so far. */
};

/* Keeps a link to that address; nothing when there is one already. */
void nonmembers_keep(struct links *links, const struct cluster_address *address);
/* Sends the message now, or when a link to that address is up. `body` is copied. */
void nonmembers_send(struct links *links,
                     const struct cluster_address *address,
                     enum peer_message_type type,
                     struct bytes body);
/* A message waits for the link to that address, and the next one would replace it. */
bool nonmembers_has_unsent(const struct links *links, const struct cluster_address *address);
/* A message of that type that still waits for a link to the address is not sent any more. */
void nonmembers_cancel_send(struct links *links,
                            const struct cluster_address *address,
                            enum peer_message_type type);
void nonmembers_changed(struct links *links, node_id id, bool connected);
/* Lets those go whose time is up. */
void nonmembers_tick(struct links *links);
uint64_t nonmembers_deadline(const struct links *links);
/* Forgets all. */
void nonmembers_forget(struct links *links);

#endif
