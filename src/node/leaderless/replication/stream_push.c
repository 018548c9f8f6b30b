/* Decides when each replica's stream of writes is sent to its peers: at once for the peers that a
 * waiting write needs, and otherwise after linger_ms (stream_batching.c marks the replicas). */
#include "node/context/context.h"
#include "node/leaderless/private.h"

/* Sends the stream to the peers that are not spare, or to all peers if the consistency level needs
 * more. */
static void push_urgent(struct leaderless_replica *replica)
{
    const struct holders holders = leaderless_holders(replica->shards, replica->group);
    const uint32_t fastest = leaderless_fastest(replica->shards, &holders);
    const bool needs_spares = !holders_suffice(&holders, replica->urgency, fastest);
    replica->urgency = LEADERLESS_ONE;
    for (size_t i = 0; i < replica->core.peer_count; i++) {
        if (needs_spares || !node_peer_is_spare(replica->shards, replica->core.peers[i].node)) {
            leaderless_replica_push(replica, i);
        }
    }
}

/* Sends the stream to the peers that are due. Returns false if a spare peer was skipped, which
 * happens only if there are new quorum writes. */
static bool push_lingering(struct leaderless_replica *replica, bool serves_spares)
{
    bool is_complete = true;
    for (size_t i = 0; i < replica->core.peer_count; i++) {
        const struct leaderless_peer *peer = &replica->core.peers[i];
        if (serves_spares || replica->awaited <= peer->sent ||
            !node_peer_is_spare(replica->shards, peer->node)) {
            leaderless_replica_push(replica, i);
        } else {
            is_complete = false;
        }
    }
    return is_complete;
}

static void push_news(struct leaderless_shards *shards)
{
    const bool serves_spares = shards->ctx->now_ms >= shards->spares_at_ms;
    shards->spares_served_ms = serves_spares ? shards->ctx->now_ms : shards->spares_served_ms;
    shards->push_at_ms = shards->ctx->now_ms + shards->ctx->options.linger_ms;
    struct list unfinished;
    list_init(&unfinished);
    while (!list_is_empty(&shards->news)) {
        struct leaderless_replica *replica =
            LIST_ITEM(shards->news.next, struct leaderless_replica, news_link);
        list_remove(&replica->news_link);
        if (!push_lingering(replica, serves_spares)) {
            list_append(&unfinished, &replica->news_link);
            shards->push_at_ms = shards->spares_at_ms;
        }
        leaderless_feed_wake(replica);
    }
    while (!list_is_empty(&unfinished)) {
        struct list *link = unfinished.next;
        list_remove(link);
        list_append(&shards->news, link);
    }
}

void leaderless_shards_push(struct leaderless_shards *shards)
{
    const struct list *news = &shards->news;
    for (struct list *link = news->next; link != news && shards->is_urgent; link = link->next) {
        struct leaderless_replica *replica = LIST_ITEM(link, struct leaderless_replica, news_link);
        if (replica->urgency != LEADERLESS_ONE) {
            push_urgent(replica);
        }
    }
    shards->is_urgent = false;
    if (!list_is_empty(news) && shards->ctx->now_ms >= shards->push_at_ms) {
        push_news(shards);
    }
}

uint64_t leaderless_shards_push_deadline(const struct leaderless_shards *shards)
{
    if (list_is_empty(&shards->news)) {
        return UINT64_MAX;
    }
    return shards->is_urgent || shards->push_at_ms < shards->ctx->now_ms ? shards->ctx->now_ms
                                                                         : shards->push_at_ms;
}
