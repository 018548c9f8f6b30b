/* What copies say to each other by themselves: streams, reports, beats. */
#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/machine/versions.h"
#include "node/context/context.h"
#include "node/context/log_memory.h"
#include "node/leaderless/copy_clock.h"
#include "node/leaderless/merging.h"
#include "node/leaderless/moves/moving.h"
#include "node/leaderless/moves/predecessor.h"
#include "node/leaderless/moves/successor.h"
#include "node/leaderless/pieces.h"
#include "node/leaderless/private.h"
#include "node/leaderless/repair/transfer.h"
#include "node/leaderless/rounds/rounds.h"
#include "node/links/peers.h"
#include "node/links/resend.h"
#include "node/raft/disk_space.h"
#include "node/raft/groups.h"
#include "node/router/requests.h"

/* Of one stretch, or a single operation. */
#define STRETCH_SIZE   ((size_t)512 * 1024)
#define OPERATIONS_MAX (STRETCH_SIZE / ORIGIN_OPERATION_OVERHEAD + 1)
/* Messages to a peer that leave together, unless one alone is larger. */
#define SAID_SIZE_MAX ((size_t)1024 * 1024)
#define GONE_AGAIN_MS 500
#define ASK_AGAIN_MS  100
/* Replicas that start together have told each other their stable time by then. */
#define ASK_STABLE_MS 200
/* Deletions forgotten at a time and copy. */
#define PURGE_MAX 1000

/* ---- out ---- */

static void flush_peer(struct copies *copies, struct peer *peer)
{
    list_remove(&peer->leaderless->said_link);
    struct buf *out = links_send_begin(copies->links, peer->id, PEER_LEADERLESS);
    if (out != NULL) {
        buf_append_uint(out, copies_tell_wall(copies), 8);
        buf_append(out, buf_bytes(&peer->leaderless->said));
        links_send_end(copies->links, peer->id);
    }
    buf_recycle(&peer->leaderless->said, 2 * SAID_SIZE_MAX);
}

void copies_flush(struct copies *copies)
{
    pieces_turn(copies);
    struct list *link = list_first(&copies->talking);
    while (link != NULL) {
        flush_peer(copies, LIST_ITEM(link, struct copies_peer, said_link)->peer);
        link = list_first(&copies->talking);
    }
}

/* Where the next message to that peer goes; NULL when it cannot be sent. */
static struct buf *said_to(struct copies *copies, node_id to)
{
    struct peer *peer = links_peer(copies->links, to);
    if (peer == NULL || !peer->connected) {
        return NULL;
    }
    if (buf_size(&peer->leaderless->said) > SAID_SIZE_MAX) {
        flush_peer(copies, peer);
    }
    if (list_is_empty(&peer->leaderless->said_link)) {
        list_append(&copies->talking, &peer->leaderless->said_link);
    }
    return &peer->leaderless->said;
}

/* What a repetition of a message that may be large has in common with it. */
static struct pieces_name name_of(enum leaderless_message_kind kind,
                                  group_id group,
                                  const struct leaderless_message *message)
{
    if (kind == LEADERLESS_MSG_STRETCH) {
        return (struct pieces_name){
            {kind, (uint64_t)group << 32 | message->stretch.origin, message->stretch.prev}};
    }
    if (kind == LEADERLESS_MSG_STATE || kind == LEADERLESS_MSG_COMPARED) {
        return (struct pieces_name){
            {kind, (uint64_t)message->sequence << 32 | message->number, message->place}};
    }
    return (struct pieces_name){{kind, message->request, message->dot.hlc}};
}

