/* Keeps this node's waiters (blocked commands) registered with the leaders of their shards, over
 * one *channel* for each shard.
 *
 * A channel pings its leader, once for all its waiters. When its session with the leader ends, the
 * channel finds the leader with an ordinary linearizable read and registers all waiters again.
 */
#include "base/check.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/reply.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/links/peers.h"
#include "node/raft/stall_keepalive.h"
#include "node/router/blocking/waits.h"
#include "node/router/dispatch/dispatch.h"
#include "node/router/forward/forwarding.h"
#include "node/router/forward/outcome_lookup.h"
#include "node/router/request/router_state.h"

/* Pause before a search for the leader, so that a session that fails at once does not keep both
 * nodes busy. */
#define SEARCH_PAUSE_MS 10

static struct wait_channel *channel_at(struct list *link)
{
    return LIST_ITEM(link, struct wait_channel, link);
}

static struct waiter *waiter_at(struct list *link)
{
    return LIST_ITEM(link, struct waiter, link);
}

static struct wait_channel *find_channel(struct router *router, group_id group)
{
    for (struct hash_entry *link = hash_table_chain(&waits_of(router)->channels, group);
         link != NULL; link = link->next) {
        struct wait_channel *channel = LIST_ITEM(link, struct wait_channel, bucket_link);
        if (channel->group == group) {
            return channel;
        }
    }
    return NULL;
}

static void stop_searching(struct wait_channel *channel)
{
    if (channel->is_searching) {
        channel->is_searching = false;
        router_cancel(channel->router, &channel->search);
    }
}

static void channel_free(struct wait_channel *channel)
{
    Q_CHECK(list_is_empty(&channel->waiters));
    stop_searching(channel);
    hash_link_remove(&channel->bucket_link);
    list_remove(&channel->link);
    heap_free(channel);
}

/* ---- sending ---- */

static void send_message(struct wait_channel *channel, struct wait_message message)
{
    if (channel->leader != NODE_NONE) {
        message.group = channel->group;
        message.epoch = channel->epoch;
        message.number = channel->sent_count++;
        waits_send(channel->router, channel->leader, &message);
    }
}

/* Sends a message that names a waiter, if the channel has a session. */
static void wait_channel_send(struct wait_channel *channel,
                              enum wait_message_kind kind,
                              uint64_t waiter)
{
    send_message(channel, (struct wait_message){.kind = kind, .waiter = waiter});
}

void channel_register(struct waiter *waiter)
{
    const struct request *condition = &waiter->blocking.condition;
    const size_t size = request_encoded_size(condition);
    uint8_t *encoded = heap_alloc_raw(size);
    struct writer w = writer_of(encoded, size);
    request_encode(condition, &w);
    send_message(waiter->channel,
                 (struct wait_message){.kind = WAIT_REGISTER,
                                       .waiter = waiter->id,
                                       .waited_ms = waiter->router->ctx->now_ms - waiter->began_ms,
                                       .is_new = waiter->is_new,
                                       .condition = bytes_of(encoded, size)});
    heap_free(encoded);
}

/* ---- sessions ---- */

static void attach_channel(struct wait_channel *channel, node_id leader)
{
    struct router *router = channel->router;
    stop_searching(channel);
    channel->leader = leader;
    channel->epoch = ++waits_of(router)->last_id;
    channel->sent_count = 0;
    channel->received_count = 0;
    channel->heard_ms = router->ctx->now_ms;
    channel->pinged_ms = router->ctx->now_ms;
    for (struct list *link = channel->waiters.next; link != &channel->waiters; link = link->next) {
        /* A waiter that is trying to pop or read registers only if that attempt finds nothing. */
        if (waiter_at(link)->state != WAITER_TRYING) {
            Q_MARK(WAITER_REGISTERED_AGAIN);
            channel_register(waiter_at(link));
        }
    }
    waits_tick_within(router, waits_ping_ms(router->ctx));
}

static void detach_channel(struct wait_channel *channel)
{
    channel->leader = NODE_NONE;
    waits_tick_within(channel->router, SEARCH_PAUSE_MS);
}

