/* Background replication of leaderless shards: sends and receives streams, reports and heartbeats.
 *
 * Each origin (a replica as the author of writes) has an ordered stream of writes, which is sent in
 * ranges; identifiers here call a range a "stretch". A report carries a replica's version vector.
 * The stable time is the time up to which all replicas have all writes; tombstones below it are
 * purged.
 */
#include "base/err.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "db/machine/versions.h"
#include "node/context/context.h"
#include "node/context/log_memory.h"
#include "node/groups/disk_admission.h"
#include "node/groups/groups.h"
#include "node/leaderless/moves/life_driver.h"
#include "node/leaderless/moves/predecessor.h"
#include "node/leaderless/moves/successor.h"
#include "node/leaderless/private.h"
#include "node/leaderless/repair/scrub.h"
#include "node/leaderless/repair/transfer.h"
#include "node/leaderless/rounds/rounds.h"
#include "node/leaderless/storage/crdt_store.h"
#include "node/leaderless/storage/expired_values.h"
#include "node/leaderless/time/clock_driver.h"
#include "node/links/peers.h"
#include "node/links/pieces.h"
#include "node/links/resend.h"
#include "node/router/forward/forwarding.h"
#include "node/router/request/requests.h"

/* Maximum bytes of one range, unless it is a single operation. */
#define STRETCH_SIZE   ((size_t)512 * 1024)
#define OPERATIONS_MAX (STRETCH_SIZE / ORIGIN_OPERATION_OVERHEAD + 1)
#define GONE_AGAIN_MS  500
#define ASK_AGAIN_MS   100
/* Wait after startup before asking for the stable time. Replicas that start together have exchanged
 * theirs by then. */
#define ASK_STABLE_MS 200
/* Maximum tombstones purged per replica at a time. */
#define PURGE_MAX 1000

void leaderless_set_range_max(struct leaderless_shards *shards, size_t size)
{
    shards->stretch_max = size;
}

static size_t stretch_max(const struct leaderless_replica *replica)
{
    return replica->shards->stretch_max > 0 ? replica->shards->stretch_max : STRETCH_SIZE;
}

/* ---- sending ---- */

static struct leaderless_message message_of(const struct node_context *ctx,
                                            enum leaderless_message_kind kind)
{
    return (struct leaderless_message){.kind = kind, .map_version = ctx->view.map->version};
}

/* Reports that this node has no state. With `is_done` it tells a peer that is draining this node's
 * replica that there are no writes left to fetch. That report is never answered, or two nodes would
 * answer each other forever. */
static void send_empty(struct leaderless_shards *shards, node_id to, group_id group, bool is_done)
{
    struct leaderless_message message = message_of(shards->ctx, LEADERLESS_MSG_REPORT);
    message.is_done = is_done;
    (void)leaderless_send(shards, to, group, &message, 0);
}

void leaderless_replica_report(struct leaderless_replica *replica, node_id to, bool asks)
{
    const bool is_wanted = groups_wants_replica(replica->ctx, replica->group);
    const bool is_saved = replica->drained_ticket <= wal_durable(replica->ctx->wal);
    const bool is_done = replica_life_is_done(&replica->life, &replica->core, is_wanted, is_saved);
    if (!leaderless_has_state(replica)) {
        /* A vector would make the peer send streams, which this replica cannot accept yet. A lost
         * shard's restart awaits the leavers' reports, and one without a replica only answers. */
        const struct cluster_shard *shard =
            cluster_map_shard(replica->ctx->view.map, replica->group);
        const bool has_leaver = !is_wanted || cluster_members_have(&shard->abandoned, to);
        if (is_done || (has_leaver && node_has_version(replica->ctx, CLUSTER_VERSION_8))) {
            send_empty(replica->shards, to, replica->group, is_done);
        }
        return;
    }
    struct leaderless_message message = message_of(replica->ctx, LEADERLESS_MSG_REPORT);
    message.asks = asks;
    message.is_done = is_done;
    const size_t its = vector_place(&replica->core.applied, to);
    message.written = its < replica->core.applied.count ? replica->core.origins[its].written : 0;
    message.applied = replica->core.applied;
    if (stranded_hold_up_move(replica)) {
        /* A report that predates the move does not count for it. */
        message.map_version =
            cluster_map_shard(replica->ctx->view.map, replica->group)->changed - 1;
    }
    (void)leaderless_send(replica->shards, to, replica->group, &message, 0);
}

