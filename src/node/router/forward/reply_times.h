/* Encodes and decodes the times of a slow request, which precede the status of a FORWARD_REPLY. */
#ifndef Q_NODE_ROUTER_FORWARD_REPLY_TIMES_H
#define Q_NODE_ROUTER_FORWARD_REPLY_TIMES_H

#include "node/links/peer_message.h"
#include "node/router/request/node_request.h"

/* A shorter wait is not reported to the node that asked. */
#define TIMED_WAIT_MS_MIN 5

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

/* Reads the times that `status` announces, if any. Returns the status that follows them. */
static inline uint8_t reply_times_read(struct reader *r,
                                       uint8_t status,
                                       struct request_times *times)
{
    if (status == FORWARD_HEAVIEST) {
        times->slowest = read_u32(r);
        status = read_u8(r);
    }
    if (status == FORWARD_TIMED) {
        for (size_t i = 0; i < TIME_CAUSE_COUNT; i++) {
            times->ms[i] = read_u32(r);
        }
        status = read_u8(r);
    }
    return status;
}

#endif
