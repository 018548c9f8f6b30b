/* Passes messages and connection changes from peers to the part that handles them. */
#include "node/router/dispatch/dispatch.h"

#include "base/mark.h"
#include "node/context/context.h"
#include "node/control/backup/log_feed.h"
#include "node/control/disaster/excluded_nodes.h"
#include "node/control/disaster/failover.h"
#include "node/control/disaster/witnessed.h"
#include "node/control/health/local_status.h"
#include "node/control/health/reachability.h"
#include "node/control/health/replica_health.h"
#include "node/control/lifecycle/replica_drop.h"
#include "node/control/map/handover.h"
#include "node/control/map/map_exchange.h"
#include "node/control/map/removal.h"
#include "node/control/membership/advertise.h"
#include "node/control/membership/epoch_fence.h"
#include "node/control/membership/join/join_handler.h"
#include "node/control/membership/join/joining.h"
#include "node/control/membership/membership.h"
#include "node/control/membership/policy.h"
#include "node/control/membership/set_aside.h"
#include "node/control/membership/split_brain.h"
#include "node/control/rebalance/slow_disk.h"
#include "node/groups/disk_space.h"
#include "node/groups/groups.h"
#include "node/leaderless/hints/hints.h"
#include "node/leaderless/shards.h"
#include "node/leaderless/time/rejoin.h"
#include "node/links/broadcast.h"
#include "node/links/cluster_clock.h"
#include "node/links/nonmembers.h"
#include "node/links/peer_message.h"
#include "node/links/peers.h"
#include "node/links/relay.h"
#include "node/links/resend.h"
#include "node/links/upgrade.h"
#include "node/node.h"
#include "node/raft/apply/memory_limits.h"
#include "node/raft/checksum/checksum.h"
#include "node/raft/driver/driver.h"
#include "node/raft/eviction/usage_reports.h"
#include "node/raft/eviction/victims.h"
#include "node/raft/leader_notices.h"
#include "node/raft/liveness.h"
#include "node/raft/log/archive_holds.h"
#include "node/raft/retention/retention.h"
#include "node/raft/rollback_driver.h"
#include "node/raft/snapshot/snapshot.h"
#include "node/raft/stall_keepalive.h"
#include "node/router/blocking/blocking.h"
#include "node/router/forward/forward_check.h"
#include "node/router/forward/forwarding.h"
#include "node/router/forward/large_replies.h"
#include "node/router/forward/outcome_lookup.h"
#include "node/router/key_stats/hit_counts.h"
#include "node/router/lifecycle.h"

/* Records the sender's incarnation. Returns false if the message is from an earlier incarnation. */
static bool note_incarnation(struct node *node, node_id from, const struct peer_header *header)
{
    struct peer *peer = links_peer(node->links, from);
    if (header->from_incarnation < peer->incarnation) {
        return false;
    }
    if (header->from_incarnation > peer->incarnation) {
        const bool known_before = peer->incarnation != 0;
        peer->incarnation = header->from_incarnation;
        delayed_writes_hide_until(peer, 0);
        rollback_driver_on_peer_restart(node->groups, from, header->from_incarnation);
        witnessed_note_start(node->control);
        peer->asked_at_ms = 0;
        router_peer_restarted(peer);
        if (known_before) {
            Q_MARK(NODE_PEER_RESTARTED);
            router_peer_lost(node->router, from);
            broadcasts_peer_lost(node->links, from);
            node_peer_exited(node->groups, from);
        }
        liveness_renewed(node->ctx, peer);
        advertise_send(node->ctx, peer, true);
    }
    return true;
}

/* Like note_incarnation, and also records that the peer is alive. */
static bool note_peer(struct node *node, node_id from, const struct peer_header *header)
{
    struct peer *peer = links_peer(node->links, from);
    if (header->from_incarnation == peer->incarnation && node->ctx->options.resume_delay_ms > 0 &&
        peer_was_away(node->control, peer)) {
        delayed_writes_hide_until(peer, node->ctx->now_ms + node->ctx->options.resume_delay_ms);
    }
    if (!note_incarnation(node, from, header)) {
        return false;
    }
    peer->heard_at_ms = node->ctx->now_ms;
    peer->may_have_restarted = false;
    peer->is_stalled = peer->is_stalled && header->type == PEER_BUSY;
    return true;
}

static void receive_raft(struct groups *groups,
                         node_id from,
                         const struct peer_header *header,
                         struct reader *r)
{
    group_id group = 0;
    struct bytes message;
    while (peer_raft_next(r, header->type, &group, &message)) {
        struct replica *replica = groups_replica(groups, group);
        if (replica != NULL) {
            replica_receive(replica, from, header->map_version, message);
        }
    }
}