static size_t stretch_size(struct leaderless_replica *replica, const struct origin_range *range)
{
    const struct origin_stream *stream = leaderless_stream(&replica->core, range->origin);
    size_t size = 0;
    for (size_t i = 0; i < range->count; i++) {
        size += 4 + origin_stream_at(stream, range->first + i)->payload.size;
    }
    return size;
}

static void send_stretch(struct leaderless_replica *replica,
                         node_id to,
                         const struct origin_range *range)
{
    if (hlc_to_ms(range->until) == replica->shards->clock.stamps.resume_ms &&
        leaderless_clock_awaits_ceiling(replica->shards)) {
        return; /* The range will be sent again, like a lost one. */
    }
    const struct origin_stream *stream = leaderless_stream(&replica->core, range->origin);
    struct leaderless_message message = message_of(replica->ctx, LEADERLESS_MSG_RANGE);
    message.range = *range;
    message.asks =
        range->origin == replica->ctx->self && range->count > 0 && replica->awaited > range->prev;
    const size_t size = stretch_size(replica, range);
    struct buf *out = leaderless_send(replica->shards, to, replica->group, &message, size);
    for (size_t i = 0; i < range->count && out != NULL; i++) {
        buf_append_sized(out, origin_stream_at(stream, range->first + i)->payload);
    }
}

/* Returns NULL if `node` is not a replica of the shard. */
static struct leaderless_peer *find_peer(struct leaderless_replica *replica, node_id node)
{
    for (size_t i = 0; i < replica->core.peer_count; i++) {
        if (replica->core.peers[i].node == node) {
            return &replica->core.peers[i];
        }
    }
    return NULL;
}

static void send_gone(struct leaderless_replica *replica, node_id to)
{
    const uint64_t now_ms = replica->ctx->now_ms;
    struct leaderless_peer *peer = find_peer(replica, to);
    if (!leaderless_has_state(replica) || peer == NULL || now_ms < peer->gone_at_ms) {
        return;
    }
    Q_MARK(LEADERLESS_STREAM_GONE);
    peer->gone_at_ms = now_ms + GONE_AGAIN_MS;
    const struct leaderless_message message = message_of(replica->ctx, LEADERLESS_MSG_GONE);
    (void)leaderless_send(replica->shards, to, replica->group, &message, 0);
}

/* Postpones a retransmission of this node's stream while the original may still be queued. */
static void pace_resend(struct leaderless_replica *replica, struct leaderless_peer *peer)
{
    const struct node_context *ctx = replica->ctx;
    if (peer->sent <= peer->has || ctx->now_ms < peer->resend_at_ms) {
        return;
    }
    struct origin_range range;
    const enum origin_lookup found =
        leaderless_relay(&replica->core, ctx->self, peer->has, RESEND_BUDGET, &range);
    const bool is_whole = found == ORIGIN_LOOKUP_RANGE && range.until >= peer->sent;
    const size_t size = is_whole ? stretch_size(replica, &range) : STRETCH_SIZE;
    if (size > 0 && !resend_admit(replica->shards->links, peer->node, peer->sent_at_ms, size)) {
        peer->resend_at_ms = ctx->now_ms + RESEND_POLL_MS;
    }
}

