#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/os/heap.h"
#include "node/control/lifecycle/lifecycle.h"
#include "node/groups/groups.h"
#include "sim/crash/script.h"
#include "sim/crash/script_snapshot.h"

#include <stdio.h>

/* ---- workloads of any node ---- */

static void run_first_boot(struct crash_run *run)
{
    script_begin(run);
    if (!rig_start(&run->rig)) {
        return;
    }
    rig_boot(&run->rig);
    rig_advance(&run->rig, 50);
    script_entry(run, 1, 0);
    script_entry(run, 1, script_small_size(run));
    script_send(run, 1, 0, 0);
    script_expect_end(run, run->script->entry_count);
}

static void run_first_boot_alone(struct crash_run *run)
{
    script_begin(run);
    if (!rig_start(&run->rig)) {
        return;
    }
    rig_boot(&run->rig);
    rig_elect(&run->rig);
    rig_submit_set(&run->rig, "key", bytes_of_text("value"));
    rig_run_until_idle(&run->rig);
    script_expect_end(run, 2);
}

/* The identity is written anew at each start. */
static void run_restart(struct crash_run *run)
{
    script_follow_from_boot(run);
    script_begin(run);
    for (size_t i = 0; i < 4; i++) {
        script_many(run, 1, 2);
        if (!rig_restart(&run->rig)) {
            return;
        }
        rig_advance(&run->rig, 20);
    }
    script_expect_end(run, run->script->entry_count);
}

/* ---- workloads of a follower ---- */

static void run_append(struct crash_run *run)
{
    script_follow_from_boot(run);
    script_begin(run);
    script_many(run, 1, 12);
    script_expect_end(run, run->script->entry_count);
}

static void post_vote_request(struct crash_run *run,
                              enum raft_message_kind kind,
                              node_id from,
                              raft_term term)
{
    const struct raft_message message = {.kind = kind,
                                         .from = from,
                                         .to = RIG_SELF,
                                         .term = term,
                                         .prev_index = run->script->entry_count,
                                         .prev_term =
                                             script_term_of(run, run->script->entry_count)};
    rig_send(&run->rig, &message, NULL);
}

static void ask_for_vote(struct crash_run *run,
                         enum raft_message_kind kind,
                         node_id from,
                         raft_term term)
{
    post_vote_request(run, kind, from, term);
    rig_run_until_idle(&run->rig);
}

static void run_vote(struct crash_run *run)
{
    script_follow_from_boot(run);
    script_many(run, 1, 2);
    script_begin(run);
    /* The leader stays silent until the node no longer refuses votes. */
    run->rig.now_ms += 299;
    for (raft_term term = 2; term < 8; term++) {
        run->rig.now_ms += 1;
        ask_for_vote(run, RAFT_MSG_PRE_VOTE, term % 2 == 0 ? LEADER : RIVAL, term);
        ask_for_vote(run, RAFT_MSG_VOTE, term % 2 == 0 ? LEADER : RIVAL, term);
        ask_for_vote(run, RAFT_MSG_VOTE, term % 2 == 0 ? RIVAL : LEADER, term);
    }
    script_entry(run, 8, 0);
    script_send(run, 8, run->script->entry_count - 1, 0);
    script_expect_term(run, 8);
}

static void run_term_bump(struct crash_run *run)
{
    script_follow_from_boot(run);
    script_begin(run);
    for (raft_term term = 2; term < 10; term++) {
        const node_id leader = term % 2 == 0 ? RIVAL : LEADER;
        script_heartbeat(run, leader, term);
        if (term % 3 == 0) {
            script_entry(run, term, 0);
            script_post(run, leader, term, run->script->entry_count - 1, run->script->entry_count,
                        run->script->entry_count - 1);
            rig_run_until_idle(&run->rig);
        }
    }
    script_expect_term(run, 9);
}

/* Leaders of later terms repeatedly replace the uncommitted tail of the log with longer and shorter
 * ones. Some replacements arrive while the previous one is still being written. */
