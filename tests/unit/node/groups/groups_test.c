/* Several groups on each node: who leads which, restarts, snapshots, and logs that are bounded in
 * sum. */
#include "base/err.h"
#include "base/os/heap.h"
#include "harness/node_inside.h"
#include "harness/node_world.h"
#include "harness/test.h"
#include "node/router/scan/scan.h"

#define GROUPS 4

static void open_groups(struct world *world, size_t count, uint32_t groups)
{
    world_prepare(world, count);
    world->options.shard_count = groups;
    for (node_id id = 1; id <= count; id++) {
        world_start(world, id);
    }
}

static const struct raft *raft_at(const struct world *world, node_id id, group_id group)
{
    return node_raft(world->places[id].node->groups, group);
}

static node_id leader_of(const struct world *world, group_id group)
{
    for (node_id id = 1; id <= world->count; id++) {
        if (world->places[id].node != NULL && raft_at(world, id, group)->role == RAFT_LEADER) {
            return id;
        }
    }
    return NODE_NONE;
}

/* Every group has a leader whose first entry all nodes that are up have applied. */
static bool is_settled(const struct world *world, uint32_t groups)
{
    for (group_id group = GROUP_FIRST; group < GROUP_FIRST + groups; group++) {
        const node_id leader = leader_of(world, group);
        if (leader == NODE_NONE) {
            return false;
        }
        const raft_index start = raft_at(world, leader, group)->term_start_index;
        for (node_id id = 1; id <= world->count; id++) {
            if (world->places[id].node != NULL &&
                (raft_at(world, id, group)->leader != leader ||
                 raft_at(world, id, group)->applied_index < start)) {
                return false;
            }
        }
    }
    return true;
}

static void settle(struct world *world, uint32_t groups)
{
    for (int i = 0; i < 20000 && !is_settled(world, groups); i++) {
        world_step(world);
    }
    REQUIRE(is_settled(world, groups));
}

/* The n-th key of a group. */
static void key_of(const struct world *world, group_id group, unsigned n, char *out, size_t size)
{
    const struct node *node = world->places[1].node;
    node = node != NULL ? node : world->places[2].node;
    for (unsigned i = 0;; i++) {
        (void)snprintf(out, size, "key-%u", i);
        if (node_group_of_key(node->ctx, KEYSPACE_NONE, bytes_of_text(out)) == group && n-- == 0) {
            return;
        }
    }
}

static void write_to(struct world *world, node_id at, group_id group, unsigned n, const char *value)
{
    struct answer answer = {0};
    char key[32];
    key_of(world, group, n, key, sizeof key);
    answer_set(world, at, &answer, key, value);
    answer_wait(world, &answer);
    REQUIRE(answer_starts(&answer, "OK"));
    answer_deinit(&answer);
}

static void expect_stored(
    struct world *world, node_id at, group_id group, unsigned n, const char *value)
{
    struct answer answer = {0};
    char key[32];
    key_of(world, group, n, key, sizeof key);
    answer_get(world, at, &answer, key);
    answer_wait(world, &answer);
    REQUIRE(answer_starts(&answer, value));
    answer_deinit(&answer);
}

static void expect_equal_states(struct world *world, uint32_t groups)
{
    world_run_for(world, 1000);
    for (group_id group = GROUP_FIRST; group < GROUP_FIRST + groups; group++) {
        const uint64_t hash = node_state_hash(world->places[1].node->groups, group);
        for (node_id id = 1; id <= world->count; id++) {
            REQUIRE(hash != 0 && node_state_hash(world->places[id].node->groups, group) == hash);
            raft_check(raft_at(world, id, group));
        }
    }
}

TEST(each_key_has_one_group_and_the_groups_share_the_slots_evenly)
{
    struct world world;
    open_groups(&world, 1, 3);
    settle(&world, 3);
    const struct node *node = world.places[1].node;
    size_t keys[3] = {0};
    for (unsigned i = 0; i < 3000; i++) {
        char key[32];
        (void)snprintf(key, sizeof key, "user:%u", i);
        const group_id group = node_group_of_key(node->ctx, KEYSPACE_NONE, bytes_of_text(key));
        EXPECT(group >= GROUP_FIRST && group < GROUP_FIRST + 3);
        keys[group - GROUP_FIRST]++;
        char tagged[48];
        (void)snprintf(tagged, sizeof tagged, "more{user:%u}", i);
        EXPECT(node_group_of_key(node->ctx, KEYSPACE_NONE, bytes_of_text(tagged)) == group);
    }
    EXPECT(keys[0] > 800 && keys[1] > 800 && keys[2] > 800);
    world_close(&world);
}