void leaderless_replica_push(struct leaderless_replica *replica, size_t place)
{
    /* Only the state says where the stream begins. An empty range from the time 0 would deny the
     * writes of an earlier replica on this node. */
    if (!leaderless_has_state(replica)) {
        return;
    }
    pace_resend(replica, &replica->core.peers[place]);
    const node_id to = replica->core.peers[place].node;
    const struct peer *peer = links_peer(replica->shards->links, to);
    struct origin_range range;
    enum origin_lookup found = ORIGIN_LOOKUP_NOTHING;
    while (peer != NULL && peer->connected &&
           (found = leaderless_push(&replica->core, place, replica->ctx->now_ms,
                                    stretch_max(replica), &range)) == ORIGIN_LOOKUP_RANGE) {
        send_stretch(replica, to, &range);
    }
    if (found == ORIGIN_LOOKUP_GONE) {
        send_gone(replica, to);
    }
}

/* ---- time ---- */

void leaderless_send_heartbeats(struct leaderless_shards *shards)
{
    hlc_time time = 0;
    const bool has_time = leaderless_clock_stamp(shards, 0, &time);
    for (struct list *link = shards->all.next; link != &shards->all; link = link->next) {
        struct leaderless_replica *replica = LIST_ITEM(link, struct leaderless_replica, link);
        if (has_time && leaderless_replica_is_member(replica) && leaderless_has_state(replica)) {
            leaderless_heartbeat(&replica->core, time);
        }
        leaderless_replica_touch(replica); /* This also retransmits lost ranges. */
    }
}

/* Whether to ask peers for relays and reports: an origin is unreachable or has departed, or a
 * peer's position or time is still unknown. */
static bool misses_anybody(const struct leaderless_replica *replica, const struct holders *holders)
{
    bool misses =
        !median_clock_is_set(&replica->shards->clock) || life_driver_has_departed(replica);
    for (size_t i = 0; i < holders->count; i++) {
        misses = misses || !holders->members[i].is_live;
    }
    for (size_t i = 0; i < replica->core.peer_count; i++) {
        misses = misses || !replica->core.peers[i].is_heard;
    }
    return misses;
}

/* Returns the time that this node wants to become stable. The stable time advances only while all
 * nodes send heartbeats, including those that have seen no write, so each node announces such a
 * time. While it knows of unstable writes it announces the stable time plus one, which no receiver
 * can reject as being in the future. */
static hlc_time awaited_time(const struct leaderless_shards *shards)
{
    return shards->newest > shards->stable.time ? shards->stable.time + 1
                                                : hlc_from_ms(shards->clean_at_ms);
}

static void send_stable_time(struct leaderless_shards *shards, node_id to)
{
    struct leaderless_message message = message_of(shards->ctx, LEADERLESS_MSG_STABLE);
    message.low = shards->low;
    message.stable = shards->stable.time;
    message.due = awaited_time(shards);
    if (!shards->clock.knows_stable &&
        shards->ctx->now_ms >= shards->clock.started_at_ms + ASK_STABLE_MS) {
        /* This node cannot write before it has heard a stable time, and idle peers that have none
         * send nothing. Asking for the earliest time makes them report. */
        message.due = hlc_from_ms(1);
    }
    (void)leaderless_send(shards, to, CLUSTER_GROUP_ROOT, &message, 0);
}

/* Limits the time that the replica reports towards the stable time. With CRDT values, a time is
 * reported only when the peers have everything that this replica wrote before it had all writes up
 * to that time. Otherwise a deleted counter could be purged while a concurrent increment, which
 * carries the whole sum, is in flight. The same goes for a CRDT checkpoint and a concurrent removal
 * (cover), and for a deletion and an older write that a removed node hands over. */
static hlc_time hold_back(struct leaderless_replica *replica, hlc_time low)
{
    const struct leaderless *core = &replica->core;
    const hlc_time written = leaderless_own(core)->logged;
    hlc_time delivered = UINT64_MAX;
    for (size_t i = 0; i < core->peer_count; i++) {
        delivered = core->peers[i].has < delivered ? core->peers[i].has : delivered;
    }
    if (written <= delivered ||
        !(crdt_store_is_used(replica) || leaderless_awaits_writes(replica->shards))) {
        replica->low = (struct leaderless_replica_low){.reported = low, .next = low};
    } else if (replica->low.next_after <= delivered) {
        replica->low = (struct leaderless_replica_low){replica->low.next, low, written};
    }
    return replica->low.reported < low ? replica->low.reported : low;
}