struct buf *copy_send(struct copies *copies,
                      node_id to,
                      group_id group,
                      const struct leaderless_message *message,
                      size_t tail_size)
{
    const size_t most = LEADERLESS_MESSAGE_HEAD_MAX + message->key.size + message->record.size +
                        message->receipts.size + message->since.size;
    struct buf *out =
        pieces_are_needed(copies, most + tail_size)
            ? pieces_begin(copies, to, PEER_LEADERLESS, name_of(message->kind, group, message),
                           8 + most + tail_size)
            : said_to(copies, to);
    if (out == NULL) {
        return NULL;
    }
    struct writer w = writer_of(buf_reserve(out, 8 + most), 8 + most);
    uint8_t *size_at = w.at;
    write_u32(&w, 0);
    write_u32(&w, group);
    leaderless_message_encode(message, &w);
    Q_CHECK(!w.failed);
    struct writer size = writer_of(size_at, 4);
    write_u32(&size, (uint32_t)(writer_size(&w) - 8 + tail_size));
    buf_added(out, writer_size(&w));
    return out;
}

struct buf *copy_send_bytes(struct copies *copies, node_id to, group_id group, size_t size)
{
    struct buf *out = said_to(copies, to);
    if (out != NULL) {
        buf_append_uint(out, size, 4);
        buf_append_uint(out, group, 4);
    }
    return out;
}

void copy_append_record(struct buf *out, struct bytes record)
{
    buf_append_uint(out, record.size, 4);
    buf_append(out, record);
}

static struct leaderless_message message_of(const struct node_context *ctx,
                                            enum leaderless_message_kind kind)
{
    return (struct leaderless_message){.kind = kind, .map_version = ctx->view.map->version};
}

/* For who waits for a replica that leaves: there is nothing here that it could pass on. Who has
 * nothing itself waits for nobody, and is not answered: it would answer as well. */
static void say_nothing_to_pass_on(struct copies *copies, node_id to, group_id group)
{
    struct leaderless_message message = message_of(copies->ctx, LEADERLESS_MSG_REPORT);
    message.is_done = true;
    (void)copy_send(copies, to, group, &message, 0);
}

void copy_report(struct copy *copy, node_id to, bool asks)
{
    const bool has_drained =
        copy->drained_ticket != 0 && copy->drained_ticket <= wal_durable(copy->ctx->wal);
    if (copy->is_new) {
        /* Otherwise it would be sent streams that it cannot take yet. */
        if (has_drained) {
            say_nothing_to_pass_on(copy->copies, to, copy->group);
        }
        return;
    }
    struct leaderless_message message = message_of(copy->ctx, LEADERLESS_MSG_REPORT);
    const size_t self = vector_place(&copy->core.applied, copy->ctx->self);
    const bool is_wanted = groups_wants_replica(copy->ctx, copy->group);
    message.asks = asks;
    message.is_done = (has_drained || (copy->sealed != 0 && !copy->is_apart && is_wanted)) &&
                      copy->core.origins[self].logged <= copy->core.applied.entries[self].hlc;
    const size_t its = vector_place(&copy->core.applied, to);
    message.written = its < copy->core.applied.count ? copy->core.origins[its].written : 0;
    message.applied = copy->core.applied;
    (void)copy_send(copy->copies, to, copy->group, &message, 0);
}

static size_t stretch_size(struct copy *copy, const struct stretch *stretch)
{
    const struct origin_stream *stream = leaderless_stream(&copy->core, stretch->origin);
    size_t size = 0;
    for (size_t i = 0; i < stretch->count; i++) {
        size += 4 + origin_stream_at(stream, stretch->first + i)->payload.size;
    }
    return size;
}

static void send_stretch(struct copy *copy, node_id to, const struct stretch *stretch)
{
    if (hlc_to_ms(stretch->until) == copy->copies->clock.resume_ms &&
        copies_await_ceiling(copy->copies)) {
        return; /* The stretch is sent again, like a lost one. */
    }
    const struct origin_stream *stream = leaderless_stream(&copy->core, stretch->origin);
    struct leaderless_message message = message_of(copy->ctx, LEADERLESS_MSG_STRETCH);
    message.stretch = *stretch;
    message.asks =
        stretch->origin == copy->ctx->self && stretch->count > 0 && copy->awaited > stretch->prev;
    const size_t size = stretch_size(copy, stretch);
    struct buf *out = copy_send(copy->copies, to, copy->group, &message, size);
    for (size_t i = 0; i < stretch->count && out != NULL; i++) {
        copy_append_record(out, origin_stream_at(stream, stretch->first + i)->payload);
    }
}

