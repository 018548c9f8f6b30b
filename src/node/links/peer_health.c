#include "node/links/peer_health.h"

#include "node/context/context.h"
#include "node/links/private.h"

uint64_t links_silent_ms(const struct links *links, node_id id)
{
    const struct peer *peer = links_peer(links, id);
    if (id == links->ctx->self) {
        return 0;
    }
    const uint64_t heard_at_ms = peer != NULL ? peer->heard_at_ms : 0;
    return links->ctx->now_ms -
           (heard_at_ms > links->ctx->started_at_ms ? heard_at_ms : links->ctx->started_at_ms);
}

uint32_t node_dead_after_ms(const struct node_context *ctx)
{
    const uint32_t ms = ctx->options.dead_after_ms;
    return ms > 0 ? ms : DEAD_AFTER_MS;
}

/* A peer that was never heard counts as live for one election timeout after this node's start. */
bool peer_is_live(const struct links *links, node_id id)
{
    if (id == links->ctx->self) {
        return true;
    }
    const struct peer *peer = links_peer(links, id);
    const uint32_t limit_ms = links->ctx->options.election_max_ms;
    return peer != NULL && peer->connected &&
           (links_silent_ms(links, id) < limit_ms ||
            links->ctx->now_ms < peer->channels.large_frame_at_ms + limit_ms);
}

bool peer_is_heard(const struct links *links, node_id id)
{
    const struct peer *peer = links_peer(links, id);
    if (peer == NULL) {
        return id == links->ctx->self;
    }
    return links_silent_ms(links, id) <
           (peer->connected ? PEER_HEARD_CONNECTED_MS : PEER_HEARD_BROKEN_MS);
}

bool peer_is_dead(const struct links *links, node_id id)
{
    return links_silent_ms(links, id) >= node_dead_after_ms(links->ctx);
}

bool peer_answers(const struct node_context *ctx, const struct peer *peer)
{
    return peer->asked_at_ms == 0 || ctx->now_ms < peer->asked_at_ms + ctx->options.election_max_ms;
}

bool peer_is_stopped(const struct peer *peer)
{
    return !peer->connected && peer->refused_at_ms > peer->heard_at_ms;
}

bool peer_is_stopping(const struct links *links, node_id id)
{
    const struct peer *peer = links_peer(links, id);
    if (peer == NULL) {
        return id == links->ctx->self && links->is_stopping;
    }
    return peer->connected && peer->stopping != 0 && peer->stopping == peer->incarnation;
}

void links_begin_stop(struct links *links)
{
    links->is_stopping = true;
}
