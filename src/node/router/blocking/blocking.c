/* Passes the node's events to the parts that run blocking commands: waiters and channels at the
 * client's node, sessions and queues at the leader. */
#include "node/router/blocking/blocking.h"

#include "base/min_max.h"
#include "base/os/heap.h"
#include "db/machine/layout.h"
#include "db/machine/notify.h"
#include "node/context/context.h"
#include "node/links/peers.h"
#include "node/links/relay.h"
#include "node/router/blocking/stream_history.h"
#include "node/router/blocking/wait_queues.h"
#include "node/router/forward/forward_check.h"
#include "node/router/request/router_state.h"

/* Limit on the rounds of messages that a node exchanges with itself in one call; the rest waits for
 * the next turn. */
#define ROUNDS_MAX 8

struct waits *waits_of(struct router *router)
{
    struct waits *waits = router->waits;
    if (waits != NULL) {
        return waits;
    }
    waits = heap_alloc(sizeof *waits);
    list_init(&waits->all_channels);
    list_init(&waits->all_sessions);
    list_init(&waits->unplaced);
    list_init(&waits->held);
    list_init(&waits->changed);
    list_init(&waits->uncaptured);
    waits->tick_at_ms = UINT64_MAX;
    router->waits = waits;
    return waits;
}

uint64_t waits_ping_ms(const struct node_context *ctx)
{
    return ctx->options.election_max_ms / 2;
}

uint64_t waits_silence_ms(const struct node_context *ctx)
{
    return (uint64_t)2 * ctx->options.election_max_ms;
}

void waits_tick_within(struct router *router, uint64_t delay_ms)
{
    struct waits *waits = waits_of(router);
    if (router->ctx->now_ms + delay_ms < waits->tick_at_ms) {
        waits->tick_at_ms = router->ctx->now_ms + delay_ms;
    }
}

/* ---- messages ---- */

bool waits_may_be_relayed(const struct router *router, node_id origin)
{
    const struct peer *peer = links_peer(router->links, origin);
    return peer != NULL && router->ctx->now_ms < peer->router->path.waits_relay_until_ms;
}

static void send_on_path(struct router *router,
                         node_id to,
                         node_id via,
                         const struct wait_message *message)
{
    const enum peer_message_type type =
        wait_message_is_for_leader(message) ? PEER_WAIT : PEER_WAIT_REPLY;
    struct buf *out = relay_send_begin(router->links, to, via, type);
    if (out != NULL) {
        wait_message_write(out, message);
        relay_send_end(router->links, to, via);
    }
}

void waits_send(struct router *router, node_id to, const struct wait_message *message)
{
    if (to == router->ctx->self) {
        /* WAIT_MISSED carries stream entries that a blocked XREAD might otherwise miss. Deliver it
         * at once, because the reply to the reader's own read does not wait in `loopback` and would
         * overtake it. */
        struct waiter *reader =
            message->kind == WAIT_MISSED ? waiter_find(router, message->waiter) : NULL;
        if (reader != NULL) {
            waiter_keep_missed(reader, message->reply);
        }
        struct buf *out = &waits_of(router)->loopback;
        const size_t start = buf_size(out);
        buf_append_uint(out, 0, 4);
        wait_message_write(out, message);
        struct writer w = writer_of(out->data + out->start + start, 4);
        write_u32(&w, (uint32_t)(buf_size(out) - start - 4));
        return;
    }
    struct peer *peer = links_peer(router->links, to);
    if (peer == NULL) {
        return;
    }
    const bool is_for_leader = wait_message_is_for_leader(message);
    const node_id via = is_for_leader ? peer->router->path.via : peer->router->path.waits_via;
    if (is_for_leader && via != NODE_NONE) {
        forward_check_path(router, peer);
    }
    send_on_path(router, to, via, message);
    /* WAIT_MISSED must arrive before the reply to the reader's own read. That reply may travel
     * directly or through a relay node, so send the message both ways. */
    if (message->kind == WAIT_MISSED && waits_may_be_relayed(router, to)) {
        struct wait_message copy = *message;
        /* Epoch 0 matches no session, so the copy does not disturb the numbering of a session's
         * messages. */
        copy.epoch = 0;
        send_on_path(router, to, via == NODE_NONE ? peer->router->path.waits_relay : NODE_NONE,
                     &copy);
    }
}

static void receive_message(struct router *router, node_id from, struct reader *r)
{
    struct wait_message message;
    if (wait_message_read(r, &message)) {
        (wait_message_is_for_leader(&message) ? sessions_receive : channels_receive)(router, from,
                                                                                     &message);
    }
}

void blocking_receive(struct router *router,
                      node_id from,
                      const struct peer_header *header,
                      struct reader *r)
{
    if (header->type == PEER_WAIT) {
        struct peer_path *path = &links_peer(router->links, from)->router->path;
        path->waits_via = header->via;
        if (header->via != NODE_NONE) {
            path->waits_relay = header->via;
            path->waits_relay_until_ms = router->ctx->now_ms +
                                         router->ctx->options.request_timeout_ms +
                                         waits_silence_ms(router->ctx);
        }
    }
    /* Session numbers (epochs) restart in each process, so messages for an earlier process of this
     * node are dropped. */
    if (header->to_incarnation == router->ctx->identity.incarnation) {
        receive_message(router, from, r);
    }
}

