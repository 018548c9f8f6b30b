#include "node/raft/rollback_driver.h"

#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "core/cluster/boot/boot.h"
#include "core/cluster/epoch.h"
#include "core/cluster/processes.h"
#include "node/context/context.h"
#include "node/context/facts.h"
#include "node/context/identity.h"
#include "node/groups/groups.h"
#include "node/links/peers.h"
#include "node/raft/private.h"

#include <stdio.h>

#define ADVICE                                                                                     \
    "Going on could undo acknowledged writes. If the newest state of this directory still "        \
    "exists, put that back; else leave this node stopped and let the others go on, or start it "   \
    "on an empty one: it comes back as a new member"

/* ---- what peers have promised ---- */

static struct group_witness *find_witness(const struct replica *replica, node_id peer)
{
    for (size_t i = 0; i < replica->witness_count; i++) {
        if (replica->witnesses[i].peer == peer) {
            return &replica->witnesses[i];
        }
    }
    return NULL;
}

static struct group_witness *get_witness(struct replica *replica, node_id peer)
{
    struct group_witness *found = find_witness(replica, peer);
    if (found != NULL) {
        return found;
    }
    const size_t count = replica->witness_count++;
    replica->witnesses =
        heap_realloc(replica->witnesses, replica->witness_count * sizeof *replica->witnesses);
    /* Which processes there were is known of the peer; it has promised this group nothing yet. */
    replica->witnesses[count] = (struct group_witness){
        .peer = peer, .witness = links_peer(replica->groups->links, peer)->raft->witness};
    return &replica->witnesses[count];
}

void resume_driver_note(struct replica *replica, node_id from, const struct raft_message *message)
{
    struct witness_promise promise;
    if (witness_promise_of(message, &promise)) {
        witness_hear(&get_witness(replica, from)->witness, promise);
    }
}

void resume_driver_meet(struct groups *groups, node_id from, uint64_t incarnation)
{
    witness_meet(&links_peer(groups->links, from)->raft->witness, incarnation);
    for (size_t i = 0; i < groups->replica_count; i++) {
        struct group_witness *witness = find_witness(groups->replicas[i], from);
        if (witness != NULL) {
            witness_meet(&witness->witness, incarnation);
        }
    }
}

static struct testimony testify(const struct replica *replica, node_id about, uint64_t asker)
{
    const struct group_witness *witness = find_witness(replica, about);
    return witness_testify(witness != NULL
                               ? &witness->witness
                               : &links_peer(replica->groups->links, about)->raft->witness,
                           asker);
}

/* ---- asking ---- */

_Static_assert(REPLICAS_MAX <= RESUME_PEERS_MAX, "every member of a group can be asked");

static struct resume_row row_found(const struct replica *replica)
{
    return (struct resume_row){.group = replica->group,
                               .term = replica->resume.found.term,
                               .index = replica->resume.found.last_index};
}

/* While a promise of an earlier life is held, its entries count as if they were still here. */
static struct resume_state state_found(const struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    const raft_index last = raft->log.last_index;
    return (struct resume_state){.incarnation = replica->ctx->identity.incarnation,
                                 .term = raft->hard.term,
                                 .last_index =
                                     raft->promised_index > last ? raft->promised_index : last};
}

static size_t add_member(node_id *members, size_t count, node_id id)
{
    for (size_t i = 0; i < count; i++) {
        if (members[i] == id) {
            return count;
        }
    }
    members[count] = id;
    return count < RESUME_PEERS_MAX ? count + 1 : count;
}

/* The nodes that may remember something: all that the map names for the group. During a move the
 * map lags behind the group, whose voters may already include new or abandoned nodes. Another cell
 * of this process that is not a replica yet is left out, because it was on the same disk. */
static size_t witnesses_of(const struct replica *replica, node_id out[RESUME_PEERS_MAX + 1])
{
    const struct node_context *ctx = replica->ctx;
    const struct cluster_shard *shard = cluster_map_shard(ctx->view.map, replica->group);
    if (shard == NULL) {
        return raft_configuration_members(&replica->raft.configuration, out);
    }
    const struct cluster_members *sets[] = {&shard->replicas, &shard->target, &shard->abandoned};
    size_t count = 0;
    for (size_t i = 0; i < 3; i++) {
        for (size_t k = 0; k < sets[i]->count; k++) {
            const node_id id = sets[i]->nodes[k];
            if (i == 0 || id == ctx->self || !cluster_same_process(ctx->view.map, id, ctx->self)) {
                count = add_member(out, count, id);
            }
        }
    }
    return count;
}

