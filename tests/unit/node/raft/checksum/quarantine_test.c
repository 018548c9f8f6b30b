/* node/raft/checksum/quarantine: a replica whose state is wrong answers no reads, never leads,
 * keeps its log and gets another state, whenever it crashes. */
#include "base/os/heap.h"
#include "core/cluster/slot.h"
#include "db/machine/key_tally.h"
#include "harness/node_inside.h"
#include "harness/node_world.h"
#include "harness/test.h"
#include "node/raft/checksum/quarantine.h"
#include "node/raft/snapshot/snapshot.h"
#include "node/raft/snapshot/snapshot_private.h"

#define EVERY_MS UINT64_C(50)
#define KEYS     30

/* Three nodes with some data, all of it compared. */
struct scene {
    struct world world;
    node_id leader;
    node_id victim; /* Whose state will be wrong. */
    node_id other;
    bool holds_requests; /* No REBUILD gets through ... */
    bool holds_chunks;   /* ... and no chunk. */
};

static enum world_verdict hold(struct world *world, const struct world_message *message)
{
    const struct scene *scene = world->judge_context;
    const enum peer_message_type type = world_message_type(message);
    const bool is_held = (type == PEER_REBUILD && scene->holds_requests) ||
                         (type == PEER_SNAPSHOT_DATA && scene->holds_chunks);
    return is_held ? WORLD_DROP : WORLD_PASS;
}

static void write_at(struct world *world, node_id at, const char *key, const char *value)
{
    struct answer answer = {0};
    answer_set(world, at, &answer, key, value);
    answer_wait(world, &answer);
    REQUIRE(answer.item.kind == REPLY_STATUS);
    answer_deinit(&answer);
}

static struct replica *replica_at(struct scene *scene, node_id id)
{
    return groups_replica(scene->world.places[id].node->groups, GROUP_FIRST);
}

static void scene_open_shards(struct scene *scene, size_t value_size, uint32_t shard_count)
{
    struct world *world = &scene->world;
    world_prepare(world, 3);
    world->options.shard_count = shard_count;
    scene->holds_requests = false;
    scene->holds_chunks = false;
    world->options.checksum_every_ms = EVERY_MS;
    world->judge = hold;
    world->judge_context = scene;
    for (node_id id = 1; id <= 3; id++) {
        world_start(world, id);
    }
    scene->leader = world_settle(world);
    scene->victim = world_other(world, scene->leader, scene->leader);
    scene->other = world_other(world, scene->leader, scene->victim);
    char *value = heap_alloc_raw(value_size + 1);
    memset(value, 'v', value_size);
    value[value_size] = '\0';
    for (int i = 0; i < KEYS; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%d", i);
        write_at(world, scene->leader, key, value);
    }
    heap_free(value);
    world_run_for(world, 40 * EVERY_MS);
    REQUIRE(world_leader(world) == scene->leader);
}

static void scene_open(struct scene *scene, size_t value_size)
{
    scene_open_shards(scene, value_size, 1);
}

/* Changes the last byte of a stored value behind everybody's back. */
static void spoil(struct scene *scene, node_id id)
{
    struct engine *engine = scene->world.places[id].engine;
    struct storage_key row;
    storage_key_of(&row, GROUP_FIRST, bytes_of_text("k7"));
    struct engine_value value;
    REQUIRE(engine_get(engine, storage_key_bytes(&row), &value) == Q_OK);
    struct buf changed = {0};
    buf_append(&changed, bytes_of(value.bytes.data, value.bytes.size - 1));
    buf_append_uint(&changed, value.bytes.data[value.bytes.size - 1] ^ 1U, 1);
    engine_value_release(engine, &value);
    const struct engine_operation put = {
        .kind = ENGINE_PUT, .key = storage_key_bytes(&row), .value = buf_bytes(&changed)};
    REQUIRE(engine->ops->write(engine, &put, 1) == Q_OK);
    REQUIRE(engine->ops->flush(engine, true) == Q_OK);
    buf_deinit(&changed);
}

static bool is_fenced(struct scene *scene, node_id id)
{
    return node_is_quarantined(scene->world.places[id].node->groups, GROUP_FIRST);
}