static bool has_work(const struct waits *waits)
{
    return waits != NULL && (buf_size(&waits->loopback) > 0 || !list_is_empty(&waits->changed));
}

void blocking_serve(struct router *router)
{
    struct waits *waits = router->waits;
    for (size_t i = 0; i < ROUNDS_MAX && has_work(waits) && router->ctx->failure == Q_OK; i++) {
        struct buf messages = waits->loopback;
        waits->loopback = (struct buf){0};
        struct reader all = reader_of(buf_bytes(&messages));
        while (reader_left(&all) > 0) {
            struct reader one = reader_of(read_sized(&all));
            receive_message(router, router->ctx->self, &one);
        }
        buf_deinit(&messages);
        queues_serve(router);
    }
}

/* ---- events ---- */

static bool has_history(const struct waits *waits)
{
    return waits != NULL && waits->history != NULL;
}

void blocking_entries_logged(struct router *router, const struct replica *replica, raft_index first)
{
    if (replica->requests->has_arriving_keys) {
        replica->requests->has_arriving_keys = false;
        stream_history_record(router, replica->group, first - 1);
    }
    if (has_history(router->waits)) {
        stream_history_logged(router, replica);
    }
}

void blocking_entry_due(struct router *router,
                        struct replica *replica,
                        raft_index index,
                        const struct raft_entry *entry)
{
    const struct waits *waits = router->waits;
    if (has_history(waits)) {
        stream_history_due(router, replica, entry);
    }
    if (waits != NULL && !list_is_empty(&waits->uncaptured)) {
        queues_capture(router, replica, index, entry);
    }
}

static void report_removals(struct waits *waits, const struct replica *replica)
{
    struct notification next;
    for (struct reader r = notifications_taken(&replica->machine); notification_read(&r, &next);) {
        struct stream_events events = {0};
        stream_events_add(&events, next.events);
        if (events.may_remove) {
            queues_entries_removed(waits, replica->group, next.key);
        }
    }
}

void blocking_entry_applied(struct router *router, struct replica *replica, raft_index index)
{
    struct waits *waits = router->waits;
    if (has_history(waits)) {
        stream_history_applied(router, replica, index);
    }
    if (waits == NULL || replica->raft.role != RAFT_LEADER || list_is_empty(&waits->all_sessions)) {
        return;
    }
    bool has_readers = false;
    struct machine_change change;
    for (size_t at = 0; machine_next_change(&replica->machine, &at, &change);) {
        has_readers |= queues_key_changed(waits, replica->group, change.key);
    }
    if (has_readers) {
        report_removals(waits, replica);
    }
    if (machine_has_flushed(&replica->machine)) {
        queues_all_changed(waits, replica->group);
    }
    if (index == replica->requests->migration_index) {
        sessions_note_migration(router, replica->group);
    }
}

void blocking_replica_changed(struct router *router, struct replica *replica, bool is_leaving)
{
    if (!is_leaving && replica->raft.hard.term > 1 && replica->group != CLUSTER_GROUP_ROOT) {
        stream_history_record(router, replica->group, UINT64_MAX);
    }
    if (router->waits == NULL) {
        return;
    }
    if (is_leaving || replica->raft.role != RAFT_LEADER) {
        sessions_end_group(router, replica->group);
        stream_history_end(router, replica->group);
    }
    if (replica->raft.leader != NODE_NONE) {
        channels_leader_changed(router, replica->group, replica->raft.leader);
    }
}

void blocking_peer_lost(struct router *router, node_id peer)
{
    if (router->waits != NULL) {
        sessions_peer_lost(router, peer);
        channels_peer_lost(router, peer);
    }
}

void blocking_group_gone(struct router *router, group_id group)
{
    if (router->waits != NULL) {
        channels_group_gone(router, group);
    }
}

void blocking_turn(struct router *router)
{
    struct waits *waits = router->waits;
    if (waits == NULL) {
        return;
    }
    if (router->ctx->now_ms >= waits->tick_at_ms) {
        waits->tick_at_ms = UINT64_MAX;
        sessions_tick(router);
        stream_history_expire(router, router->ctx->now_ms);
        channels_tick(router);
        waiters_place(router);
    }
    queues_expire(waits, router->ctx->now_ms);
    blocking_serve(router);
    waiters_expire(router);
}

uint64_t blocking_deadline(const struct router *router)
{
    const struct waits *waits = router->waits;
    if (waits == NULL || has_work(waits)) {
        return waits == NULL ? UINT64_MAX : router->ctx->now_ms;
    }
    const uint64_t due_ms =
        min_u64(timer_heap_next_ms(&waits->timers), timer_heap_next_ms(&waits->queue_timers));
    return due_ms < waits->tick_at_ms ? due_ms : waits->tick_at_ms;
}

void blocking_stop(struct router *router)
{
    struct waits *waits = router->waits;
    if (waits == NULL) {
        return;
    }
    waiters_stop(router);
    channels_stop(router);
    sessions_stop(router);
    stream_history_expire(router, UINT64_MAX);
    buf_deinit(&waits->loopback);
    timer_heap_deinit(&waits->timers);
    timer_heap_deinit(&waits->queue_timers);
    heap_free(waits);
    router->waits = NULL;
}
