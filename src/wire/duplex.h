/* Chooses which of the two connections between a pair of nodes carries a frame, to save TCP
 * acknowledgement packets (docs/decisions/0115).
 *
 * Each node dials the other; the connection that a node dialled is its "own". TCP sends a separate
 * acknowledgement packet unless data is about to go the other way. So while both nodes are sending,
 * the node with the higher id writes its frames on the connection that its peer dialled. These are
 * called "returned" frames. The node with the lower id always writes on its own connection.
 *
 * Frames stay in order, because the sender switches connections only when all its frames have
 * arrived. To know that, it numbers them, and each frame from the peer echoes the last number
 * received.
 *
 * Each node has one struct duplex for each peer and channel. This module does no I/O: the server
 * and the simulator supply the connections.
 */
#ifndef Q_WIRE_DUPLEX_H
#define Q_WIRE_DUPLEX_H

#include "wire/frame.h"

/* Linux delays a TCP acknowledgement for this long. Returning a frame later than that would save no
 * packet. */
#define DUPLEX_ANSWER_MS 40
/* The sender uses its own connection at least this often, so that a failure of that connection is
 * still detected. */
#define DUPLEX_PROOF_MS 500
/* Larger writes are not returned, because TCP acknowledges them at once on either connection. */
#define DUPLEX_SIZE_MAX ((size_t)8 * 1024)
/* If returned control frames stay unacknowledged for DUPLEX_CONTROL_WAIT_MS, they may be lost.
 * Later control frames then overtake them on the sender's own connection, and stay there for
 * DUPLEX_AVOID_MS. */
#define DUPLEX_CONTROL_WAIT_MS 200
#define DUPLEX_AVOID_MS        2000

/* Zero-initialized. Frame numbers wrap around and skip 0, which means "no number". */
struct duplex {
    bool peer_shares; /* The peer's frames have FRAME_SHARES, so it can read numbers. */

    /* Used by the node with the lower id. */
    uint16_t received;   /* Number of the peer's last numbered frame. */
    uint64_t connection; /* The peer-dialled connection that last carried a frame. */
    uint32_t gaps;       /* Gaps in its frame numbers since a returned frame last arrived. */

    /* Used by the node with the higher id. First, the last frame number assigned, written and
     * acknowledged. */
    uint16_t stamped;
    uint16_t written;
    uint16_t acknowledged;
    bool is_unnumbered;    /* The last frame got no number, because all numbers were in use. */
    bool is_returning;     /* The last write went to the peer's connection. */
    uint64_t answer_by_ms; /* Frames are returned only before this time and `prove_at_ms`. */
    uint64_t prove_at_ms;
    uint64_t avoid_until_ms;
    uint64_t waits_since_ms; /* Start of the wait for the next acknowledgement. */
};

/* Sets the flag and the number of an outgoing frame between two members.
 */
void duplex_stamp(struct duplex *duplex, struct frame *frame);
/* Records a frame that has arrived from the peer, on either connection. */
void duplex_note(struct duplex *duplex, const struct frame *frame, uint64_t now_ms);
/* Like duplex_note, for a returned frame. Returns false if later frames have overtaken it; the
 * caller must then drop it. */
bool duplex_accept_returned(struct duplex *duplex,
                            bool is_control,
                            const struct frame *frame,
                            uint64_t now_ms);
/* Call before duplex_note, for a control frame on a connection that the peer dialled. Returns true
 * if the peer's returned frames are not arriving, so that this node's own connection must be
 * replaced. */
bool duplex_detect_stall(struct duplex *duplex, const struct frame *frame, uint64_t connection);
/* Chooses the connection for the frames stamped since the last call, which total `size` bytes.
 * Returns true for the peer's connection, false for this node's own. */
bool duplex_choose(struct duplex *duplex, bool is_control, size_t size, uint64_t now_ms);
/* Whether returned frames are unacknowledged, and could be lost if the peer's connection closed. */
bool duplex_has_returned_frames(const struct duplex *duplex);
/* Call when either connection has closed. Forgets what the peer supports, since it may restart as
 * another release. */
void duplex_reset(struct duplex *duplex);

#endif
