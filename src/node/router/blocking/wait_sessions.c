/* A leader's sessions with the nodes that have waiters. A session ends, with all its registrations,
 * at a gap in its messages, when its node falls silent, and with the leadership. */
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/raft/groups.h"
#include "node/router/blocking/wait_queues.h"

static struct wait_session *session_at(struct list *link)
{
    return LIST_ITEM(link, struct wait_session, link);
}

static struct list *bucket_of(struct node *node, group_id group, node_id origin)
{
    return &waits_of(node)->sessions[(group + (uint64_t)61 * origin) % SHARD_BUCKETS];
}

static struct wait_session *find_session(struct node *node, group_id group, node_id origin)
{
    struct list *bucket = bucket_of(node, group, origin);
    for (struct list *link = bucket->next; link != bucket; link = link->next) {
        struct wait_session *session = LIST_ITEM(link, struct wait_session, bucket_link);
        if (session->group == group && session->origin == origin) {
            return session;
        }
    }
    return NULL;
}

static struct wait_session *begin_session(struct node *node,
                                          node_id origin,
                                          const struct wait_message *first)
{
    struct wait_session *session = heap_alloc(sizeof *session);
    session->node = node;
    session->group = first->group;
    session->origin = origin;
    session->epoch = first->epoch;
    list_init(&session->entries);
    list_append(bucket_of(node, first->group, origin), &session->bucket_link);
    list_append(&waits_of(node)->all_sessions, &session->link);
    waits_tick_within(node, waits_ping_ms(node));
    return session;
}

static void drop_session(struct wait_session *session)
{
    queues_leave_all(session);
    list_remove(&session->bucket_link);
    list_remove(&session->link);
    heap_free(session);
}

void session_tell(struct wait_session *session, struct wait_message message)
{
    message.group = session->group;
    message.epoch = session->epoch;
    message.number = session->sent_count++;
    waits_send(session->node, session->origin, &message);
}

static void reset_session(struct wait_session *session)
{
    session_tell(session, (struct wait_message){.kind = WAIT_RESET});
    drop_session(session);
}

static bool can_serve(const struct replica *replica)
{
    return replica != NULL && replica->raft.role == RAFT_LEADER && !replica->fence.is_up &&
           !snapshot_is_installing(replica) &&
           replica->machine.meta.applied_term == replica->raft.hard.term;
}

static void take(struct wait_session *session, const struct wait_message *message)
{
    session->received_count++;
    session->heard_ms = session->node->now_ms;
    if (message->kind == WAIT_REGISTER) {
        queues_register(session, message);
    } else if (message->kind == WAIT_TRYING) {
        queues_trying(session, message->waiter);
    } else if (message->kind == WAIT_LEAVE) {
        queues_leave(session, message->waiter);
    } else {
        session_tell(session, (struct wait_message){.kind = WAIT_PONG});
    }
}

void sessions_receive(struct node *node, node_id from, const struct wait_message *message)
{
    struct wait_session *session = find_session(node, message->group, from);
    if (session != NULL &&
        (message->epoch < session->epoch ||
         (message->epoch == session->epoch && message->number < session->received_count))) {
        return; /* Delayed, or a copy. */
    }
    const bool is_next = session != NULL && message->epoch == session->epoch &&
                         message->number == session->received_count;
    const bool is_served = can_serve(node_replica(node, message->group));
    if (is_next && is_served) {
        take(session, message);
        return;
    }
    if (session != NULL) {
        drop_session(session);
    }
    if (message->number == 0 && is_served) {
        take(begin_session(node, from, message), message);
        return;
    }
    const struct wait_message reset = {
        .kind = WAIT_RESET, .group = message->group, .epoch = message->epoch};
    waits_send(node, from, &reset);
}

void sessions_note_handover(struct node *node, group_id group)
{
    struct list *all = &waits_of(node)->all_sessions;
    for (struct list *link = all->next; link != all; link = link->next) {
        session_at(link)->has_unchecked_keys |= session_at(link)->group == group;
    }
}

void sessions_end_group(struct node *node, group_id group)
{
    struct list *all = &waits_of(node)->all_sessions;
    for (struct list *link = all->next; link != all;) {
        struct wait_session *session = session_at(link);
        link = link->next;
        if (session->group == group) {
            reset_session(session);
        }
    }
}

void sessions_peer_lost(struct node *node, node_id peer)
{
    struct list *all = &waits_of(node)->all_sessions;
    for (struct list *link = all->next; link != all;) {
        struct wait_session *session = session_at(link);
        link = link->next;
        if (session->origin == peer) {
            drop_session(session);
        }
    }
}

void sessions_tick(struct node *node)
{
    struct list *all = &waits_of(node)->all_sessions;
    for (struct list *link = all->next; link != all;) {
        struct wait_session *session = session_at(link);
        link = link->next;
        if (node->now_ms >= session->heard_ms + waits_silence_ms(node) ||
            !can_serve(node_replica(node, session->group))) {
            reset_session(session);
            continue;
        }
        if (session->has_unchecked_keys) {
            session->has_unchecked_keys = false;
            queues_drop_moved(session);
        }
        waits_tick_within(node, waits_ping_ms(node));
    }
}

void sessions_stop(struct node *node)
{
    struct list *all = &waits_of(node)->all_sessions;
    while (!list_is_empty(all)) {
        drop_session(session_at(all->next));
    }
}
