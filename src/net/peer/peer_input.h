/* The incoming half of the talk between nodes: a listener whose connections carry frames to us.
 *
 * Every frame must be whole and for us; the first one that is not ends its connection. Whether the
 * sender is known is for the receiver to judge. These connections also carry the frames that a link
 * returns (struct peer_carrier), those of peer_input_send_back, and the answer to a FRAME_IDENTIFY.
 */
#ifndef Q_NET_PEER_PEER_INPUT_H
#define Q_NET_PEER_PEER_INPUT_H

#include "base/ids.h"
#include "net/listener/listener.h"
#include "net/peer/frame_input.h"
#include "wire/frame.h"

struct peer_input;
struct peer_link;

struct peer_input_options {
    struct address address;
    bool awaits_address;          /* As in struct listener_options. */
    const struct tls_policy *tls; /* Likewise. Only node certificates are accepted. */
    void *context;
    /* Whose frames these are; NODE_NONE while this node has no number: then it takes those for any,
     * since it may be told its number by one. */
    node_id (*self)(void *context);
    /* Frames of other clusters are passed on, whomever they are for. May be NULL. */
    uint64_t (*cluster_id)(void *context);
    /* A message, borrowed during the call. Its cluster id is the receiver's to judge: a node of
     * another cluster, or of none yet, may have to be answered. */
    void (*receive)(void *context, const struct frame *frame);
    data_arrived_fn data_arrived; /* May be NULL. */
    /* This node's link to the sender of a frame, for the frame's channel; NULL = none. The function
     * may be NULL too. */
    struct peer_link *(*link_to_sender)(void *context, const struct frame *frame);
    /* Somebody has connected. May be NULL. */
    void (*accepted)(void *context);
};

struct peer_input_stats {
    uint64_t messages;
    uint64_t bytes;
    uint64_t malformed;  /* Not a frame, another version, or too long. */
    uint64_t corrupt;    /* The checksum did not match. */
    uint64_t wrong_node; /* Not for us. */
};

/* As listener_new. The caller owns the result: peer_input_free. */
int peer_input_new(struct loop *loop,
                   const struct peer_input_options *options,
                   struct peer_input **out_input,
                   char *error,
                   size_t error_size);
/* Stops listening and closes the connections; the loop has to run once more. NULL is fine. */
void peer_input_close(struct peer_input *input);
/* After peer_input_close and the loop's end. NULL is fine. */
void peer_input_free(struct peer_input *input);

/* Sends a frame of at most PEER_BACK_SIZE_MAX bytes over each connection that frame->to has
 * dialled, except those whose earlier frames have not left. One connection would not do: that of
 * the peer's keepalive thread discards its input, and looks like the others. */
void peer_input_send_back(struct peer_input *input, const struct frame *frame);

/* Whether a connection on which `peer` has sent a frame is still open. */
bool peer_input_is_connected(const struct peer_input *input, node_id peer);

uint16_t peer_input_port(const struct peer_input *input);
struct peer_input_stats peer_input_stats(const struct peer_input *input);
struct listener_stats peer_input_listener_stats(const struct peer_input *input);

#endif
