#include "node/control/membership/roll_call.h"

#include "base/check.h"
#include "core/cluster/boot/known_cluster.h"
#include "node/context/context.h"
#include "node/control/map/map_exchange.h"
#include "node/control/membership/claims.h"
#include "node/control/membership/joining.h"
#include "node/control/membership/map_rebuild.h"
#include "node/control/membership/membership.h"
#include "node/control/membership/private.h"
#include "node/links/join_message.h"
#include "node/links/peers.h"
#include "node/links/strangers.h"
#include "node/raft/groups.h"
#include "node/raft/liveness.h"
#include "node/raft/replica.h"

/* ---- what this node holds ---- */

static bool has_unapplied_write(const struct raft *raft)
{
    for (raft_index i = raft->applied_index + 1; i <= raft->log.last_index; i++) {
        if (i > raft->log.start_index && raft_log_at(&raft->log, i)->kind == RAFT_ENTRY_COMMAND) {
            return true;
        }
    }
    return false;
}

/* True also when the engine cannot tell. */
static bool has_keys(struct node *node, group_id group)
{
    const struct engine_ops *ops = node->engine->ops;
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, group, SPACE_KEY);
    storage_key_space(&to, group, SPACE_ELEMENT);
    struct engine_iterator *iterator =
        ops->iterator_new(node->engine, NULL, storage_key_bytes(&from), storage_key_bytes(&to));
    const bool has = ops->iterator_next(iterator) || ops->iterator_error(iterator) != Q_OK;
    ops->iterator_free(iterator);
    return has;
}

uint64_t roll_call_own_data(struct node *node)
{
    const struct cluster_map *map = node->view.map;
    uint64_t keyspaces = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct replica *replica = node_replica(node, map->shards[i].group);
        const uint64_t bit = cluster_keyspace_bit(map, &map->shards[i]);
        if (replica != NULL && (keyspaces & bit) == 0 &&
            (snapshot_is_installing(replica) || has_unapplied_write(&replica->raft) ||
             has_keys(node, replica->group))) {
            keyspaces |= bit;
        }
    }
    return keyspaces;
}

/* ---- asking ---- */

static void send(struct node *node, node_id to, enum peer_message_type type, struct bytes body)
{
    struct buf *out = node_send_begin(node, to, type);
    if (out != NULL) {
        buf_append(out, body);
        node_send_end(node, to);
    }
}

void roll_call_ask_one(struct node *node, const struct cluster_node *member)
{
    const struct probe probe = {.asked_at_ms = node->now_ms,
                                .member = member->id,
                                .member_nonce = member->nonce,
                                .is_leaving = member->state == CLUSTER_NODE_REMOVING,
                                .sender = node->identity.address,
                                .fenced = *map_rebuild_promise(node)};
    uint8_t body[PROBE_SIZE_MAX];
    struct writer w = writer_of(body, sizeof body);
    probe_write(&w, &probe);
    Q_CHECK(!w.failed);
    send(node, member->id, PEER_PROBE, bytes_of(body, writer_size(&w)));
}

void roll_call_ask(struct node *node, bool asks_all)
{
    const struct cluster_map *map = node->view.map;
    for (size_t i = 0; i < map->node_count; i++) {
        const struct cluster_node *member = &map->nodes[i];
        const struct peer *peer = node_peer(node, member->id);
        if (peer == NULL || !peer->connected || !(asks_all || peer->may_have_restarted)) {
            continue;
        }
        /* An empty node at the address of a lost member learns from the probe whom to ask. */
        const bool is_lost = cluster_node_is_lost(member);
        if (is_lost && member->state == CLUSTER_NODE_REMOVING) {
            continue;
        }
        roll_call_ask_one(node, member);
    }
}

/* ---- answering ---- */

static void answer(struct node *node, node_id to, const struct probe *probe, uint64_t asker)
{
    struct probe_answer answer = {.asked_at_ms = probe->asked_at_ms,
                                  .asker_incarnation = asker,
                                  .member = probe->member,
                                  .member_nonce = probe->member_nonce};
    if (node->booted) {
        answer.with_data = roll_call_own_data(node);
        answer.fenced = *map_rebuild_promise(node);
    }
    uint8_t bytes[PROBE_ANSWER_SIZE_MAX];
    struct writer w = writer_of(bytes, sizeof bytes);
    probe_answer_write(&w, &answer);
    Q_CHECK(!w.failed);
    const struct bytes body = bytes_of(bytes, writer_size(&w));
    if (to != NODE_NONE) {
        send(node, to, PEER_PROBE_ANSWER, body);
    } else {
        strangers_tell(node, &probe->sender, PEER_PROBE_ANSWER, body);
    }
}

/* The probe stands for a notice to a node with a list, and for a WHO to one that waits to be
 * invited. The sender may be the only survivor, and in no list. Where anybody who asks may join, it
 * is no invitation: the sender's map may be older than the removal of this node. */
