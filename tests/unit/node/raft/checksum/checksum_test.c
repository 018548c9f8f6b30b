/* node/raft/checksum/checksum, node/raft/checksum/checksum_report: replicas that differ are found,
 * and sound ones left alone.
 */
#include "harness/node_inside.h"
#include "harness/node_world.h"
#include "harness/test.h"
#include "node/raft/checksum/checksum.h"

#define EVERY_MS UINT64_C(100)
#define KEYS     40U

static void open_comparing(struct world *world, size_t count, uint64_t step_bytes)
{
    world_prepare(world, count);
    world->options.checksum_every_ms = EVERY_MS;
    world->options.checksum_step_bytes = step_bytes;
    for (node_id id = 1; id <= count; id++) {
        world_start(world, id);
    }
}

static void write_key(struct world *world, node_id at, const char *key, const char *value)
{
    struct answer answer = {0};
    answer_set(world, at, &answer, key, value);
    answer_wait(world, &answer);
    REQUIRE(answer.item.kind == REPLY_STATUS);
    answer_deinit(&answer);
}

static void write_keys(struct world *world, node_id at)
{
    for (unsigned i = 0; i < KEYS; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%u", i);
        write_key(world, at, key, "some value");
    }
}

static struct replica *replica_at(struct world *world, node_id id)
{
    return groups_replica(world->places[id].node->groups, GROUP_FIRST);
}

/* Over all nodes, since they started. */
static struct node_status sums(const struct world *world)
{
    struct node_status sum = {0};
    for (node_id id = 1; id <= world->count; id++) {
        struct node_status status = {0};
        if (world->places[id].node != NULL) {
            node_status(world->places[id].node, &status);
        }
        sum.checksums += status.checksums;
        sum.divergences += status.divergences;
        sum.splits += status.splits;
    }
    return sum;
}

/* Changes the last byte of a stored value behind everybody's back. */
static void spoil(struct world *world, node_id id, const char *key)
{
    struct engine *engine = world->places[id].engine;
    struct storage_key row;
    storage_key_of(&row, GROUP_FIRST, bytes_of_text(key));
    struct engine_value value;
    REQUIRE(engine_get(engine, storage_key_bytes(&row), &value) == Q_OK);
    struct buf changed = {0};
    buf_append(&changed, bytes_of(value.bytes.data, value.bytes.size - 1));
    buf_append_uint(&changed, value.bytes.data[value.bytes.size - 1] ^ 1U, 1);
    engine_value_release(engine, &value);
    const struct engine_operation put = {
        .kind = ENGINE_PUT, .key = storage_key_bytes(&row), .value = buf_bytes(&changed)};
    REQUIRE(engine->ops->write(engine, &put, 1) == Q_OK);
    buf_deinit(&changed);
}

static raft_index last_index(struct world *world)
{
    return replica_at(world, world_leader(world))->raft.log.last_index;
}

TEST(an_idle_cluster_proposes_nothing)
{
    struct world world;
    open_comparing(&world, 3, 0);
    (void)world_settle(&world);
    world_run_for(&world, 20 * EVERY_MS); /* The cluster map was written, and is looked at. */
    const raft_index last = last_index(&world);
    const uint64_t before = sums(&world).checksums;
    world_run_for(&world, 100 * EVERY_MS);
    EXPECT(sums(&world).checksums == before);
    EXPECT(last_index(&world) == last);
    EXPECT(checksum_deadline(world.places[1].node->groups) == UINT64_MAX);
    world_close(&world);
}

TEST(after_writes_one_round_is_made_and_then_there_is_quiet)
{
    struct world world;
    open_comparing(&world, 3, 0);
    const node_id leader = world_settle(&world);
    write_keys(&world, leader);
    world_run_for(&world, 10 * EVERY_MS);
    const uint64_t made = sums(&world).checksums;
    EXPECT(made >= 1 && made <= 3);
    const raft_index last = last_index(&world);
    world_run_for(&world, 100 * EVERY_MS);
    EXPECT(last_index(&world) == last);
    EXPECT(sums(&world).divergences == 0 && sums(&world).splits == 0);
    for (node_id id = 1; id <= 3; id++) {
        EXPECT(checksum_deadline(world.places[id].node->groups) == UINT64_MAX);
    }
    world_close(&world);
}

TEST(a_round_takes_as_many_steps_as_there_is_data)
{
    struct world world;
    open_comparing(&world, 3, 400);
    const node_id leader = world_settle(&world);
    write_keys(&world, leader);
    world_run_for(&world, 60 * EVERY_MS);
    /* A row is about 60 bytes. */
    const uint64_t made = sums(&world).checksums;
    EXPECT(made >= KEYS / 10 && made <= UINT64_C(2) * KEYS);
    EXPECT(sums(&world).divergences == 0);
    EXPECT(replica_at(&world, leader)->checks.whole_index > 0);
    const raft_index last = last_index(&world);
    world_run_for(&world, 100 * EVERY_MS);
    EXPECT(last_index(&world) == last);
    world_close(&world);
}

