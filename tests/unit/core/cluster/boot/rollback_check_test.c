/* core/cluster/boot/high_water_mark and resume: what is remembered of a peer, and when a replica
 * that starts may take part again. */
#include "core/cluster/boot/rollback_check.h"
#include "harness/test.h"

static struct high_water_promise promise(raft_term term, raft_index index)
{
    return (struct high_water_promise){.term = term, .index = index};
}

static uint64_t start(uint64_t count, uint64_t bits)
{
    return count << 32 | bits;
}

TEST(incarnations_grow_with_each_start_and_differ_in_copies)
{
    const uint64_t first = incarnation_after(0, UINT64_MAX);
    EXPECT(first == start(1, UINT32_MAX));
    EXPECT(incarnation_after(first, 0) == start(2, 0));
    EXPECT(incarnation_after(7, 5) == start(1, 5)); /* Of the time when it was a mere count. */
    EXPECT(incarnation_after(start(3, 9), 1) != incarnation_after(start(3, 9), 2));
    const uint64_t last = start(UINT32_MAX, 4);
    EXPECT(incarnation_after(last, 5) == start(UINT32_MAX, 5)); /* Never back to 0. */
}

TEST(a_process_hears_nothing_of_its_own_promises)
{
    struct high_water_tracker witness = {0};
    high_water_note_incarnation(&witness, start(1, 7));
    high_water_note_promise(&witness, promise(3, 9));
    const struct high_water_mark own = high_water_mark_for(&witness, start(1, 7));
    EXPECT(own.incarnation == 0 && own.promise.term == 0 && own.promise.index == 0);
    const struct high_water_mark next = high_water_mark_for(&witness, start(2, 1));
    EXPECT(next.incarnation == start(1, 7));
    EXPECT(next.promise.term == 3 && next.promise.index == 9);
}

TEST(promises_of_all_earlier_processes_are_kept_and_the_largest_is_told)
{
    struct high_water_tracker witness = {0};
    high_water_note_incarnation(&witness, start(1, 0));
    high_water_note_promise(&witness, promise(5, 4));
    high_water_note_promise(&witness, promise(5, 2)); /* Reordered. */
    high_water_note_promise(&witness, promise(4, 90));
    high_water_note_incarnation(&witness, start(2, 0));
    high_water_note_promise(&witness, promise(5, 1));
    high_water_note_incarnation(&witness, start(3, 0));
    high_water_note_promise(&witness, promise(8, 8));
    const struct high_water_mark said = high_water_mark_for(&witness, start(3, 0));
    EXPECT(said.incarnation == start(2, 0));
    EXPECT(said.promise.term == 5 && said.promise.index == 4);
}

TEST(an_earlier_start_that_is_met_late_changes_nothing_and_is_told_of_the_later_one)
{
    struct high_water_tracker witness = {0};
    high_water_note_incarnation(&witness, start(5, 0));
    high_water_note_promise(&witness, promise(2, 2));
    high_water_note_incarnation(&witness, start(4, 0));
    EXPECT(witness.incarnation == start(5, 0));
    const struct high_water_mark said = high_water_mark_for(&witness, start(4, 0));
    EXPECT(said.incarnation == start(5, 0) && said.promise.index == 2);
}

/* A reply that leaves before its term is durable must not be taken for a promise: the node would be
 * called an old copy after an ordinary crash. */
TEST(only_messages_that_wait_for_the_disk_are_promises)
{
    static const bool PROMISES[] = {[RAFT_MSG_VOTE] = true,      [RAFT_MSG_VOTE_REPLY] = true,
                                    [RAFT_MSG_APPEND] = true,    [RAFT_MSG_APPEND_REPLY] = true,
                                    [RAFT_MSG_HEARTBEAT] = true, [RAFT_MSG_TIMEOUT_NOW] = false};
    for (int kind = RAFT_MSG_PRE_VOTE; kind <= RAFT_MSG_TIMEOUT_NOW; kind++) {
        const struct raft_message message = {
            .kind = (enum raft_message_kind)kind, .term = 6, .index = 11};
        struct high_water_promise said = promise(0, 0);
        EXPECT(high_water_promise_of(&message, &said) == PROMISES[kind]);
        EXPECT(said.term == (PROMISES[kind] ? 6 : 0));
        const bool tells_log = kind == RAFT_MSG_APPEND || kind == RAFT_MSG_APPEND_REPLY;
        EXPECT(said.index == (tells_log ? 11 : 0));
    }
    struct high_water_promise said;
    struct raft_message reply = {.kind = RAFT_MSG_APPEND_REPLY, .term = 6, .index = 4};
    reply.reject = true;
    EXPECT(!high_water_promise_of(&reply, &said));
    reply.reject = false;
    reply.index = 0; /* Tells an old leader of the term. */
    EXPECT(!high_water_promise_of(&reply, &said));
    reply = (struct raft_message){.kind = RAFT_MSG_VOTE_REPLY, .term = 6, .reject = true};
    EXPECT(high_water_promise_of(&reply, &said));
}

static enum rollback_check_result judge(raft_term term,
                                        raft_index last,
                                        struct high_water_mark said)
{
    const struct directory_state found = {
        .incarnation = start(4, 3), .term = term, .last_index = last};
    return rollback_check_compare(&found, &said);
}

