/* Framing between nodes: how a message body is wrapped on a peer connection.
 *
 * A frame is a fixed header and a body. The header names the cluster, the sender and the receiver,
 * so that a node restarted with another node's address, or a node of another cluster, is noticed on
 * the first frame instead of corrupting a log. One checksum covers header and body, because TCP's
 * checksum has only 16 bits and is recomputed by middleboxes, and a flipped bit in a log entry
 * would be replicated permanently.
 *
 *    0        4    5    6      8        12       16       20          28          36
 *    | magic  | ver|flag|number| length | from   | to     | cluster   | checksum  | body ...
 *      u32      u8   u8   u16    u32      u32      u32      u64         u64
 *
 * All integers are little endian. docs/formats/frame.md is the full description.
 *
 * Nothing is allocated or copied: frame_seal writes the header in front of the body, and a parsed
 * frame borrows its body from the input. The transport checks the addressing with frame_is_for; the
 * node checks the cluster id.
 */
#ifndef Q_WIRE_FRAME_H
#define Q_WIRE_FRAME_H

#include "base/bytes.h"
#include "base/ids.h"
#include "base/limits.h"

#include <stdbool.h>

#define FRAME_HEADER_SIZE ((size_t)36)
#define FRAME_MAGIC       0x31465251U /* "QRF1" as bytes. */
#define FRAME_VERSION     1U
#define FRAME_BODY_MAX    (FRAME_SIZE_MAX - FRAME_HEADER_SIZE)
/* A flag: the frame travels on a control connection. */
#define FRAME_CONTROL 0x01U
/* A flag: the frame asks which node listens at the peer port, or answers that question on the same
 * connection. */
#define FRAME_IDENTIFY 0x02U
/* A flag: the sender shares connections, and `number` may be set (wire/duplex.h). */
#define FRAME_SHARES 0x04U
/* A flag: the frame is part of a greeting (net/peer/greeting.h). */
#define FRAME_GREETING 0x08U

struct frame {
    uint8_t flags; /* `flags` and `number` are used only by the transport. */
    uint16_t number;
    uint64_t cluster_id;
    node_id from;
    node_id to;
    struct bytes body; /* frame_parse: borrowed from the input. frame_seal ignores it. */
};

/* Writes the header in front of a body that is already in place: `memory` is FRAME_HEADER_SIZE
 * bytes of room followed by the body, `size` bytes together. Returns Q_OK, or Q_ETOOBIG when size
 * exceeds FRAME_SIZE_MAX (then nothing is written). */
int frame_seal(uint8_t *memory, size_t size, const struct frame *frame);

/* Parses the frame at the front of `in`. Returns:
 * - Q_OK: out_frame is filled and out_consumed is the frame's whole size.
 * - Q_EAGAIN: more bytes are needed; those present are valid so far.
 * - Q_EPROTO: not a frame, or an unsupported version.
 * - Q_ETOOBIG: the header announces more than FRAME_SIZE_MAX. No body is buffered first.
 * - Q_ECORRUPT: the checksum does not match.
 *
 * After any error but Q_EAGAIN the next frame boundary is unknown, so close the connection.
 */
int frame_parse(struct bytes in, struct frame *out_frame, size_t *out_consumed);

/* Whether node `self` may accept the frame: it is addressed to `self` and comes from another node.
 * A node that has no id yet (NODE_NONE) accepts frames for any id, since one of them may tell it
 * its id. A sender without an id may send to any node, with both `from` and `to` NODE_NONE. If this
 * returns false, the receiver closes the connection. The cluster id and the sender are validated
 * later. */
bool frame_is_for(const struct frame *frame, node_id self);

/* Size of the frame at the front of `in` as its header announces it, so that a reader can make room
 * in one step; 0 when the header is not complete or not acceptable. */
size_t frame_announced_size(struct bytes in);
/* Parses the header of a frame whose body may still be arriving, and so does not verify the
 * checksum. Returns false if the header is incomplete or invalid. */
bool frame_peek(struct bytes in, struct frame *out_header);

#endif