node_id channel_leader_of_read(const struct router *router, const struct node_request *read)
{
    const struct replica *replica = groups_replica(router->groups, read->group);
    return replica != NULL && replica->raft.role == RAFT_LEADER ? router->ctx->self
                                                                : read->forwarded_to;
}

/* Calls `act` for each waiter that has no request under way. `act` may end the waiter, or add
 * others. */
static void each_idle_waiter(struct wait_channel *channel, void (*act)(struct waiter *waiter))
{
    struct list pending;
    list_take_all(&pending, &channel->waiters);
    while (!list_is_empty(&pending)) {
        struct waiter *waiter = waiter_at(pending.next);
        list_remove(&waiter->link);
        list_append(&channel->waiters, &waiter->link);
        if (waiter->state == WAITER_WAITING) {
            act(waiter);
        }
    }
}

static void on_search(struct node_request *search, struct bytes reply)
{
    (void)reply;
    struct wait_channel *channel = search->owner;
    channel->is_searching = false;
    const node_id leader = channel_leader_of_read(channel->router, search);
    if (search->error == ERROR_NONE && search->group == channel->group && leader != NODE_NONE) {
        attach_channel(channel, leader);
    } else {
        detach_channel(channel);
    }
}

static void search(struct wait_channel *channel)
{
    struct router *router = channel->router;
    const keyspace_id keyspace = waiter_at(channel->waiters.next)->blocking.command.keyspace;
    const bool has_failed = channel->search.refused;
    channel->search = (struct node_request){
        .request = {.op = OP_NOTHING, .keyspace = keyspace},
        .timeout_ms = (uint32_t)waits_silence_ms(router->ctx),
        .done = on_search,
        .owner = channel,
        .is_part = true,
    };
    if (stall_holds_up_group(router->groups, channel->group)) {
        channel->heard_ms = router->ctx->now_ms;
    }
    if (has_failed) {
        /* The last search for the leader has failed. Report all idle waiters to their connections
         * as blocked, or fail them if no leader was heard for a request timeout. */
        const bool is_cut_off =
            router->ctx->now_ms >= channel->heard_ms + router->ctx->options.request_timeout_ms;
        each_idle_waiter(channel, is_cut_off ? waiter_cut_off : waiter_blocked);
    }
    channel->is_searching = true;
    request_submit(router, &channel->search, channel->group);
}

node_id channel_known_leader(struct router *router, group_id group)
{
    const struct wait_channel *channel = find_channel(router, group);
    if (channel != NULL) {
        return channel->leader;
    }
    const struct replica *replica = groups_replica(router->groups, group);
    const node_id leader = replica != NULL ? replica->raft.leader : NODE_NONE;
    const struct peer *peer = links_peer(router->links, leader);
    return leader == router->ctx->self || (peer != NULL && !peer->may_have_restarted) ? leader
                                                                                      : NODE_NONE;
}

void channel_join(struct waiter *waiter, group_id group, node_id leader)
{
    struct router *router = waiter->router;
    struct wait_channel *channel = find_channel(router, group);
    if (channel == NULL) {
        channel = heap_alloc(sizeof *channel);
        channel->router = router;
        channel->group = group;
        channel->heard_ms = router->ctx->now_ms;
        list_init(&channel->waiters);
        hash_link_add(&waits_of(router)->channels, &channel->bucket_link, group);
        list_append(&waits_of(router)->all_channels, &channel->link);
    }
    if (channel->leader == NODE_NONE && leader != NODE_NONE) {
        attach_channel(channel, leader);
    } else if (channel->leader == NODE_NONE) {
        detach_channel(channel);
    }
    waiter->channel = channel;
    list_append(&channel->waiters, &waiter->link);
}

void channel_leave(struct waiter *waiter)
{
    if (waiter->channel != NULL) {
        wait_channel_send(waiter->channel, WAIT_LEAVE, waiter->id);
    }
    waiter->channel = NULL;
    list_remove(&waiter->link);
}

/* ---- events ---- */