static hlc_time report_replica(struct leaderless_replica *replica)
{
    const struct holders holders = leaderless_holders(replica->shards, replica->group);
    const bool asks = misses_anybody(replica, &holders);
    for (size_t i = 0; i < holders.count; i++) {
        if (holders.members[i].node != replica->ctx->self) {
            leaderless_replica_report(replica, holders.members[i].node, asks);
        }
    }
    if (!life_driver_may_purge(replica) || leaderless_clock_awaits_ceiling(replica->shards)) {
        return 0;
    }
    return hold_back(replica, leaderless_low(&replica->core, &holders));
}

void leaderless_shards_report(struct leaderless_shards *shards)
{
    struct stable_report report = {.node = shards->ctx->self,
                                   .map_version = shards->ctx->view.map->version,
                                   .low = UINT64_MAX};
    const hlc_time now = hlc_from_ms(leaderless_clock_earliest_ms(shards));
    shards->cleaned = shards->stable.time;
    shards->clean_at_ms = 0;
    for (struct list *link = shards->all.next; link != &shards->all; link = link->next) {
        struct leaderless_replica *replica = LIST_ITEM(link, struct leaderless_replica, link);
        const hlc_time low = report_replica(replica);
        report.low = low < report.low ? low : report.low;
        struct stored_purge purge = {.stable = leaderless_purge_time(shards, shards->stable.time),
                                     .now = now,
                                     .limit = PURGE_MAX,
                                     .tell = leaderless_feed_note_purged,
                                     .context = replica};
        const bool keeps_all = transfer_has_pending_pages(replica) || scrub_may_repair(replica);
        const int err = keeps_all ? Q_OK : stored_purge(&replica->machine, &purge);
        if (err != Q_OK) {
            node_fail_storage(shards->ctx, err, "purging deleted keys from db/ failed");
            return;
        }
        if (purge.stale_count > 0) {
            scrub_note_stale_index(replica, purge.stale_count);
        }
        shards->clean_at_ms = min_nonzero(shards->clean_at_ms, leaderless_purge_due_ms(replica));
        leaderless_log_trim(replica, log_memory_keep(shards->ctx));
    }
    stable_reported(&shards->stable, &report);
    shards->low = report.low;
    leaderless_await_stable(shards, hlc_from_ms(shards->clean_at_ms));
    for (size_t i = 0; i < shards->stable.count; i++) {
        if (shards->stable.reports[i].node != shards->ctx->self) {
            send_stable_time(shards, shards->stable.reports[i].node);
        }
    }
}

/* ---- receiving ---- */

/* Moves the payloads out of the frame, into memory that the stream and the log share. */
static void own_operations(struct origin_operation *operations, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct payload *payload = payload_copy_of(operations[i].payload);
        operations[i].payload = payload_bytes(payload);
    }
}

static bool knows_origin(const struct leaderless_replica *replica, const struct origin_range *range)
{
    const size_t place = vector_place(&replica->core.applied, range->origin);
    return place < replica->core.applied.count &&
           replica->core.origins[place].accepted >= range->until;
}

/* Adds the origin to the version vector if the map lists it. The stream of an origin that has left
 * is refused, because newer tombstones may have been purged. */
static bool meet_origin(struct leaderless_replica *replica, origin_id origin)
{
    const struct holders holders = leaderless_holders(replica->shards, replica->group);
    return holders_has_origin(&holders, origin) &&
           (vector_place(&replica->core.applied, origin) < replica->core.applied.count ||
            leaderless_add_origin(&replica->core, origin, 0) != NULL);
}