/* Spoils the state of a node and steps until that has been noticed. */
static void spoil_and_find(struct scene *scene, node_id id)
{
    spoil(scene, id);
    write_at(&scene->world, scene->leader, "another", "value");
    for (int i = 0; i < 20000 && !is_fenced(scene, id); i++) {
        world_step(&scene->world);
    }
    REQUIRE(is_fenced(scene, id));
}

static bool is_whole(struct scene *scene)
{
    const node_id leader = world_leader(&scene->world);
    for (node_id id = 1; id <= 3 && leader != NODE_NONE; id++) {
        if (is_fenced(scene, id) || replica_at(scene, id)->raft.applied_index !=
                                        replica_at(scene, leader)->raft.log.last_index) {
            return false;
        }
    }
    return leader != NODE_NONE;
}

/* All states are equal, and the next round says so. */
static void expect_healed(struct scene *scene)
{
    struct world *world = &scene->world;
    write_at(world, world_settle(world), "after", "it");
    for (int i = 0; i < 60000 && !is_whole(scene); i++) {
        world_step(world);
    }
    REQUIRE(is_whole(scene));
    world_run_for(world, 6000 + 40 * EVERY_MS);
    REQUIRE(is_whole(scene));
    const uint64_t hash = node_state_hash(world->places[1].node->groups, GROUP_FIRST);
    for (node_id id = 1; id <= 3; id++) {
        raft_check(&replica_at(scene, id)->raft);
        REQUIRE(node_state_hash(world->places[id].node->groups, GROUP_FIRST) == hash && hash != 0);
    }
    const struct replica_checksums *checks = &replica_at(scene, world_leader(world))->checks;
    REQUIRE(checks->whole_index > 0 && checks->whole_index == checks->round_index);
}

/* What a LEVEL local read of k7 at the node comes to. */
static void ask_local(struct scene *scene, node_id id, struct answer *answer)
{
    const struct bytes args[] = {bytes_of_text("k7")};
    answer_ask(&scene->world, id, answer,
               (struct request){.op = OP_GET, .level = LEVEL_LOCAL, .args = args, .arg_count = 1},
               0);
    REQUIRE(answer->count == 1);
}

TEST(a_follower_with_a_wrong_state_is_fenced_and_rebuilt_and_keeps_its_log)
{
    struct scene scene;
    scene_open(&scene, 20);
    scene.holds_requests = true;
    spoil_and_find(&scene, scene.victim);
    world_run_for(&scene.world, 1000);
    const struct raft *raft = &replica_at(&scene, scene.victim)->raft;
    const raft_index start = raft->log.start_index;
    const raft_index applied = raft->applied_index;
    const struct raft_hard_state hard = raft->hard;
    write_at(&scene.world, scene.leader, "meanwhile", "value");
    world_run_for(&scene.world, 100);
    EXPECT(raft->applied_index == applied);
    EXPECT(raft->log.last_index > applied && raft->stable_index == raft->log.last_index);
    scene.holds_requests = false;
    world_run_for(&scene.world, 3000);
    EXPECT(!is_fenced(&scene, scene.victim));
    EXPECT(raft->log.start_index == start);
    EXPECT(raft->hard.term == hard.term && raft->hard.vote == hard.vote);
    expect_healed(&scene);
    world_close(&scene.world);
}

TEST(a_leader_with_a_wrong_state_hands_over_and_is_rebuilt)
{
    struct scene scene;
    scene_open(&scene, 20);
    scene.holds_requests = true;
    spoil_and_find(&scene, scene.leader);
    world_run_for(&scene.world, 500);
    EXPECT(world_leader(&scene.world) != scene.leader);
    EXPECT(world_leader(&scene.world) != NODE_NONE);
    EXPECT(is_fenced(&scene, scene.leader));
    EXPECT(replica_at(&scene, scene.leader)->raft.role == RAFT_FOLLOWER);
    scene.holds_requests = false;
    expect_healed(&scene);
    world_close(&scene.world);
}

