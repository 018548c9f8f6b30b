/* A leader's sessions with the nodes that have blocked commands (waiters). A session ends, with all
 * its registrations, at a gap in its messages, when its node falls silent, or when the leadership
 * ends. */
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/links/peers.h"
#include "node/router/blocking/stream_history.h"
#include "node/router/blocking/wait_queues.h"
#include "node/router/request/router_state.h"

static struct wait_session *session_at(struct list *link)
{
    return LIST_ITEM(link, struct wait_session, link);
}

static struct wait_session *find_session(struct router *router, group_id group, node_id origin)
{
    for (struct hash_entry *link =
             hash_table_chain(&waits_of(router)->sessions, wait_hash(origin, group));
         link != NULL; link = link->next) {
        struct wait_session *session = LIST_ITEM(link, struct wait_session, bucket_link);
        if (session->group == group && session->origin == origin) {
            return session;
        }
    }
    return NULL;
}

static uint64_t incarnation_of(const struct router *router, node_id id)
{
    const struct peer *peer = links_peer(router->links, id);
    return peer != NULL ? peer->incarnation : 0;
}

static struct wait_session *begin_session(struct router *router,
                                          node_id origin,
                                          const struct wait_message *first)
{
    struct wait_session *session = heap_alloc(sizeof *session);
    session->router = router;
    session->group = first->group;
    session->origin = origin;
    session->incarnation = incarnation_of(router, origin);
    session->epoch = first->epoch;
    list_init(&session->entries);
    hash_link_add(&waits_of(router)->sessions, &session->bucket_link,
                  wait_hash(origin, first->group));
    list_append(&waits_of(router)->all_sessions, &session->link);
    waits_tick_within(router, waits_ping_ms(router->ctx));
    return session;
}

static void drop_session(struct wait_session *session)
{
    queues_leave_all(session);
    hash_link_remove(&session->bucket_link);
    list_remove(&session->link);
    heap_free(session);
}

void wait_session_send(struct wait_session *session, struct wait_message message)
{
    message.group = session->group;
    message.epoch = session->epoch;
    message.number = session->sent_count++;
    if (session->incarnation == incarnation_of(session->router, session->origin)) {
        waits_send(session->router, session->origin, &message);
    }
}

static void reset_session(struct wait_session *session)
{
    wait_session_send(session, (struct wait_message){.kind = WAIT_RESET});
    drop_session(session);
}

static bool can_serve(const struct replica *replica)
{
    return replica != NULL && replica->raft.role == RAFT_LEADER && replica_is_usable(replica) &&
           replica->machine.meta.applied_term == replica->raft.hard.term;
}

static void take_message(struct wait_session *session, const struct wait_message *message)
{
    session->received_count++;
    session->heard_ms = session->router->ctx->now_ms;
    /* When a node stops sending through a relay node, its messages may be reordered, which ends the
     * session. Keep new stream entries, so that its blocked XREADs miss none while they register
     * again. */
    if (waits_may_be_relayed(session->router, session->origin)) {
        stream_history_record(session->router, session->group, UINT64_MAX);
    }
    if (message->kind == WAIT_REGISTER) {
        queues_register(session, message);
    } else if (message->kind == WAIT_TRYING) {
        queues_trying(session, message->waiter);
    } else if (message->kind == WAIT_LEAVE) {
        queues_leave(session, message->waiter);
    } else {
        wait_session_send(session, (struct wait_message){.kind = WAIT_PONG});
    }
}

/* Copies the stream entries that the last applied log entry has added, for blocked XREADs. Normally
 * that happens only just before the next log entry is applied. */
static void capture_applied(struct router *router, struct replica *replica)
{
    if (can_serve(replica) && replica->machine.meter.long_entry == NULL) {
        const struct raft_entry next = {.hlc = replica->machine.meta.shard_time};
        queues_capture(router, replica, replica->machine.meta.applied_index + 1, &next);
    }
}

void sessions_receive(struct router *router, node_id from, const struct wait_message *message)
{
    struct wait_session *session = find_session(router, message->group, from);
    if (session != NULL &&
        (message->epoch < session->epoch ||
         (message->epoch == session->epoch && message->number < session->received_count))) {
        return; /* A delayed or duplicate message. */
    }
    const bool is_next = session != NULL && message->epoch == session->epoch &&
                         message->number == session->received_count;
    struct replica *replica = groups_replica(router->groups, message->group);
    const bool is_served = can_serve(replica);
    if (is_next && is_served) {
        take_message(session, message);
        return;
    }
    if (session != NULL) {
        capture_applied(router, replica);
        drop_session(session);
    }
    if (message->number == 0 && is_served) {
        take_message(begin_session(router, from, message), message);
        return;
    }
    const struct wait_message reset = {
        .kind = WAIT_RESET, .group = message->group, .epoch = message->epoch};
    waits_send(router, from, &reset);
}

void sessions_note_migration(struct router *router, group_id group)
{
    struct list *all = &waits_of(router)->all_sessions;
    for (struct list *link = all->next; link != all; link = link->next) {
        if (session_at(link)->group == group) {
            session_at(link)->has_unchecked_keys = true;
            queues_send_captured(session_at(link));
        }
    }
}

void sessions_end_group(struct router *router, group_id group)
{
    struct list *all = &waits_of(router)->all_sessions;
    for (struct list *link = all->next; link != all;) {
        struct wait_session *session = session_at(link);
        link = link->next;
        if (session->group == group) {
            reset_session(session);
        }
    }
}

void sessions_peer_lost(struct router *router, node_id peer)
{
    struct list *all = &waits_of(router)->all_sessions;
    for (struct list *link = all->next; link != all;) {
        struct wait_session *session = session_at(link);
        link = link->next;
        if (session->origin == peer) {
            drop_session(session);
        }
    }
}

void sessions_tick(struct router *router)
{
    struct list *all = &waits_of(router)->all_sessions;
    for (struct list *link = all->next; link != all;) {
        struct wait_session *session = session_at(link);
        link = link->next;
        if (router->ctx->now_ms >= session->heard_ms + waits_silence_ms(router->ctx) ||
            !can_serve(groups_replica(router->groups, session->group))) {
            reset_session(session);
            continue;
        }
        if (session->has_unchecked_keys) {
            session->has_unchecked_keys = false;
            queues_drop_moved(session);
        }
        waits_tick_within(router, waits_ping_ms(router->ctx));
    }
}

void sessions_stop(struct router *router)
{
    struct list *all = &waits_of(router)->all_sessions;
    while (!list_is_empty(all)) {
        drop_session(session_at(all->next));
    }
}
