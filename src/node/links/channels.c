#include "node/links/channels.h"

#include "node/context/context.h"
#include "node/links/peers.h"
#include "node/links/private.h"

#define CHECK_EVERY_MS 1000
/* Each periodic check causes a keepalive, so a working channel is never silent for this long. */
#define SILENT_MS         (2 * (uint64_t)CHECK_EVERY_MS)
#define FAILED_CHECKS_MAX 4

enum kind { KIND_QUERY = 0, KIND_RECEIPT = 1, KIND_KEEPALIVE = 2 };

static void send_message(struct links *links, node_id to, enum kind kind, uint64_t silent_ms)
{
    const enum channel channel = kind == KIND_KEEPALIVE ? CHANNEL_DATA : CHANNEL_CONTROL;
    struct buf *out = links_send_begin_on(links, to, PEER_CHANNELS, channel);
    if (out != NULL) {
        buf_append_uint(out, kind, 1);
        buf_append_uint(out, silent_ms < UINT32_MAX ? silent_ms : UINT32_MAX, 4);
        links_send_end(links, to);
    }
}

bool link_channels_are_separate(const struct node_context *ctx)
{
    return ctx->env->peer_begin_control != NULL && ctx->has_real_map;
}

void link_channels_note_data(struct links *links, node_id from, bool is_in_large_frame)
{
    struct peer *peer = links_peer(links, from);
    if (peer == NULL) {
        return;
    }
    const struct env *env = links->ctx->env;
    peer->channels.data_heard_at_ms = env->monotonic_ms(env->context);
    if (is_in_large_frame) {
        peer->channels.large_frame_at_ms = peer->channels.data_heard_at_ms;
    }
}

void link_channels_query(struct links *links, node_id to)
{
    if (link_channels_are_separate(links->ctx)) {
        send_message(links, to, KIND_QUERY, 0);
    }
}

void link_channels_receive(struct links *links, node_id from, struct reader *r)
{
    const uint8_t kind = read_u8(r);
    const uint32_t outgoing_silent_ms = read_u32(r);
    if (!reader_is_done(r)) {
        return;
    }
    struct peer_channels *channels = &links_peer(links, from)->channels;
    const uint64_t now_ms = links->ctx->now_ms;
    const uint64_t incoming_silent_ms = now_ms - channels->data_heard_at_ms;
    if (kind == KIND_QUERY) {
        send_message(links, from, KIND_RECEIPT, incoming_silent_ms);
        send_message(links, from, KIND_KEEPALIVE, 0);
    } else if (kind == KIND_KEEPALIVE) {
        channels->data_heard_at_ms = now_ms;
    } else if (kind == KIND_RECEIPT && outgoing_silent_ms < SILENT_MS) {
        channels->failed_checks = 0;
        const uint32_t recent_ms = links->ctx->options.election_min_ms;
        if (outgoing_silent_ms < recent_ms && incoming_silent_ms < recent_ms) {
            channels->flowing_at_ms = now_ms;
        }
    }
}

/* Answers the peer's periodic channel query and liveness probe in advance, so that it need not send
 * them. A receipt also tells the peer that its control channel works, so one is sent only if the
 * peer's own receipt has arrived since the last check. */
static void answer_unasked(struct links *links, const struct peer *peer)
{
    if (peer->channels.failed_checks == 1) {
        send_message(links, peer->id, KIND_RECEIPT,
                     links->ctx->now_ms - peer->channels.data_heard_at_ms);
    }
    send_message(links, peer->id, KIND_KEEPALIVE, 0);
    /* Peers must not record this start before the node has passed its rollback check (decision
     * 0013). */
    if (links->events.takes_part(links->events.owner) &&
        links_send_begin(links, peer->id, PEER_ALIVE) != NULL) {
        links_send_end(links, peer->id);
    }
}

bool link_channels_check_stuck(struct links *links, struct peer *peer)
{
    struct peer_channels *channels = &peer->channels;
    const uint64_t now_ms = links->ctx->now_ms;
    if (!link_channels_are_separate(links->ctx) || !peer->connected ||
        now_ms < peer->busy_until_ms || links_silent_ms(links, peer->id) >= SILENT_MS) {
        channels->failed_checks = 0;
    } else if (now_ms >= channels->check_at_ms) {
        channels->check_at_ms = now_ms + CHECK_EVERY_MS;
        channels->failed_checks += channels->failed_checks < FAILED_CHECKS_MAX;
        answer_unasked(links, peer);
        if (channels->failed_checks > 1) {
            link_channels_query(links, peer->id);
        }
    }
    return channels->failed_checks == FAILED_CHECKS_MAX;
}