static void receive_chunk(struct groups *groups, node_id from, struct reader *r)
{
    struct snapshot_chunk chunk;
    snapshot_chunk_read(r, &chunk);
    struct replica *replica = r->failed ? NULL : groups_replica(groups, chunk.group);
    if (replica != NULL && replica->rollback_check.is_done) {
        snapshot_receive_chunk(replica, from, &chunk);
    }
}

static void receive_snapshot_reply(struct node *node,
                                   node_id from,
                                   const struct peer_header *header,
                                   struct reader *r)
{
    if (header->to_incarnation != node->ctx->identity.incarnation) {
        return;
    }
    if (header->type == PEER_SNAPSHOT_REPLY) {
        snapshot_send_reply(node->groups, from, r);
        return;
    }
    struct snapshot_ack ack;
    snapshot_ack_read(r, &ack);
    if (!r->failed) {
        snapshot_send_ack(node->groups, from, &ack);
    }
}

static void receive_forward_reply(struct node *node,
                                  node_id from,
                                  const struct peer_header *header,
                                  struct reader *r)
{
    if (header->to_incarnation == node->ctx->identity.incarnation) {
        forward_reply_receive(node->router, from, r);
    }
}

static void receive_report(struct groups *groups, node_id from, struct reader *r)
{
    struct checksum_report report;
    checksum_report_read(r, &report);
    struct replica *replica = r->failed ? NULL : groups_replica(groups, report.group);
    if (replica != NULL && replica->rollback_check.is_done) {
        checksum_report_receive(replica, from, &report);
    }
}

static void receive_verdict(struct node *node,
                            node_id from,
                            const struct peer_header *header,
                            struct reader *r)
{
    struct checksum_verdict verdict;
    checksum_verdict_read(r, &verdict);
    struct replica *replica = r->failed ? NULL : groups_replica(node->groups, verdict.group);
    if (replica != NULL && header->to_incarnation == node->ctx->identity.incarnation) {
        checksum_verdict_receive(replica, from, &verdict);
    }
}

static void receive_rebuild(struct groups *groups, node_id from, struct reader *r)
{
    struct rebuild_request request;
    rebuild_request_read(r, &request);
    struct replica *replica = r->failed ? NULL : groups_replica(groups, request.group);
    if (replica != NULL && replica->rollback_check.is_done) {
        snapshot_send_on_request(replica, from, &request);
    }
}