static void run_truncate(struct crash_run *run)
{
    script_follow_from_boot(run);
    script_many(run, 1, 2);
    script_begin(run);
    const raft_index committed = run->script->entry_count;
    static const size_t LENGTHS[] = {4, 2, 6, 1, 3, 5};
    raft_term term = 1;
    for (size_t i = 0; i < sizeof LENGTHS / sizeof LENGTHS[0]; i++) {
        term++;
        script_cut(run, committed);
        for (size_t n = 0; n < LENGTHS[i]; n++) {
            script_entry(run, term, script_small_size(run));
        }
        run->rig.holds_mail = i % 3 == 2;
        script_post(run, i % 2 == 0 ? LEADER : RIVAL, term, committed, run->script->entry_count,
                    committed);
        run->rig.holds_mail = false;
        if (i % 3 != 1) {
            rig_run_until_idle(&run->rig);
        }
    }
    script_send(run, term, run->script->entry_count, 0);
    script_expect_end(run, run->script->entry_count);
}

/* Votes and entries arrive while a log batch is being written, and wait for the next batch. */
static void run_in_flight(struct crash_run *run)
{
    script_follow_from_boot(run);
    script_many(run, 1, 2);
    script_begin(run);
    run->rig.now_ms += 300; /* From here on votes are not refused. */
    for (raft_term term = 2; term < 6; term++) {
        script_entry(run, term, script_small_size(run));
        script_entry(run, term, script_small_size(run));
        script_post(run, LEADER, term, run->script->entry_count - 2, run->script->entry_count - 1,
                    run->script->entry_count - 2);
        run->rig.holds_mail = true;
        script_post(run, LEADER, term, run->script->entry_count - 1, run->script->entry_count,
                    run->script->entry_count - 2);
        run->rig.holds_mail = false;
        rig_run_until_idle(&run->rig);
        run->rig.now_ms += 300;
    }
    post_vote_request(run, RAFT_MSG_VOTE, RIVAL, 6);
    run->rig.holds_mail = true;
    post_vote_request(run, RAFT_MSG_VOTE, LEADER, 7);
    post_vote_request(run, RAFT_MSG_VOTE, RIVAL, 8);
    run->rig.holds_mail = false;
    rig_run_until_idle(&run->rig);
    script_expect_term(run, 8);
}

/* A sync fails, and the node stops. The next process finds data in the page cache that will never
 * be durable unless it is written again. */
static void run_failed_sync(struct crash_run *run)
{
    script_follow_from_boot(run);
    script_begin(run);
    for (size_t i = 0; i < 3; i++) {
        script_many(run, 1, 2);
        script_entry(run, 1, script_small_size(run));
        crash_machine_fail_sync(run->machine);
        run->rig.expects_failure = true;
        script_send(run, 1, run->script->entry_count - 1, 1);
        run->rig.expects_failure = false;
        if (!rig_kill(&run->rig)) {
            return;
        }
        rig_advance(&run->rig, 20);
        script_send(run, 1, run->script->entry_count, 0);
    }
    script_expect_end(run, run->script->entry_count);
}

/* Batches of every size around that of a segment: exactly full, one sector over, several segments
 * in one batch. */
static void run_rollover(struct crash_run *run)
{
    script_follow_from_boot(run);
    script_begin(run);
    static const size_t SIZES[] = {900, 400, 300, 850, 30, 2900, 10, 1700, 300, 300};
    for (size_t i = 0; i < sizeof SIZES / sizeof SIZES[0]; i++) {
        script_entry(run, 1, SIZES[i] + (size_t)prng_below(&run->prng, 30));
        script_send(run, 1, run->script->entry_count - 1, 1);
    }
    script_expect_end(run, run->script->entry_count);
}

/* The log is kept short: segments are released, recycled and removed. */
static void run_compaction(struct crash_run *run)
{
    script_follow_from_boot(run);
    script_many(run, 1, 3);
    script_begin(run);
    for (size_t i = 0; i < 14; i++) {
        script_entry(run, 1, 200 + (size_t)prng_below(&run->prng, 200));
        script_send(run, 1, run->script->entry_count - 1, 0);
        run->rig.now_ms += 101; /* The node checks its log's size every 100 ms. */
    }
    script_expect_start(run, 10);
}

/* No log is kept for entries that the engine has persisted: segments are released as soon as they
 * are full. */
