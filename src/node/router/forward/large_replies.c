#include "node/router/forward/large_replies.h"

#include "base/min_max.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/links/peers.h"
#include "node/links/pieces.h"
#include "node/raft/apply/memory_limits.h"
#include "node/router/forward/forwarding.h"
#include "node/router/request/router_state.h"

/* Room for the id, times, status, version and token that precede a reply. */
#define REPLY_HEAD_MAX (64 + TOKEN_SIZE_MAX)
#define POLL_MS        20
/* The time that a released read gets to be sent again, before the next one is released. */
#define RETURN_MS 200

struct deferred_read {
    struct list link;
    struct remote_request remote; /* Only the fields that address its reply are set. */
    uint64_t check_at_ms;
    uint64_t until_ms; /* The read is released then, even if the queue is still busy. */
};

static struct deferred_read *deferred_at(struct list *link)
{
    return LIST_ITEM(link, struct deferred_read, link);
}

static void defer_read(struct router *router, const struct remote_request *remote)
{
    struct deferred_read *read = heap_alloc(sizeof *read);
    read->remote.base.group = remote->base.group;
    read->remote.origin = remote->origin;
    read->remote.via = remote->via;
    read->remote.origin_incarnation = remote->origin_incarnation;
    read->remote.origin_id = remote->origin_id;
    read->check_at_ms = router->ctx->now_ms + POLL_MS;
    read->until_ms = router->ctx->now_ms + router->ctx->options.request_timeout_ms;
    list_append(&router->forwarding->deferred_reads, &read->link);
}

static void release_read(struct router *router, struct deferred_read *read)
{
    struct list *all = &router->forwarding->deferred_reads;
    for (struct list *link = all->next; link != all; link = link->next) {
        if (deferred_at(link)->remote.origin == read->remote.origin) {
            deferred_at(link)->check_at_ms = router->ctx->now_ms + RETURN_MS;
        }
    }
    forward_send_retry(router, &read->remote);
    list_remove(&read->link);
    heap_free(read);
}

bool large_reply_fits(const struct router *router,
                      const struct node_request *request,
                      node_id node,
                      size_t size,
                      struct buf *error)
{
    const uint64_t limit = size > SMALL_REPLY_MAX ? memory_limit_of_node(router->groups, node) : 0;
    if (limit == 0 || METER_REPLY_COPIES * size <= limit || request_is_write(request) ||
        !meter_may_refuse(&request->request)) {
        return true;
    }
    meter_refuse(error, limit);
    return false;
}

/* The reply to a write goes whole, because it could not be deferred. */
static bool needs_reservation(const struct router *router,
                              const struct remote_request *remote,
                              size_t size)
{
    if (size <= SMALL_REPLY_MAX || request_is_write(&remote->base)) {
        return false;
    }
    const uint64_t limit = memory_limit_of_node(router->groups, remote->origin);
    return limit != 0 && METER_REPLY_COPIES * size > limit / LEDGER_ROOM_PART;
}

bool large_reply_is_needed(const struct router *router,
                           const struct remote_request *remote,
                           size_t size)
{
    if (needs_reservation(router, remote, size)) {
        return true;
    }
    if (!pieces_are_needed(router->links, size)) {
        return false;
    }
    /* Each piece costs a round trip, so a Raft reply goes whole while it can. */
    return group_is_leaderless(router->groups, remote->base.group) ||
           !pieces_fits_frame(router->links, size);
}

struct buf *large_reply_begin(struct router *router,
                              const struct remote_request *remote,
                              size_t size)
{
    const struct pieces_path path = {.is_leaderless =
                                         group_is_leaderless(router->groups, remote->base.group),
                                     .via = remote->via};
    const struct pieces_name name = {
        {PIECES_OF_REPLY, remote->origin_incarnation, remote->origin_id}};
    struct buf *out = pieces_begin(router->links, remote->origin, path, PEER_FORWARD_REPLY, name,
                                   REPLY_HEAD_MAX + size);
    if (out == NULL && !request_is_write(&remote->base)) {
        defer_read(router, remote);
    }
    return out;
}