TEST(a_leader_with_a_wrong_state_steps_down_when_nobody_takes_over)
{
    struct scene scene;
    scene_open(&scene, 20);
    scene.holds_requests = true;
    /* The other two know the majority's hash, and are gone when the leader learns of it. */
    spoil(&scene, scene.leader);
    write_at(&scene.world, scene.leader, "another", "value");
    for (int i = 0; i < 20000 && !is_fenced(&scene, scene.leader); i++) {
        world_step(&scene.world);
    }
    world_cut(&scene.world, scene.leader, scene.victim, true);
    world_cut(&scene.world, scene.leader, scene.other, true);
    world_run_for(&scene.world, 3000);
    EXPECT(replica_at(&scene, scene.leader)->raft.role == RAFT_FOLLOWER);
    /* Alone it does not even ask to be elected. */
    const raft_term term = replica_at(&scene, scene.leader)->raft.hard.term;
    world_run_for(&scene.world, 3000);
    EXPECT(replica_at(&scene, scene.leader)->raft.role == RAFT_FOLLOWER);
    EXPECT(replica_at(&scene, scene.leader)->raft.hard.term == term);
    world_cut(&scene.world, scene.leader, scene.victim, false);
    world_cut(&scene.world, scene.leader, scene.other, false);
    scene.holds_requests = false;
    expect_healed(&scene);
    world_close(&scene.world);
}

TEST(a_fenced_replica_answers_no_local_read_and_passes_others_on)
{
    struct scene scene;
    scene_open(&scene, 20);
    scene.holds_requests = true;
    spoil_and_find(&scene, scene.victim);
    struct answer answer = {0};
    ask_local(&scene, scene.victim, &answer);
    EXPECT(answer_starts(&answer, "TRYAGAIN"));
    ask_local(&scene, scene.other, &answer);
    EXPECT(answer_starts(&answer, "vvvv"));
    answer_get(&scene.world, scene.victim, &answer, "k7");
    answer_wait(&scene.world, &answer);
    EXPECT(answer_starts(&answer, "vvvv"));
    scene.holds_requests = false;
    expect_healed(&scene);
    ask_local(&scene, scene.victim, &answer);
    EXPECT(answer_starts(&answer, "vvvv"));
    answer_deinit(&answer);
    world_close(&scene.world);
}

TEST(reads_and_counts_that_wait_at_a_leader_go_to_the_next_one)
{
    struct scene scene;
    scene_open(&scene, 20);
    struct world *world = &scene.world;
    struct replica *replica = replica_at(&scene, scene.leader);
    struct answer read = {0};
    struct answer count = {0};
    struct answer local = {0};
    /* DBSIZE is answered at once, but the keys of a slot are counted in slices. */
    for (int i = 0; i < KEYS; i++) {
        char key[24];
        (void)snprintf(key, sizeof key, "{slot}%d", i);
        write_at(world, scene.leader, key, "v");
    }
    struct request slot_count = {.op = OP_SLOT_COUNT, .a = slot_of_key(bytes_of_text("slot"))};
    answer_get(world, scene.leader, &read, "k7");
    answer_ask(world, scene.leader, &count, slot_count, 0);
    for (int i = 0; i < 20 && list_is_empty(&world->places[scene.leader].node->router->counting);
         i++) {
        world_step(world);
    }
    slot_count.level = LEVEL_LOCAL;
    answer_ask(world, scene.leader, &local, slot_count, 0);
    EXPECT(local.count == 0);
    quarantine_raise(replica);
    EXPECT(answer_starts(&local, "TRYAGAIN"));
    answer_wait(world, &read);
    EXPECT(answer_starts(&read, "vvvv"));
    answer_wait(world, &count);
    EXPECT(count.item.kind == REPLY_INTEGER && count.item.integer >= KEYS);
    expect_healed(&scene);
    answer_deinit(&read);
    answer_deinit(&count);
    answer_deinit(&local);
    world_close(world);
}

TEST(a_fenced_replica_votes_and_acknowledges_and_never_leads)
{
    struct scene scene;
    scene_open(&scene, 20);
    struct world *world = &scene.world;
    scene.holds_requests = true;
    spoil_and_find(&scene, scene.victim);
    /* It is not taken for a successor that takes over. */
    node_transfer(world->places[scene.leader].node->groups, GROUP_FIRST, scene.victim);
    world_run_for(world, 2000);
    EXPECT(world_leader(world) == scene.leader);
    world_crash(world, scene.leader, SIZE_MAX);
    for (int i = 0; i < 5000 && world_leader(world) != scene.other; i++) {
        world_step(world);
    }
    EXPECT(world_leader(world) == scene.other);
    write_at(world, scene.other, "by two", "value");
    EXPECT(is_fenced(&scene, scene.victim));
    world_start(world, scene.leader);
    scene.holds_requests = false;
    expect_healed(&scene);
    world_close(world);
}