static void learn_of_cluster(struct node *node, uint64_t cluster_id, const struct probe *probe)
{
    if (node->membership->has_boot) {
        boot_driver_claimed(node, &(struct known_cluster){cluster_id, probe->sender});
    } else if (node->options.invited_only) {
        uint8_t body[WHO_SIZE_MAX];
        struct writer w = writer_of(body, sizeof body);
        join_who_write(&w, &probe->sender);
        Q_CHECK(!w.failed);
        struct reader r = reader_of(bytes_of(body, writer_size(&w)));
        joining_asked_who(node, &r);
    }
}

static void answer_as_empty(struct node *node,
                            uint64_t cluster_id,
                            const struct peer_header *header,
                            const struct probe *probe)
{
    /* With the member's nonce it is the member, and has only not got its map yet. */
    if (cluster_id == 0 || probe->member_nonce == node->identity.nonce) {
        return;
    }
    if (!probe->is_leaving) {
        claims_note_claimed(node);
        learn_of_cluster(node, cluster_id, probe);
    }
    if (node->failure == Q_OK) {
        answer(node, peers_id_at(node, &probe->sender), probe, header->from_incarnation);
    }
}

/* True when the sender's promise is part of this node's now. */
static bool follow(struct node *node,
                   node_id from,
                   const struct peer_header *header,
                   const struct node_set *fenced)
{
    map_heard(node, from, header->map_version);
    return header->map_version == node->view.map->version && map_rebuild_fence(node, fenced);
}

static void answer_as_member(struct node *node,
                             node_id from,
                             const struct peer_header *header,
                             const struct probe *probe)
{
    if (probe->member != node->self || probe->member_nonce != node->identity.nonce) {
        return;
    }
    (void)follow(node, from, header, &probe->fenced); /* The answer shows what came of it. */
    if (node->failure != Q_OK) {
        return;
    }
    answer(node, from, probe, header->from_incarnation);
    if (node_takes_part(node)) {
        liveness_say(node, from); /* That ends the probes after a reconnection. */
    }
}

/* ---- answers ---- */

static void note(struct node *node,
                 node_id from,
                 const struct peer_header *header,
                 const struct probe_answer *answer)
{
    const struct cluster_map *map = node->view.map;
    const struct cluster_node *member = cluster_map_node(map, answer->member);
    const bool is_empty = from == NODE_NONE;
    if (member == NULL || member->id == node->self || (!is_empty && from != member->id) ||
        answer->member_nonce != member->nonce ||
        answer->asker_incarnation != node->identity.incarnation ||
        answer->asked_at_ms > node->now_ms) {
        return;
    }
    struct roll_answer *known = &map_rebuild_roll_call(node)->answers[member - map->nodes];
    if (known->member_nonce == member->nonce && known->asked_at_ms > answer->asked_at_ms) {
        return;
    }
    const bool is_followed = !is_empty && follow(node, from, header, &answer->fenced);
    *known = (struct roll_answer){.member_nonce = member->nonce,
                                  .is_empty = is_empty,
                                  .asked_at_ms = answer->asked_at_ms,
                                  .map_version = header->map_version,
                                  .with_data = answer->with_data,
                                  .fenced_count = is_followed ? answer->fenced.count : 0};
}

void roll_call_receive(struct node *node,
                       node_id from,
                       uint64_t cluster_id,
                       const struct peer_header *header,
                       struct reader *r)
{
    const bool is_from_member =
        node->booted && cluster_id == node_cluster_id(node) && node_peer(node, from) != NULL;
    if (header->type == PEER_PROBE) {
        struct probe probe;
        probe_read(r, &probe);
        if (!r->failed && node->identity.cluster_id == 0) {
            answer_as_empty(node, cluster_id, header, &probe);
        } else if (!r->failed && is_from_member) {
            answer_as_member(node, from, header, &probe);
        }
        return;
    }
    struct probe_answer answer;
    probe_answer_read(r, &answer);
    const bool is_from_empty = node->booted && cluster_id == 0 && from == NODE_NONE;
    if (!r->failed && (is_from_member || is_from_empty)) {
        note(node, from, header, &answer);
    }
}

const struct roll_answer *roll_call_answer(const struct node *node,
                                           const struct cluster_node *member)
{
    const struct roll_answer *answer =
        &map_rebuild_roll_call(node)->answers[member - node->view.map->nodes];
    if (answer->member_nonce != member->nonce ||
        node->now_ms >= answer->asked_at_ms + ROLL_CALL_VALID_MS) {
        return NULL;
    }
    /* The member has been heard since: it is back on its own directory. */
    const bool is_refuted =
        answer->is_empty && node_peer(node, member->id)->heard_at_ms > answer->asked_at_ms;
    return is_refuted ? NULL : answer;
}