TEST(places_of_scan_and_keys_agree_on_the_group)
{
    static const uint32_t COUNTS[] = {1, 2, 3, 7, 16, 1000};
    for (size_t c = 0; c < sizeof COUNTS / sizeof COUNTS[0]; c++) {
        struct world world;
        open_groups(&world, 1, COUNTS[c]);
        world_run_for(&world, 300);
        const struct node *node = world.places[1].node;
        EXPECT(node->ctx->booted);
        size_t stretches = 0;
        struct scan_stop stop;
        struct scan_stop last;
        uint64_t cursor = 0;
        do {
            REQUIRE(scan_stop_at(node->ctx, KEYSPACE_NONE, cursor, &stop));
            EXPECT(stop.place == cursor && stop.place_end > cursor);
            EXPECT(stop.next == (stop.place_end < KEY_PLACE_END ? stop.place_end : 0));
            EXPECT(groups_replica(node->groups, stop.group) != NULL);
            EXPECT(scan_stop_at(node->ctx, KEYSPACE_NONE, stop.place_end - 1, &last));
            EXPECT(last.group == stop.group && last.next == stop.next);
            cursor = stop.next;
            stretches++;
        } while (cursor != 0);
        EXPECT(stop.place_end == KEY_PLACE_END);
        EXPECT(!scan_stop_at(node->ctx, KEYSPACE_NONE, KEY_PLACE_END, &stop));
        EXPECT(stretches == COUNTS[c]);
        for (unsigned i = 0; i < 200; i++) {
            char key[16];
            (void)snprintf(key, sizeof key, "k%u", i);
            const uint64_t place = key_place(bytes_of_text(key));
            REQUIRE(scan_stop_at(node->ctx, KEYSPACE_NONE, place, &stop));
            EXPECT(node_group_of_key(node->ctx, KEYSPACE_NONE, bytes_of_text(key)) == stop.group);
        }
        world_close(&world);
    }
}

TEST(groups_are_led_by_different_nodes_and_any_node_serves_all_keys)
{
    struct world world;
    open_groups(&world, 3, GROUPS);
    settle(&world, GROUPS);
    for (group_id group = GROUP_FIRST; group < GROUP_FIRST + GROUPS; group++) {
        node_transfer(world.places[leader_of(&world, group)].node->groups, group, 1 + group % 3);
    }
    world_run_for(&world, 1000);
    settle(&world, GROUPS);
    for (group_id group = GROUP_FIRST; group < GROUP_FIRST + GROUPS; group++) {
        EXPECT(leader_of(&world, group) == 1 + group % 3);
        for (node_id id = 1; id <= 3; id++) {
            write_to(&world, id, group, id, "value");
            expect_stored(&world, 1 + id % 3, group, id, "value");
        }
    }
    EXPECT(node_group_count(world.places[1].node->groups) == 1 + GROUPS);
    struct node_group_status status;
    node_group_status(world.places[1].node->groups, 3, &status);
    EXPECT(status.group == GROUP_FIRST + 2 && status.leader == 1 + status.group % 3);
    EXPECT(status.takes_part && status.applied_index == status.commit_index);
    expect_equal_states(&world, GROUPS);
    world_close(&world);
}

TEST(all_groups_come_back_after_a_crash_of_all_nodes)
{
    struct world world;
    open_groups(&world, 3, GROUPS);
    settle(&world, GROUPS);
    for (group_id group = GROUP_FIRST; group < GROUP_FIRST + GROUPS; group++) {
        for (unsigned n = 0; n < group * 3; n++) {
            write_to(&world, 1, group, n, "before");
        }
    }
    for (node_id id = 1; id <= 3; id++) {
        world_crash(&world, id, 0);
    }
    for (node_id id = 1; id <= 3; id++) {
        world_start(&world, id);
    }
    settle(&world, GROUPS);
    for (group_id group = GROUP_FIRST; group < GROUP_FIRST + GROUPS; group++) {
        for (unsigned n = 0; n < group * 3; n++) {
            expect_stored(&world, 2, group, n, "before");
        }
    }
    EXPECT(node_group_count(world.places[2].node->groups) == 1 + GROUPS);
    expect_equal_states(&world, GROUPS);
    world_close(&world);
}