static void receive_by_type(struct node *node,
                            node_id from,
                            const struct peer_header *header,
                            struct reader *r)
{
    switch (header->type) {
    case PEER_HELLO:
    case PEER_JOIN:
    case PEER_INVITE:
    case PEER_JOIN_ANSWER:
    case PEER_CLAIM:
    case PEER_SET_ASIDE:
    case PEER_RECOVERED:
    case PEER_PROBE:
    case PEER_PROBE_ANSWER:
    case PEER_WHO: return; /* Handled by receive_from_anybody. */
    case PEER_HANDOVER:
    case PEER_HANDOVER_ANSWER: return; /* Handled by receive_handover. */
    case PEER_VERSION: return;         /* Handled by upgrade_admits. */
    case PEER_RAFT:
    case PEER_RAFT_BATCH: receive_raft(node->groups, from, header, r); return;
    case PEER_RESUME: rollback_driver_receive_question(node->groups, from, header, r); return;
    case PEER_RESUME_ANSWER: rollback_driver_receive_answer(node->groups, from, r); return;
    case PEER_FORWARD:
    case PEER_FORWARD_ORDERED: requests_receive(node->router, from, header, r); return;
    case PEER_FORWARD_CHECK: forward_check_receive(node->router, from, header, r); return;
    case PEER_PIECE: large_replies_receive(node->router, from, header->via, r); return;
    case PEER_OUTCOMES: outcome_lookup_receive(node->router, from, header, r); return;
    case PEER_RELAY: return; /* Handled by receive_relayed. */
    case PEER_BROADCAST: broadcasts_receive(node->links, from, header, r); return;
    case PEER_BROADCAST_ACK: broadcasts_acknowledged(node->links, from, header, r); return;
    case PEER_WAIT:
    case PEER_WAIT_REPLY: blocking_receive(node->router, from, header, r); return;
    case PEER_ABOUT: advertise_receive(node->control, from, r); return;
    case PEER_ADDRESSES: advertise_receive_waiting(node->control, from, r); return;
    case PEER_ALIVE: liveness_heard(node->groups, from, r); return;
    case PEER_LINKS: reachability_receive(node->control, from, header, r); return;
    case PEER_SPACE: disk_space_receive(node->groups, from, r); return;
    case PEER_USAGE: usage_reports_receive(node->groups, from, header->from_incarnation, r); return;
    case PEER_HITS: hit_counts_receive(node->router, from, header->from_incarnation, r); return;
    case PEER_DROP: replica_drop_receive(node->control, from, r); return;
    case PEER_MEMORY:
        memory_limits_receive(node->groups, from, header->from_incarnation, r);
        return;
    case PEER_DISK_TIME: slow_disk_receive(node->control, from, r); return;
    case PEER_TERMS: log_feed_receive(node->control, from, r); return;
    case PEER_ARCHIVES: retention_receive_holds(node->groups, from, r); return;
    case PEER_ACCESSES: victims_receive(node->groups, r); return;
    case PEER_LEADERS: leader_notices_receive(node->groups, from, r); return;
    case PEER_BUSY: stall_receive(node->groups, from, r); return;
    case PEER_CLOCK: cluster_clock_receive(node->links, from, r); return;
    case PEER_ECHO: resend_receive_echo(node->links, from, r); return;
    case PEER_CHANNELS: link_channels_receive(node->links, from, r); return;
    case PEER_HEALTH: replica_health_receive(node->control, from, header, r); return;
    case PEER_MAP_ASK: map_receive_request(node->control, from, r); return;
    case PEER_MAP: map_receive_answer(node->control, r); return;
    case PEER_FORWARD_REPLY: receive_forward_reply(node, from, header, r); return;
    case PEER_CHECKSUM: receive_report(node->groups, from, r); return;
    case PEER_REBUILD: receive_rebuild(node->groups, from, r); return;
    case PEER_LEADERLESS: leaderless_shards_receive(node->leaderless, from, r); return;
    case PEER_HINTS: hints_receive(node->leaderless, from, header->map_version, r); return;
    case PEER_HINTS_ACK: hints_acknowledged(node->leaderless, from, r); return;
    case PEER_CHECKSUM_VERDICT: receive_verdict(node, from, header, r); return;
    case PEER_SNAPSHOT_CHUNK: receive_chunk(node->groups, from, r); return;
    case PEER_SNAPSHOT_DATA: snapshot_receive_data(node->groups, from, r); return;
    case PEER_SNAPSHOT_NOTICE: snapshot_receive_notice(node->groups, r); return;
    case PEER_SNAPSHOT_ACK:
    case PEER_SNAPSHOT_REPLY: receive_snapshot_reply(node, from, header, r); return;
    }
}

static void receive_relayed(struct node *node, node_id relay, struct reader *r)
{
    node_id sender = NODE_NONE;
    struct peer_header header;
    if (relay_open(node->links, relay, r, &sender, &header) &&
        note_incarnation(node, sender, &header)) {
        struct peer *peer = links_peer(node->links, sender);
        peer->map_version =
            header.map_version > peer->map_version ? header.map_version : peer->map_version;
        receive_by_type(node, sender, &header, r);
    }
}

/* Handles the messages that non-members may send. Their bodies identify the sender, because a
 * non-member's id and incarnation mean nothing in this cluster. Returns false for any other
 * message. */
static bool receive_from_anybody(struct node *node,
                                 node_id from,
                                 uint64_t cluster_id,
                                 const struct peer_header *header,
                                 struct reader *r)
{
    const bool is_ours = node->ctx->booted && cluster_id == node_cluster_id(node->ctx);
    if (header->type == PEER_HELLO) {
        boot_driver_receive(node->control, read_bytes(r, reader_left(r)));
    } else if (header->type == PEER_JOIN) {
        join_handler_receive(node->control, from, cluster_id, header, r);
    } else if (header->type == PEER_INVITE) {
        joining_invited(node->control, cluster_id, r);
    } else if (header->type == PEER_JOIN_ANSWER && node->ctx->booted) {
        joining_refused_as_member(node->control, *r);
        excluded_nodes_receive_notice(node->control, cluster_id, r);
    } else if (header->type == PEER_JOIN_ANSWER) {
        joining_answered(node->control, r);
    } else if (header->type == PEER_CLAIM) {
        split_brain_receive(node->control, from, cluster_id, r);
    } else if (header->type == PEER_RECOVERED) {
        split_brain_receive_rejoin_notice(node->control, cluster_id, r);
    } else if (header->type == PEER_PROBE || header->type == PEER_PROBE_ANSWER) {
        policy_receive_probe(node->control, from, cluster_id, header, r);
    } else if (header->type == PEER_SET_ASIDE) {
        set_aside_receive(node->control, cluster_id, r);
    } else if (header->type == PEER_WHO) {
        joining_asked_who(node->control, cluster_id, r);
    } else if (header->type == PEER_MAP && is_ours && links_peer(node->links, from) == NULL) {
        map_receive_answer(node->control,
                           r); /* From a member that joined while this node was down. */
    } else if (header->type == PEER_MAP && !node->ctx->booted) {
        removal_receive_map(node->ctx, read_bytes(r, reader_left(r)));
    } else {
        return false;
    }
    return true;
}