/* Another member, unless its seat is vacant or its directory lost: then it remembers nothing. */
static bool may_remember(const struct node_context *ctx, node_id id)
{
    const struct cluster_node *member = cluster_map_node(ctx->view.map, id);
    return id != ctx->self && !cluster_node_is_lost(member) &&
           (member == NULL || member->nonce != cluster_vacant_nonce(id));
}

static bool has_reached(const struct raft_configuration *logged,
                        const struct cluster_members *target)
{
    bool has = !raft_configuration_is_joint(logged) && logged->voter_count == target->count;
    for (size_t i = 0; i < target->count; i++) {
        has = has && raft_configuration_has_voter(logged, target->nodes[i]);
    }
    return has;
}

/* As many answers as make a majority of the voters, with this node if the map or its log makes it
 * one, and no more than there are voters that may remember. More would keep a group that has a
 * majority from electing a leader. */
static size_t answers_needed(const struct replica *replica, const node_id *witnesses, size_t count)
{
    const struct node_context *ctx = replica->ctx;
    const struct raft_configuration *logged = &replica->raft.configuration;
    const struct cluster_shard *shard = cluster_map_shard(ctx->view.map, replica->group);
    bool is_voter = raft_configuration_has_voter(logged, ctx->self);
    size_t voters = count;
    if (shard != NULL) {
        const bool may_be_ahead =
            replica->raft.log.last_index > 0 && cluster_shard_is_moving(shard);
        is_voter = (is_voter && may_be_ahead) || cluster_members_have(&shard->replicas, ctx->self);
        voters = may_be_ahead && has_reached(logged, &shard->target) ? shard->target.count
                                                                     : shard->replicas.count;
    }
    const size_t majority = voters / 2 + 1 - is_voter;
    size_t needed = 0;
    for (size_t i = 0; i < count && needed < majority; i++) {
        needed += may_remember(ctx, witnesses[i]) &&
                  (shard == NULL || cluster_members_have(&shard->replicas, witnesses[i]) ||
                   raft_configuration_has_voter(logged, witnesses[i]));
    }
    return needed;
}

static void ask_anew(struct replica *replica, const node_id *members, size_t count)
{
    struct groups *groups = replica->groups;
    const struct resume_state found = state_found(replica);
    node_id others[RESUME_PEERS_MAX + 1];
    const size_t needed = answers_needed(replica, members, count);
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        if (may_remember(groups->ctx, members[i])) {
            others[kept++] = members[i];
        }
    }
    resume_init(&replica->resume, &found, others, kept, needed, groups->ctx->now_ms);
    groups->resume_log_at_ms = groups->ctx->now_ms + BOOT_LOG_EVERY_MS;
    groups->resume_at_ms = 0;
    if (replica->resume.is_done) {
        raft_resume(&replica->raft, groups->ctx->now_ms);
        replica_touch(replica);
    }
}

void resume_driver_start(struct replica *replica)
{
    node_id members[RESUME_PEERS_MAX + 1];
    const size_t count = witnesses_of(replica, members);
    ask_anew(replica, members, count);
}

/* True when the witnesses, or the answers needed of them, have changed. */
static bool has_other_witnesses(const struct replica *replica, const node_id *members, size_t count)
{
    const struct resume *resume = &replica->resume;
    size_t others = 0;
    for (size_t i = 0; i < count; i++) {
        bool is_asked = !may_remember(replica->ctx, members[i]);
        others += !is_asked;
        for (size_t n = 0; n < resume->peer_count; n++) {
            is_asked = is_asked || resume->peers[n] == members[i];
        }
        if (!is_asked) {
            return true;
        }
    }
    return others != resume->peer_count ||
           answers_needed(replica, members, count) != resume->needed;
}

void resume_driver_follow_map(struct groups *groups)
{
    for (size_t i = 0; i < groups->replica_count; i++) {
        struct replica *replica = groups->replicas[i];
        node_id members[RESUME_PEERS_MAX + 1];
        const size_t count = replica->resume.is_done ? 0 : witnesses_of(replica, members);
        if (!replica->resume.is_done && has_other_witnesses(replica, members, count)) {
            ask_anew(replica, members, count);
        }
    }
}

static bool waits_for(const struct groups *groups, node_id id)
{
    for (size_t i = 0; i < groups->replica_count; i++) {
        const struct resume *resume = &groups->replicas[i]->resume;
        if (!resume->is_done && resume_waits_for(resume, id)) {
            return true;
        }
    }
    return false;
}