TEST(the_number_of_shards_is_that_of_the_first_start)
{
    struct world world;
    open_groups(&world, 1, GROUPS);
    settle(&world, GROUPS);
    write_to(&world, 1, GROUP_FIRST, 0, "value");
    static const uint32_t OTHERS[] = {0, 1, GROUPS - 1, GROUPS + 1};
    for (size_t i = 0; i < sizeof OTHERS / sizeof OTHERS[0]; i++) {
        world_crash(&world, 1, 0);
        world.options.shard_count = OTHERS[i];
        world_start(&world, 1);
        settle(&world, GROUPS);
        EXPECT(node_group_count(world.places[1].node->groups) == 1 + GROUPS);
        expect_stored(&world, 1, GROUP_FIRST, 0, "value");
    }
    world_close(&world);
}

TEST(a_number_of_shards_out_of_range_is_refused)
{
    struct world world;
    char error[512] = "";
    world_prepare(&world, 1);
    world.options.shard_count = SHARDS_MAX + 1;
    EXPECT(world_try_start(&world, 1, error, sizeof error) == Q_EINVAL);
    EXPECT(strstr(error, "4096") != NULL);
    world.options.shard_count = SHARDS_MAX;
    EXPECT(world_try_start(&world, 1, error, sizeof error) == Q_OK);
    world_close(&world);
}

TEST(one_group_without_a_majority_does_not_stop_the_others)
{
    struct world world;
    open_groups(&world, 3, 2);
    settle(&world, 2);
    write_to(&world, 1, 1, 0, "one");
    write_to(&world, 1, 2, 0, "two");
    /* Group 2 alone is asked for nothing: its leader's disk and the others' are fine, but a part of
     * the requests of group 1 waits for a leader. */
    struct replica *replica = groups_replica(world.places[1].node->groups, 1);
    EXPECT(replica != NULL && groups_replica(world.places[1].node->groups, 3) == NULL);
    const node_id first = leader_of(&world, 1);
    node_transfer(world.places[leader_of(&world, 2)].node->groups, 2,
                  world_other(&world, first, first));
    world_run_for(&world, 1000);
    settle(&world, 2);
    EXPECT(leader_of(&world, 2) != leader_of(&world, 1));
    world_crash(&world, leader_of(&world, 1), 0);
    const node_id second = leader_of(&world, 2);
    /* Its leader lives: no election is needed for this. */
    const raft_term term = raft_at(&world, second, 2)->hard.term;
    write_to(&world, second, 2, 1, "three");
    EXPECT(raft_at(&world, second, 2)->hard.term == term);
    world_close(&world);
}

/* Follower `away` misses enough of group 1 that it needs a snapshot; group 2 is written to. */
static void leave_behind(struct world *world, node_id away)
{
    world_crash(world, away, 0);
    char value[2001];
    memset(value, 'v', sizeof value - 1);
    value[sizeof value - 1] = '\0';
    const node_id at = world_other(world, away, away);
    for (unsigned n = 0; n < 60; n++) {
        write_to(world, at, 1, n, value);
    }
    write_to(world, at, 2, 0, "small");
    world_run_for(world, 500);
}

TEST(a_snapshot_of_one_group_leaves_the_others_alone)
{
    struct world world;
    world_prepare(&world, 3);
    world.options.shard_count = 2;
    world.options.log_keep_bytes = 20000;
    for (node_id id = 1; id <= 3; id++) {
        world_start(&world, id);
    }
    settle(&world, 2);
    const node_id away = world_other(&world, leader_of(&world, 1), leader_of(&world, 2));
    leave_behind(&world, away);
    const node_id leader = leader_of(&world, 1);
    EXPECT(raft_at(&world, leader, 1)->log.start_index > 20);
    const raft_index kept = raft_at(&world, leader_of(&world, 2), 2)->log.start_index;
    world_start(&world, away);
    for (int i = 0; i < 20000 && raft_at(&world, away, 1)->applied_index < 60; i++) {
        world_step(&world);
    }
    settle(&world, 2);
    EXPECT(raft_at(&world, away, 1)->log.start_index > 20);
    /* The other group came by its log. */
    EXPECT(raft_at(&world, away, 2)->log.start_index <= kept);
    expect_stored(&world, away, 2, 0, "small");
    expect_equal_states(&world, 2);
    world_close(&world);
}

#define MANY 24

