/* The simulated network between nodes: directed links that delay, lose, duplicate and reorder
 * frames.
 *
 * As in the server (net/peer/peer_link.h), each node has its own outgoing connection to each other
 * node, and knows only the state of that connection. A connection is up, down, or half open (the
 * far end is gone and the near end has not noticed). Breaking a connection loses the frames in
 * flight, as TCP does. Blocking is per direction and silent: frames vanish while the connection
 * seems to be up. Frames travel as real bytes in the format of wire/frame.h, so only the production
 * code can detect a flipped bit, a truncated frame or a wrong address.
 *
 * With the option link_rate, each link has that bandwidth for the whole run. Frames leave the
 * sender's queue in order, and arrive when their last byte does. A cap is a fault that lowers the
 * rate for a while.
 *
 * Frames flagged FRAME_CONTROL have their own queue and order, like the server's control connection
 * (net/peer/control_link.h). The two queues share the link's bandwidth and its faults.
 *
 * wire/duplex.h may send a frame over the connection that the receiver dialled. Such a "returned"
 * frame is subject to the bandwidth and blocking of the link from its sender to its receiver. But
 * it keeps its order within the connection that carries it, and is lost if that connection breaks.
 */
#ifndef Q_SIM_WORLD_NETWORK_H
#define Q_SIM_WORLD_NETWORK_H

#include "base/bytes.h"
#include "base/ids.h"
#include "base/prng.h"
#include "sim/run/options.h"
#include "sim/world/events.h"
#include "sim/world/limits.h"
#include "wire/duplex.h"
#include "wire/frame.h"

/* Size of the sender's queue on a link without a cap: PEER_QUEUE_SIZE_MAX of
 * net/peer/peer_link.h. */
#define NETWORK_QUEUE_MAX (UINT64_C(64) << 20)

/* The ways to corrupt ("spoil") one frame. */
enum network_corrupt {
    SPOIL_NONE,
    SPOIL_CUT,     /* Only a prefix arrives: the connection breaks within the frame. */
    SPOIL_SPLICE,  /* Bytes in the middle are missing, and later frames fill the gap. */
    SPOIL_CLUSTER, /* The header names another cluster. */
    SPOIL_TO,      /* The header names another receiver. */
    SPOIL_FROM,    /* The header names a sender that is not in the cluster. */
    SPOIL_KINDS
};

struct network_link {
    bool is_connected;   /* As the sender believes. */
    bool is_half_open;   /* The far end is gone: what is sent is lost. */
    uint32_t blocks;     /* Number of partitions that currently cut the link. */
    uint64_t epoch;      /* Counts connections; frames of an earlier one are dropped. */
    uint64_t last_at_us; /* When the last frame sent will arrive. */
    uint64_t clogged_until_us;
    /* Bandwidth cap; excess bytes wait in the sender's queue. 0 = no cap. */
    uint64_t bytes_per_second;
    uint64_t queue_max;       /* In bytes; beyond this the sender cannot begin a frame. */
    uint64_t queue_ends_us;   /* When the queue will be empty. */
    uint64_t bytes_queued;    /* Total ever queued, on any connection. */
    uint64_t control_ends_us; /* As queue_ends_us and last_at_us, for the control connection. */
    uint64_t control_last_at_us;
    uint64_t shared_own_at_us; /* As last_at_us, without returned or is_sent_back frames. */
    /* The next two arrays are indexed by channel: 0 = data, 1 = control. */
    struct duplex duplex[2];
    uint64_t returned_last_at_us[2]; /* As last_at_us, for returned frames. */
    enum network_corrupt spoil;
    uint32_t spoil_after; /* Frames to let pass before corrupting one. */
};

struct network {
    struct network_options options;
    struct network_options usual; /* The options to restore when network_calm ends. */
    uint64_t calm_until_us;       /* End of network_calm; 0 = not in effect. */
    uint64_t replays_until_us;    /* Old frames may still arrive until this time. */
    struct prng prng;
    struct events *events;                                           /* Borrowed. */
    struct network_link links[SIM_NODES_MAX + 1][SIM_NODES_MAX + 1]; /* [from][to] */
    node_id node_count;                                              /* Ids are 1..node_count. */
    uint64_t sent;
    uint64_t lost;
    uint64_t spoilt;
    uint64_t returned;
    uint64_t overtakers; /* Data frames that changed connections and overtook earlier ones. */
};

