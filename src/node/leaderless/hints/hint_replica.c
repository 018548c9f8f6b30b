/* The replicas' side of hinted handoff (hints.h): offering a hint, and taking delivery. */
#include "base/check.h"
#include "node/groups/groups.h"
#include "node/leaderless/hints/hints.h"
#include "node/leaderless/private.h"
#include "node/leaderless/rounds/round_private.h"
#include "node/links/peer_message.h"
#include "node/links/peers.h"
#include "node/router/request/requests.h"

void hints_offer(const struct round *round)
{
    const struct leaderless_shards *shards = round->shards;
    struct hint hint = {.group = round->request->group,
                        .map_version = shards->ctx->view.map->version,
                        .record = payload_bytes(round->record)};
    if (shards->ctx->options.hint_bytes_max == 0 || !request_is_remote(round->request) ||
        leaderless_record_merges(hint.record)) {
        return;
    }
    struct remote_request *remote = LIST_ITEM(round->request, struct remote_request, base);
    const struct holders holders = leaderless_holders(shards, hint.group);
    for (size_t i = 0; i < holders.count; i++) {
        const struct holder *holder = &holders.members[i];
        if (holder->is_now && !write_round_has(&round->write, holder->node)) {
            hint.targets[hint.target_count++] = holder->node;
        }
    }
    if (hint.target_count == 0) {
        return;
    }
    const size_t most = HINT_HEAD_MAX + hint.record.size;
    struct writer w = writer_of(buf_reserve(&remote->hint, most), most);
    hint_write(&w, &hint);
    Q_CHECK(!w.failed);
    buf_added(&remote->hint, writer_size(&w));
}

void hints_acknowledge(struct leaderless_replica *replica, node_id to, uint64_t batch_id)
{
    /* An acknowledgement would count as a sign of life. The coordinator will resend the batch. */
    if (!leaderless_shards_may_run(replica->shards)) {
        return;
    }
    uint8_t ack[HINT_BATCH_HEAD_SIZE];
    struct writer w = writer_of(ack, sizeof ack);
    hint_batch_write(&w, &(struct hint_batch){.id = batch_id, .group = replica->group});
    Q_CHECK(!w.failed);
    if (to == replica->ctx->self) {
        struct reader r = reader_of(bytes_of(ack, sizeof ack));
        hints_acknowledged(replica->shards, to, &r);
        return;
    }
    links_send(replica->shards->links, to, PEER_HINTS_ACK, bytes_of(ack, sizeof ack));
}

/* Whether the replica can accept hints. A replica without a complete state does not know what was
 * deleted, and a sealed one (stopped for a reshard) is being read by the new shards. With
 * resume_alone a node accepts hints while it waits for its peers, so that it has them before it
 * answers clients. */
static bool can_take(const struct leaderless_replica *replica, uint64_t map_version)
{
    const struct leaderless_shards *shards = replica->shards;
    return (leaderless_shards_may_run(shards) || shards->ctx->options.resume_alone) &&
           leaderless_has_state(replica) && replica->life.sealed == 0 &&
           leaderless_replica_is_member(replica) && map_version <= shards->ctx->view.map->version &&
           wal_appended(shards->ctx->wal) - wal_durable(shards->ctx->wal) <= LOG_PENDING_MAX;
}

static bool is_needed(const struct leaderless_replica *replica,
                      const struct holders *holders,
                      struct bytes record)
{
    return hint_is_needed(leaderless_record_dot(record), leaderless_replica_vector(replica),
                          replica->shards->stable.time, holders);
}

void hints_receive(struct leaderless_shards *shards,
                   node_id from,
                   uint64_t map_version,
                   struct reader *r)
{
    struct hint_batch batch;
    hint_batch_read(r, &batch);
    struct leaderless_replica *replica =
        r->failed ? NULL : groups_leaderless(shards->groups, batch.group);
    if (replica == NULL || !can_take(replica, map_version)) {
        return;
    }
    const struct holders holders = leaderless_holders(shards, batch.group);
    struct reader records = reader_of(batch.records);
    struct bytes last = bytes_of(NULL, 0); /* The latest needed record, not logged yet. */
    while (reader_left(&records) > 0) {
        const struct bytes record = read_sized(&records);
        if (!is_needed(replica, &holders, record)) {
            continue;
        }
        if (last.size > 0 && !leaderless_replica_repair(replica, last, NULL)) {
            return; /* Its timestamp may be too far ahead of this node's clock. */
        }
        last = record;
    }
    if (last.size == 0) {
        hints_acknowledge(replica, from, batch.id);
        return;
    }
    /* If the record is refused, the coordinator resends the batch. */
    (void)leaderless_replica_repair(
        replica, last, &(struct leaderless_return){from, batch.id, LEADERLESS_RETURN_HINTS});
}
