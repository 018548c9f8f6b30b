/* The outgoing half of the communication between nodes: one TCP connection to a peer, dialled by
 * this node.
 *
 * DESIGN
 *
 * Each node dials every other node and keeps that connection, so there is no need to choose between
 * two connections that cross. A link redials forever, at intervals of 50 ms to 500 ms with some
 * jitter: a healed partition must be noticed well within an election timeout, and redialling at
 * that pace is cheap. A peer that restarts connects to this node first, and the owner then cuts the
 * pause short (peer_link_redial).
 *
 * Messages are framed in place (wire/frame) in one queue per peer, and a turn's messages are sent
 * in one write. The queue is bounded. When it is full, or while there is no connection, a message
 * is lost, as the protocols expect of any network. Messages that were queued when a connection
 * broke are lost as well.
 *
 * While its own connection is up, a link may "return" frames: write them on the connection that the
 * peer has dialled, the "carrier", instead (wire/duplex.h). If the carrier ends with data frames in
 * flight, the link reports a disconnect and immediately a reconnect, but keeps its socket. A link
 * also reads the frames that the peer returns in that way, or sends back because it cannot connect
 * to this node (peer_input_send_back).
 *
 * With TLS, a link counts as connected once the peer has shown a node certificate for its host. If
 * the policy allows plain connections, a peer that hangs up on the first TLS message is assumed to
 * have no TLS, and the next dial is plain.
 *
 * A node that has a cluster's secret greets first (greeting.h), and its link counts as connected
 * once the peer has responded. If the secret is demanded and the peer has not proved it, the link
 * carries only public messages.
 *
 * A peer that vanishes silently is detected by TCP_USER_TIMEOUT: bytes that stay unacknowledged for
 * 3 s break the connection. A proxy may acknowledge bytes and never pass them on, so the owner also
 * resets a link over which the peer does not answer (node/control/health/reachability.h).
 */
#ifndef Q_NET_PEER_PEER_LINK_H
#define Q_NET_PEER_PEER_LINK_H

#include "base/ids.h"
#include "base/os/buf.h"
#include "net/address.h"
#include "net/loop.h"
#include "net/peer/frame_input.h"
#include "net/peer/greeting.h"
#include "net/peer/tcp_usage.h"
#include "net/tls_channel.h"
#include "wire/frame.h"

struct connection;
struct peer_link;

/* The most unsent bytes for one peer: enough for a full window of appends and the chunks of a
 * snapshot. */
#define PEER_QUEUE_SIZE_MAX ((size_t)64 * 1024 * 1024)

/* The largest frame for peer_input_send_back. */
#define PEER_BACK_SIZE_MAX 1024

struct peer_link_options {
    node_id peer;           /* From LINK_NONMEMBER_FIRST on: whichever node is at `address`. */
    struct address address; /* Resolved again for every dial, since the IP may change. */
    size_t queue_size_max;  /* 0 = PEER_QUEUE_SIZE_MAX. */
    const struct tls_policy *tls;   /* Borrowed; NULL = plain. */
    const struct peer_guard *guard; /* Borrowed; NULL = every peer is trusted. */
    /* Set for a control connection (net/peer/control_link.h), which dials this numeric address and
     * logs nothing. `address` still names the host of the certificate. Read by peer_link_new only.
     */
    const struct address *control_address;
    void *context;
    /* The sender and cluster id for each frame. They are NODE_NONE and 0 while this node has no id
     * or cluster yet. It then does not know the ids of others either, and addresses its frames to
     * whichever node is there. */
    node_id (*self)(void *context);
    uint64_t (*cluster_id)(void *context);
    void (*changed)(void *context, node_id peer, bool connected);
    /* A dial was refused: nothing listens at the address. May be NULL. */
    void (*refused)(void *context, node_id peer);
    /* Delivers a frame that the peer has returned or sent back, borrowed during the call. May be
     * NULL. */
    void (*receive)(void *context, const struct frame *frame);
    data_arrived_fn data_arrived; /* For returned frames. May be NULL. */
    /* Whether frames may be returned on the peer's connection. NULL = never. */
    bool (*shares)(void *context);
};

/* A connection accepted from a peer, on which this node's link to that peer may return frames. */
struct peer_carrier {
    struct connection *connection;
    struct buf out;         /* Owned. The connection's output. */
    uint64_t serial;        /* Grows with each new connection. */
    struct peer_link *link; /* The link that may write here; NULL = none. */
    struct tcp_baseline baseline;
};

struct peer_link_stats {
    uint64_t connects;
    uint64_t messages;
    uint64_t bytes;
    uint64_t returned_bytes; /* The part of `bytes` written on the peer's connection. */
    uint64_t dropped;        /* Messages refused because the queue was full. */
    uint64_t timeouts;       /* Connections that ended with a TCP timeout. */
    uint32_t pause_ms;       /* The pause before the latest redial, without jitter. */
};

/* Starts dialling. The caller frees the link with peer_link_close. */
struct peer_link *peer_link_new(struct loop *loop, const struct peer_link_options *options);
/* No callback is made afterwards. The link is freed in a later turn of the loop. `link` may be
 * NULL. */
void peer_link_close(struct peer_link *link);

/* Call when the peer may be back. If the last dial failed, dials again now. */
void peer_link_redial(struct peer_link *link);

/* Closes the connection and dials again. Call when the peer does not answer over it. */
void peer_link_reset(struct peer_link *link);

/* Greets the peer again, if there is a connection. `link` may be NULL, as in the next. */
void peer_link_greet(struct peer_link *link);
/* Returns the greeting of the current connection, borrowed; NULL = there is none. */
const struct greeting *peer_link_greeting(const struct peer_link *link);

/* Begins a message. Append its body to the result, then call peer_link_end. Returns NULL if the
 * link is down or its queue is full. */
struct buf *peer_link_begin(struct peer_link *link);
void peer_link_end(struct peer_link *link);

/* Call when a frame from the link's peer and channel has arrived on `carrier`. May call
 * `changed`. */
void peer_link_note_frame(struct peer_link *link,
                          const struct frame *frame,
                          struct peer_carrier *carrier);
/* Call when the carrier's connection has ended. May call `changed`. */
void peer_carrier_deinit(struct peer_carrier *carrier);

bool peer_link_is_connected(const struct peer_link *link);
/* Gets the address that the link is connected to. Returns false if it is not connected. */
bool peer_link_remote(const struct peer_link *link, struct sockaddr_storage *out_address);
/* The host that the peer's certificate names; "" if the connection is plain. Borrowed. */
const char *peer_link_tls_host(const struct peer_link *link);
/* Adds to `usage` what the link's connections have sent since the last call. What a closed
 * connection sent after its last sample is not counted. */
void peer_link_sample(struct peer_link *link, struct tcp_usage *usage);
struct peer_link_stats peer_link_stats(const struct peer_link *link);
/* Borrowed until the link is closed. */
const struct peer_link_options *peer_link_options(const struct peer_link *link);

#endif
