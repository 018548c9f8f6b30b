#include "node/leaderless/inspect/replica_status.h"

#include "base/check.h"
#include "db/machine/versions.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/leaderless/hints/hints.h"
#include "node/leaderless/private.h"
#include "node/leaderless/repair/transfer.h"
#include "node/leaderless/storage/crdt_store.h"
#include "node/links/peer_health.h"

#include <string.h>

size_t node_leaderless_count(const struct leaderless_shards *shards)
{
    return shards->count;
}

static void backlog_of(const struct leaderless_replica *replica,
                       const struct leaderless_peer *peer,
                       struct leaderless_backlog *out)
{
    const struct leaderless_shards *shards = replica->shards;
    const size_t self = vector_place(&replica->core.applied, shards->ctx->self);
    const struct origin_stream *stream = &replica->core.origins[self].stream;
    *out = (struct leaderless_backlog){.node = peer->node,
                                       .is_live = peer_is_live(shards->links, peer->node)};
    for (size_t i = 0; i < stream->count; i++) {
        const struct origin_operation *operation = origin_stream_at(stream, i);
        if (operation->hlc <= peer->has) {
            continue;
        }
        if (out->operations == 0) {
            const uint64_t now_ms = hlc_to_ms(shards->clock.stamps.hlc.last);
            const uint64_t then_ms = hlc_to_ms(operation->hlc);
            out->age_ms = now_ms > then_ms ? now_ms - then_ms : 1;
        }
        out->operations++;
        out->bytes += operation->payload.size;
    }
}

static const struct leaderless_replica *replica_at(const struct leaderless_shards *shards,
                                                   size_t place)
{
    Q_CHECK(place < shards->count);
    struct list *link = shards->all.next;
    while (place > 0) {
        link = link->next;
        place--;
    }
    return LIST_ITEM(link, struct leaderless_replica, link);
}

uint64_t node_leaderless_applied(const struct leaderless_shards *shards,
                                 size_t place,
                                 group_id *out_group)
{
    const struct leaderless_replica *replica = replica_at(shards, place);
    *out_group = replica->group;
    return replica->machine.meta.applied_index;
}

void node_leaderless_status(const struct leaderless_shards *shards,
                            size_t place,
                            struct leaderless_status *out_status)
{
    const struct leaderless_replica *replica = replica_at(shards, place);
    *out_status = (struct leaderless_status){
        .group = replica->group,
        .is_whole = leaderless_has_state(replica),
        .needs_resync = replica->life.needs_resync,
        .filled = replica->life.filled,
        .last_entry = replica->last,
        .log_bytes = replica->bytes,
        .unapplied = replica->last - replica->machine.meta.applied_index,
        .forgettable = replica->machine.meta.expiring_count,
        .applied = replica->core.applied,
        .peer_count = replica->core.peer_count,
    };
    for (size_t i = 0; i < replica->core.applied.count; i++) {
        out_status->last_writes[i] = replica->core.origins[i].logged;
    }
    for (size_t i = 0; i < replica->core.peer_count; i++) {
        backlog_of(replica, &replica->core.peers[i], &out_status->peers[i]);
    }
}

static void add_backlog(struct leaderless_summary *summary,
                        const struct leaderless_backlog *backlog)
{
    size_t at = 0;
    while (at < summary->peer_count && summary->peers[at].node < backlog->node) {
        at++;
    }
    struct leaderless_backlog *sum = &summary->peers[at];
    if (at == summary->peer_count || sum->node != backlog->node) {
        Q_CHECK(summary->peer_count < CLUSTER_NODES_MAX);
        memmove(sum + 1, sum, (summary->peer_count - at) * sizeof *sum);
        summary->peer_count++;
        *sum = *backlog;
        return;
    }
    sum->operations += backlog->operations;
    sum->bytes += backlog->bytes;
    sum->age_ms = backlog->age_ms > sum->age_ms ? backlog->age_ms : sum->age_ms;
}

static node_id last_to_report(const struct stable *stable)
{
    const struct stable_report *last = NULL;
    for (size_t i = 0; i < stable->count; i++) {
        const struct stable_report *report = &stable->reports[i];
        last = last == NULL || report->low < last->low ? report : last;
    }
    return last != NULL ? last->node : NODE_NONE;
}

void node_leaderless_summary(const struct leaderless_shards *shards,
                             struct leaderless_summary *out_summary)
{
    const struct scrubs *scrubs = &shards->scrubs;
    const struct hints *hints = shards->hints;
    *out_summary =
        (struct leaderless_summary){.count = shards->count,
                                    .hints = hints->store.count,
                                    .hint_bytes = hints->store.bytes,
                                    .hints_delivered = hints->delivered_total,
                                    .hints_dropped = hints->dropped_total,
                                    .stranded_sent = shards->stranded.sent_count,
                                    .stranded_scanned = shards->stranded.scanned_count,
                                    .comparisons = scrubs->rounds,
                                    .repairs = scrubs->repairs,
                                    .tombstone_bytes = crdt_store_tombstones_size(shards)};
    for (size_t i = 0; i < shards->count; i++) {
        struct leaderless_status status;
        node_leaderless_status(shards, i, &status);
        out_summary->forgettable += status.forgettable;
        out_summary->differing += replica_at(shards, i)->checks.differing;
        const uint64_t stalled_ms = transfer_stalled_ms(replica_at(shards, i));
        out_summary->stalled_ms =
            stalled_ms > out_summary->stalled_ms ? stalled_ms : out_summary->stalled_ms;
        for (size_t j = 0; j < status.peer_count; j++) {
            add_backlog(out_summary, &status.peers[j]);
        }
    }
    if (out_summary->forgettable > 0) {
        out_summary->waits_for = last_to_report(&shards->stable);
    }
}

uint64_t node_leaderless_hash(struct leaderless_shards *shards, group_id group)
{
    struct leaderless_replica *replica = groups_leaderless(shards->groups, group);
    uint64_t hash = 0;
    if (replica != NULL) {
        node_check_read(shards->ctx,
                        stored_hash(&replica->machine, shards->clock.stamps.hlc.last, &hash));
    }
    return hash;
}

uint64_t node_leaderless_findings(const struct leaderless_shards *shards)
{
    uint64_t findings = shards->scrubs.repairs;
    for (size_t i = 0; i < shards->count; i++) {
        findings += replica_at(shards, i)->checks.splits;
    }
    return findings;
}

bool node_leaderless_key_hash(struct leaderless_shards *shards,
                              group_id group,
                              struct change_source source,
                              uint64_t next,
                              struct bytes key,
                              uint64_t *out_hash)
{
    struct leaderless_replica *replica = groups_leaderless(shards->groups, group);
    struct stored_version stored;
    if (replica == NULL || shards->ctx->failure != Q_OK ||
        !change_source_is_same(replica->feed.changes.source, source) ||
        replica->feed.changes.last >= next ||
        stored_read(&replica->machine, key, &stored) != Q_OK) {
        return false;
    }
    *out_hash =
        version_is_gone(&stored.record.version, 0) ? 0 : stored_hash_one(&stored.record, 0, 1);
    stored_release(&replica->machine, &stored);
    return true;
}