static void run_compaction_of_all(struct crash_run *run)
{
    script_follow_from_boot(run);
    script_begin(run);
    for (size_t i = 0; i < 12; i++) {
        script_entry(run, 1, 100 + (size_t)prng_below(&run->prng, 400));
        script_send(run, 1, run->script->entry_count - 1, 0);
        rig_advance(&run->rig, i % 3 == 0 ? 310 : 30);
    }
    script_expect_start(run, 10);
}

/* ---- snapshots ---- */

/* Sends the whole snapshot and lets the node install it, which takes some turns. */
static void install(struct crash_run *run, const struct scripted_snapshot *stream)
{
    script_send_snapshot(run, stream);
    rig_advance(&run->rig, 50);
}

/* Commits entries in the leader's log without sending them to the node. */
static void commit_without_node(struct crash_run *run, raft_term term, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        script_entry(run, term, script_small_size(run));
    }
    script_commit(run, run->script->entry_count);
}

static void run_snapshot(struct crash_run *run)
{
    script_follow_from_boot(run);
    script_many(run, 1, 3);
    commit_without_node(run, 1, 8);
    script_begin(run);
    const struct scripted_snapshot stream = {.from = LEADER,
                                             .term = 1,
                                             .id = 1,
                                             .index = run->script->entry_count,
                                             .parts = 4,
                                             .parts_sent = 4};
    install(run, &stream);
    script_expect_start(run, stream.index);
    script_many(run, 1, 3);
    script_expect_end(run, run->script->entry_count);
}

/* One compressed snapshot is replaced by another. The node is killed in the middle of the second,
 * and is then sent only the rest. */
static void run_snapshot_resumed(struct crash_run *run)
{
    script_follow_from_boot(run);
    script_many(run, 1, 3);
    script_begin(run);
    struct scripted_snapshot stream = {
        .from = LEADER, .term = 1, .parts = 3, .parts_sent = 2, .is_compressed = true};
    for (size_t i = 0; i < 2; i++) {
        commit_without_node(run, 1, 6);
        stream.id++;
        stream.index = run->script->entry_count;
        script_send_snapshot(run, &stream);
    }
    if (!rig_kill(&run->rig)) {
        return;
    }
    rig_run_until_idle(&run->rig);
    stream.parts_skipped = 1;
    stream.parts_sent = stream.parts;
    install(run, &stream);
    script_expect_start(run, stream.index);
    script_many(run, 1, 2);
    script_expect_end(run, run->script->entry_count);
}

/* A snapshot replaces a log whose tail conflicts with it. A second snapshot then ends in the middle
 * of the node's log. */
static void run_snapshot_over_log(struct crash_run *run)
{
    script_follow_from_boot(run);
    script_many(run, 1, 2);
    script_begin(run);
    const raft_index committed = run->script->entry_count;
    for (size_t i = 0; i < 5; i++) {
        script_entry(run, 2, script_small_size(run));
    }
    script_post(run, RIVAL, 2, committed, run->script->entry_count, committed);
    rig_run_until_idle(&run->rig);
    script_cut(run, committed);
    commit_without_node(run, 3, 3);
    struct scripted_snapshot stream = {.from = LEADER,
                                       .term = 3,
                                       .id = 1,
                                       .index = run->script->entry_count,
                                       .parts = 3,
                                       .parts_sent = 3};
    install(run, &stream);
    script_expect_start(run, stream.index);
    for (size_t i = 0; i < 6; i++) {
        script_entry(run, 3, script_small_size(run));
    }
    script_post(run, LEADER, 3, stream.index, run->script->entry_count, stream.index);
    rig_run_until_idle(&run->rig);
    stream.index += 3;
    stream.id = 2;
    stream.is_compressed = true;
    install(run, &stream);
    script_send(run, 3, run->script->entry_count, 0);
    script_many(run, 3, 1);
    script_expect_end(run, run->script->entry_count);
}