/* Corrects a peer that overestimates this replica's version vector, because heartbeats were lost in
 * a restart here. An idle shard would send no other report. */
static void report_gap(struct leaderless_replica *replica, node_id to)
{
    const uint64_t now_ms = replica->ctx->now_ms;
    if (now_ms >= replica->ask_at_ms) {
        replica->ask_at_ms = now_ms + ASK_AGAIN_MS;
        leaderless_replica_report(replica, to, false);
    }
}

static bool has_space_for(struct leaderless_replica *replica,
                          const struct origin_operation *operations,
                          size_t count)
{
    uint64_t size = 0;
    bool frees = true;
    for (size_t i = 0; i < count; i++) {
        size += operations[i].payload.size;
        frees = frees && (leaderless_record_is_tombstone(operations[i].payload) ||
                          expired_values_is_empty_copy(operations[i].payload));
    }
    return disk_admission_takes(replica->shards->groups, replica->group,
                                frees ? ADMISSION_FREEING : ADMISSION_BACKLOG, size);
}

static void take_stretch(struct leaderless_replica *replica,
                         node_id from,
                         const struct leaderless_message *message,
                         struct origin_operation *operations)
{
    struct leaderless_shards *shards = replica->shards;
    const struct origin_range *range = &message->range;
    const struct leaderless_return receipt_to = {
        .node = message->asks && from == range->origin ? from : NODE_NONE};
    const bool has_no_room =
        range->count > 0 &&
        (log_is_behind(shards->ctx) || !has_space_for(replica, operations, range->count) ||
         (leaderless_shards_are_stalled(shards) && log_is_over_memory(shards->ctx)));
    /* A new replica needs a state transfer first: streams do not say what was deleted before they
     * begin. */
    if (!leaderless_has_state(replica) || knows_origin(replica, range) || has_no_room ||
        !meet_origin(replica, range->origin) ||
        delayed_writes_take(replica, from, range, operations)) {
        return;
    }
    leaderless_make_stream_room(replica, range->origin, range->count);
    own_operations(operations, range->count);
    size_t new = range->count;
    const enum leaderless_taken taken =
        leaderless_take(&replica->core, &shards->clock.stamps, leaderless_clock_now_ms(shards),
                        range, operations, &new);
    if (taken == LEADERLESS_GAP) {
        Q_MARK(LEADERLESS_GAP_MET);
        report_gap(replica, from);
    }
    Q_MARK_IF(LEADERLESS_AHEAD_MET, taken == LEADERLESS_AHEAD);
    const size_t first = taken == LEADERLESS_TAKEN ? new : range->count;
    for (size_t i = 0; i < range->count; i++) {
        struct payload *payload = payload_of(operations[i].payload);
        if (i < first) {
            payload_unref(payload);
        } else {
            leaderless_note_write(shards, operations[i].hlc);
            leaderless_log_append(replica, LEADERLESS_ENTRY_WRITE, payload, &receipt_to);
        }
    }
    if (taken == LEADERLESS_TAKEN) {
        leaderless_answer_held(replica);
    }
}

/* Whether to ask peer `from` to relay writes: it has writes of a third replica that is down or late
 * in sending them here. */
static bool is_to_ask(struct leaderless_replica *replica, node_id from, const struct vector *its)
{
    const struct leaderless_shards *shards = replica->shards;
    for (size_t i = 0; i < its->count && shards->ctx->now_ms >= replica->ask_at_ms; i++) {
        const struct dot has = its->entries[i];
        if (has.origin != from && !vector_covers(&replica->core.applied, has) &&
            (!peer_is_live(shards->links, has.origin) ||
             leaderless_is_overdue(&replica->core, has, shards->ctx->now_ms))) {
            replica->ask_at_ms = shards->ctx->now_ms + ASK_AGAIN_MS;
            return true;
        }
    }
    return false;
}

/* Relays to node `to` the writes of other origins that its version vector `its` lacks. Those
 * origins may be down. */
