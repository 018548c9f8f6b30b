#include "node/raft/leader_notices.h"

#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/links/peers.h"
#include "node/raft/private.h"
#include "node/raft/replica.h"

#define ROW_SIZE (sizeof(group_id) + sizeof(raft_term))
#define ROUNDS   3
/* The first round waits for the changes of other groups, which mostly come together. */
#define FIRST_DELAY_MS 200
#define REPEAT_MS      1500

void leader_notices_renew(struct groups *groups)
{
    struct leader_notices *notices = &groups->leader_notices;
    if (notices->rounds_left < ROUNDS) {
        notices->rounds_left = ROUNDS;
        notices->send_at_ms = groups->ctx->now_ms + FIRST_DELAY_MS;
    }
}

void leader_notices_role_changed(struct groups *groups, bool is_leader)
{
    groups->leader_notices.has_stepped_down |= !is_leader;
    leader_notices_renew(groups);
}

static void send_notice(struct groups *groups, node_id to)
{
    struct buf list = {0};
    bool is_due = false;
    for (size_t i = 0; i < groups_replica_count(groups); i++) {
        const struct replica *replica = groups_replica_at(groups, i);
        if (raft_configuration_has_member(&replica->raft.configuration, to)) {
            continue;
        }
        if (replica->raft.role == RAFT_LEADER) {
            buf_append_uint(&list, replica->group, sizeof(group_id));
            buf_append_uint(&list, replica->raft.hard.term, sizeof(raft_term));
        }
        is_due = buf_size(&list) > 0 || groups->leader_notices.has_stepped_down;
    }
    if (is_due) {
        links_send(groups->links, to, PEER_LEADERS, buf_bytes(&list));
    }
    buf_deinit(&list);
}

void leader_notices_tick(struct groups *groups)
{
    struct leader_notices *notices = &groups->leader_notices;
    const struct node_context *ctx = groups->ctx;
    if (notices->map_version != ctx->view.map->version) {
        notices->map_version = ctx->view.map->version;
        leader_notices_renew(groups);
    }
    if (ctx->now_ms < leader_notices_deadline(groups)) {
        return;
    }
    for (size_t i = 0; i < links_peer_count(groups->links); i++) {
        send_notice(groups, links_peer_at(groups->links, i)->id);
    }
    notices->send_at_ms = ctx->now_ms + REPEAT_MS;
    if (--notices->rounds_left == 0) {
        notices->has_stepped_down = false;
    }
}

uint64_t leader_notices_deadline(const struct groups *groups)
{
    const struct leader_notices *notices = &groups->leader_notices;
    return notices->rounds_left > 0 ? notices->send_at_ms : UINT64_MAX;
}

/* Clears the leader hints, left by forwarded requests, that name `from` for groups which its notice
 * no longer lists. */
static void forget_retracted_hints(struct groups *groups, node_id from)
{
    for (size_t i = 0; i < groups_route_count(groups); i++) {
        struct route *route = groups_route_at(groups, i);
        const bool gets_notices = route->replica == NULL && !route->is_leaderless;
        if (gets_notices && route->hint == from && route->announced != from) {
            route->hint = NODE_NONE;
        }
    }
}

void leader_notices_receive(struct groups *groups, node_id from, struct reader *r)
{
    if (reader_left(r) % ROW_SIZE != 0) {
        return;
    }
    for (size_t i = 0; i < groups_route_count(groups); i++) {
        struct route *route = groups_route_at(groups, i);
        if (route->announced == from) {
            route->announced = NODE_NONE;
        }
    }
    while (reader_left(r) > 0) {
        struct route *route = groups_route(groups, read_u32(r));
        const raft_term term = read_u64(r);
        if (route != NULL && term >= route->announced_term &&
            !groups_wants_replica(groups->ctx, route->group)) {
            route->announced = from;
            route->announced_term = term;
            route->hint = route->hint != NODE_NONE ? from : NODE_NONE; /* Replaces an older hint. */
        }
    }
    forget_retracted_hints(groups, from);
}