static void take_grant(struct wait_channel *channel,
                       struct waiter *waiter,
                       const struct wait_message *message)
{
    /* Record the leader's term, so that a node without a replica need not ask for it before it can
     * write. */
    struct route *route = groups_route(channel->router->groups, channel->group);
    if (message->term >= route->router->leader_term) {
        route->router->leader_term = message->term;
        route->hint = route_knows_leader(route) ? route->hint : channel->leader;
    }
    outcome_lookup_note_committed(channel->router, channel->group, message->shard_time);
    waiter_granted(waiter, message->key);
    wait_channel_send(channel, WAIT_TRYING, message->waiter);
}

void channels_receive(struct router *router, node_id from, const struct wait_message *message)
{
    /* WAIT_MISSED carries stream entries for a blocked XREAD. Accept it from any session, because a
     * leader also sends it when it ends a session. */
    struct waiter *reader =
        message->kind == WAIT_MISSED ? waiter_find(router, message->waiter) : NULL;
    if (reader != NULL) {
        waiter_missed(reader, message->reply);
    }
    struct wait_channel *channel = find_channel(router, message->group);
    if (channel == NULL || channel->leader != from || channel->epoch != message->epoch ||
        (message->kind != WAIT_RESET && message->number < channel->received_count)) {
        return;
    }
    if (message->kind == WAIT_RESET || message->number > channel->received_count) {
        detach_channel(channel);
        return;
    }
    channel->received_count++;
    channel->heard_ms = router->ctx->now_ms;
    struct waiter *waiter = waiter_find(router, message->waiter);
    if (waiter == NULL || waiter->channel != channel) {
        return; /* The waiter has left, and has told the leader. */
    }
    if (message->kind == WAIT_GRANT) {
        take_grant(channel, waiter, message);
    } else if (message->kind == WAIT_MOVED) {
        waiter_displace(waiter);
    } else if (message->kind == WAIT_QUEUED && waiter->state != WAITER_TRYING) {
        waiter->is_new = false;
        waiter_blocked(waiter);
    }
}

void channels_leader_changed(struct router *router, group_id group, node_id leader)
{
    struct wait_channel *channel = find_channel(router, group);
    if (channel != NULL && channel->leader != NODE_NONE && channel->leader != leader) {
        detach_channel(channel);
    }
}

void channels_peer_lost(struct router *router, node_id peer)
{
    struct list *all = &waits_of(router)->all_channels;
    for (struct list *link = all->next; link != all; link = link->next) {
        if (channel_at(link)->leader == peer) {
            detach_channel(channel_at(link));
        }
    }
}

void channels_group_gone(struct router *router, group_id group)
{
    struct wait_channel *channel = find_channel(router, group);
    if (channel == NULL) {
        return;
    }
    channel->leader = NODE_NONE;
    while (!list_is_empty(&channel->waiters)) {
        waiter_displace(waiter_at(channel->waiters.next));
    }
    channel_free(channel);
}

static void tick_channel(struct wait_channel *channel)
{
    struct router *router = channel->router;
    if (channel->leader != NODE_NONE &&
        router->ctx->now_ms >= channel->heard_ms + waits_silence_ms(router->ctx)) {
        channel->leader = NODE_NONE;
    }
    waits_tick_within(router, waits_ping_ms(router->ctx));
    if (channel->leader == NODE_NONE && !channel->is_searching) {
        search(channel);
    } else if (router->ctx->now_ms >= channel->pinged_ms + waits_ping_ms(router->ctx) / 2) {
        channel->pinged_ms = router->ctx->now_ms;
        wait_channel_send(channel, WAIT_PING, 0);
    }
}

void channels_tick(struct router *router)
{
    struct list *all = &waits_of(router)->all_channels;
    for (struct list *link = all->next; link != all;) {
        struct wait_channel *channel = channel_at(link);
        link = link->next;
        if (list_is_empty(&channel->waiters)) {
            channel_free(channel);
        } else {
            tick_channel(channel);
        }
    }
}

void channels_stop(struct router *router)
{
    struct list *all = &waits_of(router)->all_channels;
    while (!list_is_empty(all)) {
        channel_free(channel_at(all->next));
    }
}