TEST(the_fence_survives_a_crash_and_an_engine_that_has_lost_its_last_batches)
{
    for (size_t keep = 0; keep < 2; keep++) {
        struct scene scene;
        scene_open(&scene, 20);
        struct world *world = &scene.world;
        scene.holds_requests = true;
        spoil_and_find(&scene, scene.victim);
        world_run_for(world, 50);
        for (int i = 0; i < 2; i++) {
            world_crash(world, scene.victim, keep == 0 ? 0 : SIZE_MAX);
            world_start(world, scene.victim);
            EXPECT(is_fenced(&scene, scene.victim));
            EXPECT(node_state_hash(world->places[scene.victim].node->groups, GROUP_FIRST) == 0);
            world_run_for(world, 2000);
            EXPECT(is_fenced(&scene, scene.victim));
        }
        scene.holds_requests = false;
        expect_healed(&scene);
        world_close(world);
    }
}

/* How far the rebuilding has come. */
enum stage {
    STAGE_FENCED, /* The marker is not durable yet. */
    STAGE_CHUNKS,
    STAGE_INSTALLS,
    STAGE_LIFTED,
    STAGES
};

static bool is_at(struct scene *scene, enum stage stage)
{
    const struct node *node = scene->world.places[scene->victim].node;
    switch (stage) {
    case STAGE_FENCED: return is_fenced(scene, scene->victim);
    case STAGE_CHUNKS: return node->groups->snapshots->incoming.at.index > 0;
    case STAGE_INSTALLS: return groups_any_is_installing(node->groups);
    case STAGE_LIFTED: return !is_fenced(scene, scene->victim);
    case STAGES: break;
    }
    return false;
}

/* Crashes the victim so many steps after that stage; true when all ended well. */
static bool crash_at(enum stage stage, int steps, size_t keep)
{
    struct scene scene;
    scene_open(&scene, (size_t)30 * 1024);
    struct world *world = &scene.world;
    spoil_and_find(&scene, scene.victim);
    for (int i = 0; i < 20000 && !is_at(&scene, stage); i++) {
        world_step(world);
    }
    REQUIRE(is_at(&scene, stage));
    world_run_for(world, (uint64_t)steps);
    world_crash(world, scene.victim, keep);
    world_start(world, scene.victim);
    expect_healed(&scene);
    world_close(world);
    return true;
}

TEST(a_crash_at_any_stage_of_rebuilding_does_no_harm)
{
    static const size_t KEEPS[] = {0, SIZE_MAX};
    for (int i = 0; i < STAGES * 6; i++) {
        EXPECT(crash_at((enum stage)(i / 6), i % 3 * 5, KEEPS[i / 3 % 2]));
    }
}

TEST(nothing_is_replaced_before_the_fence_is_durable)
{
    struct scene scene;
    scene_open(&scene, 20);
    struct world *world = &scene.world;
    world->places[scene.victim].disk_holds = false;
    spoil(&scene, scene.victim);
    write_at(world, scene.leader, "another", "value");
    for (int i = 0; i < 20000 && !is_fenced(&scene, scene.victim); i++) {
        world_step(world);
        /* What it has to write when it is fenced stays where it is. */
        world->places[scene.victim].disk_holds =
            replica_at(&scene, scene.victim)->checks.result.index >
            replica_at(&scene, scene.leader)->checks.whole_index;
    }
    EXPECT(is_fenced(&scene, scene.victim));
    if (world->places[scene.victim].disk_holds) {
        EXPECT(!quarantine_is_durable(replica_at(&scene, scene.victim)));
        world_run_for(world, 1000);
        EXPECT(world->places[scene.victim].node->groups->snapshots->incoming.at.index == 0);
    }
    world->places[scene.victim].disk_holds = false;
    expect_healed(&scene);
    world_close(world);
}

