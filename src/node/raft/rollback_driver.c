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

static struct group_high_water_mark *find_high_water_mark(const struct replica *replica,
                                                          node_id peer)
{
    for (size_t i = 0; i < replica->witness_count; i++) {
        if (replica->witnesses[i].peer == peer) {
            return &replica->witnesses[i];
        }
    }
    return NULL;
}

static struct group_high_water_mark *get_witness(struct replica *replica, node_id peer)
{
    struct group_high_water_mark *found = find_high_water_mark(replica, peer);
    if (found != NULL) {
        return found;
    }
    const size_t count = replica->witness_count++;
    replica->witnesses =
        heap_realloc(replica->witnesses, replica->witness_count * sizeof *replica->witnesses);
    /* Start from the peer's known incarnations; it has promised this group nothing yet. */
    replica->witnesses[count] = (struct group_high_water_mark){
        .peer = peer, .witness = links_peer(replica->groups->links, peer)->raft->witness};
    return &replica->witnesses[count];
}

void rollback_driver_note_message(struct replica *replica,
                                  node_id from,
                                  const struct raft_message *message)
{
    struct high_water_promise promise;
    if (high_water_promise_of(message, &promise)) {
        high_water_note_promise(&get_witness(replica, from)->witness, promise);
    }
}

void rollback_driver_on_peer_restart(struct groups *groups, node_id from, uint64_t incarnation)
{
    high_water_note_incarnation(&links_peer(groups->links, from)->raft->witness, incarnation);
    for (size_t i = 0; i < groups->replica_count; i++) {
        struct group_high_water_mark *witness = find_high_water_mark(groups->replicas[i], from);
        if (witness != NULL) {
            high_water_note_incarnation(&witness->witness, incarnation);
        }
    }
}

static struct high_water_mark report_high_water_mark(const struct replica *replica,
                                                     node_id about,
                                                     uint64_t asker)
{
    const struct group_high_water_mark *witness = find_high_water_mark(replica, about);
    return high_water_mark_for(witness != NULL
                                   ? &witness->witness
                                   : &links_peer(replica->groups->links, about)->raft->witness,
                               asker);
}

/* In a saved record: the tracker is that of the peer, and not of a group. */
#define ANY_GROUP UINT32_MAX
/* The most starts of its own that a directory remembers. */
#define OWN_STARTS_MAX 1024

static void save_tracker(node_id peer,
                         group_id group,
                         const struct high_water_tracker *tracker,
                         struct buf *out)
{
    buf_append_uint(out, peer, 4);
    buf_append_uint(out, group, 4);
    buf_append_uint(out, tracker->incarnation, 8);
    buf_append_uint(out, tracker->promise.term, 8);
    buf_append_uint(out, tracker->promise.index, 8);
    buf_append_uint(out, tracker->earlier_incarnation, 8);
    buf_append_uint(out, tracker->earlier.term, 8);
    buf_append_uint(out, tracker->earlier.index, 8);
}

void rollback_driver_save(const struct groups *groups, struct buf *out)
{
    buf_append_uint(out, buf_size(&groups->own_starts) / 8 + 1, 4);
    buf_append(out, buf_bytes(&groups->own_starts));
    buf_append_uint(out, groups->ctx->identity.incarnation, 8);
    for (size_t i = 0; i < links_peer_count(groups->links); i++) {
        const struct peer *peer = links_peer_at(groups->links, i);
        save_tracker(peer->id, ANY_GROUP, &peer->raft->witness, out);
    }
    for (size_t i = 0; i < groups->replica_count; i++) {
        const struct replica *replica = groups->replicas[i];
        for (size_t k = 0; k < replica->witness_count; k++) {
            save_tracker(replica->witnesses[k].peer, replica->group, &replica->witnesses[k].witness,
                         out);
        }
    }
}

/* The previous start comes from the identity file. It may have ended before it saved itself, and a
 * saved one may have been undone since. */
