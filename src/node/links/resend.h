/* Decides whether data may be sent to a peer again, once its retransmission timer has expired.
 *
 * On a saturated link an unanswered message is usually still queued, and a duplicate makes the
 * queue longer. So beyond a small budget, a retransmission waits for the reply to an echo request
 * that was sent after the data. Links keep order, so that reply shows that the data and its answer
 * are no longer queued. The wait also ends after 3 s without any reply or receipt (channels.h).
 * Only timing depends on this.
 *
 *   PEER_ECHO: is reply u8, the requester's monotonic ms u64
 */
#ifndef Q_NODE_LINKS_RESEND_H
#define Q_NODE_LINKS_RESEND_H

#include "base/cursor.h"
#include "base/ids.h"
#include "node/parts.h"

/* Bytes that may be retransmitted to a peer in RESEND_PERIOD_MS without an echo. */
#define RESEND_BUDGET    ((size_t)32 * 1024)
#define RESEND_PERIOD_MS 100
/* After a refusal, a caller with its own timer asks again after this long. */
#define RESEND_POLL_MS 20

/* The retransmission state of one peer. Times are by the monotonic clock; all zero at first. */
struct peer_resend {
    uint64_t drained_ms;     /* Whatever was sent before this time has left the link. */
    uint64_t echoed_ms;      /* The next value of drained_ms. */
    uint64_t grace_until_ms; /* When echoed_ms takes effect. */
    uint64_t request_at_ms;  /* The earliest time for the next echo request. */
    uint64_t refill_at_ms;   /* The end of the budget's period. */
    size_t budget;
};

/* Whether a message that was last sent at `sent_ms` (0 = never) may be sent now. `size` is the
 * bytes of its payload, or of its answer's. A refusal sends an echo request; the caller has to ask
 * again. */
bool resend_admit(struct links *links, node_id to, uint64_t sent_ms, size_t size);
void resend_receive_echo(struct links *links, node_id from, struct reader *r);

#endif
