#include "compat/common/node/member_probe.h"

#include "base/check.h"
#include "compat/common/node/map_rebuild.h"
#include "core/cluster/boot/known_cluster.h"
#include "core/cluster/map_codec.h"
#include "db/request.h"
#include "node/context/context.h"
#include "node/control/map/map_exchange.h"
#include "node/control/membership/join/joining.h"
#include "node/control/membership/membership.h"
#include "node/control/membership/split_brain.h"
#include "node/control/state.h"
#include "node/groups/groups.h"
#include "node/links/join_message.h"
#include "node/links/nonmembers.h"
#include "node/links/peers.h"
#include "node/raft/liveness.h"
#include "node/raft/replica.h"

/* ---- what this node holds ---- */

static bool has_unapplied_write(const struct raft *raft)
{
    for (raft_index i = raft->applied_index + 1; i <= raft->log.last_index; i++) {
        const struct raft_entry *entry =
            i > raft->log.start_index ? raft_log_at(&raft->log, i) : NULL;
        /* A leader logs OP_CLOCK by itself, and that stores no key. */
        if (entry != NULL && entry->kind == RAFT_ENTRY_COMMAND &&
            request_peek_op(entry->payload) != OP_CLOCK) {
            return true;
        }
    }
    return false;
}

/* Also returns true if the engine read fails. */
static bool has_keys(struct node_context *ctx, group_id group)
{
    const struct engine_ops *ops = ctx->engine->ops;
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, group, SPACE_KEY);
    storage_key_space(&to, group, SPACE_ELEMENT);
    struct engine_iterator *iterator =
        ops->iterator_new(ctx->engine, NULL, storage_key_bytes(&from), storage_key_bytes(&to));
    const bool has = ops->iterator_next(iterator) || ops->iterator_error(iterator) != Q_OK;
    ops->iterator_free(iterator);
    return has;
}

uint64_t member_probe_own_data(struct control *control)
{
    const struct cluster_map *map = control->ctx->view.map;
    uint64_t keyspaces = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct replica *replica = groups_replica(control->groups, map->shards[i].group);
        const uint64_t bit = cluster_keyspace_bit(map, &map->shards[i]);
        if (replica != NULL && (keyspaces & bit) == 0 &&
            (replica_is_installing(replica) || has_unapplied_write(&replica->raft) ||
             has_keys(control->ctx, replica->group))) {
            keyspaces |= bit;
        }
    }
    return keyspaces;
}

/* ---- asking ---- */

void member_probe_ask_one(struct control *control, const struct cluster_node *member)
{
    const struct probe probe = {.asked_at_ms = control->ctx->now_ms,
                                .member = member->id,
                                .member_nonce = member->nonce,
                                .is_leaving = member->state == CLUSTER_NODE_REMOVING,
                                .sender = control->ctx->identity.address,
                                .fenced = *map_rebuild_promise(control)};
    uint8_t body[PROBE_SIZE_MAX];
    struct writer w = writer_of(body, sizeof body);
    probe_write(&w, &probe);
    Q_CHECK(!w.failed);
    links_send(control->links, member->id, PEER_PROBE, bytes_of(body, writer_size(&w)));
}

void member_probe_ask(struct control *control, bool asks_all)
{
    const struct cluster_map *map = control->ctx->view.map;
    for (size_t i = 0; i < map->node_count; i++) {
        const struct cluster_node *member = &map->nodes[i];
        const struct peer *peer = links_peer(control->links, member->id);
        if (peer == NULL || !peer->connected || !(asks_all || peer->may_have_restarted)) {
            continue;
        }
        /* A lost member is still probed: an empty node at its address learns whom to ask to
         * join. */
        const bool is_lost = cluster_node_is_lost(member);
        if (is_lost && member->state == CLUSTER_NODE_REMOVING) {
            continue;
        }
        member_probe_ask_one(control, member);
    }
}

/* ---- answering ---- */

static void answer(struct control *control, node_id to, const struct probe *probe, uint64_t asker)
{
    struct probe_answer answer = {.asked_at_ms = probe->asked_at_ms,
                                  .asker_incarnation = asker,
                                  .member = probe->member,
                                  .member_nonce = probe->member_nonce};
    if (control->ctx->booted) {
        answer.with_data = member_probe_own_data(control);
        answer.fenced = *map_rebuild_promise(control);
    }
    uint8_t bytes[PROBE_ANSWER_SIZE_MAX];
    struct writer w = writer_of(bytes, sizeof bytes);
    probe_answer_write(&w, &answer);
    Q_CHECK(!w.failed);
    const struct bytes body = bytes_of(bytes, writer_size(&w));
    if (to != NODE_NONE) {
        links_send(control->links, to, PEER_PROBE_ANSWER, body);
    } else {
        nonmembers_send(control->links, &probe->sender, PEER_PROBE_ANSWER, body);
    }
}

/* Tells this empty node that a cluster exists. For a node with a list of founders, the probe acts
 * as a notice of that cluster; for a node that awaits an invitation, it acts as a PEER_WHO message.
 * This is needed because the sender may be the only survivor and in no list. Where any node may
 * join, the probe is no invitation, since the sender's map may predate this node's removal. */
static void learn_of_cluster(struct control *control,
                             uint64_t cluster_id,
                             const struct probe *probe)
{
    if (membership_has_list(control)) {
        boot_driver_claimed(control, &(struct known_cluster){cluster_id, probe->sender});
    } else if (control->ctx->options.invited_only) {
        uint8_t body[WHO_SIZE_MAX];
        struct writer w = writer_of(body, sizeof body);
        map_write_address(&w, &probe->sender);
        Q_CHECK(!w.failed);
        struct reader r = reader_of(bytes_of(body, writer_size(&w)));
        joining_asked_who(control, cluster_id, &r);
    }
}