static void restore_own_starts(struct groups *groups, struct reader *r)
{
    const uint64_t previous = groups->ctx->incarnation_before;
    for (uint32_t left = read_u32(r); left > 0 && !r->failed; left--) {
        const uint64_t start = read_u64(r);
        if (left <= OWN_STARTS_MAX && incarnation_count(start) < incarnation_count(previous)) {
            buf_append_uint(&groups->own_starts, start, 8);
        }
    }
    buf_append_uint(&groups->own_starts, previous, 8);
}

/* Whether this directory has had another start with the same number. Starts that no peer has heard
 * raise the number too, so an old copy can overtake the start that a peer remembers. */
static bool is_start_of_other_copy(const struct groups *groups, uint64_t incarnation)
{
    struct reader r = reader_of(buf_bytes(&groups->own_starts));
    while (incarnation != 0 && reader_left(&r) > 0) {
        const uint64_t own = read_u64(&r);
        if (incarnation_count(own) == incarnation_count(incarnation)) {
            return own != incarnation;
        }
    }
    return false;
}

void rollback_driver_restore(struct groups *groups, struct reader *r)
{
    restore_own_starts(groups, r);
    while (!r->failed && reader_left(r) > 0) {
        const struct peer *peer = links_peer(groups->links, read_u32(r));
        const group_id group = read_u32(r);
        struct high_water_tracker tracker = {.incarnation = read_u64(r)};
        tracker.promise.term = read_u64(r);
        tracker.promise.index = read_u64(r);
        tracker.earlier_incarnation = read_u64(r);
        tracker.earlier.term = read_u64(r);
        tracker.earlier.index = read_u64(r);
        if (r->failed || peer == NULL) {
            continue;
        }
        if (group == ANY_GROUP) {
            peer->raft->witness = tracker;
        } else if (groups_replica(groups, group) != NULL) {
            get_witness(groups_replica(groups, group), peer->id)->witness = tracker;
        }
    }
}

/* ---- asking ---- */

_Static_assert(REPLICAS_MAX <= ROLLBACK_CHECK_PEERS_MAX, "every member of a group can be asked");

static struct rollback_row row_found(const struct replica *replica)
{
    return (struct rollback_row){.group = replica->group,
                                 .term = replica->rollback_check.found.term,
                                 .index = replica->rollback_check.found.last_index};
}

/* Returns the state that the check compares. While Raft holds a promise of an earlier replica on
 * this node, the promised entries count as present. */
static struct directory_state state_found(const struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    const raft_index last = raft->log.last_index;
    return (struct directory_state){.incarnation = replica->ctx->identity.incarnation,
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
    return count < ROLLBACK_CHECK_PEERS_MAX ? count + 1 : count;
}

/* Lists the *witnesses*, the nodes that may remember this replica's promises: all that the map
 * names for the group. During a move the map lags behind the group, whose voters may already
 * include new or abandoned nodes. Another cell of this process that is not a replica yet is left
 * out, because it was on the same disk. */
static size_t witnesses_of(const struct replica *replica, node_id out[ROLLBACK_CHECK_PEERS_MAX + 1])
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

/* Whether `id` may remember promises: it is another node, has not lost its directory, and is not
 * the placeholder of an absent founder. */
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

/* Returns how many answers make a majority of the voters, counting this node if the map or its log
 * makes it a voter. The result is at most the number of voters that may remember promises.
 * Requiring more would keep a group that has a majority from electing a leader. */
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

static void restart_check(struct replica *replica, const node_id *members, size_t count)
{
    struct groups *groups = replica->groups;
    const struct directory_state found = state_found(replica);
    node_id others[ROLLBACK_CHECK_PEERS_MAX + 1];
    const size_t needed = answers_needed(replica, members, count);
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        if (may_remember(groups->ctx, members[i])) {
            others[kept++] = members[i];
        }
    }
    rollback_check_init(&replica->rollback_check, &found, others, kept, needed,
                        groups->ctx->now_ms);
    groups->resume_log_at_ms = groups->ctx->now_ms + BOOT_LOG_EVERY_MS;
    groups->resume_at_ms = 0;
    if (replica->rollback_check.is_done) {
        raft_resume(&replica->raft, groups->ctx->now_ms);
        replica_touch(replica);
    }
}