/* One snapshot breaks off, a second comes from a new leader, and a third follows shortly after. */
static void run_snapshot_again(struct crash_run *run)
{
    script_follow_from_boot(run);
    script_many(run, 1, 2);
    commit_without_node(run, 1, 5);
    script_begin(run);
    struct scripted_snapshot stream = {.from = LEADER,
                                       .term = 1,
                                       .id = 1,
                                       .index = run->script->entry_count,
                                       .parts = 5,
                                       .parts_sent = 3};
    script_send_snapshot(run, &stream);
    commit_without_node(run, 2, 2);
    stream = (struct scripted_snapshot){.from = RIVAL,
                                        .term = 2,
                                        .id = 7,
                                        .index = run->script->entry_count,
                                        .parts = 2,
                                        .parts_sent = 2};
    install(run, &stream);
    script_expect_start(run, stream.index);
    commit_without_node(run, 2, 3);
    stream.id = 8;
    stream.index = run->script->entry_count;
    script_send_snapshot(run, &stream);
    /* While the snapshot is being installed, the log does not change, whatever is sent. */
    script_entry(run, 2, script_small_size(run));
    script_post(run, RIVAL, 2, stream.index, run->script->entry_count, stream.index);
    script_post(run, RIVAL, 2, stream.index - 3, stream.index - 1, stream.index - 1);
    rig_run_until_idle(&run->rig);
    rig_advance(&run->rig, 50);
    script_expect_start(run, stream.index);
    script_post(run, RIVAL, 2, stream.index, run->script->entry_count, run->script->entry_count);
    rig_run_until_idle(&run->rig);
    script_expect_end(run, run->script->entry_count);
}

/* ---- workloads of a leader ---- */

static bool lead_from_boot(struct crash_run *run)
{
    if (!rig_start(&run->rig)) {
        return false;
    }
    rig_boot(&run->rig);
    rig_elect(&run->rig);
    return !run->rig.violation.found;
}

static void submit_writes(struct crash_run *run, size_t count, size_t size)
{
    uint8_t value[VALUE_MAX];
    memset(value, 'v', sizeof value);
    for (size_t i = 0; i < count; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "key%zu", i % 5);
        rig_submit_set(&run->rig, key, bytes_of(value, size));
    }
    rig_run_until_idle(&run->rig);
}

/* The node campaigns repeatedly, and some of its campaigns get no answer. */
static void run_election(struct crash_run *run)
{
    if (!rig_start(&run->rig)) {
        return;
    }
    rig_boot(&run->rig);
    script_begin(run);
    rig_elect(&run->rig);
    for (int i = 0; i < 2; i++) {
        submit_writes(run, 1, script_small_size(run));
        for (node_id peer = 2; peer <= RIG_NODES_MAX; peer++) {
            run->rig.peers[peer].is_mute = true;
        }
        submit_writes(run, 2, script_small_size(run)); /* Not committed in this term. */
        rig_advance(&run->rig, 2000);
        for (node_id peer = 2; peer <= RIG_NODES_MAX; peer++) {
            run->rig.peers[peer].is_mute = false;
        }
        rig_elect(&run->rig);
    }
    script_expect(run, rig_raft(&run->rig)->term_start_index > 5, "it did not lead again");
}

static void run_group_commit(struct crash_run *run)
{
    if (!lead_from_boot(run)) {
        return;
    }
    script_begin(run);
    for (size_t i = 0; i < 5; i++) {
        submit_writes(run, 2 + 2 * i, 20 + script_small_size(run));
    }
    script_expect_end(run, 31);
}

static void run_group_commit_alone(struct crash_run *run)
{
    run_group_commit(run);
}

/* A leader that compacts its log while a follower is away, then brings it back by snapshot. */
static void run_snapshot_send(struct crash_run *run)
{
    if (!lead_from_boot(run)) {
        return;
    }
    run->rig.peers[RIVAL].is_mute = true;
    script_begin(run);
    for (size_t i = 0; i < 8; i++) {
        submit_writes(run, 1, 300 + script_small_size(run));
        rig_advance(&run->rig, 101);
    }
    run->rig.peers[RIVAL].is_mute = false;
    rig_advance(&run->rig, 500);
    submit_writes(run, 2, script_small_size(run));
    script_expect(run, rig_group(&run->rig)->held[RIVAL].index > 8,
                  "the follower was not caught up");
}

/* ---- several groups over one log ---- */