void network_init(struct network *network,
                  const struct network_options *options,
                  struct events *events,
                  uint64_t seed);
/* Sends a copy of the frame, which may never arrive. A frame for a connection that is down is
 * lost. */
void network_send(struct network *network, uint64_t now_us, const struct frame *frame);
/* Arguments of network_carry, which is network_send with explicit endpoints. The frame's header may
 * not name them, because a node that has not joined yet has no id. */
struct network_way {
    node_id from;
    node_id to;
    const struct frame *frame; /* Borrowed. */
    bool is_sent_back; /* Sent on the connection that `to` dialled, with that link's faults. */
    bool shares;       /* May be returned: the sender is a member that has its map. */
    bool is_returned;  /* Set by network_carry. */
};
void network_carry(struct network *network, uint64_t now_us, const struct network_way *way);
/* False when the sender's queue for that peer is full. */
bool network_takes(
    const struct network *network, uint64_t now_us, node_id from, node_id to, bool is_control);
/* The bytes that all nodes have queued for `to` so far, frame headers included. */
uint64_t network_bytes_to(const struct network *network, node_id to);
/* Decides the fate of an EVENT_MESSAGE. Returns:
 * - Q_OK: deliver `out_frame`, whose body points into event->data.
 * - Q_ENOTFOUND: the frame was lost on the way.
 * - Q_ECORRUPT: the frame is damaged or not for this node; the receiver breaks the connection.
 * - Q_EAGAIN: the frame is truncated because the connection has broken.
 * - Q_EBUSY: the event is a part of a frame that is still arriving. */
int network_arrive(const struct network *network,
                   const struct event *event,
                   struct frame *out_frame);
/* Must be called for each frame that is delivered. */
void network_note_arrival(struct network *network,
                          const struct event *event,
                          const struct frame *frame,
                          uint64_t now_us);
/* Whether `from` has data frames in flight on the connection that `to` dialled. */
bool network_has_returned_frames(const struct network *network, node_id from, node_id to);

/* Blocks or unblocks one direction. Blocks are counted, so each needs its own unblocking. */
void network_block(struct network *network, node_id from, node_id to, bool blocked);
/* Holds back all frames on the link until `until_us`; they then arrive in order. */
void network_clog(struct network *network, node_id from, node_id to, uint64_t until_us);
uint64_t network_clogged_until(const struct network *network, node_id from, node_id to);
/* Whether neither direction is blocked. */
bool network_is_open(const struct network *network, node_id a, node_id b);
bool network_is_connected(const struct network *network, node_id from, node_id to);
void network_connect(struct network *network, node_id from, node_id to);
/* Closes the connection of `from` to `to`, visibly to `from`. */
void network_break(struct network *network, node_id from, node_id to);
/* Closes the connection of `from` to `to`, while `from` believes that it is still up. */
void network_half_open(struct network *network, node_id from, node_id to);
bool network_is_half_open(const struct network *network, node_id from, node_id to);
/* Caps the link's bandwidth for frames sent from now on. A rate of 0 removes the cap. */
void network_cap(struct network *network,
                 node_id from,
                 node_id to,
                 uint64_t bytes_per_second,
                 uint64_t queue_max);
/* Corrupts one frame on the link, after letting `after` frames pass. */
void network_corrupt(
    struct network *network, node_id from, node_id to, enum network_corrupt spoil, uint32_t after);
/* Returns when the last frame sent will arrive. A cap or a rare long delay can make this much later
 * than now. */
uint64_t network_last_arrival(const struct network *network, node_id from, node_id to);
/* Until `until_us`, frames are not lost, corrupted, duplicated or reordered at random, and have
 * only the ordinary delay. */
void network_calm(struct network *network, uint64_t until_us);
/* Unblocks every link and removes all faults except the ordinary delay. Connections keep their
 * state. */
void network_heal(struct network *network);

#endif