void rollback_driver_start(struct replica *replica)
{
    node_id members[ROLLBACK_CHECK_PEERS_MAX + 1];
    const size_t count = witnesses_of(replica, members);
    restart_check(replica, members, count);
}

/* True when the witnesses, or the answers needed of them, have changed. */
static bool has_other_witnesses(const struct replica *replica, const node_id *members, size_t count)
{
    const struct rollback_check *check = &replica->rollback_check;
    size_t others = 0;
    for (size_t i = 0; i < count; i++) {
        bool is_asked = !may_remember(replica->ctx, members[i]);
        others += !is_asked;
        for (size_t n = 0; n < check->peer_count; n++) {
            is_asked = is_asked || check->peers[n] == members[i];
        }
        if (!is_asked) {
            return true;
        }
    }
    return others != check->peer_count || answers_needed(replica, members, count) != check->needed;
}

void rollback_driver_follow_map(struct groups *groups)
{
    for (size_t i = 0; i < groups->replica_count; i++) {
        struct replica *replica = groups->replicas[i];
        node_id members[ROLLBACK_CHECK_PEERS_MAX + 1];
        const size_t count = replica->rollback_check.is_done ? 0 : witnesses_of(replica, members);
        if (!replica->rollback_check.is_done && has_other_witnesses(replica, members, count)) {
            restart_check(replica, members, count);
        }
    }
}

/* A cut log may have lost a vote or an acknowledgement. Following a leader could then let it commit
 * although it is deposed, or count an entry that is gone. So that leader must have answered, and
 * one other node of every majority that includes this one. */
static bool may_follow_with_cut_log(const struct replica *replica, node_id leader)
{
    const struct rollback_check *check = &replica->rollback_check;
    const struct cluster_shard *shard = cluster_map_shard(replica->ctx->view.map, replica->group);
    const size_t count = shard != NULL ? shard->replicas.count : 0;
    size_t unchecked = 0;
    for (size_t i = 0; i < count; i++) {
        const node_id id = shard->replicas.nodes[i];
        unchecked += id == replica->ctx->self || rollback_check_waits_for(check, id);
    }
    return !rollback_check_waits_for(check, leader) && (unchecked <= count / 2 || count == 1);
}

bool rollback_driver_admits(const struct replica *replica, const struct raft_message *message)
{
    const bool is_from_leader =
        message->kind == RAFT_MSG_APPEND || message->kind == RAFT_MSG_HEARTBEAT;
    return replica->rollback_check.is_done && (!replica->raft.cut.is_up || !is_from_leader ||
                                               may_follow_with_cut_log(replica, message->from));
}

bool rollback_driver_waits_for(const struct groups *groups, node_id id)
{
    for (size_t i = 0; i < groups->replica_count; i++) {
        const struct rollback_check *check = &groups->replicas[i]->rollback_check;
        if (!check->is_done && rollback_check_waits_for(check, id)) {
            return true;
        }
    }
    return false;
}

size_t rollback_driver_text(const struct groups *groups, char *out, size_t size)
{
    size_t used = (size_t)snprintf(out, size, "waiting for");
    for (size_t i = 0; i < links_peer_count(groups->links) && used < size; i++) {
        const struct peer *peer = links_peer_at(groups->links, i);
        if (rollback_driver_waits_for(groups, peer->id)) {
            used += (size_t)snprintf(out + used, size - used, " %s", peer->address.text);
        }
    }
    if (used < size) {
        used +=
            (size_t)snprintf(out + used, size - used, " to say what they remember of this node");
    }
    return used < size ? used : size - 1;
}

static void append_row(struct buf *out, const struct rollback_row *row)
{
    struct writer w = writer_of(buf_reserve(out, ROLLBACK_ROW_SIZE), ROLLBACK_ROW_SIZE);
    rollback_row_write(&w, row);
    Q_CHECK(!w.failed);
    buf_added(out, writer_size(&w));
}

