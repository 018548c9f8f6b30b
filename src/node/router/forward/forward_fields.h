/* The optional fields of a FORWARD_ORDERED, and those that precede the status of a FORWARD_REPLY.
 */
#ifndef Q_NODE_ROUTER_FORWARD_FORWARD_FIELDS_H
#define Q_NODE_ROUTER_FORWARD_FORWARD_FIELDS_H

#include "node/links/peer_message.h"
#include "node/router/request/node_request.h"

/* A flag in the stream number: reads are attached to this write. */
#define STREAM_HAS_READS 0x80U
/* A flag in the stream number: request_waited_ms follows, as a u16. */
#define STREAM_HAS_WAITED 0x40U

/* A write that may skip the log has these flags in place of a predecessor. */
#define SKIP_IS_ALLOWED    (UINT64_C(1) << 63)
#define SKIP_FOLLOWS_DOUBT (UINT64_C(1) << 62) /* See write_follows_doubt. */
#define SKIP_CONFIRMS_TERM (UINT64_C(1) << 61) /* The sender's replica follows in that term. */

/* A flag in a read's predecessor: its `unchanged_since` follows the stream number, as a u64. */
#define READ_HAS_SINCE (UINT64_C(1) << 60)
/* Another flag there: the time of an offer (own_copy.h) follows that, as a u64. */
#define READ_HAS_OFFER (UINT64_C(1) << 59)

/* A shorter wait is not reported to the node that asked. */
#define TIMED_WAIT_MS_MIN 5

/* The ordering fields of a FORWARD_ORDERED. */
struct forward_order {
    raft_term term;
    uint64_t predecessor; /* Id of the forward that it must follow; 0 = none. */
    uint64_t skip_flags;
    hlc_time unchanged_since;
    hlc_time offered;
    uint16_t waited_ms;
    uint8_t stream;
};

static inline struct forward_order forward_order_read(struct reader *r)
{
    struct forward_order order = {.term = read_u64(r)};
    const uint64_t word = read_u64(r);
    *((word & SKIP_IS_ALLOWED) != 0 ? &order.skip_flags : &order.predecessor) =
        word & ~(READ_HAS_SINCE | READ_HAS_OFFER);
    order.stream = read_u8(r);
    order.unchanged_since = (word & READ_HAS_SINCE) != 0 ? read_u64(r) : 0;
    order.offered = (word & READ_HAS_OFFER) != 0 ? read_u64(r) : 0;
    order.waited_ms = (order.stream & STREAM_HAS_WAITED) != 0 ? read_u16(r) : 0;
    return order;
}

/* Only a request that was slow carries its times back. */
static inline void reply_times_append(const struct request_times *times, struct buf *out)
{
    const uint32_t *ms = times->ms;
    if (ms[TIME_EXECUTION] == 0 && times->slowest == 0 &&
        ms[TIME_DISK] + ms[TIME_LOCK] + ms[TIME_LEADER] < TIMED_WAIT_MS_MIN) {
        return;
    }
    if (times->slowest != 0) {
        buf_append_uint(out, FORWARD_HEAVIEST, 1);
        buf_append_uint(out, times->slowest, 4);
    }
    buf_append_uint(out, FORWARD_TIMED, 1);
    for (size_t i = 0; i < TIME_CAUSE_COUNT; i++) {
        buf_append_uint(out, ms[i], 4);
    }
}

struct reply_prefixes {
    bool is_unchanged; /* FORWARD_UNCHANGED. */
    bool is_same;      /* FORWARD_SAME. */
    struct request_times times;
};

/* Reads the prefixes into `prefixes`, which is zeroed. Returns the status that follows them. */
static inline uint8_t reply_status_read(struct reader *r, struct reply_prefixes *prefixes)
{
    uint8_t status = read_u8(r);
    prefixes->is_unchanged = status == FORWARD_UNCHANGED;
    status = prefixes->is_unchanged ? read_u8(r) : status;
    prefixes->is_same = status == FORWARD_SAME;
    status = prefixes->is_same ? read_u8(r) : status;
    if (status == FORWARD_HEAVIEST) {
        prefixes->times.slowest = read_u32(r);
        status = read_u8(r);
    }
    if (status == FORWARD_TIMED) {
        for (size_t i = 0; i < TIME_CAUSE_COUNT; i++) {
            prefixes->times.ms[i] = read_u32(r);
        }
        status = read_u8(r);
    }
    return status;
}

#endif