static void follow_both_from_boot(struct crash_run *run)
{
    if (!rig_start(&run->rig)) {
        return;
    }
    rig_boot(&run->rig);
    for (size_t group = 0; group < 2; group++) {
        script_turn_to(run, group);
        script_entry(run, 1, 0);
        script_send(run, 1, 0, 0);
    }
}

/* Entries, votes and truncations of two groups in the same batches. */
static void run_groups(struct crash_run *run)
{
    follow_both_from_boot(run);
    script_begin(run);
    for (size_t i = 0; i < 5; i++) {
        script_turn_to(run, 0);
        script_entry(run, 1, script_small_size(run));
        script_post(run, LEADER, 1, run->script->entry_count - 1, run->script->entry_count,
                    run->script->entry_count - 1);
        script_turn_to(run, 1);
        const raft_index committed = run->script->chain.count;
        script_cut(run, committed);
        script_entry(run, 2 + i, script_small_size(run));
        script_entry(run, 2 + i, script_small_size(run));
        script_post(run, i % 2 == 0 ? RIVAL : LEADER, 2 + i, committed, run->script->entry_count,
                    i == 2 ? committed + 1 : committed);
        rig_run_until_idle(&run->rig);
    }
    script_expect_end(run, run->script->entry_count);
    script_turn_to(run, 0);
    script_expect_end(run, run->script->entry_count);
}

/* One group is idle while the other fills segments. The idle group's records must not keep old
 * segments for ever, and its STATE record is copied to the head of each new segment. */
static void run_groups_lagging(struct crash_run *run)
{
    follow_both_from_boot(run);
    script_turn_to(run, 1);
    script_many(run, 3, 2);
    script_begin(run);
    for (size_t i = 0; i < 14; i++) {
        script_turn_to(run, 1);
        script_heartbeat(run, LEADER, 3); /* Prevents an election. */
        script_turn_to(run, 0);
        script_entry(run, 1, 200 + (size_t)prng_below(&run->prng, 200));
        script_send(run, 1, run->script->entry_count - 1, 0);
        run->rig.now_ms += 101;
    }
    script_expect_start(run, 8);
    script_turn_to(run, 1);
    script_expect_term(run, 3);
    script_expect_start(run, 2);
    script_many(run, 3, 2);
    script_expect_end(run, run->script->entry_count);
}

/* A snapshot of one group is installed while entries of the other arrive. */
static void run_groups_snapshot(struct crash_run *run)
{
    follow_both_from_boot(run);
    script_turn_to(run, 1);
    script_many(run, 1, 2);
    commit_without_node(run, 1, 6);
    script_turn_to(run, 0);
    script_many(run, 1, 1);
    script_begin(run);
    script_turn_to(run, 1);
    const struct scripted_snapshot stream = {.from = LEADER,
                                             .term = 1,
                                             .id = 1,
                                             .index = run->script->entry_count,
                                             .parts = 3,
                                             .parts_sent = 3,
                                             .is_compressed = true};
    script_send_snapshot(run, &stream);
    script_turn_to(run, 0);
    script_many(run, 1, 3);
    rig_advance(&run->rig, 50);
    script_many(run, 1, 1);
    script_expect_end(run, run->script->entry_count);
    script_turn_to(run, 1);
    script_expect_start(run, stream.index);
    script_many(run, 1, 2);
    script_expect_end(run, run->script->entry_count);
}

/* ---- replicas that are retired and recreated ---- */

/* Retires the node's replica of the current group, while the peers are silent. */
static void retire(struct crash_run *run)
{
    struct node *node = run->rig.node;
    const group_id group = rig_group_id(&run->rig);
    for (node_id peer = 2; peer <= RIG_NODES_MAX; peer++) {
        run->rig.peers[peer].is_mute = true;
    }
    retire_replica(node->control, groups_replica(node->groups, group));
    rig_advance(&run->rig, 1500); /* Waits until its rows are durably deleted. */
    for (node_id peer = 2; peer <= RIG_NODES_MAX; peer++) {
        run->rig.peers[peer].is_mute = false;
    }
    script_expect(run, groups_replica(node->groups, group) == NULL, "the replica has not gone");
}