static void relay_writes(struct leaderless_replica *replica, node_id to, const struct vector *its)
{
    struct leaderless_peer *peer = find_peer(replica, to);
    const uint64_t relayed_at_ms = peer != NULL ? peer->relayed_at_ms : 0;
    bool is_held = false;
    bool has_sent = false;
    for (size_t i = 0; i < replica->core.applied.count; i++) {
        const origin_id origin = replica->core.applied.entries[i].origin;
        struct origin_range range;
        if (origin == replica->ctx->self || origin == to) {
            continue;
        }
        const enum origin_lookup found = leaderless_relay(
            &replica->core, origin, vector_time(its, origin), stretch_max(replica), &range);
        const size_t size = found == ORIGIN_LOOKUP_RANGE ? stretch_size(replica, &range) : 0;
        if (size > 0 && !resend_admit(replica->shards->links, to, relayed_at_ms, size)) {
            is_held = true;
        } else if (found == ORIGIN_LOOKUP_RANGE) {
            Q_MARK_IF(LEADERLESS_RELAYED, range.count > 0);
            send_stretch(replica, to, &range);
            has_sent = has_sent || size > 0;
        } else if (found == ORIGIN_LOOKUP_GONE) {
            send_gone(replica, to);
        }
    }
    /* Small ranges of one origin must not keep postponing a large range of another. */
    if (peer != NULL && has_sent && !is_held) {
        peer->relayed_at_ms = replica->ctx->now_ms;
    }
}

static void take_report(struct leaderless_replica *replica,
                        node_id from,
                        const struct leaderless_message *message)
{
    struct node_context *ctx = replica->ctx;
    if (!life_driver_reported(replica, from, message)) {
        return;
    }
    leaderless_reported(&replica->core, from, vector_time(&message->applied, ctx->self),
                        ctx->now_ms);
    stranded_reported(replica, from, &message->applied);
    leaderless_replica_touch(replica);
    const bool asks = leaderless_has_state(replica) && is_to_ask(replica, from, &message->applied);
    if (message->asks || asks) {
        leaderless_replica_report(replica, from, asks);
    }
    if (message->asks) {
        relay_writes(replica, from, &message->applied);
    }
}

static void take_stable(struct leaderless_shards *shards,
                        node_id from,
                        const struct leaderless_message *message)
{
    const struct stable_report report = {from, message->map_version, message->low};
    if (message->map_version <= shards->ctx->view.map->version) {
        /* A report under a newer map may be about other replicas than this node knows. */
        stable_reported(&shards->stable, &report);
    }
    stable_adopt(&shards->stable, message->stable);
    hlc_observe(&shards->clock.stamps.hlc, shards->stable.time);
    shards->clock.knows_stable = true;
    leaderless_await_stable(shards, message->due);
    if (message->stable < shards->stable.time && leaderless_shards_pace_ms(shards) == 0) {
        send_stable_time(shards, from); /* An idle node would not tell the peer otherwise. */
    }
}

static void take_for_replica(struct leaderless_replica *replica,
                             node_id from,
                             const struct leaderless_message *message,
                             struct origin_operation *operations)
{
    struct leaderless_shards *shards = replica->shards;
    switch (message->kind) {
    case LEADERLESS_MSG_RANGE: take_stretch(replica, from, message, operations); return;
    case LEADERLESS_MSG_REPORT: take_report(replica, from, message); return;
    case LEADERLESS_MSG_CONFIRM: leaderless_asked_to_confirm(replica, from, message); return;
    case LEADERLESS_MSG_ASK: leaderless_replica_asked(replica, from, message); return;
    case LEADERLESS_MSG_GONE:
        life_driver_notify(replica, (struct life_event){.kind = LIFE_STREAM_TRIMMED, .peer = from});
        return;
    case LEADERLESS_MSG_FETCH:
        if (message->other != 0) {
            predecessor_asked(replica, from, message);
        } else {
            transfer_asked(replica, from, message);
        }
        return;
    case LEADERLESS_MSG_STATE:
        if (message->other != 0) {
            successor_answered(replica, message, operations);
        } else {
            transfer_answered(replica, from, message, operations);
        }
        return;
    case LEADERLESS_MSG_CONFIRMED:
        if (!stranded_confirmed(replica, from, message->request)) {
            rounds_confirmed(shards, from, message);
        }
        return;
    case LEADERLESS_MSG_APPLIED: rounds_applied(shards, from, message); return;
    case LEADERLESS_MSG_ANSWER: rounds_answered(shards, from, message); return;
    case LEADERLESS_MSG_COMPARE: scrub_asked(replica, from, message); return;
    case LEADERLESS_MSG_COMPARED: scrub_answered(replica, from, message, operations); return;
    case LEADERLESS_MSG_STABLE:
    case LEADERLESS_MSG_DIGESTS:
    case LEADERLESS_MSG_VERDICTS: return;
    }
}