/* NULL when that node is no replica of the shard. */
static struct leaderless_peer *find_peer(struct copy *copy, node_id node)
{
    for (size_t i = 0; i < copy->core.peer_count; i++) {
        if (copy->core.peers[i].node == node) {
            return &copy->core.peers[i];
        }
    }
    return NULL;
}

static void say_gone(struct copy *copy, node_id to)
{
    const uint64_t now_ms = copy->ctx->now_ms;
    struct leaderless_peer *peer = find_peer(copy, to);
    if (copy->is_new || peer == NULL || now_ms < peer->gone_at_ms) {
        return;
    }
    Q_MARK(LEADERLESS_STREAM_GONE);
    peer->gone_at_ms = now_ms + GONE_AGAIN_MS;
    const struct leaderless_message message = message_of(copy->ctx, LEADERLESS_MSG_GONE);
    (void)copy_send(copy->copies, to, copy->group, &message, 0);
}

/* Postpones a retransmission of this node's stream while the original may still be queued. */
static void pace_resend(struct copy *copy, struct leaderless_peer *peer)
{
    const struct node_context *ctx = copy->ctx;
    if (peer->sent <= peer->has || ctx->now_ms < peer->resend_at_ms) {
        return;
    }
    struct stretch stretch;
    const enum stream_found found =
        leaderless_relay(&copy->core, ctx->self, peer->has, RESEND_BUDGET, &stretch);
    const bool is_whole = found == STREAM_STRETCH && stretch.until >= peer->sent;
    const size_t size = is_whole ? stretch_size(copy, &stretch) : STRETCH_SIZE;
    if (size > 0 && !resend_admit(copy->copies->links, peer->node, peer->sent_at_ms, size)) {
        peer->resend_at_ms = ctx->now_ms + RESEND_POLL_MS;
    }
}

void copy_push(struct copy *copy, size_t place)
{
    pace_resend(copy, &copy->core.peers[place]);
    const node_id to = copy->core.peers[place].node;
    const struct peer *peer = links_peer(copy->copies->links, to);
    struct stretch stretch;
    enum stream_found found = STREAM_NOTHING;
    while (peer != NULL && peer->connected &&
           (found = leaderless_push(&copy->core, place, copy->ctx->now_ms, STRETCH_SIZE,
                                    &stretch)) == STREAM_STRETCH) {
        send_stretch(copy, to, &stretch);
    }
    if (found == STREAM_GONE) {
        say_gone(copy, to);
    }
}

/* ---- time ---- */

void copies_beat(struct copies *copies)
{
    hlc_time time = 0;
    const bool has_time = copies_stamp(copies, 0, &time);
    for (struct list *link = copies->all.next; link != &copies->all; link = link->next) {
        struct copy *copy = LIST_ITEM(link, struct copy, link);
        if (has_time && copy_is_member(copy) && !copy->is_new) {
            leaderless_beat(&copy->core, time);
        }
        copy_touch(copy); /* What was lost is sent again, too. */
    }
}

/* Somebody may be out of reach, and others have what he wrote; or has not said yet how far he is.
 */
static bool misses_anybody(const struct copy *copy, const struct holders *holders)
{
    bool misses = !copy->copies->is_clock_set || parting_is_due(copy);
    for (size_t i = 0; i < holders->count; i++) {
        misses = misses || !holders->members[i].is_live;
    }
    for (size_t i = 0; i < copy->core.peer_count; i++) {
        misses = misses || !copy->core.peers[i].is_heard;
    }
    return misses;
}