static void restart_replica(struct crash_run *run)
{
    const int err = lifecycle_ensure_replica(run->rig.node->control, rig_group_id(&run->rig));
    rig_run_until_idle(&run->rig);
    script_expect(run, err == Q_OK && rig_raft(&run->rig)->promised_index > 0,
                  "the replica has not come back, or is bound by nothing");
}

/* One of two groups is retired after its log was compacted: its state must not be deleted before
 * the log records the retirement. The replica returns, catches up, and is retired again while it
 * lags. */
static void run_groups_retire(struct crash_run *run)
{
    follow_both_from_boot(run);
    for (size_t i = 0; i < 6; i++) {
        script_turn_to(run, 0);
        script_heartbeat(run, LEADER, 1);
        script_turn_to(run, 1);
        script_entry(run, 1, 200 + (size_t)prng_below(&run->prng, 200));
        script_send(run, 1, run->script->entry_count - 1, 0);
        run->rig.now_ms += 101;
    }
    script_expect_start(run, 2);
    script_begin(run);
    retire(run);
    script_turn_to(run, 0);
    script_many(run, 1, 2);
    script_turn_to(run, 1);
    restart_replica(run);
    ask_for_vote(run, RAFT_MSG_VOTE, RIVAL, 2);
    script_send(run, 2, 0, 0);
    script_many(run, 2, 3);
    script_expect_end(run, run->script->entry_count);
    script_expect(run, rig_raft(&run->rig)->promised_index == 0, "it is still bound");
    retire(run);
    restart_replica(run);
    script_post(run, RIVAL, 3, 0, 2, 2);
    rig_run_until_idle(&run->rig);
    retire(run);
    restart_replica(run);
    script_send(run, 3, 0, 0);
    script_many(run, 3, 1);
    script_expect_end(run, run->script->entry_count);
    script_turn_to(run, 0);
    script_many(run, 1, 1);
    script_expect_end(run, run->script->entry_count);
}

/* ---- the storage layout ---- */

/* A list in the old layout is converted in two steps with a write between them, and is
 * then deleted. */
static void run_conversion(struct crash_run *run)
{
    static const uint8_t element[32];
    struct bytes args[MAINTAIN_ROWS / 8 + 20] = {bytes_of_text("old")};
    const size_t count = sizeof args / sizeof args[0];
    for (size_t i = 1; i < count; i++) {
        args[i] = bytes_of(element, sizeof element);
    }
    script_follow_from_boot(run);
    for (size_t i = 0; i < 8; i++) {
        script_request(run, 1, &(struct request){.op = OP_RPUSH, .args = args, .arg_count = count});
    }
    script_begin(run);
    const struct shard_meta *meta = &run->script->chain.machine.meta;
    const struct request maintain = {.op = OP_MAINTAIN};
    script_request(run, 1, &maintain);
    script_expect(run, meta->layout.is_converting, "the list is not partly converted");
    args[1].size--;
    script_request(run, 1, &(struct request){.op = OP_LSET, .args = args, .arg_count = 2});
    script_request(run, 1, &maintain);
    script_request(run, 1, &(struct request){.op = OP_DEL, .args = args, .arg_count = 1});
    script_expect(run, meta->layout.garbage_rows > 0, "no pages are left to be deleted");
    script_request(run, 1, &maintain);
    script_many(run, 1, 2);
    script_expect_end(run, run->script->entry_count);
}

/* ---- the table ---- */

#define SEGMENT 4096
#define KEEP    ((uint64_t)1 << 20)

