/* When the stream of a replica is sent to which peer (decision 0085).
 *
 * A message and the sync that it causes cost far more than the writes in it. So a stream leaves at
 * once only for the peers that a waiting write needs, and for the others once in linger_ms. For
 * quorum writes those are the peers that confirmed the last one first. The rest are spare: each
 * acknowledged quorum write renews their wait, so they are called upon when acknowledgements stall.
 *
 * Only timing is decided here. What is acknowledged rests on confirmations alone.
 */
#include "core/leaderless/rounds/write_round.h"
#include "node/context/context.h"
#include "node/leaderless/private.h"
#include "node/links/peers.h"

/* Times linger_ms that a spare peer waits at most. */
#define SPARE_LINGERS 4

void leaderless_replica_touch(struct leaderless_replica *replica)
{
    if (list_is_empty(&replica->news_link)) {
        list_append(&replica->shards->news, &replica->news_link);
    }
}

void leaderless_replica_send_now(struct leaderless_replica *replica, enum leaderless_level level)
{
    replica->urgency = level > replica->urgency ? level : replica->urgency;
    replica->shards->is_urgent = true;
    leaderless_replica_touch(replica);
}

void leaderless_note_quorum(struct leaderless_shards *shards,
                            const struct holders *holders,
                            const struct write_round *write)
{
    for (size_t i = 0; i < holders->count; i++) {
        struct peer *peer = links_peer(shards->links, holders->members[i].node);
        if (peer != NULL) {
            peer->leaderless->is_spare = !write_round_has(write, peer->id);
        }
    }
    const uint64_t linger_ms = shards->ctx->options.linger_ms;
    const uint64_t renewed_ms = shards->ctx->now_ms + linger_ms;
    const uint64_t latest_ms = shards->spares_served_ms + SPARE_LINGERS * linger_ms;
    shards->spares_at_ms = renewed_ms < latest_ms ? renewed_ms : latest_ms;
}

bool node_peer_is_spare(const struct leaderless_shards *shards, node_id id)
{
    const struct peer *peer = links_peer(shards->links, id);
    return peer != NULL && peer->leaderless->is_spare;
}

uint32_t leaderless_fastest(const struct leaderless_shards *shards, const struct holders *holders)
{
    uint32_t fastest = holders_live(holders);
    for (size_t i = 0; i < holders->count; i++) {
        fastest &= ~((uint32_t)node_peer_is_spare(shards, holders->members[i].node) << i);
    }
    return fastest;
}