size_t resume_driver_text(const struct groups *groups, char *out, size_t size)
{
    size_t used = (size_t)snprintf(out, size, "waiting for");
    for (size_t i = 0; i < links_peer_count(groups->links) && used < size; i++) {
        const struct peer *peer = links_peer_at(groups->links, i);
        if (waits_for(groups, peer->id)) {
            used += (size_t)snprintf(out + used, size - used, " %s", peer->address.text);
        }
    }
    if (used < size) {
        used +=
            (size_t)snprintf(out + used, size - used, " to say what they remember of this node");
    }
    return used < size ? used : size - 1;
}

static void append_row(struct buf *out, const struct resume_row *row)
{
    struct writer w = writer_of(buf_reserve(out, RESUME_ROW_SIZE), RESUME_ROW_SIZE);
    resume_row_write(&w, row);
    Q_CHECK(!w.failed);
    buf_added(out, writer_size(&w));
}

static void ask(struct groups *groups, node_id to, struct bytes rows)
{
    struct buf *out = rows.size > 0 ? links_send_begin(groups->links, to, PEER_RESUME) : NULL;
    if (out != NULL) {
        buf_append(out, rows);
        links_send_end(groups->links, to);
    }
}

/* Promises are remembered in memory only, so a stopped peer has nothing to tell. */
static bool has_heard_all_that_run(const struct replica *replica)
{
    const struct resume *resume = &replica->resume;
    for (size_t i = 0; i < resume->peer_count; i++) {
        const struct peer *peer = links_peer(replica->groups->links, resume->peers[i]);
        if (!resume->answered[i] && (peer == NULL || !peer_is_stopped(peer))) {
            return false;
        }
    }
    return true;
}

/* Moves one replica on; its questions wait with the peers. */
static void tick_one(struct replica *replica)
{
    struct groups *groups = replica->groups;
    struct resume *resume = &replica->resume;
    node_id to[RESUME_PEERS_MAX];
    const bool was_done = resume->is_done;
    if (groups->ctx->now_ms < resume->grace_until_ms && has_heard_all_that_run(replica)) {
        resume->grace_until_ms = groups->ctx->now_ms;
    }
    const size_t count = resume_tick(resume, groups->ctx->now_ms, to);
    const struct resume_row row = row_found(replica);
    for (size_t i = 0; i < count; i++) {
        struct peer *peer = links_peer(groups->links, to[i]);
        if (peer != NULL) {
            append_row(&peer->raft->resume_rows, &row);
        }
    }
    if (resume->is_done && !was_done) {
        Q_MARK_IF(RESUME_GRACE_ENDS, resume_next_deadline(resume) != UINT64_MAX);
        raft_resume(&replica->raft, groups->ctx->now_ms);
        replica_touch(replica);
    }
}

void resume_driver_hurry(struct groups *groups)
{
    for (size_t i = 0; i < groups->replica_count; i++) {
        groups->replicas[i]->resume.ask_at_ms = groups->ctx->now_ms;
    }
    groups->resume_at_ms = groups->ctx->now_ms;
}

void resume_driver_tick(struct groups *groups)
{
    if (groups->ctx->now_ms < groups->resume_at_ms) {
        return;
    }
    bool all_done = true;
    groups->resume_at_ms = UINT64_MAX;
    for (size_t i = 0; i < groups->replica_count; i++) {
        struct replica *replica = groups->replicas[i];
        tick_one(replica);
        const uint64_t next_ms = resume_next_deadline(&replica->resume);
        groups->resume_at_ms = next_ms < groups->resume_at_ms ? next_ms : groups->resume_at_ms;
        all_done = all_done && replica->resume.is_done;
    }
    for (size_t i = 0; i < links_peer_count(groups->links); i++) {
        struct peer *peer = links_peer_at(groups->links, i);
        ask(groups, peer->id, buf_bytes(&peer->raft->resume_rows));
        buf_deinit(&peer->raft->resume_rows);
    }
    if (!all_done && groups->ctx->now_ms >= groups->resume_log_at_ms) {
        char text[BOOT_TEXT_SIZE_MAX];
        (void)resume_driver_text(groups, text, sizeof text);
        log_event(LOG_WARN, "node_resumes", "state=\"%s\"", text);
        groups->resume_log_at_ms = groups->ctx->now_ms + BOOT_LOG_EVERY_MS;
    }
}

/* ---- being asked ---- */

/* The other side also says so: whoever runs the cluster may look there first. */
static void look_at_asker(struct links *links,
                          node_id from,
                          uint64_t incarnation,
                          const struct resume_row *question,
                          const struct testimony *said)
{
    struct peer *peer = links_peer(links, from);
    const struct resume_state found = {
        .incarnation = incarnation, .term = question->term, .last_index = question->index};
    if (resume_judge(&found, said) == RESUME_FINE || peer->raft->stale_incarnation == incarnation) {
        return;
    }
    peer->raft->stale_incarnation = incarnation;
    log_event(LOG_WARN, "peer_is_stale",
              "node=%u address=\"%s\" group=%u term=%llu last=%llu remembered_term=%llu "
              "remembered_entry=%llu",
              from, node_address(links, from), question->group, (unsigned long long)question->term,
              (unsigned long long)question->index, (unsigned long long)said->promise.term,
              (unsigned long long)said->promise.index);
}

