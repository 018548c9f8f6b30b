#include "node/control/backup/term_check.h"

#include "base/mark.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/control/membership/epoch_fence.h"
#include "node/control/state.h"
#include "node/groups/groups.h"
#include "node/links/peers.h"

#define ITEM_SIZE 12

struct term_claim {
    group_id group;
    bool is_confirmed;
    uint8_t agreed_count;
    raft_term term; /* 0 = this node did not lead. */
    node_id agreed[REPLICAS_MAX];
};

/* Returns the group's Raft state if the local replica is active and in `term`, else NULL. */
static const struct raft *raft_in_term(const struct control *control,
                                       group_id group,
                                       raft_term term)
{
    const struct replica *replica = groups_replica(control->groups, group);
    const bool takes_part =
        replica != NULL && replica->rollback_check.is_done && !epoch_fence_holds_raft(control);
    return takes_part && term > 0 && replica->raft.hard.term == term ? &replica->raft : NULL;
}

static void record_agreement(struct term_check *check,
                             const struct control *control,
                             struct term_claim *claim,
                             node_id id)
{
    const struct raft *raft = raft_in_term(control, claim->group, claim->term);
    if (raft == NULL || claim->is_confirmed || claim->agreed_count == REPLICAS_MAX) {
        return;
    }
    for (size_t i = 0; i < claim->agreed_count; i++) {
        if (claim->agreed[i] == id) {
            return; /* A duplicated answer is not a second vote. */
        }
    }
    claim->agreed[claim->agreed_count++] = id;
    struct raft_tally votes[REPLICAS_MAX];
    for (size_t i = 0; i < claim->agreed_count; i++) {
        votes[i] = (struct raft_tally){.id = claim->agreed[i], .value = 1};
    }
    claim->is_confirmed =
        raft_configuration_agreed(&raft->configuration, votes, claim->agreed_count) > 0;
    check->open_count -= claim->is_confirmed;
}

static void begin_message(struct buf *out, bool is_answer, uint64_t incarnation, uint64_t id)
{
    buf_append_uint(out, is_answer, 1);
    buf_append_uint(out, incarnation, 8);
    buf_append_uint(out, id, 8);
}

static void ask_voters(const struct term_check *check, struct control *control, node_id peer)
{
    struct buf *items = &control->ctx->scratch;
    buf_clear(items);
    for (size_t i = 0; i < check->count; i++) {
        const struct term_claim *claim = &check->claims[i];
        const struct raft *raft = raft_in_term(control, claim->group, claim->term);
        if (raft != NULL && raft_configuration_has_voter(&raft->configuration, peer)) {
            buf_append_uint(items, claim->group, 4);
            buf_append_uint(items, claim->term, 8);
        }
    }
    struct buf *out =
        buf_size(items) > 0 ? links_send_begin(control->links, peer, PEER_TERMS) : NULL;
    if (out != NULL) {
        begin_message(out, false, control->ctx->identity.incarnation, check->id);
        buf_append(out, buf_bytes(items));
        links_send_end(control->links, peer);
    }
}

void term_check_begin(struct term_check *check,
                      struct control *control,
                      uint64_t id,
                      const struct log_positions *positions)
{
    *check =
        (struct term_check){.id = id,
                            .count = positions->count,
                            .claims = heap_alloc((positions->count + 1) * sizeof *check->claims)};
    for (size_t i = 0; i < check->count; i++) {
        struct term_claim *claim = &check->claims[i];
        claim->group = log_positions_at(positions, i).group;
        const struct replica *replica = groups_replica(control->groups, claim->group);
        if (replica != NULL && replica->raft.role == RAFT_LEADER) {
            claim->term = replica->raft.hard.term;
            check->open_count++;
            record_agreement(check, control, claim, control->ctx->self);
        }
    }
    for (size_t i = 0; i < links_peer_count(control->links) && check->open_count > 0; i++) {
        ask_voters(check, control, links_peer_at(control->links, i)->id);
    }
}

void term_check_deinit(struct term_check *check)
{
    heap_free(check->claims);
}

bool term_check_confirms(const struct term_check *check,
                         const struct control *control,
                         size_t place)
{
    const struct term_claim *claim = &check->claims[place];
    const struct raft *raft = raft_in_term(control, claim->group, claim->term);
    Q_MARK_IF(FEED_NOT_CONFIRMED, claim->term > 0 && !claim->is_confirmed);
    return claim->is_confirmed && raft != NULL && raft->role == RAFT_LEADER &&
           raft->commit_index >= raft->term_start_index;
}

uint64_t term_check_receive(struct control *control, node_id from, struct reader *r)
{
    const bool is_answer = read_u8(r) != 0;
    const uint64_t incarnation = read_u64(r);
    const uint64_t id = read_u64(r);
    if (r->failed || is_answer) {
        return incarnation == control->ctx->identity.incarnation ? id : 0;
    }
    struct buf *out = links_send_begin(control->links, from, PEER_TERMS);
    if (out == NULL) {
        return 0;
    }
    begin_message(out, true, incarnation, id);
    while (reader_left(r) >= ITEM_SIZE) {
        const group_id group = read_u32(r);
        if (raft_in_term(control, group, read_u64(r)) != NULL) {
            buf_append_uint(out, group, 4);
        }
    }
    links_send_end(control->links, from);
    return 0;
}

void term_check_count(struct term_check *check,
                      const struct control *control,
                      node_id from,
                      struct reader *r)
{
    size_t place = 0;
    while (reader_left(r) >= sizeof(group_id)) {
        const group_id group = read_u32(r);
        while (place < check->count && check->claims[place].group < group) {
            place++;
        }
        if (place < check->count && check->claims[place].group == group) {
            record_agreement(check, control, &check->claims[place], from);
        }
    }
}