TEST(a_directory_is_old_when_it_has_forgotten_a_start_a_term_or_entries)
{
    struct high_water_mark said = {.incarnation = start(3, 9), .promise = promise(5, 10)};
    EXPECT(judge(5, 10, said) == ROLLBACK_CHECK_OK);
    EXPECT(judge(5, 11, said) == ROLLBACK_CHECK_OK);
    EXPECT(judge(5, 9, said) == ROLLBACK_ENTRIES_LOST);
    EXPECT(judge(4, 100, said) == ROLLBACK_TERM_LOST);
    EXPECT(judge(6, 0, said) == ROLLBACK_CHECK_OK); /* A later leader may have replaced them. */
    said.incarnation = start(4, 9);
    EXPECT(judge(5, 10, said) == ROLLBACK_START_LOST);
    said.incarnation = start(5, 0);
    EXPECT(judge(9, 99, said) == ROLLBACK_START_LOST);
    said = (struct high_water_mark){0};
    EXPECT(judge(0, 0, said) ==
           ROLLBACK_CHECK_OK); /* Whoever has just started remembers nothing. */
}

static void open(struct rollback_check *check, size_t voter_count)
{
    const struct directory_state found = {.incarnation = start(2, 1), .term = 3, .last_index = 7};
    static const node_id others[] = {2, 3, 4, 5, 6, 7};
    rollback_check_init(check, &found, others, voter_count - 1, voter_count / 2, 1000);
}

TEST(a_cluster_of_one_has_nobody_to_ask)
{
    struct rollback_check check;
    node_id to[NODES_MAX];
    open(&check, 1);
    EXPECT(check.is_done);
    EXPECT(rollback_check_tick(&check, 1000, to) == 0);
    EXPECT(rollback_check_next_deadline(&check) == UINT64_MAX);
}

TEST(a_replica_takes_part_at_once_when_all_have_answered)
{
    struct rollback_check check;
    node_id to[NODES_MAX];
    const struct high_water_mark nothing = {0};
    open(&check, 3);
    EXPECT(rollback_check_tick(&check, 1000, to) == 2 && to[0] == 2 && to[1] == 3);
    EXPECT(rollback_check_tick(&check, 1001, to) == 0);
    EXPECT(rollback_check_next_deadline(&check) == 1000 + ROLLBACK_CHECK_ASK_EVERY_MS);
    EXPECT(rollback_check_on_answer(&check, 2, &nothing) == ROLLBACK_CHECK_OK);
    EXPECT(rollback_check_on_answer(&check, 2, &nothing) ==
           ROLLBACK_CHECK_OK); /* Doubled on the way. */
    EXPECT(rollback_check_tick(&check, 1050, to) == 0);
    EXPECT(!check.is_done);
    EXPECT(rollback_check_tick(&check, 1100, to) == 1 && to[0] == 3);
    EXPECT(rollback_check_on_answer(&check, 3, &nothing) == ROLLBACK_CHECK_OK);
    EXPECT(rollback_check_next_deadline(&check) == 0);
    EXPECT(rollback_check_tick(&check, 1101, to) == 0);
    EXPECT(check.is_done);
    EXPECT(rollback_check_next_deadline(&check) == UINT64_MAX);
}

TEST(a_majority_is_enough_after_the_grace_and_not_a_millisecond_before)
{
    struct rollback_check check;
    node_id to[NODES_MAX];
    const struct high_water_mark nothing = {0};
    open(&check, 3);
    EXPECT(rollback_check_on_answer(&check, 3, &nothing) == ROLLBACK_CHECK_OK);
    (void)rollback_check_tick(&check, 1000 + ROLLBACK_CHECK_GRACE_MS - 1, to);
    EXPECT(!check.is_done);
    EXPECT(rollback_check_next_deadline(&check) == 1000 + ROLLBACK_CHECK_GRACE_MS);
    (void)rollback_check_tick(&check, 1000 + ROLLBACK_CHECK_GRACE_MS, to);
    EXPECT(check.is_done);
    EXPECT(rollback_check_next_deadline(&check) < UINT64_MAX); /* The third is still asked. */
}

TEST(a_minority_is_never_enough)
{
    struct rollback_check check;
    node_id to[NODES_MAX];
    const struct high_water_mark nothing = {0};
    open(&check, 5);
    EXPECT(rollback_check_on_answer(&check, 3, &nothing) == ROLLBACK_CHECK_OK);
    for (uint64_t now_ms = 1000; now_ms < 60000; now_ms += 50) {
        (void)rollback_check_tick(&check, now_ms, to);
        EXPECT(!check.is_done);
    }
    EXPECT(rollback_check_on_answer(&check, 5, &nothing) == ROLLBACK_CHECK_OK);
    (void)rollback_check_tick(&check, 60000, to);
    EXPECT(check.is_done);
}

TEST(an_answer_that_comes_after_all_the_waiting_is_judged_all_the_same)
{
    struct rollback_check check;
    node_id to[NODES_MAX];
    const struct high_water_mark nothing = {0};
    const struct high_water_mark later = {.incarnation = start(1, 1), .promise = promise(3, 8)};
    open(&check, 3);
    EXPECT(rollback_check_on_answer(&check, 2, &nothing) == ROLLBACK_CHECK_OK);
    EXPECT(rollback_check_tick(&check, 5000, to) == 1 && to[0] == 3);
    EXPECT(check.is_done);
    EXPECT(rollback_check_on_answer(&check, 3, &later) == ROLLBACK_ENTRIES_LOST);
    EXPECT(rollback_check_on_answer(&check, 3, &later) == ROLLBACK_ENTRIES_LOST);
}
