/* Checks the messages between simulated nodes, mainly those of Raft, as they are sent and
 * received. */
#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "node/groups/groups.h"
#include "node/links/peer_message.h"
#include "node/links/pieces.h"
#include "node/links/upgrade.h"
#include "node/raft/replica.h"
#include "node/raft/rollback_driver.h"
#include "sim/world/world.h"

/* The part of a peer message that belongs to one Raft group. */
struct raft_part {
    group_id group;
    struct bytes body; /* Borrowed. */
};

/* Iterator over the parts of a message whose header has been read. */
struct raft_parts {
    enum peer_message_type type;
    struct reader rest;
};

static bool is_raft(const struct peer_header *header)
{
    return header->type == PEER_RAFT || header->type == PEER_RAFT_BATCH;
}

static bool next_part(struct raft_parts *parts, struct raft_part *out)
{
    return peer_raft_next(&parts->rest, parts->type, &out->group, &out->body);
}

/* ---- leaving ---- */

/* Checks the sender's incarnation. PEER_HELLO is exempt, because nonmembers may send any value. */
static void check_header(struct host *host, const struct peer_header *header)
{
    if (header->type != PEER_HELLO) {
        host->said_incarnation = header->from_incarnation;
        check_incarnation(&host->world->violation, host->id, host->said_before,
                          header->from_incarnation);
    }
}

static void check_part_leaving(struct host *host, node_id to, const struct raft_part *part)
{
    struct world *world = host->world;
    struct raft_message message;
    if (part->group >= SIM_GROUPS_MAX) {
        violation_report(&world->violation, "sent", "node %u speaks of group %u", host->id,
                         part->group);
        return;
    }
    host->groups[part->group].sent_at_us[to] = world->now_us;
    damage_sends_raft(host, part->group);
    const struct raft *raft = host_raft(host, part->group);
    if (raft != NULL && raft_message_decode(part->body, &message, NULL, 0) == Q_OK) {
        check_sent(&world->oracles[part->group], &message, raft->log.start_index);
    }
}

/* Checks that leaderless messages fit a frame. A link drops larger ones, and the replica that needs
 * them would never catch up. */
static void check_sizes(struct host *host, struct reader r)
{
    const size_t size_max = causal_clients_message_size_max(host->world);
    (void)read_u64(&r);
    while (reader_left(&r) > 0 && !r.failed) {
        const size_t size = read_u32(&r);
        const size_t head = read_u32(&r) == PIECES_GROUP ? PIECES_HEAD_SIZE : 0;
        (void)read_bytes(&r, size);
        if (size - (size < head ? size : head) > size_max) {
            violation_report(&host->world->violation, "bounds",
                             "node %u sends a leaderless message of %zu bytes; a frame holds %zu",
                             host->id, size, size_max);
        }
    }
}

void host_check_leaving(struct host *host, node_id to, struct bytes body)
{
    struct reader r = reader_of(body);
    struct peer_header header;
    peer_header_read(&r, &header);
    if (r.failed) {
        return;
    }
    check_header(host, &header);
    host->said_at_us[to] = host->world->now_us;
    if (header.type == PEER_SNAPSHOT_REPLY || header.type == PEER_SNAPSHOT_ACK) {
        host->retained_log.snapshot_at_us = host->world->now_us;
    }
    if (header.type == PEER_LEADERLESS) {
        check_sizes(host, r);
    }
    if (!is_raft(&header)) {
        return;
    }
    struct raft_parts parts = {.type = header.type, .rest = r};
    struct raft_part part;
    while (next_part(&parts, &part)) {
        check_part_leaving(host, to, &part);
    }
}

/* ---- arriving ---- */

/* A replica's state before it received a frame. */
struct before {
    raft_term term;
    size_t outbox_count;
    bool is_loyal; /* The replica hears its leader, so it must refuse the frame's vote request. */
};

/* Whether a follower may abandon its leader early: it was told that the leader's process exited
 * after it last heard the leader, or it has met a new process on that node, which no longer
 * leads. */
static bool is_excused(const struct host *host,
                       group_id group,
                       const struct raft *raft,
                       node_id asker)
{
    const struct mirror *leader = &host->world->oracles[group].mirrors[raft->leader];
    const bool leads =
        leader->is_up && leader->role == RAFT_LEADER && leader->term == raft->hard.term;
    return host->exit_told_ms[raft->leader] >= raft->leader_heard_at_ms ||
           (!leads && (raft->exited_term == raft->hard.term || asker == raft->leader));
}

/* Whether `message` is an unforced request for a vote or pre-vote in a later term, and the replica
 * has a live leader. */
static bool hears_leader(const struct host *host,
                         group_id group,
                         const struct raft *raft,
                         const struct raft_message *message)
{
    if (message->forced || message->term <= raft->hard.term ||
        (message->kind != RAFT_MSG_PRE_VOTE && message->kind != RAFT_MSG_VOTE)) {
        return false;
    }
    const uint64_t now_ms = sim_clock_monotonic_ms(&host->clock, host->world->now_us);
    return raft->role == RAFT_LEADER ||
           (raft->leader != NODE_NONE &&
            now_ms < raft->leader_heard_at_ms + raft->config.election_min_ms &&
            !is_excused(host, group, raft, message->from));
}

