/* When the stream of a copy is sent to which peer (decision 0085).
 *
 * A message and the sync that it causes cost far more than the writes in it. So a stream leaves at
 * once only for the peers that a waiting write needs, and for the others once in linger_ms. For
 * quorum writes those are the peers that confirmed the last one first. The rest are spare: each
 * acknowledged quorum write renews their wait, so they are called upon when acknowledgements stall.
 *
 * Only timing is decided here. What is acknowledged rests on confirmations alone.
 */
#include "core/leaderless/write_round.h"
#include "node/context/context.h"
#include "node/leaderless/private.h"
#include "node/links/peers.h"

/* Times linger_ms that a spare peer waits at most. */
#define SPARE_LINGERS 4

void copy_touch(struct copy *copy)
{
    if (list_is_empty(&copy->news_link)) {
        list_append(&copy->copies->news, &copy->news_link);
    }
}

void copy_hurry(struct copy *copy, enum leaderless_level level)
{
    copy->urgency = level > copy->urgency ? level : copy->urgency;
    copy->copies->is_urgent = true;
    copy_touch(copy);
}

void copies_note_quorum(struct copies *copies,
                        const struct holders *holders,
                        const struct write_round *write)
{
    for (size_t i = 0; i < holders->count; i++) {
        struct peer *peer = links_peer(copies->links, holders->members[i].node);
        if (peer != NULL) {
            peer->leaderless->is_spare = !write_round_has(write, peer->id);
        }
    }
    const uint64_t linger_ms = copies->ctx->options.linger_ms;
    const uint64_t renewed_ms = copies->ctx->now_ms + linger_ms;
    const uint64_t latest_ms = copies->spares_served_ms + SPARE_LINGERS * linger_ms;
    copies->spares_at_ms = renewed_ms < latest_ms ? renewed_ms : latest_ms;
}

bool node_peer_is_spare(const struct copies *copies, node_id id)
{
    const struct peer *peer = links_peer(copies->links, id);
    return peer != NULL && peer->leaderless->is_spare;
}

uint32_t copies_fastest(const struct copies *copies, const struct holders *holders)
{
    uint32_t fastest = holders_live(holders);
    for (size_t i = 0; i < holders->count; i++) {
        fastest &= ~((uint32_t)node_peer_is_spare(copies, holders->members[i].node) << i);
    }
    return fastest;
}

/* To the peers that are not spare, or to all when the level needs more than those. */
static void push_urgent(struct copy *copy)
{
    const struct holders holders = copy_holders(copy->copies, copy->group);
    const uint32_t fastest = copies_fastest(copy->copies, &holders);
    const bool needs_spares = !holders_suffice(&holders, copy->urgency, fastest);
    copy->urgency = LEADERLESS_ONE;
    for (size_t i = 0; i < copy->core.peer_count; i++) {
        if (needs_spares || !node_peer_is_spare(copy->copies, copy->core.peers[i].node)) {
            copy_push(copy, i);
        }
    }
}

/* False when a spare peer was left out. In a shard without new quorum writes none is. */
static bool push_lingering(struct copy *copy, bool serves_spares)
{
    bool is_complete = true;
    for (size_t i = 0; i < copy->core.peer_count; i++) {
        const struct leaderless_peer *peer = &copy->core.peers[i];
        if (serves_spares || copy->awaited <= peer->sent ||
            !node_peer_is_spare(copy->copies, peer->node)) {
            copy_push(copy, i);
        } else {
            is_complete = false;
        }
    }
    return is_complete;
}

static void push_news(struct copies *copies)
{
    const bool serves_spares = copies->ctx->now_ms >= copies->spares_at_ms;
    copies->spares_served_ms = serves_spares ? copies->ctx->now_ms : copies->spares_served_ms;
    copies->push_at_ms = copies->ctx->now_ms + copies->ctx->options.linger_ms;
    struct list unfinished;
    list_init(&unfinished);
    while (!list_is_empty(&copies->news)) {
        struct copy *copy = LIST_ITEM(copies->news.next, struct copy, news_link);
        list_remove(&copy->news_link);
        if (!push_lingering(copy, serves_spares)) {
            list_append(&unfinished, &copy->news_link);
            copies->push_at_ms = copies->spares_at_ms;
        }
        copy_feed_wake(copy);
    }
    while (!list_is_empty(&unfinished)) {
        struct list *link = unfinished.next;
        list_remove(link);
        list_append(&copies->news, link);
    }
}

void copies_push(struct copies *copies)
{
    const struct list *news = &copies->news;
    for (struct list *link = news->next; link != news && copies->is_urgent; link = link->next) {
        struct copy *copy = LIST_ITEM(link, struct copy, news_link);
        if (copy->urgency != LEADERLESS_ONE) {
            push_urgent(copy);
        }
    }
    copies->is_urgent = false;
    if (!list_is_empty(news) && copies->ctx->now_ms >= copies->push_at_ms) {
        push_news(copies);
    }
}

uint64_t copies_push_deadline(const struct copies *copies)
{
    if (list_is_empty(&copies->news)) {
        return UINT64_MAX;
    }
    return copies->is_urgent || copies->push_at_ms < copies->ctx->now_ms ? copies->ctx->now_ms
                                                                         : copies->push_at_ms;
}