TEST(entries_go_on_while_the_state_is_replaced)
{
    struct scene scene;
    scene_open(&scene, (size_t)200 * 1024);
    struct world *world = &scene.world;
    spoil_and_find(&scene, scene.victim);
    for (int i = 0; i < 5000 && !groups_any_is_installing(world->places[scene.victim].node->groups);
         i++) {
        world_step(world);
    }
    struct replica *replica = replica_at(&scene, scene.victim);
    EXPECT(replica_is_installing(replica) && !replica_log_is_frozen(replica));
    /* The third node is away: without the fenced one nothing could be committed. */
    world_crash(world, scene.other, SIZE_MAX);
    const raft_index last = replica->raft.log.last_index;
    write_at(world, scene.leader, "by two", "value");
    EXPECT(replica->raft.log.last_index > last);
    world_start(world, scene.other);
    expect_healed(&scene);
    world_close(world);
}

TEST(an_idle_group_is_healed_too)
{
    struct scene scene;
    scene_open(&scene, 20);
    struct world *world = &scene.world;
    scene.holds_requests = true;
    spoil_and_find(&scene, scene.victim);
    /* Nobody writes, and comparing is off: the leader makes an entry because it is asked. */
    for (node_id id = 1; id <= 3; id++) {
        world->places[id].node->ctx->options.checksum_every_ms = 0;
        list_remove(&replica_at(&scene, id)->checks.due_link);
    }
    world_run_for(world, 3000);
    struct replica *replica = replica_at(&scene, scene.victim);
    replica->quarantine.at = replica->raft.applied_index;
    scene.holds_requests = false;
    world_run_for(world, 5000);
    EXPECT(!is_fenced(&scene, scene.victim));
    EXPECT(is_whole(&scene));
    world_close(world);
}

TEST(a_replica_far_behind_is_healed_by_the_snapshot_that_it_needs_anyway)
{
    struct scene scene;
    scene_open(&scene, 2000);
    struct world *world = &scene.world;
    scene.holds_requests = true;
    spoil_and_find(&scene, scene.victim);
    world_run_for(world, 100);
    const raft_index last = replica_at(&scene, scene.victim)->raft.log.last_index;
    world_crash(world, scene.victim, SIZE_MAX);
    for (node_id id = 1; id <= 3; id++) {
        if (id != scene.victim) {
            world->places[id].node->ctx->options.log_keep_bytes = 4096;
        }
    }
    char value[1001];
    memset(value, 'w', sizeof value - 1);
    value[sizeof value - 1] = '\0';
    for (int i = 0; i < 20; i++) {
        write_at(world, scene.leader, "k1", value);
    }
    world_run_for(world, 1000);
    EXPECT(replica_at(&scene, scene.leader)->raft.log.start_index > last);
    world_start(world, scene.victim);
    EXPECT(is_fenced(&scene, scene.victim));
    /* No REBUILD gets through. */
    expect_healed(&scene);
    world_close(world);
}

TEST(a_state_that_is_wrong_again_and_again_stops_the_node)
{
    struct scene scene;
    scene_open(&scene, 20);
    struct world *world = &scene.world;
    world->places[scene.victim].may_fail = true;
    const struct node *node = world->places[scene.victim].node;
    const char *error = "";
    for (int i = 0; i < 3; i++) {
        EXPECT(node_health(node->ctx, &error) == Q_OK);
        spoil_and_find(&scene, scene.victim);
        world_run_for(world, 6000);
    }
    EXPECT(node_health(node->ctx, &error) == Q_ECORRUPT);
    EXPECT(strstr(error, "the memory or the disk of this machine is bad") != NULL);
    world_close(world);
}

TEST(while_another_group_has_the_stream_a_fenced_replica_waits)
{
    struct scene scene;
    scene_open_shards(&scene, 20, 2);
    struct world *world = &scene.world;
    struct node *leader = world->places[scene.leader].node;
    struct replica *second = groups_replica(leader->groups, GROUP_FIRST + 1);
    for (int i = 0; i < 100 && second->raft.role != RAFT_LEADER; i++) {
        for (node_id id = 1; id <= 3; id++) {
            node_transfer(world->places[id].node->groups, GROUP_FIRST + 1, scene.leader);
        }
        world_run_for(world, 50);
    }
    EXPECT(second->raft.role == RAFT_LEADER && world_leader(world) == scene.leader);
    scene.holds_chunks = true;
    snapshot_send_rebuild(second, scene.victim);
    EXPECT(!list_is_empty(&leader->groups->streams));
    quarantine_raise(replica_at(&scene, scene.victim));
    world_run_for(world, 5000);
    EXPECT(is_fenced(&scene, scene.victim));
    EXPECT(snapshot_send_index(second) != UINT64_MAX);
    /* It is given up in the end, or gets through. */
    scene.holds_chunks = false;
    expect_healed(&scene);
    world_close(world);
}