static void record_state_before(const struct host *host,
                                struct raft_parts parts,
                                struct before before[SIM_GROUPS_MAX])
{
    bool is_known[SIM_GROUPS_MAX] = {false};
    struct raft_part part;
    while (next_part(&parts, &part)) {
        const struct raft *raft = part.group < SIM_GROUPS_MAX ? host_raft(host, part.group) : NULL;
        if (raft == NULL) {
            continue;
        }
        struct before *of = &before[part.group];
        struct raft_message message;
        const bool is_short = raft_message_decode(part.body, &message, NULL, 0) == Q_OK;
        const bool is_first = !is_known[part.group];
        is_known[part.group] = true;
        /* check_loyal, which verifies that a replica with a live leader refuses votes, is skipped
         * if the frame has several messages for the group. */
        *of = (struct before){.term = raft->hard.term,
                              .outbox_count = raft->outbox_count,
                              .is_loyal = is_first && is_short &&
                                          hears_leader(host, part.group, raft, &message)};
    }
}

static void check_part_arrived(struct host *host,
                               const struct before *before,
                               group_id group,
                               const struct raft_message *message)
{
    struct oracle *oracle = &host->world->oracles[group];
    const struct raft *raft = host_raft(host, group);
    const struct cluster_map *map = node_map(host->node->ctx);
    if (map == NULL || cluster_map_node(map, message->from) == NULL) {
        return; /* Messages from a node that has left are ignored. */
    }
    check_follows(oracle, host->id, raft, message);
    if (message->term < before->term) {
        check_told(oracle, raft, message);
    }
}

static bool decode_any(struct bytes body, struct raft_message *out_message)
{
    int err = raft_message_decode(body, out_message, NULL, 0);
    if (err == Q_ETOOBIG) {
        const size_t count = raft_message_entry_count(body);
        struct raft_entry *entries = heap_alloc_raw(count * sizeof *entries);
        err = raft_message_decode(body, out_message, entries, count);
        heap_free(entries);
    }
    return err == Q_OK;
}

/* Checks the node's reaction to the Raft messages of a frame, such as following the leader that
 * sent them. */
static void check_arrived(struct host *host,
                          node_id from,
                          struct raft_parts parts,
                          const struct before before[SIM_GROUPS_MAX])
{
    const char *error = NULL;
    const bool listens =
        node_is_active(host->node->groups) && node_health(host->node->ctx, &error) == Q_OK;
    struct raft_part part;
    while (next_part(&parts, &part)) {
        struct raft_message message;
        if (part.group >= SIM_GROUPS_MAX || host_raft(host, part.group) == NULL ||
            !decode_any(part.body, &message)) {
            continue;
        }
        damage_heard(host, part.group, from, &message);
        /* A replica that is added to a running node, or has a cut log, ignores Raft messages until
         * its peers have confirmed that its disk is not an old copy (the rollback check). */
        const bool is_resumed =
            rollback_driver_admits(groups_replica(host->node->groups, part.group), &message);
        if (listens && is_resumed && message.entry_count == 0) {
            check_part_arrived(host, &before[part.group], part.group, &message);
        }
    }
}

/* Whether the node drops the message. Once a node knows that an upgrade is finalized, it drops
 * messages from a peer that has neither learned of that nor announced support for the version. */
static bool is_refused_by_version(const struct host *host,
                                  node_id from,
                                  const struct peer_header *header)
{
    const uint16_t required = upgrade_required_version(host->node->links);
    return header->cluster_version < required &&
           node_supported_version(host->node->links, from) < required;
}

/* Delivers a frame of Raft messages from a member of the cluster, and checks the reaction. */
static void receive_raft(struct host *host,
                         const struct frame *frame,
                         const struct peer_header *header,
                         struct raft_parts parts)
{
    struct before before[SIM_GROUPS_MAX] = {0};
    record_state_before(host, parts, before);
    node_receive(host->node, frame->from, frame->cluster_id, frame->body);
    struct raft_part part;
    struct raft_parts again = parts;
    while (next_part(&again, &part)) {
        const struct raft *raft = part.group < SIM_GROUPS_MAX ? host_raft(host, part.group) : NULL;
        if (raft != NULL && before[part.group].is_loyal) {
            check_loyal(&host->world->oracles[part.group], raft, before[part.group].outbox_count);
        }
    }
    uint64_t *newest = &host->incarnation_of[frame->from];
    if (header->from_incarnation >= *newest) { /* Otherwise the sending process has ended. */
        *newest = header->from_incarnation;
        if (!is_refused_by_version(host, frame->from, header)) {
            check_arrived(host, frame->from, parts, before);
        }
    }
}

/* Delivers a frame from another cluster, and checks that it changes no Raft state. */
static void receive_foreign(struct host *host, const struct frame *frame)
{
    const size_t count = host_group_count(host);
    struct raft *before = heap_alloc_raw(count * sizeof *before);
    for (size_t i = 0; i < count; i++) {
        memcpy(&before[i], host_raft(host, node_group_at(host->node->groups, i)), sizeof *before);
    }
    node_receive(host->node, frame->from, frame->cluster_id, frame->body);
    for (size_t i = 0; i < count; i++) {
        const group_id group = node_group_at(host->node->groups, i);
        check_foreign(&host->world->oracles[group], host->id, &before[i], host_raft(host, group));
    }
    heap_free(before);
}

void host_receive(struct host *host, const struct frame *frame)
{
    struct reader r = reader_of(frame->body);
    struct peer_header header;
    peer_header_read(&r, &header);
    /* A node that has no cluster yet may ask to join, so its frames are not foreign. */
    const bool is_foreign = frame->cluster_id != 0 || frame->from != NODE_NONE;
    if (is_foreign && host_has_booted(host) &&
        frame->cluster_id != node_cluster_id(host->node->ctx)) {
        receive_foreign(host, frame);
    } else if (!r.failed && is_raft(&header)) {
        const struct raft_parts parts = {.type = header.type, .rest = r};
        receive_raft(host, frame, &header, parts);
    } else {
        node_receive(host->node, frame->from, frame->cluster_id, frame->body);
    }
}