void copies_await_stable(struct copies *copies, hlc_time time)
{
    if (time > copies->stable.time && hlc_to_ms(time) <= copies_time_ms(copies)) {
        copies_saw(copies, time);
    }
}

/* Time becomes stable only while all nodes beat, also those that have seen no write. So each node
 * names a time that it waits for. While it knows of unstable writes that is the next one, which is
 * in no receiver's future. */
static hlc_time awaited_time(const struct copies *copies)
{
    return copies->newest > copies->stable.time ? copies->stable.time + 1
                                                : hlc_from_ms(copies->clean_at_ms);
}

static void say_stable(struct copies *copies, node_id to)
{
    struct leaderless_message message = message_of(copies->ctx, LEADERLESS_MSG_STABLE);
    message.low = copies->low;
    message.stable = copies->stable.time;
    message.due = awaited_time(copies);
    if (!copies->knows_stable && copies->ctx->now_ms >= copies->clock_asked_ms + ASK_STABLE_MS) {
        /* It cannot write before it hears a stable time, and idle peers that have none are silent.
         * Asking for the earliest time makes them talk. */
        message.due = hlc_from_ms(1);
    }
    (void)copy_send(copies, to, CLUSTER_GROUP_ROOT, &message, 0);
}

/* With merged values, a time is reported only when the peers have what this copy wrote before it
 * had everything up to that time. Otherwise a deleted counter could be forgotten while a concurrent
 * increment, which carries the whole sum, is in flight; or a checkpoint while a cover is. */
static hlc_time hold_back(struct copy *copy, hlc_time low)
{
    const struct leaderless *core = &copy->core;
    const hlc_time written = core->origins[vector_place(&core->applied, core->self)].logged;
    hlc_time delivered = UINT64_MAX;
    for (size_t i = 0; i < core->peer_count; i++) {
        delivered = core->peers[i].has < delivered ? core->peers[i].has : delivered;
    }
    if (written <= delivered || !merging_is_used(copy)) {
        copy->low = (struct copy_low){.reported = low, .next = low};
    } else if (copy->low.next_after <= delivered) {
        copy->low = (struct copy_low){copy->low.next, low, written};
    }
    return copy->low.reported < low ? copy->low.reported : low;
}

static hlc_time report_copy(struct copy *copy)
{
    const struct holders holders = copy_holders(copy->copies, copy->group);
    const bool asks = misses_anybody(copy, &holders);
    for (size_t i = 0; i < holders.count; i++) {
        if (holders.members[i].node != copy->ctx->self) {
            copy_report(copy, holders.members[i].node, asks);
        }
    }
    /* A lost origin no longer holds the stable time back. Its deletions must not be purged before
     * every replica has fetched them. */
    const bool is_incomplete = copy->is_new || copy->is_apart || parting_is_unsettled(copy);
    if (is_incomplete || copies_await_ceiling(copy->copies)) {
        return 0;
    }
    return hold_back(copy, leaderless_low(&copy->core, &holders));
}

void copies_report(struct copies *copies)
{
    struct stable_report report = {.node = copies->ctx->self,
                                   .map_version = copies->ctx->view.map->version,
                                   .low = UINT64_MAX};
    copies->cleaned = copies->stable.time;
    copies->clean_at_ms = 0;
    for (struct list *link = copies->all.next; link != &copies->all; link = link->next) {
        struct copy *copy = LIST_ITEM(link, struct copy, link);
        const hlc_time low = report_copy(copy);
        report.low = low < report.low ? low : report.low;
        const int err = stored_purge(&copy->machine, copies->stable.time, PURGE_MAX,
                                     copy_feed_note_purged, copy);
        if (err != Q_OK) {
            node_fail_storage(copies->ctx, err, "forgetting deleted keys in db/ failed");
            return;
        }
        const uint64_t due_ms = copy->machine.meta.expiring_from_ms;
        if (due_ms != 0 && (copies->clean_at_ms == 0 || due_ms < copies->clean_at_ms)) {
            copies->clean_at_ms = due_ms;
        }
        copy_trim(copy, copies->ctx->options.log_keep_bytes);
    }
    stable_reported(&copies->stable, &report);
    copies->low = report.low;
    copies_await_stable(copies, hlc_from_ms(copies->clean_at_ms));
    for (size_t i = 0; i < copies->stable.count; i++) {
        if (copies->stable.reports[i].node != copies->ctx->self) {
            say_stable(copies, copies->stable.reports[i].node);
        }
    }
}