TEST(requests_for_a_state_that_cannot_be_met_are_ignored)
{
    struct scene scene;
    scene_open(&scene, 20);
    struct node *leader = scene.world.places[scene.leader].node;
    struct replica *replica = replica_at(&scene, scene.leader);
    struct rebuild_request request = {
        .group = GROUP_FIRST, .term = replica->raft.hard.term + 1, .applied = 1};
    snapshot_send_on_request(replica, scene.victim, &request); /* Of another term. */
    EXPECT(list_is_empty(&leader->groups->streams));
    request.term--;
    snapshot_send_on_request(replica_at(&scene, scene.other), scene.victim, &request);
    EXPECT(list_is_empty(&scene.world.places[scene.other].node->groups->streams)); /* No leader. */
    snapshot_send_on_request(replica, 3 + 1, &request);                            /* No member. */
    EXPECT(list_is_empty(&leader->groups->streams));
    /* One that is not fenced gets a stream, and has no use for it. */
    snapshot_send_on_request(replica, scene.victim, &request);
    EXPECT(!list_is_empty(&leader->groups->streams));
    world_run_for(&scene.world, 1000);
    EXPECT(list_is_empty(&leader->groups->streams));
    expect_healed(&scene);
    world_close(&scene.world);
}

/* Reports a wrong count at a replica that knows of a quarantined peer. Returns its back-off. */
static uint64_t back_off_after_miscount(struct scene *scene, struct replica *replica)
{
    const struct key_tally tally = {.stored = 2, .read = 1, .is_exact = true};
    const uint64_t now_ms = replica->ctx->now_ms;
    replica->quarantine.requester = replica->raft.leader;
    replica->quarantine.requested_at_ms = now_ms;
    quarantine_report_miscount(replica, replica->raft.applied_index, &tally, "backup");
    world_run_for(&scene->world, 100);
    return replica->quarantine.hand_over_at_ms - now_ms;
}

TEST(wrong_counts_in_one_shard_do_not_lengthen_the_back_off_of_another)
{
    static struct scene scene;
    scene_open_shards(&scene, 10, 2);
    struct replica *first = NULL;
    struct replica *second = NULL;
    for (node_id id = 1; id <= 3 && first == NULL; id++) {
        second = groups_replica(scene.world.places[id].node->groups, GROUP_FIRST + 1);
        if (id != scene.leader && second->raft.role != RAFT_LEADER) {
            first = replica_at(&scene, id);
        }
    }
    REQUIRE(first != NULL);
    for (unsigned i = 0; i < 4; i++) {
        EXPECT(back_off_after_miscount(&scene, first) / 1000 == UINT64_C(10) << i);
    }
    EXPECT(back_off_after_miscount(&scene, second) / 1000 == 10);
    world_close(&scene.world);
}

TEST(a_leader_with_a_wrong_count_rarely_tries_to_hand_over_to_quarantined_followers)
{
    static struct scene scene;
    scene_open(&scene, 10);
    scene.holds_requests = true;
    quarantine_raise(replica_at(&scene, scene.victim));
    quarantine_raise(replica_at(&scene, scene.other));
    struct replica *leader = replica_at(&scene, scene.leader);
    (void)back_off_after_miscount(&scene, leader);
    size_t attempts = 1;
    for (int second = 0; second < 100; second++) {
        const uint64_t next_ms = leader->quarantine.hand_over_at_ms;
        world_run_for(&scene.world, 1000);
        attempts += leader->quarantine.hand_over_at_ms != next_ms;
    }
    EXPECT(attempts == 4); /* After 0, 10, 30 and 70 s. */
    EXPECT(world_leader(&scene.world) == scene.leader);
    world_close(&scene.world);
}