const struct crash_workload CRASH_WORKLOADS[] = {
    {"first_boot", "nonce, hellos, map, first entries", 3, 1, SEGMENT, KEEP, run_first_boot},
    {"first_boot_alone", "the same in a cluster of one", 1, 1, SEGMENT, KEEP, run_first_boot_alone},
    {"restart", "clean restarts: the identity is rewritten", 3, 1, SEGMENT, KEEP, run_restart},
    {"append", "a follower, an entry a batch", 3, 1, SEGMENT, KEEP, run_append},
    {"group_commit", "a leader, several entries a batch", 3, 1, 8192, KEEP, run_group_commit},
    {"group_commit_alone", "the same in a cluster of one", 1, 1, 8192, KEEP,
     run_group_commit_alone},
    {"vote", "votes and pre-votes asked for in six terms", 3, 1, SEGMENT, KEEP, run_vote},
    {"term_bump", "leaders of ever higher terms", 3, 1, SEGMENT, KEEP, run_term_bump},
    {"election", "candidacies and lost leaderships", 3, 1, SEGMENT, KEEP, run_election},
    {"truncate", "tails replaced by later leaders", 3, 1, SEGMENT, KEEP, run_truncate},
    {"in_flight", "votes and entries during log jobs", 3, 1, SEGMENT, KEEP, run_in_flight},
    {"failed_sync", "a failed sync, and the next process", 3, 1, SEGMENT, KEEP, run_failed_sync},
    {"rollover", "batches of all sizes around a segment's", 3, 1, 2048, KEEP, run_rollover},
    {"compaction", "segments released, recycled, removed", 3, 1, 1536, 1200, run_compaction},
    {"compaction_of_all", "nothing is kept that is persistent", 3, 1, 1536, 64,
     run_compaction_of_all},
    {"snapshot", "received in four parts and installed", 3, 1, SEGMENT, KEEP, run_snapshot},
    {"snapshot_resumed", "compressed, replaced, resumed after a kill", 3, 1, SEGMENT, KEEP,
     run_snapshot_resumed},
    {"snapshot_over_log", "over a conflicting tail; within the log", 3, 1, SEGMENT, KEEP,
     run_snapshot_over_log},
    {"snapshot_again", "broken off, from another leader, once more", 3, 1, SEGMENT, KEEP,
     run_snapshot_again},
    {"groups", "two groups in the same batches", 3, 2, SEGMENT, KEEP, run_groups},
    {"groups_lagging", "a quiet group while another compacts", 3, 2, 1536, 1200,
     run_groups_lagging},
    {"groups_snapshot", "a snapshot of one, entries of the other", 3, 2, SEGMENT, KEEP,
     run_groups_snapshot},
    {"retire_replica", "one of two goes and comes back", 3, 2, 1536, 1200, run_groups_retire},
    {"conversion", "a list becomes a tree, and is deleted", 3, 1, 65536, KEEP, run_conversion},
    {"snapshot_send", "a leader that compacts and sends one", 3, 1, 2048, 1200, run_snapshot_send},
};
const size_t CRASH_WORKLOAD_COUNT = sizeof CRASH_WORKLOADS / sizeof CRASH_WORKLOADS[0];

const struct crash_workload *crash_workload_find(const char *name)
{
    for (size_t i = 0; i < CRASH_WORKLOAD_COUNT; i++) {
        if (strcmp(CRASH_WORKLOADS[i].name, name) == 0) {
            return &CRASH_WORKLOADS[i];
        }
    }
    return NULL;
}

void crash_workload_init(struct crash_run *run,
                         const struct crash_workload *workload,
                         uint64_t seed)
{
    memset(run, 0, sizeof *run);
    prng_init(&run->prng, seed);
    struct tape tape;
    tape_init(&tape);
    run->machine = crash_machine_new(&tape, FLUSH_EVERY);
    const struct rig_options options = {.node_count = workload->node_count,
                                        .group_count = workload->group_count,
                                        .seed = seed,
                                        .wal_segment_size = workload->wal_segment_size,
                                        .log_keep_bytes = workload->log_keep_bytes};
    rig_init(&run->rig, &options, run->machine);
    for (size_t i = 0; i < workload->group_count; i++) {
        struct crash_chain *chain = &run->scripts[i].chain;
        crash_chain_init(chain, CRASH_GROUP + (group_id)i, workload->node_count);
        run->rig.groups[i].chain = chain;
    }
    script_turn_to(run, 0);
    workload->run(run);
    script_turn_to(run, 0);
}

void crash_workload_deinit(struct crash_run *run)
{
    for (size_t i = 0; i < run->rig.options.group_count; i++) {
        script_turn_to(run, i);
        script_cut(run, 0);
        crash_chain_deinit(&run->script->chain);
    }
    rig_deinit(&run->rig);
    crash_machine_free(run->machine);
}