/* A peer that does not run cannot answer. What it has stored is checked once it does. */
static bool has_heard_all_that_run(const struct replica *replica)
{
    const struct rollback_check *check = &replica->rollback_check;
    for (size_t i = 0; i < check->peer_count; i++) {
        const struct peer *peer = links_peer(replica->groups->links, check->peers[i]);
        if (!check->answered[i] && (peer == NULL || !peer_is_stopped(peer))) {
            return false;
        }
    }
    return true;
}

/* Advances one replica's check. Its queries are queued at the peers, to be sent together. */
static void tick_one(struct replica *replica)
{
    struct groups *groups = replica->groups;
    struct rollback_check *check = &replica->rollback_check;
    node_id to[ROLLBACK_CHECK_PEERS_MAX];
    const bool was_done = check->is_done;
    if (groups->ctx->now_ms < check->grace_until_ms && has_heard_all_that_run(replica)) {
        check->grace_until_ms = groups->ctx->now_ms;
    }
    const size_t count = rollback_check_tick(check, groups->ctx->now_ms, to);
    const struct rollback_row row = row_found(replica);
    for (size_t i = 0; i < count; i++) {
        struct peer *peer = links_peer(groups->links, to[i]);
        if (peer != NULL) {
            append_row(&peer->raft->resume_rows, &row);
        }
    }
    if (check->is_done && !was_done) {
        Q_MARK_IF(RESUME_GRACE_ENDS, rollback_check_next_deadline(check) != UINT64_MAX);
        raft_resume(&replica->raft, groups->ctx->now_ms);
        replica_touch(replica);
    }
}

void rollback_driver_ask_now(struct groups *groups)
{
    for (size_t i = 0; i < groups->replica_count; i++) {
        groups->replicas[i]->rollback_check.ask_at_ms = groups->ctx->now_ms;
    }
    groups->resume_at_ms = groups->ctx->now_ms;
}

void rollback_driver_tick(struct groups *groups)
{
    if (groups->ctx->now_ms < groups->resume_at_ms) {
        return;
    }
    bool all_done = true;
    groups->resume_at_ms = UINT64_MAX;
    for (size_t i = 0; i < groups->replica_count; i++) {
        struct replica *replica = groups->replicas[i];
        tick_one(replica);
        const uint64_t next_ms = rollback_check_next_deadline(&replica->rollback_check);
        groups->resume_at_ms = next_ms < groups->resume_at_ms ? next_ms : groups->resume_at_ms;
        all_done = all_done && replica->rollback_check.is_done;
    }
    for (size_t i = 0; i < links_peer_count(groups->links); i++) {
        struct peer *peer = links_peer_at(groups->links, i);
        if (buf_size(&peer->raft->resume_rows) > 0) {
            links_send(groups->links, peer->id, PEER_RESUME, buf_bytes(&peer->raft->resume_rows));
        }
        buf_deinit(&peer->raft->resume_rows);
    }
    if (!all_done && groups->ctx->now_ms >= groups->resume_log_at_ms) {
        char text[BOOT_TEXT_SIZE_MAX];
        (void)rollback_driver_text(groups, text, sizeof text);
        log_event(LOG_WARN, "node_resumes", "state=\"%s\"", text);
        groups->resume_log_at_ms = groups->ctx->now_ms + BOOT_LOG_EVERY_MS;
    }
}

/* ---- being asked ---- */

/* Logs a warning if the asker's directory is outdated. The asker reports that itself, but the
 * operator may look at this node first. */
