#include "node/leaderless/cut_replicas.h"

#include "base/min_max.h"
#include "node/leaderless/moves/lost_replicas.h"
#include "node/leaderless/private.h"
#include "node/links/peers.h"

/* Whether the state has all that the other replicas had when this process started. */
static bool has_fetched_all(const struct leaderless_replica *replica)
{
    const struct leaderless_shards *shards = replica->shards;
    const struct holders holders = leaderless_holders(shards, replica->group);
    for (size_t i = 0; i < holders.count; i++) {
        const node_id id = holders.members[i].node;
        const struct peer *peer = links_peer(shards->links, id);
        if (holders.members[i].is_now && id != shards->ctx->self &&
            !replica_life_has_resynced_with(&replica->life, id) &&
            !lost_replicas_have(shards, id) && (peer == NULL || !peer->leaderless->is_waived)) {
            return false;
        }
    }
    return replica->machine.meta.applied_index >=
           max_u64(replica->jump_index, replica->transfer_index);
}

bool cut_replicas_review(struct leaderless_shards *shards)
{
    bool is_over = true;
    for (struct list *link = shards->all.next; link != &shards->all; link = link->next) {
        struct leaderless_replica *replica = LIST_ITEM(link, struct leaderless_replica, link);
        struct replica_life *life = &replica->life;
        life->is_cut = life->is_cut && life->needs_resync && !has_fetched_all(replica);
        is_over &= !life->is_cut;
    }
    return is_over;
}

size_t cut_replicas_waive(struct leaderless_shards *shards, node_id lost)
{
    const struct peer *peer = links_peer(shards->links, lost);
    size_t count = 0;
    for (struct list *link = shards->all.next; link != &shards->all; link = link->next) {
        const struct leaderless_replica *replica = LIST_ITEM(link, struct leaderless_replica, link);
        const struct holders holders = leaderless_holders(shards, replica->group);
        if (peer != NULL && replica->life.is_cut && holders_place(&holders, lost) < holders.count) {
            peer->leaderless->is_waived = true;
            count++;
        }
    }
    return count;
}
