/* Chooses between the two connections of a pair of nodes
 * (docs/decisions/0173-shared-connections.md).
 *
 * TCP acknowledges with a packet of its own unless data is about to go the other way. So the node
 * with the higher id *returns* its frames on the connection that its peer has dialled, while both
 * are talking. The node with the lower id always writes on its own.
 *
 * Frames stay in order, because the sender changes connections only when all its frames have
 * arrived: it numbers them, and each frame of the peer repeats the last number received.
 *
 * Each node has one struct duplex for each peer and channel. Pure: the server and the simulator
 * supply the connections.
 */
#ifndef Q_WIRE_DUPLEX_H
#define Q_WIRE_DUPLEX_H

#include "wire/frame.h"

/* Linux delays an acknowledgement for this long. A later frame would save no packet. */
#define DUPLEX_ANSWER_MS 40
/* The sender's own connection is used at least this often, so that its faults are still found. */
#define DUPLEX_PROOF_MS 500
/* A larger write is acknowledged at once on either connection. */
#define DUPLEX_SIZE_MAX ((size_t)8 * 1024)
/* Control frames wait this long for returned ones that may be lost. Then they overtake them, and
 * keep to the sender's own connection for DUPLEX_AVOID_MS. */
#define DUPLEX_CONTROL_WAIT_MS 200
#define DUPLEX_AVOID_MS        2000

/* All zero at first. Frame numbers wrap around, and skip 0, which means none. */
struct duplex {
    bool peer_shares; /* Its frames have FRAME_SHARES, so it can read numbers. */

    /* At the lower id. */
    uint16_t received;   /* The peer's last numbered frame. */
    uint64_t connection; /* The peer's own connection that was last used. */
    uint32_t gaps;       /* In the frame numbers there, since a returned frame last arrived. */

    /* At the higher id. */
    uint16_t stamped;
    uint16_t written;
    uint16_t acknowledged;
    bool is_unnumbered;    /* The last frame got no number, because all were unacknowledged. */
    bool is_returning;     /* The last write went to the peer's connection. */
    uint64_t answer_by_ms; /* These two bound the time in which returning may begin or go on. */
    uint64_t prove_at_ms;
    uint64_t avoid_until_ms;
    uint64_t waits_since_ms; /* For the next acknowledgement. */
};

/* Sets the flag and the number of an outgoing frame between two members. Needs cluster version 5.
 */
void duplex_stamp(struct duplex *duplex, struct frame *frame);
/* A frame of the peer has arrived, on either connection. */
void duplex_note(struct duplex *duplex, const struct frame *frame, uint64_t now_ms);
/* duplex_note for a returned frame. False: later frames have overtaken it, and it must be dropped.
 */
bool duplex_accept_returned(struct duplex *duplex,
                            bool is_control,
                            const struct frame *frame,
                            uint64_t now_ms);
/* Call it before duplex_note, for a control frame on a connection that the peer has dialled. True:
 * returned frames do not arrive, so this node's own connection must be replaced. */
bool duplex_detect_stall(struct duplex *duplex, const struct frame *frame, uint64_t connection);
/* The frames stamped since the last call, of `size` bytes together, are to be written. True: on the
 * peer's connection. */
bool duplex_choose(struct duplex *duplex, bool is_control, size_t size, uint64_t now_ms);
/* Whether frames would be lost with the peer's connection. */
bool duplex_has_returned_frames(const struct duplex *duplex);
/* Either connection has ended. The peer may be another program from now on. */
void duplex_reset(struct duplex *duplex);

#endif
