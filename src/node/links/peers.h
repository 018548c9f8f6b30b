/* The table of peers (the other nodes of the cluster), and the functions that send messages to
 * them.
 *
 * The peers are the members of the newest cluster map, or of the bootstrap list before there is a
 * map. Other nodes are reached only as nonmembers (node/links/nonmembers.h).
 */
#ifndef Q_NODE_LINKS_PEERS_H
#define Q_NODE_LINKS_PEERS_H

#include "base/ids.h"
#include "base/list.h"
#include "base/os/buf.h"
#include "core/cluster/genesis.h"
#include "node/links/channels.h"
#include "node/links/cluster_clock.h"
#include "node/links/events.h"
#include "node/links/links.h"
#include "node/links/peer_message.h"
#include "node/links/resend.h"
#include "node/parts.h"

struct peer {
    node_id id;
    bool connected;
    /* The peer has been silent since its connection changed. If it has restarted, it would silently
     * drop a FORWARD addressed to its old incarnation. */
    bool may_have_restarted;
    struct cluster_address listed;  /* The address in the cluster map or the bootstrap list. */
    struct cluster_address address; /* To dial: `listed`, unless the peer has announced another. */
    uint64_t redirected_by;         /* The incarnation that announced `address`; 0 = none. */
    uint64_t incarnation;           /* Largest seen; 0 = not heard from. */
    uint64_t map_version;           /* The newest map version that its messages have shown. */
    struct peer_clock clock;
    struct peer_resend resend;
    struct peer_channels channels;

    /* Evidence of the peer's health (node/links/peer_health.h). */
    uint64_t known_at_ms; /* When it became a peer. */
    uint64_t heard_at_ms; /* Its last sign of life; 0 = none. */
    /* When it was last sent a sign of life that could not queue behind bulk data. */
    uint64_t sent_at_ms;
    uint64_t refused_at_ms; /* When a connection to it was last refused; 0 = never. */
    uint64_t asked_at_ms;   /* Time of the first FORWARD since its last reply; 0 = none. */
    uint64_t busy_until_ms; /* End of its announced stall (node/raft/stall_keepalive.h). */
    bool is_stalled;        /* Its last message was a keepalive of a stalled loop. */
    uint64_t stopping;      /* The incarnation that has announced its stop; 0 = none. */

    /* The newest cluster version that the peer supports (node/links/upgrade.h); 0 = not
     * announced. */
    uint16_t version_max;
    uint64_t version_incarnation; /* The incarnation that announced `version_max`. */
    uint64_t version_heard_at_ms;
    uint64_t version_tell_at_ms; /* When a refused peer may be sent the cluster version again. */
    uint64_t refusal_logged_for; /* The incarnation whose refusal has been logged. */

    /* Each higher part's state of this peer, owned by that part and opaque to the others. */
    struct raft_peer *raft;
    struct router_peer *router;
    struct leaderless_shards_peer *leaderless;
    struct control_peer *control;
};

/* NULL for an unknown id and for this node. Valid until the peers change. O(log n). */
struct peer *links_peer(const struct links *links, node_id id);
/* The peer with that address; NODE_NONE when there is none. O(n). */
node_id peers_id_at(const struct links *links, const struct cluster_address *address);
/* Sets the peers to the other nodes of ctx->list. A node's id is its index + 1. */
void peers_follow_list(struct links *links);
/* Sets the peers to the other members of ctx->view.map. Call it after each new map. */
void peers_follow_map(struct links *links);
/* Dials the peer at the address that it has announced, until the map lists a new one. This cannot
 * wait for the map: a map change needs a majority, whose addresses may have changed too. */
void peers_redirect(struct links *links,
                    struct peer *peer,
                    const struct cluster_address *address,
                    uint64_t incarnation);
bool peer_is_redirected(const struct peer *peer);
void peers_deinit(struct links *links);
/* The peers by index, sorted by id. */
size_t links_peer_count(const struct links *links);
struct peer *links_peer_at(const struct links *links, size_t place);

struct links *links_new(struct node_context *ctx, struct links_events events);
void links_free(struct links *links);

/* send.c */
/* Begins a message to a peer with its header; NULL = cannot be sent now, or there is no such peer.
 * End with links_send_end. */
struct buf *links_send_begin(struct links *links, node_id to, enum peer_message_type type);
/* As links_send_begin, for a type that may use either channel. */
struct buf *links_send_begin_on(struct links *links,
                                node_id to,
                                enum peer_message_type type,
                                enum channel channel);
void links_send_end(struct links *links, node_id to);
/* Send a whole message to one peer, or to each. It is dropped where it cannot be sent now. */
void links_send(struct links *links, node_id to, enum peer_message_type type, struct bytes body);
void links_send_to_all(struct links *links, enum peer_message_type type, struct bytes body);
/* Writes the header of a message to a non-member. */
void links_write_header(const struct links *links,
                        struct buf *out,
                        enum peer_message_type type,
                        uint64_t to_incarnation);

#endif
