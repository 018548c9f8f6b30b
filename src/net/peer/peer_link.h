/* The outgoing half of the talk between nodes: one TCP connection to a peer, dialled by us.
 *
 * DESIGN
 *
 * Each node dials each other one and keeps that connection, so there is never a question of which
 * of two crossing connections is the right one. A link redials for ever, 50 ms to 500 ms apart with
 * some jitter: a healed partition must be noticed well within an election timeout, and seven nodes
 * redialling at that pace cost nothing. A peer that restarts connects to us first, and the owner
 * then cuts the pause short (peer_link_redial).
 *
 * Messages are sealed in place (wire/frame) into one queue per peer; a turn's messages leave in one
 * write. The queue is bounded: past it, or while there is no connection, a message is lost, which
 * the protocols expect of any network. What was queued when a connection broke is lost as well.
 *
 * While its own connection is up, a link may write on the one that the peer has dialled instead
 * (wire/duplex.h). If that ends with data frames under way, the link reports a break and at once a
 * new connection, but keeps its socket. A link reads what the peer returns in that way, or sends
 * back because it cannot connect to this node (peer_input_send_back).
 *
 * With TLS a link counts as connected once the peer has shown a node certificate for its host.
 * Where the policy allows plain connections, a peer that hangs up on the first TLS message is taken
 * for one without TLS, and the next dial is plain.
 *
 * A peer that is gone without a word is noticed by TCP_USER_TIMEOUT: unacknowledged bytes for 3 s
 * break the connection. A proxy may acknowledge bytes and never pass them on, so the owner also
 * resets a link over which the peer does not answer (node/control/health/reachability.h).
 */
#ifndef Q_NET_PEER_PEER_LINK_H
#define Q_NET_PEER_PEER_LINK_H

#include "base/ids.h"
#include "base/os/buf.h"
#include "net/address.h"
#include "net/loop.h"
#include "net/peer/frame_input.h"
#include "net/peer/tcp_usage.h"
#include "net/tls_channel.h"
#include "wire/frame.h"

struct connection;
struct peer_link;

/* Unsent bytes for one peer; enough for a full window of appends and a snapshot's chunks. */
#define PEER_QUEUE_SIZE_MAX ((size_t)64 * 1024 * 1024)

/* Of a frame that is sent back. */
#define PEER_BACK_SIZE_MAX 1024

struct peer_link_options {
    node_id peer;                 /* From LINK_NONMEMBER_FIRST on: whoever is at that address. */
    struct address address;       /* Looked up anew for every dial: its numbers may change. */
    size_t queue_size_max;        /* 0 = PEER_QUEUE_SIZE_MAX. */
    const struct tls_policy *tls; /* Borrowed; NULL = plain. */
    /* Set for a control connection (net/peer/control_link.h), which dials this numeric address and
     * logs nothing. `address` still names the host of the certificate. Read by peer_link_new only.
     */
    const struct address *control_address;
    void *context;
    /* Go into each frame; NODE_NONE and 0 while this node has no number or cluster yet: then it
     * does not know others' numbers either, and speaks to whoever is there. */
    node_id (*self)(void *context);
    uint64_t (*cluster_id)(void *context);
    void (*changed)(void *context, node_id peer, bool connected);
    /* A dial was refused: nothing listens at the address. May be NULL. */
    void (*refused)(void *context, node_id peer);
    /* A frame that the peer has returned or sent back, borrowed during the call. May be NULL. */
    void (*receive)(void *context, const struct frame *frame);
    data_arrived_fn data_arrived; /* For returned frames. May be NULL. */
    /* Whether the cluster's version allows shared connections. NULL = never. */
    bool (*shares)(void *context);
};

/* An accepted connection, on which the link to its dialler may return frames. */
struct peer_carrier {
    struct connection *connection;
    struct buf out;         /* Owned. The connection's output. */
    uint64_t serial;        /* A later connection has a larger one. */
    struct peer_link *link; /* That may write here; NULL = none. */
    struct tcp_baseline baseline;
};

struct peer_link_stats {
    uint64_t connects;
    uint64_t messages;
    uint64_t bytes;
    uint64_t returned_bytes; /* Of those, the ones written on the peer's connection. */
    uint64_t dropped;        /* Messages refused because the queue was full. */
    uint64_t timeouts;       /* Connections that ended because TCP gave up. */
    uint32_t pause_ms;       /* Before the latest redial, without jitter. */
};

/* Starts dialling. The caller owns the link: peer_link_close. */
struct peer_link *peer_link_new(struct loop *loop, const struct peer_link_options *options);
/* No callback comes after it; frees itself within the next turns of the loop. NULL is fine. */
void peer_link_close(struct peer_link *link);

/* The peer may be back: if the last dial has failed, the next one is made now. */
void peer_link_redial(struct peer_link *link);

/* The peer does not answer over this connection: breaks it off, and dials again. */
void peer_link_reset(struct peer_link *link);

/* Append the message's body to the result, then call peer_link_end. NULL: it cannot be sent. */
struct buf *peer_link_begin(struct peer_link *link);
void peer_link_end(struct peer_link *link);

/* A frame of the link's peer and channel has arrived on `carrier`. This may call `changed`. */
void peer_link_note_frame(struct peer_link *link,
                          const struct frame *frame,
                          struct peer_carrier *carrier);
/* The carrier's connection has ended. This may call `changed`. */
void peer_carrier_deinit(struct peer_carrier *carrier);

bool peer_link_is_connected(const struct peer_link *link);
/* The address that it is connected to; false when it is not. */
bool peer_link_remote(const struct peer_link *link, struct sockaddr_storage *out_address);
/* The host that the peer's certificate names; "" if the connection is plain. Borrowed. */
const char *peer_link_tls_host(const struct peer_link *link);
/* Adds what its connections have sent since the last call. The end of one that has closed is lost.
 */
void peer_link_sample(struct peer_link *link, struct tcp_usage *usage);
struct peer_link_stats peer_link_stats(const struct peer_link *link);
/* Borrowed until the link is closed. */
const struct peer_link_options *peer_link_options(const struct peer_link *link);

#endif