static void check_asker(struct links *links,
                        node_id from,
                        uint64_t incarnation,
                        const struct rollback_row *question,
                        const struct high_water_mark *said)
{
    struct peer *peer = links_peer(links, from);
    const struct directory_state found = {
        .incarnation = incarnation, .term = question->term, .last_index = question->index};
    if (rollback_check_compare(&found, said) == ROLLBACK_CHECK_OK ||
        peer->raft->stale_incarnation == incarnation) {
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

void rollback_driver_receive_question(struct groups *groups,
                                      node_id from,
                                      const struct peer_header *header,
                                      struct reader *r)
{
    const uint64_t asker = header->from_incarnation;
    struct buf rows = {0};
    struct rollback_row question;
    while (rollback_row_read(r, &question)) {
        const struct replica *replica = groups_replica(groups, question.group);
        if (replica == NULL) {
            continue; /* Only the group's replicas can answer. */
        }
        const struct high_water_mark said = report_high_water_mark(replica, from, asker);
        check_asker(groups->links, from, asker, &question, &said);
        const struct rollback_row row = {
            .group = question.group, .term = said.promise.term, .index = said.promise.index};
        append_row(&rows, &row);
    }
    struct buf *out = r->failed || buf_size(&rows) == 0
                          ? NULL
                          : links_send_begin(groups->links, from, PEER_RESUME_ANSWER);
    if (out != NULL) {
        const struct rollback_answer answer = {
            .asker = asker,
            .incarnation =
                high_water_mark_for(&links_peer(groups->links, from)->raft->witness, asker)
                    .incarnation};
        struct writer w = writer_of(buf_reserve(out, ROLLBACK_ANSWER_SIZE), ROLLBACK_ANSWER_SIZE);
        rollback_answer_write(&w, &answer);
        Q_CHECK(!w.failed);
        buf_added(out, writer_size(&w));
        buf_append(out, buf_bytes(&rows));
        links_send_end(groups->links, from);
    }
    buf_deinit(&rows);
}

/* ---- being answered ---- */

static void halt_node(const struct replica *replica,
                      node_id from,
                      enum rollback_check_result verdict,
                      const struct high_water_mark *said)
{
    struct groups *groups = replica->groups;
    static const char *const FORGOTTEN[] = {[ROLLBACK_CHECK_OK] = "",
                                            [ROLLBACK_START_LOST] = "a later start",
                                            [ROLLBACK_TERM_LOST] = "a later term",
                                            [ROLLBACK_ENTRIES_LOST] = "more log entries"};
    Q_MARK_IF(ROLLBACK_START_LOST, verdict == ROLLBACK_START_LOST);
    Q_MARK_IF(ROLLBACK_TERM_LOST, verdict == ROLLBACK_TERM_LOST);
    Q_MARK_IF(ROLLBACK_ENTRIES_LOST, verdict == ROLLBACK_ENTRIES_LOST);
    /* Undo the count of this start, so that the next one does not look newer than what the peer
     * saw. If storing fails, that is no worse than one more start. */
    groups->ctx->identity.incarnation = groups->ctx->incarnation_before;
    (void)identity_store(groups->ctx->files, &groups->ctx->identity);
    node_fail(groups->ctx, Q_ESTALE,
              "the data directory is an old copy, or its disk has lost writes it had confirmed: "
              "node %s remembers %s from it (group %u: term %llu, entry %llu, start %llu) than it "
              "holds (term %llu, entry %llu). " ADVICE,
              node_address(groups->links, from), FORGOTTEN[verdict], replica->group,
              (unsigned long long)said->promise.term, (unsigned long long)said->promise.index,
              (unsigned long long)incarnation_count(said->incarnation),
              (unsigned long long)replica->rollback_check.found.term,
              (unsigned long long)replica->rollback_check.found.last_index);
}

void rollback_driver_receive_answer(struct groups *groups, node_id from, struct reader *r)
{
    struct rollback_answer answer;
    rollback_answer_read(r, &answer);
    if (r->failed || answer.asker != groups->ctx->identity.incarnation) {
        return;
    }
    struct rollback_row row;
    while (groups->ctx->failure == Q_OK && rollback_row_read(r, &row)) {
        struct replica *replica = groups_replica(groups, row.group);
        if (replica == NULL) {
            continue;
        }
        const struct high_water_mark said = {.incarnation = answer.incarnation,
                                             .promise = {.term = row.term, .index = row.index}};
        const enum rollback_check_result verdict =
            is_start_of_other_copy(groups, said.incarnation)
                ? ROLLBACK_START_LOST
                : rollback_check_on_answer(&replica->rollback_check, from, &said);
        if (verdict != ROLLBACK_CHECK_OK) {
            halt_node(replica, from, verdict, &said);
        }
    }
    groups->resume_at_ms = groups->ctx->now_ms;
}

uint64_t rollback_driver_deadline(const struct groups *groups)
{
    return groups->resume_at_ms;
}