/* ---- in ---- */

/* The payloads that the stream and the log share: copies, for the frame goes. */
static void own_operations(struct origin_operation *operations, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct payload *payload = payload_new(operations[i].payload.size);
        memcpy(payload->data, operations[i].payload.data, payload->size);
        operations[i].payload = payload_bytes(payload);
    }
}

static bool knows(const struct copy *copy, const struct stretch *stretch)
{
    const size_t place = vector_place(&copy->core.applied, stretch->origin);
    return place < copy->core.applied.count && copy->core.origins[place].accepted >= stretch->until;
}

/* One that the map has; it may not have written here so far. Of one that has gone nothing is taken:
 * others may have forgotten deletions that are newer. */
static bool meet_origin(struct copy *copy, origin_id origin)
{
    const struct holders holders = copy_holders(copy->copies, copy->group);
    return holders_has_origin(&holders, origin) &&
           (vector_place(&copy->core.applied, origin) < copy->core.applied.count ||
            leaderless_add_origin(&copy->core, origin, 0) != NULL);
}

/* The peer believes that more is here than is: a restart has forgotten what only beats had told. It
 * learns that from reports, and nothing else may give a reason for any (seed 4271037). */
static void report_gap(struct copy *copy, node_id to)
{
    const uint64_t now_ms = copy->ctx->now_ms;
    if (now_ms >= copy->ask_at_ms) {
        copy->ask_at_ms = now_ms + ASK_AGAIN_MS;
        copy_report(copy, to, false);
    }
}

/* Whoever was cut off is not up to date at once where that is wanted; what is not taken is sent
 * again. */
static bool is_held_back(const struct copies *copies, node_id from)
{
    const struct peer *peer = links_peer(copies->links, from);
    return peer != NULL && copies->ctx->now_ms < peer->leaderless->resumes_at_ms;
}

static void take_stretch(struct copy *copy,
                         node_id from,
                         const struct leaderless_message *message,
                         struct origin_operation *operations)
{
    struct copies *copies = copy->copies;
    const struct stretch *stretch = &message->stretch;
    const struct copy_return receipt_to = {
        .node = message->asks && from == stretch->origin ? from : NODE_NONE};
    const bool has_no_room =
        stretch->count > 0 &&
        (log_is_behind(copies->ctx) || disk_space_declines(copies->groups, copy->group) ||
         (copies_are_stalled(copies) && log_is_over_memory(copies->ctx)));
    /* A new copy first gets what there is: streams do not say what was deleted before. */
    if (copy->is_new || knows(copy, stretch) || has_no_room || is_held_back(copies, from) ||
        !meet_origin(copy, stretch->origin)) {
        return;
    }
    copy_make_stream_room(copy, stretch->origin, stretch->count);
    own_operations(operations, stretch->count);
    size_t new = stretch->count;
    const enum leaderless_taken taken = leaderless_take(
        &copy->core, &copies->clock, copies_wall_ms(copies), stretch, operations, &new);
    if (taken == LEADERLESS_GAP) {
        Q_MARK(LEADERLESS_GAP_MET);
        report_gap(copy, from);
    }
    Q_MARK_IF(LEADERLESS_AHEAD_MET, taken == LEADERLESS_AHEAD);
    const size_t first = taken == LEADERLESS_TAKEN ? new : stretch->count;
    for (size_t i = 0; i < stretch->count; i++) {
        struct payload *payload = payload_of(operations[i].payload);
        if (i < first) {
            payload_unref(payload);
        } else {
            copies_saw(copies, operations[i].hlc);
            copy_log(copy, COPY_WRITE, payload, &receipt_to);
        }
    }
    if (taken == LEADERLESS_TAKEN) {
        copy_answer_held(copy);
    }
}