/* A handover depends on neither side's id, cluster or epoch. Returns false for other messages. */
static bool receive_handover(struct node *node, enum peer_message_type type, struct reader *r)
{
    if (type == PEER_HANDOVER) {
        handover_receive_offer(node->control, r);
    } else if (type == PEER_HANDOVER_ANSWER) {
        handover_receive_answer(node->control, r);
    }
    return type == PEER_HANDOVER || type == PEER_HANDOVER_ANSWER;
}

void node_receive(struct node *node, node_id from, uint64_t cluster_id, struct bytes body)
{
    if (node->ctx->failure != Q_OK) {
        return;
    }
    /* Leases are safe only if the clock is read after the message has arrived. */
    node->ctx->now_ms = node->ctx->env->monotonic_ms(node->ctx->env->context);
    struct reader r = reader_of(body);
    struct peer_header header;
    peer_header_read(&r, &header);
    if (r.failed || (node->ctx->is_stopped_for_failover && !failover_admits(header.type)) ||
        receive_handover(node, header.type, &r) || node->ctx->is_leaving) {
        return;
    }
    if (node->ctx->booted && cluster_id != node_cluster_id(node->ctx)) {
        excluded_nodes_on_message(node->control, from, cluster_id);
    }
    if (epoch_fence_refuses(node->control, from, cluster_id, &header, &r) ||
        receive_from_anybody(node, from, cluster_id, &header, &r)) {
        return;
    }
    const bool is_ours = cluster_id == node_cluster_id(node->ctx);
    if (!is_ours) {
        split_brain_infer(node->control, cluster_id, &header);
    }
    Q_MARK_IF(NODE_MESSAGE_UNBOOTED, !node->ctx->booted);
    if (!node->ctx->booted && header.type == PEER_ARCHIVES) {
        archive_holds_note_missed(node->groups);
    }
    if (!node->ctx->booted || !is_ours || links_peer(node->links, from) == NULL ||
        !upgrade_admits(node->links, from, &header, &r)) {
        return;
    }
    if (peer_message_is_sign_of_life(header.type) && !note_peer(node, from, &header)) {
        return; /* The message is from an earlier incarnation. */
    }
    if (header.type == PEER_RELAY) {
        receive_relayed(node, from, &r);
    } else {
        receive_by_type(node, from, &header, &r);
    }
    requests_dispatch(node->router);
    map_note_peer_version(node->control, from, header.map_version);
}

void node_peer_changed(struct node *node, node_id id, bool connected)
{
    struct peer *peer = links_peer(node->links, id);
    node->ctx->now_ms = node->ctx->env->monotonic_ms(node->ctx->env->context);
    if (peer == NULL) {
        nonmembers_changed(node->links, id, connected);
        return;
    }
    peer->connected = connected;
    peer->channels.failed_checks = 0;
    peer->may_have_restarted = true;
    advertise_send(node->ctx, peer, false);
    if (!node->ctx->booted || node->ctx->is_leaving) {
        return;
    }
    if (node->ctx->is_stopped_for_failover) {
        rollback_driver_ask_now(node->groups);
        return;
    }
    schedule_peer_changed(node->groups, id, connected);
    if (connected) {
        forward_check_reconnected(node->router, id);
        archive_holds_compare(node->groups, id);
        split_brain_connected(node->control, id);
        leader_notices_renew(node->groups);
        leaderless_shards_on_peer_connected(node->leaderless, id);
        leaderless_shards_rejoin(node->leaderless, id);
        rollback_driver_ask_now(node->groups); /* The peer may have missed the last query. */
    } else {
        router_peer_lost(node->router, id);
        broadcasts_peer_lost(node->links, id);
    }
}
