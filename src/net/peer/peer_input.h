/* The incoming half of the communication between nodes: a listener whose connections bring frames
 * to this node.
 *
 * Every frame must be intact and addressed to this node; the first one that is not ends its
 * connection. A frame that the guard does not trust is dropped, and its sender is asked to greet
 * (greeting.h). The receiver decides whether the sender is known. In the other direction, these
 * connections carry the frames that a link "returns" (struct peer_carrier), the frames of
 * peer_input_send_back, and the answer to a FRAME_IDENTIFY.
 */
#ifndef Q_NET_PEER_PEER_INPUT_H
#define Q_NET_PEER_PEER_INPUT_H

#include "base/ids.h"
#include "net/listener/listener.h"
#include "net/peer/frame_input.h"
#include "net/peer/greeting.h"
#include "wire/frame.h"

struct peer_input;
struct peer_link;

struct peer_input_options {
    struct address address;
    bool awaits_address;            /* As in struct listener_options. */
    const struct tls_policy *tls;   /* Borrowed; NULL = plain. Accepts only node certificates. */
    const struct peer_guard *guard; /* Borrowed; NULL = every peer is trusted. */
    void *context;
    /* Returns this node's id, or NODE_NONE while it has none. A node without an id accepts frames
     * for any node, because one of them may tell it its id. */
    node_id (*self)(void *context);
    /* Returns this node's cluster id. Frames of other clusters are passed on, whichever node they
     * are for. May be NULL. */
    uint64_t (*cluster_id)(void *context);
    /* Delivers a frame, borrowed during the call. The receiver must check its cluster id: a node of
     * another cluster, or of none yet, may need an answer. */
    void (*receive)(void *context, const struct frame *frame);
    data_arrived_fn data_arrived; /* May be NULL. */
    /* Returns this node's link to the frame's sender for the frame's channel, or NULL. The callback
     * itself may be NULL. */
    struct peer_link *(*link_to_sender)(void *context, const struct frame *frame);
    /* Called for each new connection. May be NULL. */
    void (*accepted)(void *context);
};

struct peer_input_stats {
    uint64_t messages;
    uint64_t bytes;
    uint64_t malformed;  /* Not a frame, another version, or too long. */
    uint64_t corrupt;    /* The checksum did not match. */
    uint64_t wrong_node; /* Not for us. */
};

/* Returns the same results as listener_new. The caller frees the input with peer_input_free. */
int peer_input_new(struct loop *loop,
                   const struct peer_input_options *options,
                   struct peer_input **out_input,
                   char *error,
                   size_t error_size);
/* Stops listening and closes the connections. The loop must run once more afterwards. `input` may
 * be NULL. */
void peer_input_close(struct peer_input *input);
/* Call after peer_input_close, once the loop has ended. `input` may be NULL. */
void peer_input_free(struct peer_input *input);

/* Sends a frame of at most PEER_BACK_SIZE_MAX bytes over every connection that frame->to has
 * dialled, except those that still have a backlog of earlier frames. One connection would not be
 * enough: the one from the peer's keepalive thread discards its input, and cannot be told from the
 * others. */
void peer_input_send_back(struct peer_input *input, const struct frame *frame);

/* Call when the guard has changed. Asks for new greetings, and returns no more frames on
 * connections that lack a proof. */
void peer_input_follow_guard(struct peer_input *input);

/* Whether a connection on which `peer` has sent a frame is still open. */
bool peer_input_is_connected(const struct peer_input *input, node_id peer);

uint16_t peer_input_port(const struct peer_input *input);
struct peer_input_stats peer_input_stats(const struct peer_input *input);
struct listener_stats peer_input_listener_stats(const struct peer_input *input);

#endif