/* A time of this node that is later than its log knew at start, and that this process has not given
 * out. So an old copy is found out even after it has written alone, beyond what it lacks. */
static bool is_forgotten(const struct copy *copy, hlc_time time, hlc_time found)
{
    const hlc_time first = copy->copies->first_stamp;
    return time > found && time > copy->core.applied.floor && (first == 0 || time < first);
}

/* A peer has more of this node's writes than the node has made, as far as its log knows: it is a
 * copy of an earlier day, or has lost its end. (What the floor says is said of everybody.) */
static bool is_from_before(const struct copy *copy, const struct leaderless_message *report)
{
    const node_id self = copy->ctx->self;
    const struct leaderless_origin *own =
        &copy->core.origins[vector_place(&copy->core.applied, self)];
    const hlc_time its = vector_time(&report->applied, self);
    return (its > report->applied.floor &&
            (its > own->accepted || is_forgotten(copy, its, copy->found_accepted))) ||
           (!copy->is_new && report->written > own->logged) ||
           is_forgotten(copy, report->written, copy->found_logged);
}

/* A shard that lost all its replicas begins empty. One that it had abandoned before may still know
 * writes of this node's earlier copy, which says nothing about this directory. */
static bool predates_copy(const struct copy *copy, node_id peer)
{
    const struct cluster_shard *shard = cluster_map_shard(copy->ctx->view.map, copy->group);
    const bool is_made_since_start = copy->found_logged == UINT64_MAX;
    return is_made_since_start && shard != NULL && cluster_members_have(&shard->abandoned, peer);
}

/* The peer has more of a replica that is gone: nobody streams that any more. It may have forgotten
 * it since, together with others, while this one was none of the shard's (seed 5202959). */
static bool is_left_behind(const struct copy *copy, const struct vector *its)
{
    const struct holders holders = copy_holders(copy->copies, copy->group);
    const struct vector *own = &copy->core.applied;
    for (size_t i = 0; i < own->count; i++) {
        if (own->entries[i].hlc < its->floor) {
            return true;
        }
    }
    for (size_t i = 0; i < its->count; i++) {
        if (!vector_covers(&copy->core.applied, its->entries[i]) &&
            !holders_has_origin(&holders, its->entries[i].origin)) {
            return true;
        }
    }
    return false;
}

/* The peer has more of a replica that sends it to this node no more, so it is to pass that on. */
static bool is_to_ask(struct copy *copy, node_id from, const struct vector *its)
{
    const struct copies *copies = copy->copies;
    for (size_t i = 0; i < its->count && copies->ctx->now_ms >= copy->ask_at_ms; i++) {
        const struct dot has = its->entries[i];
        if (has.origin != from && !vector_covers(&copy->core.applied, has) &&
            (!peer_is_live(copies->links, has.origin) ||
             leaderless_is_overdue(&copy->core, has, copies->ctx->now_ms))) {
            copy->ask_at_ms = copies->ctx->now_ms + ASK_AGAIN_MS;
            return true;
        }
    }
    return false;
}

