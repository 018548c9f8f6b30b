#include "node/leaderless/copy_status.h"

#include "base/check.h"
#include "db/machine/versions.h"
#include "node/context/context.h"
#include "node/leaderless/hints/hints.h"
#include "node/leaderless/merging.h"
#include "node/leaderless/private.h"
#include "node/leaderless/repair/transfer.h"
#include "node/links/peer_health.h"
#include "node/raft/groups.h"

#include <string.h>

size_t node_copy_count(const struct copies *copies)
{
    return copies->count;
}

static void backlog_of(const struct copy *copy,
                       const struct leaderless_peer *peer,
                       struct copy_backlog *out)
{
    const struct copies *copies = copy->copies;
    const size_t self = vector_place(&copy->core.applied, copies->ctx->self);
    const struct origin_stream *stream = &copy->core.origins[self].stream;
    *out = (struct copy_backlog){.node = peer->node,
                                 .is_live = peer_is_live(copies->links, peer->node)};
    for (size_t i = 0; i < stream->count; i++) {
        const struct origin_operation *operation = origin_stream_at(stream, i);
        if (operation->hlc <= peer->has) {
            continue;
        }
        if (out->operations == 0) {
            const uint64_t now_ms = hlc_to_ms(copies->clock.hlc.last);
            const uint64_t then_ms = hlc_to_ms(operation->hlc);
            out->age_ms = now_ms > then_ms ? now_ms - then_ms : 1;
        }
        out->operations++;
        out->bytes += operation->payload.size;
    }
}

static const struct copy *copy_at(const struct copies *copies, size_t place)
{
    Q_CHECK(place < copies->count);
    struct list *link = copies->all.next;
    while (place > 0) {
        link = link->next;
        place--;
    }
    return LIST_ITEM(link, struct copy, link);
}

uint64_t node_copy_applied(const struct copies *copies, size_t place, group_id *out_group)
{
    const struct copy *copy = copy_at(copies, place);
    *out_group = copy->group;
    return copy->machine.meta.applied_index;
}

void node_copy_status(const struct copies *copies, size_t place, struct copy_status *out_status)
{
    const struct copy *copy = copy_at(copies, place);
    *out_status = (struct copy_status){
        .group = copy->group,
        .is_whole = !copy->is_new,
        .filled = copy->filled,
        .last_entry = copy->last,
        .log_entries = copy->last + 1 - copy->first,
        .log_bytes = copy->bytes,
        .unapplied = copy->last - copy->machine.meta.applied_index,
        .forgettable = copy->machine.meta.expiring_count,
        .applied = copy->core.applied,
        .peer_count = copy->core.peer_count,
    };
    for (size_t i = 0; i < copy->core.applied.count; i++) {
        out_status->last_writes[i] = copy->core.origins[i].logged;
    }
    for (size_t i = 0; i < copy->core.peer_count; i++) {
        backlog_of(copy, &copy->core.peers[i], &out_status->peers[i]);
    }
}

static void add_backlog(struct copies_summary *summary, const struct copy_backlog *backlog)
{
    size_t at = 0;
    while (at < summary->peer_count && summary->peers[at].node < backlog->node) {
        at++;
    }
    struct copy_backlog *sum = &summary->peers[at];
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

void node_copies_summary(const struct copies *copies, struct copies_summary *out_summary)
{
    const struct scrubs *scrubs = &copies->scrubs;
    const struct hints *hints = copies->hints;
    *out_summary = (struct copies_summary){.count = copies->count,
                                           .hints = hints->store.count,
                                           .hint_bytes = hints->store.bytes,
                                           .hints_delivered = hints->delivered_total,
                                           .hints_dropped = hints->dropped_total,
                                           .comparisons = scrubs->rounds,
                                           .repairs = scrubs->repairs,
                                           .tombstone_bytes = merging_tombstones_size(copies)};
    for (size_t i = 0; i < copies->count; i++) {
        struct copy_status status;
        node_copy_status(copies, i, &status);
        out_summary->forgettable += status.forgettable;
        out_summary->differing += copy_at(copies, i)->checks.differing;
        const uint64_t stalled_ms = transfer_stalled_ms(copy_at(copies, i));
        out_summary->stalled_ms =
            stalled_ms > out_summary->stalled_ms ? stalled_ms : out_summary->stalled_ms;
        for (size_t j = 0; j < status.peer_count; j++) {
            add_backlog(out_summary, &status.peers[j]);
        }
    }
    if (out_summary->forgettable > 0) {
        out_summary->waits_for = last_to_report(&copies->stable);
    }
}

uint64_t node_copy_hash(struct copies *copies, group_id group)
{
    struct copy *copy = groups_copy(copies->groups, group);
    uint64_t hash = 0;
    if (copy != NULL) {
        node_judge_read(copies->ctx, stored_hash(&copy->machine, copies->clock.hlc.last, &hash));
    }
    return hash;
}

uint64_t node_copy_findings(const struct copies *copies)
{
    uint64_t findings = copies->scrubs.repairs;
    for (size_t i = 0; i < copies->count; i++) {
        findings += copy_at(copies, i)->checks.splits;
    }
    return findings;
}

bool node_copy_key_hash(struct copies *copies,
                        group_id group,
                        struct change_source source,
                        uint64_t next,
                        struct bytes key,
                        uint64_t *out_hash)
{
    struct copy *copy = groups_copy(copies->groups, group);
    struct stored_version stored;
    if (copy == NULL || copies->ctx->failure != Q_OK ||
        !change_source_is_same(copy->feed.changes.source, source) ||
        copy->feed.changes.last >= next || stored_read(&copy->machine, key, &stored) != Q_OK) {
        return false;
    }
    *out_hash =
        version_is_gone(&stored.record.version, 0) ? 0 : stored_hash_one(&stored.record, 0, 1);
    stored_release(&copy->machine, &stored);
    return true;
}