static void expect_found(node_id spoiled, struct world *world, node_id leader)
{
    spoil(world, spoiled, "k7");
    /* Nothing is looked at before somebody writes. */
    world_run_for(world, 10 * EVERY_MS);
    REQUIRE(sums(world).divergences == 0);
    write_key(world, leader, "another", "value");
    for (uint64_t i = 0; i < 100 * EVERY_MS && sums(world).divergences == 0; i++) {
        world_step(world);
    }
    REQUIRE(sums(world).divergences == 1);
    world_close(world);
}

TEST(a_changed_value_of_a_follower_is_found)
{
    struct world world;
    open_comparing(&world, 3, 400);
    const node_id leader = world_settle(&world);
    write_keys(&world, leader);
    world_run_for(&world, 100 * EVERY_MS);
    EXPECT(world_leader(&world) == leader);
    expect_found(world_other(&world, leader, leader), &world, leader);
}

TEST(a_changed_value_of_the_leader_is_found)
{
    struct world world;
    open_comparing(&world, 3, 400);
    const node_id leader = world_settle(&world);
    write_keys(&world, leader);
    world_run_for(&world, 100 * EVERY_MS);
    EXPECT(world_leader(&world) == leader);
    expect_found(leader, &world, leader);
}

TEST(of_two_replicas_nobody_can_tell_which_one_is_wrong)
{
    struct world world;
    open_comparing(&world, 2, 400);
    const node_id leader = world_settle(&world);
    write_keys(&world, leader);
    world_run_for(&world, 100 * EVERY_MS);
    EXPECT(sums(&world).splits == 0);
    spoil(&world, world_other(&world, leader, leader), "k7");
    write_key(&world, leader, "another", "value");
    world_run_for(&world, 100 * EVERY_MS);
    EXPECT(sums(&world).splits > 0);
    EXPECT(sums(&world).divergences == 0);
    struct answer answer = {0};
    answer_get(&world, leader, &answer, "k1");
    answer_wait(&world, &answer);
    EXPECT(answer_starts(&answer, "some value"));
    answer_deinit(&answer);
    world_close(&world);
}

TEST(one_node_has_nothing_to_compare_with)
{
    struct world world;
    open_comparing(&world, 1, 0);
    write_keys(&world, world_settle(&world));
    world_run_for(&world, 100 * EVERY_MS);
    EXPECT(sums(&world).checksums == 0);
    world_close(&world);
}

TEST(sound_replicas_are_never_accused_on_a_bad_network_under_load)
{
    struct world world;
    open_comparing(&world, 3, 300);
    (void)world_settle(&world);
    world.lose_percent = 10;
    world.twice_percent = 20;
    world.delay_max_ms = 20;
    struct answer answers[4] = {0};
    /* A lost request stops its writer until the time-out, so the time that this takes varies. */
    for (int i = 0; i < 9000 || (i < 60000 && sums(&world).checksums <= 20); i++) {
        struct answer *answer = &answers[i % 4];
        if (i % 5 == 0 && (i < 20 || answer->count == 1)) {
            char key[16];
            (void)snprintf(key, sizeof key, "k%d", i % 97);
            answer_increment(&world, 1 + (node_id)i % 3, answer, key, "");
        }
        world_step(&world);
    }
    world.lose_percent = 0;
    world_run_for(&world, 6000);
    EXPECT(sums(&world).checksums > 20);
    EXPECT(sums(&world).divergences == 0 && sums(&world).splits == 0);
    world_close(&world);
    for (size_t i = 0; i < 4; i++) {
        answer_deinit(&answers[i]);
    }
}

TEST(a_new_leader_goes_on_where_the_last_one_was)
{
    struct world world;
    open_comparing(&world, 3, 150);
    const node_id leader = world_settle(&world);
    write_keys(&world, leader);
    world_run_for(&world, 3 * EVERY_MS);
    const node_id next = world_other(&world, leader, leader);
    const struct replica_checksums *checks = &replica_at(&world, next)->checks;
    EXPECT(buf_size(&checks->cursor) > 0);
    EXPECT(bytes_equal(buf_bytes(&checks->cursor),
                       buf_bytes(&replica_at(&world, leader)->checks.cursor)));
    const raft_index round = checks->round_index;
    node_transfer(world.places[leader].node->groups, GROUP_FIRST, next);
    world_run_for(&world, 5 * EVERY_MS);
    EXPECT(world_leader(&world) == next);
    EXPECT(sums(&world).checksums > 3);
    EXPECT(checks->round_index == round);
    world_close(&world);
}