/* Passes on what other replicas wrote; one of them may be away. */
static void relay(struct copy *copy, node_id to, const struct vector *its)
{
    struct leaderless_peer *peer = find_peer(copy, to);
    const uint64_t relayed_at_ms = peer != NULL ? peer->relayed_at_ms : 0;
    bool is_held = false;
    bool has_sent = false;
    for (size_t i = 0; i < copy->core.applied.count; i++) {
        const origin_id origin = copy->core.applied.entries[i].origin;
        struct stretch stretch;
        if (origin == copy->ctx->self || origin == to) {
            continue;
        }
        const enum stream_found found =
            leaderless_relay(&copy->core, origin, vector_time(its, origin), STRETCH_SIZE, &stretch);
        const size_t size = found == STREAM_STRETCH ? stretch_size(copy, &stretch) : 0;
        if (size > 0 && !resend_admit(copy->copies->links, to, relayed_at_ms, size)) {
            is_held = true;
        } else if (found == STREAM_STRETCH) {
            Q_MARK_IF(LEADERLESS_RELAYED, stretch.count > 0);
            send_stretch(copy, to, &stretch);
            has_sent = has_sent || size > 0;
        } else if (found == STREAM_GONE) {
            say_gone(copy, to);
        }
    }
    /* Small stretches of one origin must not keep renewing the wait of another's large one. */
    if (peer != NULL && has_sent && !is_held) {
        peer->relayed_at_ms = copy->ctx->now_ms;
    }
}

static void take_report(struct copy *copy, node_id from, const struct leaderless_message *message)
{
    struct node_context *ctx = copy->ctx;
    moving_reported(copy, from, message);
    if (message->applied.count == 0 || successor_is(copy)) {
        return; /* It has nothing, and will not; or this one knows less still. */
    }
    predecessor_reported(copy, from, message);
    if (is_from_before(copy, message) && !predates_copy(copy, from)) {
        node_fail(
            ctx, Q_ESTALE,
            "node %u has writes of this node that are not here: the data directory is an old "
            "copy of itself, or its disk has lost what was written. Put the newer one back; or "
            "leave this node stopped and start it on an empty directory, as a new member",
            from);
        return;
    }
    leaderless_reported(&copy->core, from, vector_time(&message->applied, ctx->self), ctx->now_ms);
    parting_reported(copy, from, message);
    copy_touch(copy);
    if (!copy->is_new && is_left_behind(copy, &message->applied)) {
        Q_MARK(LEADERLESS_LEFT_BEHIND);
        transfer_start(copy, from);
    }
    const bool asks = !copy->is_new && is_to_ask(copy, from, &message->applied);
    if (message->asks || asks) {
        copy_report(copy, from, asks);
    }
    if (message->asks) {
        relay(copy, from, &message->applied);
    }
}

static void take_stable(struct copies *copies,
                        node_id from,
                        const struct leaderless_message *message)
{
    const struct stable_report report = {from, message->map_version, message->low};
    if (message->map_version <= copies->ctx->view.map->version) {
        /* Else it may be of replicas that this node does not know yet, and those without it. */
        stable_reported(&copies->stable, &report);
    }
    stable_adopt(&copies->stable, message->stable);
    hlc_observe(&copies->clock.hlc, copies->stable.time);
    copies->knows_stable = true;
    copies_await_stable(copies, message->due);
    if (message->stable < copies->stable.time && copies_pace_ms(copies) == 0) {
        say_stable(copies, from); /* Who has everything is silent, and others wait for it. */
    }
}