void resume_driver_question(struct groups *groups,
                            node_id from,
                            const struct peer_header *header,
                            struct reader *r)
{
    const uint64_t asker = header->from_incarnation;
    struct buf rows = {0};
    struct resume_row question;
    while (resume_row_read(r, &question)) {
        const struct replica *replica = groups_replica(groups, question.group);
        if (replica == NULL) {
            continue; /* Somebody else has to say it. */
        }
        const struct testimony said = testify(replica, from, asker);
        look_at_asker(groups->links, from, asker, &question, &said);
        const struct resume_row row = {
            .group = question.group, .term = said.promise.term, .index = said.promise.index};
        append_row(&rows, &row);
    }
    struct buf *out = r->failed || buf_size(&rows) == 0
                          ? NULL
                          : links_send_begin(groups->links, from, PEER_RESUME_ANSWER);
    if (out != NULL) {
        const struct resume_answer answer = {
            .asker = asker,
            .incarnation = witness_testify(&links_peer(groups->links, from)->raft->witness, asker)
                               .incarnation};
        struct writer w = writer_of(buf_reserve(out, RESUME_ANSWER_SIZE), RESUME_ANSWER_SIZE);
        resume_answer_write(&w, &answer);
        Q_CHECK(!w.failed);
        buf_added(out, writer_size(&w));
        buf_append(out, buf_bytes(&rows));
        links_send_end(groups->links, from);
    }
    buf_deinit(&rows);
}

/* ---- being answered ---- */

static void halt(const struct replica *replica,
                 node_id from,
                 enum resume_verdict verdict,
                 const struct testimony *said)
{
    struct groups *groups = replica->groups;
    static const char *const FORGOTTEN[] = {[RESUME_FINE] = "",
                                            [RESUME_START_FORGOTTEN] = "a later start",
                                            [RESUME_TERM_FORGOTTEN] = "a later term",
                                            [RESUME_ENTRIES_FORGOTTEN] = "more log entries"};
    Q_MARK_IF(RESUME_START_FORGOTTEN, verdict == RESUME_START_FORGOTTEN);
    Q_MARK_IF(RESUME_TERM_FORGOTTEN, verdict == RESUME_TERM_FORGOTTEN);
    Q_MARK_IF(RESUME_ENTRIES_FORGOTTEN, verdict == RESUME_ENTRIES_FORGOTTEN);
    /* This start does not count: the next one must not look newer than what the witness saw. What
     * cannot be stored now is no worse than a start more. */
    groups->ctx->identity.incarnation = groups->ctx->incarnation_before;
    (void)identity_store(groups->ctx->files, &groups->ctx->identity);
    node_fail(groups->ctx, Q_ESTALE,
              "the data directory is an old copy, or its disk has lost writes it had confirmed: "
              "node %s remembers %s from it (group %u: term %llu, entry %llu, start %llu) than it "
              "holds (term %llu, entry %llu). " ADVICE,
              node_address(groups->links, from), FORGOTTEN[verdict], replica->group,
              (unsigned long long)said->promise.term, (unsigned long long)said->promise.index,
              (unsigned long long)incarnation_count(said->incarnation),
              (unsigned long long)replica->resume.found.term,
              (unsigned long long)replica->resume.found.last_index);
}

void resume_driver_answer(struct groups *groups, node_id from, struct reader *r)
{
    struct resume_answer answer;
    resume_answer_read(r, &answer);
    if (r->failed || answer.asker != groups->ctx->identity.incarnation) {
        return;
    }
    struct resume_row row;
    while (groups->ctx->failure == Q_OK && resume_row_read(r, &row)) {
        struct replica *replica = groups_replica(groups, row.group);
        if (replica == NULL) {
            continue;
        }
        const struct testimony said = {.incarnation = answer.incarnation,
                                       .promise = {.term = row.term, .index = row.index}};
        const enum resume_verdict verdict = resume_hear(&replica->resume, from, &said);
        if (verdict != RESUME_FINE) {
            halt(replica, from, verdict, &said);
        }
    }
    groups->resume_at_ms = groups->ctx->now_ms;
}

uint64_t resume_driver_deadline(const struct groups *groups)
{
    return groups->resume_at_ms;
}