TEST(the_round_is_made_again_for_a_follower_that_was_away)
{
    struct world world;
    open_comparing(&world, 3, 0);
    const node_id leader = world_settle(&world);
    const node_id away = world_other(&world, leader, leader);
    world_cut(&world, away, leader, true);
    world_cut(&world, away, world_other(&world, leader, away), true);
    world_run_for(&world, 1000);
    write_keys(&world, leader);
    world_run_for(&world, 20 * EVERY_MS);
    const uint64_t made = sums(&world).checksums;
    EXPECT(made >= 1 && made <= 3);
    EXPECT(replica_at(&world, leader)->checks.whole_index == 0);
    world_cut(&world, away, leader, false);
    world_cut(&world, away, world_other(&world, leader, away), false);
    world_run_for(&world, 100 * EVERY_MS);
    const node_id now = world_leader(&world);
    EXPECT(replica_at(&world, now)->checks.whole_index > 0);
    const raft_index last = last_index(&world);
    world_run_for(&world, 100 * EVERY_MS);
    EXPECT(last_index(&world) == last);
    world_close(&world);
}

/* Everything of a type is dropped. */
static enum world_verdict drop_type(struct world *world, const struct world_message *message)
{
    const enum peer_message_type *type = world->judge_context;
    return world_message_type(message) == *type ? WORLD_DROP : WORLD_PASS;
}

/* Leaves the leader in a long backoff for a follower that stays away; returns that follower. */
static node_id back_off(struct world *world, node_id leader)
{
    const node_id away = world_other(world, leader, leader);
    world_crash(world, away, 0);
    write_keys(world, leader);
    const struct replica_checksums *checks = &replica_at(world, leader)->checks;
    for (int i = 0; i < 1000 && checks->repeats < 7; i++) {
        world_run_for(world, EVERY_MS);
    }
    REQUIRE(checks->due_ms > world->places[leader].node->ctx->now_ms + 100 * EVERY_MS);
    return away;
}

TEST(a_write_is_compared_without_waiting_for_the_backoff)
{
    struct world world;
    open_comparing(&world, 3, 0);
    const node_id leader = world_settle(&world);
    (void)back_off(&world, leader);
    write_key(&world, leader, "k1", "another value");
    const raft_index written = last_index(&world);
    world_run_for(&world, 10 * EVERY_MS);
    EXPECT(replica_at(&world, leader)->checks.round_index > written);
    world_close(&world);
}

TEST(a_node_that_leads_again_compares_without_waiting_for_its_old_backoff)
{
    struct world world;
    open_comparing(&world, 3, 0);
    const node_id leader = world_settle(&world);
    const node_id away = back_off(&world, leader);
    const node_id other = world_other(&world, leader, away);
    world.places[other].node->ctx->options.checksum_every_ms = 0;
    node_transfer(world.places[leader].node->groups, GROUP_FIRST, other);
    world_start(&world, away);
    world_run_for(&world, 20 * EVERY_MS);
    REQUIRE(world_leader(&world) == other);
    const raft_index before = last_index(&world);
    node_transfer(world.places[other].node->groups, GROUP_FIRST, leader);
    world_run_for(&world, 10 * EVERY_MS);
    REQUIRE(world_leader(&world) == leader);
    EXPECT(replica_at(&world, leader)->checks.round_index > before);
    world_close(&world);
}

TEST(a_result_without_an_answer_is_sent_again_and_given_up)
{
    struct world world;
    open_comparing(&world, 3, 0);
    const node_id leader = world_settle(&world);
    enum peer_message_type type = PEER_CHECKSUM_VERDICT;
    world.judge = drop_type;
    world.judge_context = &type;
    write_keys(&world, leader);
    world_run_for(&world, 5 * EVERY_MS);
    const node_id follower = world_other(&world, leader, leader);
    const struct node *node = world.places[follower].node;
    EXPECT(checksum_reports_deadline(node->groups) != UINT64_MAX);
    EXPECT(replica_at(&world, follower)->checks.result.tries >= 1);
    world_run_for(&world, 60000);
    EXPECT(checksum_reports_deadline(node->groups) == UINT64_MAX);
    world_close(&world);
}

TEST(reports_of_other_entries_change_nothing)
{
    struct world world;
    open_comparing(&world, 3, 0);
    const node_id leader = world_settle(&world);
    write_keys(&world, leader);
    world_run_for(&world, 50 * EVERY_MS);
    struct replica *replica = replica_at(&world, leader);
    const struct checksum_compare before = replica->checks.comparison;
    EXPECT(before.index > 0 && before.count == 3);
    const node_id follower = world_other(&world, leader, leader);
    struct checksum_report report = {.group = GROUP_FIRST, .term = before.term, .hash = 1};
    report.index = before.index - 1; /* Before it. */
    checksum_report_receive(replica, follower, &report);
    report.index = replica->raft.log.last_index + 1; /* Not there yet. */
    checksum_report_receive(replica, follower, &report);
    report.index = before.index; /* Of another term, and once more with another hash. */
    report.term = before.term + 1;
    checksum_report_receive(replica, follower, &report);
    report.term = before.term;
    checksum_report_receive(replica, follower, &report);
    const struct checksum_compare *after = &replica->checks.comparison;
    EXPECT(after->term == before.term && after->index == before.index);
    EXPECT(after->count == before.count && !after->is_split);
    for (size_t i = 0; i < before.count; i++) {
        EXPECT(after->results[i].hash == before.results[i].hash);
    }
    EXPECT(sums(&world).divergences == 0);
    world_close(&world);
}