/* A removed node is not a lost disk: the cluster may have gone on with members that the sender does
 * not know. Referrals to them precede the answer, and hold back the sender's rebuild. A sender that
 * was removed first gets no answer. Returns true if the sender may be answered. */
static bool refer_sender(struct control *control, const struct probe *probe)
{
    return joining_refer_to_all(control, &probe->sender) &&
           (probe->is_leaving ||
            !joining_is_former_member(control, probe->member_nonce, &probe->sender));
}

static void answer_as_empty(struct control *control,
                            uint64_t cluster_id,
                            const struct peer_header *header,
                            const struct probe *probe)
{
    /* If the nonces match, this node is the member and merely has no map yet. */
    const bool is_member = probe->member_nonce == control->ctx->identity.nonce;
    if (cluster_id != 0 && !probe->is_leaving &&
        (is_member || control->ctx->options.contact_count > 0)) {
        joining_ask_member(control, &probe->sender); /* Contacts may be empty too. */
    }
    if (cluster_id == 0 || is_member) {
        return;
    }
    /* A vacant or lost seat may be newer than the removal, whose members are then out of date. */
    const bool was_removed = joining_was_removed_from(control, cluster_id) &&
                             probe->member_nonce != cluster_vacant_nonce(probe->member) &&
                             probe->member_nonce != cluster_lost_nonce(probe->member);
    if (was_removed && !refer_sender(control, probe)) {
        return;
    }
    if (!probe->is_leaving) {
        split_brain_note_claimed(control);
        learn_of_cluster(control, cluster_id, probe);
    }
    if (control->ctx->failure == Q_OK) {
        /* The answer must use the link of the referrals. */
        const node_id to = was_removed ? NODE_NONE : peers_id_at(control->links, &probe->sender);
        answer(control, to, probe, header->from_incarnation);
    }
}

/* Adds the sender's promise (`fenced`, the members that it ignores) to this node's. Returns whether
 * that succeeded. */
static bool adopt_promise(struct control *control,
                          node_id from,
                          const struct peer_header *header,
                          const struct node_set *fenced)
{
    map_note_peer_version(control, from, header->map_version);
    return header->map_version == control->ctx->view.map->version &&
           map_rebuild_fence(control, fenced);
}

static void answer_as_member(struct control *control,
                             node_id from,
                             const struct peer_header *header,
                             const struct probe *probe)
{
    if (probe->member != control->ctx->self ||
        probe->member_nonce != control->ctx->identity.nonce) {
        return;
    }
    (void)adopt_promise(control, from, header, &probe->fenced); /* The answer shows the outcome. */
    if (control->ctx->failure != Q_OK) {
        return;
    }
    answer(control, from, probe, header->from_incarnation);
    if (node_is_active(control->groups)) {
        liveness_send(control->groups, from); /* Stops the probes that follow a reconnection. */
    }
}

/* ---- answers ---- */

static void record_answer(struct control *control,
                          node_id from,
                          const struct peer_header *header,
                          const struct probe_answer *answer)
{
    const struct cluster_map *map = control->ctx->view.map;
    const struct cluster_node *member = cluster_map_node(map, answer->member);
    const bool is_empty = from == NODE_NONE;
    if (member == NULL || member->id == control->ctx->self || (!is_empty && from != member->id) ||
        answer->member_nonce != member->nonce ||
        answer->asker_incarnation != control->ctx->identity.incarnation ||
        answer->asked_at_ms > control->ctx->now_ms) {
        return;
    }
    struct member_probe_result *known =
        &map_rebuild_member_probe(control)->answers[member - map->nodes];
    if (known->member_nonce == member->nonce && known->asked_at_ms > answer->asked_at_ms) {
        return;
    }
    const bool is_followed = !is_empty && adopt_promise(control, from, header, &answer->fenced);
    *known = (struct member_probe_result){.member_nonce = member->nonce,
                                          .is_empty = is_empty,
                                          .asked_at_ms = answer->asked_at_ms,
                                          .map_version = header->map_version,
                                          .with_data = answer->with_data,
                                          .fenced_count = is_followed ? answer->fenced.count : 0};
}

void member_probe_receive(struct control *control,
                          node_id from,
                          uint64_t cluster_id,
                          const struct peer_header *header,
                          struct reader *r)
{
    const bool is_from_member = control->ctx->booted &&
                                cluster_id == node_cluster_id(control->ctx) &&
                                links_peer(control->links, from) != NULL;
    if (header->type == PEER_PROBE) {
        struct probe probe;
        probe_read(r, &probe);
        if (!r->failed && control->ctx->identity.cluster_id == 0) {
            answer_as_empty(control, cluster_id, header, &probe);
        } else if (!r->failed && is_from_member) {
            answer_as_member(control, from, header, &probe);
        }
        return;
    }
    struct probe_answer answer;
    probe_answer_read(r, &answer);
    const bool is_from_empty = control->ctx->booted && cluster_id == 0 && from == NODE_NONE;
    if (!r->failed && (is_from_member || is_from_empty)) {
        record_answer(control, from, header, &answer);
    }
}

const struct member_probe_result *member_probe_answer(const struct control *control,
                                                      const struct cluster_node *member)
{
    const struct member_probe_result *answer =
        &map_rebuild_member_probe(control)->answers[member - control->ctx->view.map->nodes];
    if (answer->member_nonce != member->nonce ||
        control->ctx->now_ms >= answer->asked_at_ms + MEMBER_PROBE_VALID_MS) {
        return NULL;
    }
    /* The member has been heard since: it is back on its own directory. */
    const bool is_refuted =
        answer->is_empty &&
        links_peer(control->links, member->id)->heard_at_ms > answer->asked_at_ms;
    return is_refuted ? NULL : answer;
}