/* What comes after a stream does not wait for a heartbeat to ask for it. */
TEST(a_node_that_lags_in_many_groups_is_sent_one_snapshot_after_the_other)
{
    struct world world;
    world_prepare(&world, 3);
    world.options.shard_count = MANY;
    world.options.log_keep_bytes = 8000;
    for (node_id id = 1; id <= 3; id++) {
        world_start(&world, id);
    }
    settle(&world, MANY);
    for (group_id group = GROUP_FIRST; group < GROUP_FIRST + MANY; group++) {
        node_transfer(world.places[leader_of(&world, group)].node->groups, group, 1);
    }
    world_run_for(&world, 1000);
    settle(&world, MANY);
    world_crash(&world, 3, 0);
    char value[1001];
    memset(value, 'v', sizeof value - 1);
    value[sizeof value - 1] = '\0';
    for (unsigned n = 0; n < 4; n++) {
        for (group_id group = GROUP_FIRST; group < GROUP_FIRST + MANY; group++) {
            write_to(&world, 1, group, n, value);
        }
    }
    world_run_for(&world, 500);
    world_start(&world, 3);
    uint64_t first_ms = 0;
    size_t installed = 0;
    for (int i = 0; i < 20000 && installed < MANY; i++) {
        world_step(&world);
        installed = 0;
        for (group_id group = GROUP_FIRST; group < GROUP_FIRST + MANY; group++) {
            installed += raft_at(&world, 3, group)->log.start_index > 0 ? 1 : 0;
        }
        first_ms = first_ms == 0 && installed > 0 ? world.now_ms : first_ms;
    }
    EXPECT(installed == MANY);
    print_message("# %d snapshots in %llu ms\n", MANY - 1,
                  (unsigned long long)(world.now_ms - first_ms));
    EXPECT(world.now_ms - first_ms < (uint64_t)(MANY - 1) * world.options.heartbeat_ms / 2);
    expect_equal_states(&world, MANY);
    world_close(&world);
}

TEST(logs_are_bounded_in_sum_and_a_small_one_is_kept_whole)
{
    struct world world;
    world_prepare(&world, 1);
    world.options.shard_count = 8;
    world.options.log_keep_bytes = 40000;
    world_start(&world, 1);
    settle(&world, 8);
    write_to(&world, 1, 8, 0, "small");
    char value[1001];
    memset(value, 'v', sizeof value - 1);
    value[sizeof value - 1] = '\0';
    for (unsigned n = 0; n < 200; n++) {
        write_to(&world, 1, 1 + n % 2, n / 2, value);
        world_run_for(&world, 20);
    }
    world_run_for(&world, 500);
    uint64_t sum = 0;
    for (group_id group = 0; group <= 8; group++) {
        sum += raft_at(&world, 1, group)->log.bytes;
    }
    EXPECT(sum == world.places[1].node->groups->log_bytes);
    EXPECT(sum <= 45000);
    EXPECT(raft_at(&world, 1, 8)->log.start_index == 0);
    EXPECT(raft_at(&world, 1, 1)->log.bytes > 5000);
    world_close(&world);
}

TEST(an_idle_group_does_not_keep_the_disk_from_being_given_back)
{
    struct world world;
    world_prepare(&world, 1);
    world.options.shard_count = 2;
    world.options.log_keep_bytes = 20000;
    world.options.wal_segment_size = 65536;
    world_start(&world, 1);
    settle(&world, 2);
    write_to(&world, 1, 2, 0, "idle from now on");
    char value[4001];
    memset(value, 'v', sizeof value - 1);
    value[sizeof value - 1] = '\0';
    for (unsigned n = 0; n < 300; n++) {
        write_to(&world, 1, 1, n % 7, value);
        world_run_for(&world, 10);
    }
    world_run_for(&world, 500);
    struct node_status status;
    node_status(world.places[1].node, &status);
    EXPECT(status.wal.segments <= 5);
    EXPECT(raft_at(&world, 1, 2)->log.start_index > 0);
    expect_stored(&world, 1, 2, 0, "idle from now on");
    world_close(&world);
}

TEST(a_replica_that_goes_leaves_the_others_and_its_requests_are_answered)
{
    struct world world;
    open_groups(&world, 3, 3);
    settle(&world, 3);
    write_to(&world, 1, 2, 0, "two");
    const node_id leader = leader_of(&world, 3);
    struct node *node = world.places[leader].node;
    struct answer answers[2] = {0};
    char key[32];
    key_of(&world, 3, 0, key, sizeof key);
    world.places[leader].disk_holds = true;
    answer_set(&world, leader, &answers[0], key, "value");
    answer_get(&world, leader, &answers[1], key);
    lifecycle_remove_replica(node->control, groups_replica(node->groups, 3));
    EXPECT(node_group_count(node->groups) == 3 && node_group_at(node->groups, 2) == 2);
    EXPECT(answer_starts(&answers[0], "OUTCOMEUNKNOWN 3."));
    EXPECT(groups_replica(node->groups, 3) == NULL && node_state_hash(node->groups, 3) == 0);
    world.places[leader].disk_holds = false;
    world_do_job(&world.places[leader]);
    write_to(&world, leader, 2, 1, "more");
    expect_stored(&world, leader, 2, 0, "two");
    for (int i = 0; i < 20000 && answers[1].count == 0; i++) {
        world_step(&world);
    }
    EXPECT(answers[1].count == 1);
    answer_deinit(&answers[0]);
    answer_deinit(&answers[1]);
    world_close(&world);
}