static void take_for_copy(struct copy *copy,
                          node_id from,
                          const struct leaderless_message *message,
                          struct origin_operation *operations)
{
    struct copies *copies = copy->copies;
    switch (message->kind) {
    case LEADERLESS_MSG_STRETCH: take_stretch(copy, from, message, operations); return;
    case LEADERLESS_MSG_REPORT: take_report(copy, from, message); return;
    case LEADERLESS_MSG_CONFIRM: copy_asked_to_confirm(copy, from, message); return;
    case LEADERLESS_MSG_ASK: copy_asked(copy, from, message); return;
    case LEADERLESS_MSG_GONE:
        /* A new copy chooses its source: a leaver may lack this node's earlier writes. */
        if (!copy->is_new) {
            transfer_start(copy, from);
        }
        return;
    case LEADERLESS_MSG_FETCH:
        if (message->other != 0) {
            predecessor_asked(copy, from, message);
        } else {
            transfer_asked(copy, from, message);
        }
        return;
    case LEADERLESS_MSG_STATE:
        if (message->other != 0) {
            successor_answered(copy, message, operations);
        } else {
            transfer_answered(copy, from, message, operations);
        }
        return;
    case LEADERLESS_MSG_CONFIRMED: rounds_confirmed(copies, from, message); return;
    case LEADERLESS_MSG_APPLIED: rounds_applied(copies, from, message); return;
    case LEADERLESS_MSG_ANSWER: rounds_answered(copies, from, message); return;
    case LEADERLESS_MSG_COMPARE: scrub_asked(copy, from, message); return;
    case LEADERLESS_MSG_COMPARED: scrub_answered(copy, from, message, operations); return;
    case LEADERLESS_MSG_STABLE: return;
    }
}

/* A repeated question whose large answer is on its way: reading the value again would be wasted. */
static bool is_being_answered(const struct copies *copies,
                              node_id from,
                              const struct leaderless_message *message)
{
    if (message->kind == LEADERLESS_MSG_ASK && message->asks) {
        return pieces_have(copies, from, name_of(LEADERLESS_MSG_ANSWER, 0, message));
    }
    return message->kind == LEADERLESS_MSG_FETCH &&
           pieces_have(copies, from, name_of(LEADERLESS_MSG_STATE, 0, message));
}

/* False when it is malformed. */
static bool take_message(struct copies *copies, node_id from, group_id group, struct bytes body)
{
    struct origin_operation *operations = copies->operations;
    struct leaderless_message message;
    if (leaderless_message_decode(body, &message, operations, OPERATIONS_MAX) != Q_OK) {
        return false;
    }
    struct copy *copy = groups_copy(copies->groups, group);
    if (message.kind == LEADERLESS_MSG_STABLE) {
        take_stable(copies, from, &message);
    } else if (copy == NULL && message.kind == LEADERLESS_MSG_REPORT && message.applied.count > 0 &&
               group_is_leaderless(copies->groups, group) &&
               !groups_wants_replica(copies->ctx, group) &&
               copies->drained_ticket <= wal_durable(copies->ctx->wal)) {
        say_nothing_to_pass_on(copies, from, group);
    } else if (copy != NULL && !is_being_answered(copies, from, &message)) {
        take_for_copy(copy, from, &message, operations);
    }
    return true;
}

static void take_piece(struct copies *copies, node_id from, struct bytes piece)
{
    struct buf whole;
    if (!pieces_receive(copies, from, piece, &whole)) {
        transfer_note_piece(copies, from, pieces_incoming(copies, from));
        return;
    }
    struct reader r = reader_of(buf_bytes(&whole));
    const uint8_t type = read_u8(&r);
    if (type == PEER_FORWARD_REPLY) {
        forward_reply_receive(copies->router, from, &r);
    } else if (type == PEER_LEADERLESS) {
        const size_t size = read_u32(&r);
        const group_id group = read_u32(&r);
        (void)take_message(copies, from, group, read_bytes(&r, size)); /* Nothing follows it. */
    }
    buf_deinit(&whole);
}

void copies_receive(struct copies *copies, node_id from, struct reader *r)
{
    copies_heard_wall(copies, from, read_u64(r));
    if (copies->operations == NULL) {
        copies->operations = heap_alloc_raw(OPERATIONS_MAX * sizeof *copies->operations);
    }
    while (reader_left(r) > 0 && !r->failed && copies_may_run(copies) &&
           copies->ctx->failure == Q_OK) {
        const size_t size = read_u32(r);
        const group_id group = read_u32(r);
        const struct bytes body = read_bytes(r, size);
        if (!r->failed && group == PIECES_GROUP) {
            take_piece(copies, from, body);
        } else if (r->failed || !take_message(copies, from, group, body)) {
            return;
        }
    }
}