/* Handles one message. Returns false if it is malformed. */
static bool take_message(struct leaderless_shards *shards,
                         node_id from,
                         group_id group,
                         struct bytes body)
{
    struct origin_operation *operations = shards->operations;
    struct leaderless_message message;
    if (leaderless_message_decode(body, &message, operations, OPERATIONS_MAX) != Q_OK) {
        return false;
    }
    struct leaderless_replica *replica = groups_leaderless(shards->groups, group);
    if (message.kind == LEADERLESS_MSG_STABLE) {
        take_stable(shards, from, &message);
    } else if (message.kind == LEADERLESS_MSG_DIGESTS) {
        leaderless_answer_digests(shards, from, message.items);
    } else if (message.kind == LEADERLESS_MSG_VERDICTS) {
        rounds_take_verdicts(shards, from, &message);
    } else if (replica == NULL && message.kind == LEADERLESS_MSG_REPORT &&
               (message.applied.count > 0 || !message.is_done) &&
               group_is_leaderless(shards->groups, group) &&
               !groups_wants_replica(shards->ctx, group) &&
               shards->drained_ticket <= wal_durable(shards->ctx->wal)) {
        send_empty(shards, from, group, true);
    } else if (replica != NULL && !leaderless_is_being_answered(shards, from, &message)) {
        take_for_replica(replica, from, &message, operations);
    }
    return true;
}

static void take_piece(struct leaderless_shards *shards, node_id from, struct bytes piece)
{
    struct buf whole;
    if (!pieces_receive(shards->links, from, LEADERLESS_PIECES_PATH, piece, &whole)) {
        transfer_note_piece(shards, from, pieces_incoming(shards->links, from));
        return;
    }
    struct reader r = reader_of(buf_bytes(&whole));
    const uint8_t type = read_u8(&r);
    if (type == PEER_FORWARD_REPLY) {
        forward_reply_receive(shards->router, from, &r);
    } else if (type == PEER_LEADERLESS) {
        const size_t size = read_u32(&r);
        const group_id group = read_u32(&r);
        /* The only message, so an error stops nothing. */
        (void)take_message(shards, from, group, read_bytes(&r, size));
    }
    buf_deinit(&whole);
}

void leaderless_shards_receive(struct leaderless_shards *shards, node_id from, struct reader *r)
{
    leaderless_clock_heard(shards, from, read_u64(r));
    if (shards->operations == NULL) {
        shards->operations = heap_alloc_raw(OPERATIONS_MAX * sizeof *shards->operations);
    }
    while (reader_left(r) > 0 && !r->failed && leaderless_shards_may_run(shards) &&
           shards->ctx->failure == Q_OK) {
        const size_t size = read_u32(r);
        const group_id group = read_u32(r);
        const struct bytes body = read_bytes(r, size);
        if (!r->failed && group == PIECES_GROUP) {
            take_piece(shards, from, body);
        } else if (r->failed || !take_message(shards, from, group, body)) {
            return;
        }
    }
}