void large_replies_list(const struct router *router, const struct peer *origin, struct buf *ids)
{
    struct pieces_name name;
    for (size_t i = 0; pieces_queued_at(router->links, origin->id, i, &name); i++) {
        if (name.parts[0] == PIECES_OF_REPLY && name.parts[1] == origin->incarnation) {
            buf_append(ids, bytes_of(&name.parts[2], sizeof(uint64_t)));
        }
    }
    const struct list *all = &router->forwarding->deferred_reads;
    for (struct list *link = all->next; link != all; link = link->next) {
        const struct remote_request *remote = &deferred_at(link)->remote;
        if (remote->origin == origin->id && remote->origin_incarnation == origin->incarnation) {
            buf_append(ids, bytes_of(&remote->origin_id, sizeof(uint64_t)));
        }
    }
}

void large_replies_turn(struct router *router)
{
    const uint64_t now_ms = router->ctx->now_ms;
    struct list *link = router->forwarding->deferred_reads.next;
    while (link != &router->forwarding->deferred_reads) {
        struct deferred_read *read = deferred_at(link);
        struct pieces_name first;
        link = link->next;
        const bool is_busy = pieces_queued_at(router->links, read->remote.origin, 0, &first);
        if (now_ms >= read->until_ms || (!is_busy && now_ms >= read->check_at_ms)) {
            release_read(router, read);
        } else if (is_busy) {
            read->check_at_ms = now_ms + POLL_MS;
        }
    }
}

uint64_t large_replies_deadline(const struct router *router)
{
    uint64_t at_ms = UINT64_MAX;
    const struct list *all = &router->forwarding->deferred_reads;
    for (struct list *link = all->next; link != all; link = link->next) {
        at_ms = min_u64(at_ms, deferred_at(link)->check_at_ms);
    }
    return at_ms;
}

void large_replies_deinit(struct router *router)
{
    struct list *link = router->forwarding->deferred_reads.next;
    while (link != &router->forwarding->deferred_reads) {
        struct deferred_read *read = deferred_at(link);
        link = link->next;
        heap_free(read);
    }
}

void large_replies_receive(struct router *router, node_id from, node_id via, struct reader *r)
{
    struct buf whole;
    if (!pieces_receive(router->links, from, (struct pieces_path){.via = via},
                        read_bytes(r, reader_left(r)), &whole)) {
        return;
    }
    struct reader message = reader_of(buf_bytes(&whole));
    if (read_u8(&message) == PEER_FORWARD_REPLY) {
        forward_reply_receive(router, from, &message);
    }
    buf_deinit(&whole);
}

/* Extends the deadlines of all reads at the peer, since any may be waiting behind the reply that is
 * arriving. */
static void extend_reads(struct router *router, node_id from)
{
    links_peer(router->links, from)->asked_at_ms = 0;
    for (size_t i = 0; i < groups_route_count(router->groups); i++) {
        struct list *all = &groups_route_at(router->groups, i)->router->forwarded;
        for (struct list *link = all->next; link != all; link = link->next) {
            struct node_request *request = request_at(link);
            if (request->forwarded_to == from && !request_is_write(request)) {
                (void)request_advance_in_queue(router, request); /* The amount does not matter. */
            }
        }
    }
}

/* Each piece renews the memory claim, and the last one ends it. The claim of an abandoned reply
 * lapses. */
static bool reserve_memory(struct router *router, node_id from, uint64_t id, size_t size)
{
    struct memory_ledger *ledger = router->ctx->ledger;
    const ledger_claim_id claim = ledger_claim_of(CLAIM_READ, id);
    const size_t arrived = pieces_incoming(router->links, from).size;
    if (arrived == size) {
        ledger_release(ledger, claim);
        return true;
    }
    return ledger_reserve(ledger, claim, METER_REPLY_COPIES * size, arrived);
}

enum reply_demand large_replies_note_progress(struct router *router,
                                              node_id from,
                                              uint64_t id,
                                              size_t size)
{
    links_peer(router->links, from)->router->reply_piece_at_ms = router->ctx->now_ms;
    struct node_request *request = forward_find(router, id);
    if (request == NULL) {
        return REPLY_DECLINED;
    }
    /* The sender checks this too, but may not know yet with which budget this node has started. */
    struct buf error = {0};
    if (size >= REPLY_HEAD_MAX &&
        !large_reply_fits(router, request, router->ctx->self, size - REPLY_HEAD_MAX, &error)) {
        request_finish(router, request, buf_bytes(&error));
        buf_deinit(&error);
        return REPLY_DECLINED;
    }
    extend_reads(router, from);
    return reserve_memory(router, from, id, size) ? REPLY_WANTED : REPLY_WANTED_LATER;
}