TEST(a_follower_whose_disk_hangs_takes_only_so_much_and_catches_up_later)
{
    struct world world;
    world_prepare(&world, 3);
    world.options.shard_count = GROUPS;
    world.options.log_pending_max = 20000;
    for (node_id id = 1; id <= 3; id++) {
        world_start(&world, id);
    }
    settle(&world, GROUPS);
    const node_id away = world_other(&world, leader_of(&world, 1), leader_of(&world, 1));
    for (group_id group = 1; group <= GROUPS; group++) {
        node_transfer(world.places[away].node->groups, group, leader_of(&world, 1));
    }
    world_run_for(&world, 500);
    settle(&world, GROUPS);
    char value[3001];
    memset(value, 'v', sizeof value - 1);
    value[sizeof value - 1] = '\0';
    world.places[away].disk_holds = true;
    const struct wal *wal = node_wal(world.places[away].node->ctx);
    for (unsigned n = 0; n < 40; n++) {
        write_to(&world, leader_of(&world, 1), 1 + n % GROUPS, n, value);
        EXPECT(wal_appended(wal) - wal_durable(wal) < 20000 + 5000);
    }
    EXPECT(wal_appended(wal) - wal_durable(wal) > 15000);
    world.places[away].disk_holds = false;
    world.places[away].job = true;
    world_do_job(&world.places[away]);
    settle(&world, GROUPS);
    expect_equal_states(&world, GROUPS);
    world_close(&world);
}

TEST(a_leader_keeps_its_term_during_a_large_log_write_but_not_if_it_hangs)
{
    struct world world;
    open_groups(&world, 3, 1);
    settle(&world, 1);
    const node_id leader = leader_of(&world, 1);
    const raft_term term = raft_at(&world, leader, 1)->hard.term;
    const size_t size = (size_t)1 << 20;
    char *value = heap_alloc(size + 1);
    memset(value, 'v', size);
    struct answer answers[16] = {0};
    world.places[leader].disk_holds = true;
    for (size_t i = 0; i < 16; i++) {
        answer_set(&world, leader, &answers[i], "key", value);
    }
    /* 16 MiB may take a second longer than a small write. */
    world_run_for(&world, world.options.election_max_ms + 800);
    EXPECT(leader_of(&world, 1) == leader && raft_at(&world, leader, 1)->hard.term == term);
    world_run_for(&world, 1000);
    EXPECT(raft_at(&world, leader, 1)->role != RAFT_LEADER);
    world.places[leader].disk_holds = false;
    world.places[leader].job = true;
    world_do_job(&world.places[leader]);
    world_close(&world);
    for (size_t i = 0; i < 16; i++) {
        answer_deinit(&answers[i]);
    }
    heap_free(value);
}

struct frames {
    size_t raft;
    size_t batches;
};

static enum world_verdict count_frames(struct world *world, const struct world_message *message)
{
    struct frames *frames = world->judge_context;
    frames->raft += world_message_type(message) == PEER_RAFT;
    frames->batches += world_message_type(message) == PEER_RAFT_BATCH;
    return WORLD_PASS;
}

TEST(heartbeats_of_many_groups_leave_in_few_frames)
{
    struct world world;
    struct frames frames = {0};
    open_groups(&world, 3, 50);
    settle(&world, 50);
    world_run_for(&world, 1000);
    world.judge = count_frames;
    world.judge_context = &frames;
    world_run_for(&world, 1000);
    world.judge = NULL;
    print_message("# 50 groups, 1 s: %zu frames of one message, %zu of many\n", frames.raft,
                  frames.batches);
    /* 20 heartbeats a second to two peers and as many answers, whoever leads: with three leaders
     * and each group by itself there would be 4,000. */
    EXPECT(frames.raft + frames.batches < 600);
    world_close(&world);
}
