#include "node/links/resend.h"

#include "base/mark.h"
#include "node/context/context.h"
#include "node/links/peers.h"
#include "node/links/private.h"

/* A link that works in one direction returns no echo, but still gets the data after this time. */
#define HOLD_MS_MAX 3000
/* After an echo, an acknowledgement may still need a log sync and a report interval. Both take
 * longer the more was queued before the echo, so the grace period for it is the echo's round trip,
 * up to this limit. */
#define GRACE_MS_MAX 1500
/* Charged for the headers of a message and its answer. */
#define OVERHEAD_SIZE 128

static void send_echo(struct links *links, node_id to, bool is_reply, uint64_t time_ms)
{
    struct buf *out = links_send_begin(links, to, PEER_ECHO);
    if (out != NULL) {
        buf_append_uint(out, is_reply, 1);
        buf_append_uint(out, time_ms, 8);
        links_send_end(links, to);
    }
}

static bool take_from_budget(struct peer_resend *resend, uint64_t now_ms, size_t size)
{
    if (now_ms >= resend->refill_at_ms) {
        resend->refill_at_ms = now_ms + RESEND_PERIOD_MS;
        resend->budget = RESEND_BUDGET;
    }
    if (size > resend->budget) {
        return false;
    }
    resend->budget -= size;
    return true;
}

bool resend_admit(struct links *links, node_id to, uint64_t sent_ms, size_t size)
{
    struct peer *peer = links_peer(links, to);
    const uint64_t now_ms = links->ctx->now_ms;
    if (peer == NULL || sent_ms == 0) {
        return true;
    }
    struct peer_resend *resend = &peer->resend;
    if (now_ms >= resend->grace_until_ms) {
        resend->drained_ms = resend->echoed_ms;
    }
    const bool is_silent = now_ms >= sent_ms + HOLD_MS_MAX &&
                           now_ms >= resend->grace_until_ms + HOLD_MS_MAX &&
                           now_ms >= peer->channels.flowing_at_ms + HOLD_MS_MAX;
    if (sent_ms < resend->drained_ms || is_silent ||
        take_from_budget(resend, now_ms, size + OVERHEAD_SIZE)) {
        return true;
    }
    Q_MARK(RESEND_HELD);
    if (now_ms >= resend->request_at_ms) {
        resend->request_at_ms = now_ms + RESEND_PERIOD_MS;
        send_echo(links, to, false, now_ms);
        link_channels_query(links, to);
    }
    return false;
}

void resend_receive_echo(struct links *links, node_id from, struct reader *r)
{
    const uint8_t is_reply = read_u8(r);
    const uint64_t time_ms = read_u64(r);
    if (!reader_is_done(r) || is_reply > 1) {
        return;
    }
    if (is_reply == 0) {
        send_echo(links, from, true, time_ms);
        return;
    }
    struct peer_resend *resend = &links_peer(links, from)->resend;
    const uint64_t now_ms = links->ctx->now_ms;
    if (now_ms < resend->grace_until_ms || time_ms <= resend->echoed_ms || time_ms > now_ms) {
        return;
    }
    const uint64_t round_trip_ms = now_ms - time_ms;
    resend->drained_ms = resend->echoed_ms;
    resend->echoed_ms = time_ms;
    resend->grace_until_ms = now_ms + (round_trip_ms < GRACE_MS_MAX ? round_trip_ms : GRACE_MS_MAX);
}
