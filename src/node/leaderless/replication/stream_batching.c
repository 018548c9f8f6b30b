/* Decides when a leaderless replica sends its stream of writes to each peer (decision 0087).
 *
 * A message and the sync that it causes cost far more than the writes in it. So the stream is sent
 * at once only to the peers that a waiting write needs, and to the others once per linger_ms.
 * Quorum writes need the peers that were first to confirm the previous quorum write. The other
 * peers are "spare": each acknowledged quorum write postpones sending to them, so they get the
 * stream when acknowledgements stall.
 *
 * This file decides only timing. Whether a write is acknowledged depends on confirmations alone.
 */
#include "core/leaderless/rounds/write_round.h"
#include "node/context/context.h"
#include "node/leaderless/private.h"
#include "node/links/peers.h"

/* A spare peer waits at most this many times linger_ms. */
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
