/* Snapshots from node to node: a bad network, crashes in every phase, a leader that steps down. */
#include "harness/fake_disk.h"
#include "node/groups/disk_space.h"
#include "snapshot_scene.h"

TEST(a_follower_behind_the_log_gets_a_snapshot)
{
    struct scene scene;
    scene_open(&scene);
    world_start(&scene.world, scene.lagging);
    expect_caught_up(&scene);
    EXPECT(!is_staged(&scene));
    world_close(&scene.world);
}

/* Whatever that node says of the snapshot it was sent is lost. */
static enum world_verdict drop_acks_of(struct world *world, const struct world_message *message)
{
    const node_id *from = world->judge_context;
    const bool is_one =
        message->from == *from &&
        world_message_type(message) == (is_overtaking ? PEER_SNAPSHOT_ACK : PEER_SNAPSHOT_REPLY);
    return is_one ? WORLD_DROP : WORLD_PASS;
}

TEST(a_node_that_does_not_come_on_keeps_no_other_behind)
{
    struct scene scene;
    scene_open_of(&scene, 5);
    struct world *world = &scene.world;
    struct node *leader = world->places[scene.leader].node;
    node_id silent = scene.other;
    world_crash(world, silent, 0);
    write_keys(world, scene.leader, 0, KEYS);
    world->judge = drop_acks_of;
    world->judge_context = &silent;
    world_start(world, silent);
    for (int i = 0; i < 5000 && !is_sending(&scene); i++) {
        world_step(world);
    }
    REQUIRE(is_sending(&scene));
    world_start(world, scene.lagging);
    const uint64_t began_ms = leader->ctx->now_ms;
    while (!has_caught_up(&scene) && leader->ctx->now_ms < began_ms + 5000) {
        world_step(world);
    }
    EXPECT(has_caught_up(&scene));
    EXPECT(is_sending(&scene));
    world_close(world);
}

static enum world_verdict drop_data(struct world *world, const struct world_message *message)
{
    (void)world;
    const bool is_data = world_message_type(message) == PEER_SNAPSHOT_DATA;
    return is_data ? WORLD_DROP : WORLD_PASS;
}

static const struct raft *root_at(const struct scene *scene, node_id id)
{
    return node_raft(scene->world.places[id].node->groups, CLUSTER_GROUP_ROOT);
}

TEST(the_cluster_map_overtakes_the_snapshot_of_a_shard_which_then_resumes)
{
    struct scene scene;
    scene_open(&scene);
    struct world *world = &scene.world;
    world_start(world, scene.lagging);
    for (int i = 0; i < 5000 && !is_partly_staged(&scene); i++) {
        world_step(world);
    }
    world->judge = drop_data;
    const raft_index had = root_at(&scene, scene.lagging)->log.last_index;
    world_crash(world, scene.lagging, 0);
    node_transfer(world->places[root_leader(world)].node->groups, CLUSTER_GROUP_ROOT, scene.leader);
    for (uint32_t i = 1; root_at(&scene, scene.leader)->log.start_index <= had; i++) {
        REQUIRE(i < 200);
        change_map(world, scene.leader);
        write_keys(world, scene.leader, 0, 4);
        world_run_for(world, 100);
    }
    world->log_reads_fail = true;
    world_start(world, scene.lagging);
    world_run_for(world, 3000);
    EXPECT(root_at(&scene, scene.lagging)->log.start_index > had);
    EXPECT(root_at(&scene, scene.lagging)->applied_index ==
           root_at(&scene, scene.leader)->applied_index);
    const struct snapshot_progress *at =
        &world->places[scene.lagging].node->groups->snapshots->incoming.at;
    EXPECT(at->group == GROUP_FIRST && at->sequence > 0);
    world->judge = NULL;
    world->log_reads_fail = false;
    expect_caught_up(&scene);
    world_close(world);
}

TEST(lost_repeated_and_reordered_chunks_do_no_harm)
{
    struct scene scene;
    scene_open(&scene);
    scene.world.lose_percent = 15;
    scene.world.twice_percent = 30;
    scene.world.delay_max_ms = 12;
    world_start(&scene.world, scene.lagging);
    for (int i = 0; i < 60000 && !has_caught_up(&scene); i++) {
        world_step(&scene.world);
    }
    EXPECT(has_caught_up(&scene));
    scene.world.lose_percent = 0;
    scene.world.twice_percent = 0;
    scene.world.delay_max_ms = 1;
    expect_caught_up(&scene);
    world_close(&scene.world);
}

static enum world_verdict drop_installed(struct world *world, const struct world_message *message)
{
    int *dropped = world->judge_context;
    const enum peer_message_type type = world_message_type(message);
    const bool is_report =
        (type == PEER_SNAPSHOT_ACK && message->body[message->size - 1] == SNAPSHOT_INSTALLED) ||
        (type == PEER_SNAPSHOT_REPLY &&
         message->body[PEER_HEADER_SIZE] == SNAPSHOT_REPLY_INSTALLED);
    if (!is_report || *dropped >= 3) {
        return WORLD_PASS;
    }
    ++*dropped;
    return WORLD_DROP;
}

TEST(a_lost_report_of_the_installation_is_made_good)
{
    struct scene scene;
    int dropped = 0;
    scene_open(&scene);
    scene.world.judge = drop_installed;
    scene.world.judge_context = &dropped;
    world_start(&scene.world, scene.lagging);
    expect_caught_up(&scene);
    EXPECT(dropped > 0);
    world_run_for(&scene.world, 2000);
    EXPECT(!is_sending(&scene));
    world_close(&scene.world);
}

TEST(a_crash_while_chunks_arrive_does_no_harm)
{
    struct scene scene;
    scene_open(&scene);
    world_start(&scene.world, scene.lagging);
    for (int i = 0; i < 5000 && !is_partly_staged(&scene); i++) {
        world_step(&scene.world);
    }
    EXPECT(is_partly_staged(&scene));
    world_crash(&scene.world, scene.lagging, 0);
    world_start(&scene.world, scene.lagging);
    EXPECT(is_partly_staged(&scene) == !is_overtaking);
    expect_caught_up(&scene);
    world_close(&scene.world);
}

/* Runs until the snapshot is staged and nothing of it is installed yet. */
static void run_to_installation(struct scene *scene)
{
    struct world *world = &scene->world;
    for (int i = 0; i < 10000; i++) {
        world->now_ms++;
        world_deliver(world);
        if (is_staged(scene)) {
            return;
        }
        world_turns(world);
    }
    test_failed("an installation begins", __FILE__, __LINE__);
}

TEST(a_crash_in_the_installation_installs_again_from_the_staged_file)
{
    /* What the engine kept: nothing, the deletion, and of the records one batch more or less. */
    for (size_t keep = 0; keep < 5; keep++) {
        struct scene scene;
        scene_open(&scene);
        world_start(&scene.world, scene.lagging);
        run_to_installation(&scene);
        EXPECT(is_staged(&scene));
        world_crash(&scene.world, scene.lagging, keep);
        world_start(&scene.world, scene.lagging);
        EXPECT(raft_at(&scene, scene.lagging)->applied_index > 90);
        EXPECT(!is_staged(&scene));
        expect_caught_up(&scene);
        world_close(&scene.world);
    }
}

static int flush_nothing(struct engine *engine, bool wait)
{
    (void)engine;
    REQUIRE(!wait);
    return Q_OK;
}

TEST(a_crash_before_the_engine_has_persisted_it_installs_again)
{
    for (size_t keep = 0; keep < 6; keep++) {
        struct scene scene;
        scene_open(&scene);
        world_start(&scene.world, scene.lagging);
        struct engine *engine = scene.world.places[scene.lagging].engine;
        const struct engine_ops *ops = engine->ops;
        struct engine_ops slow = *ops;
        slow.flush = flush_nothing;
        engine->ops = &slow;
        run_to_installation(&scene);
        world_run_for(&scene.world, 1500); /* Hears heartbeats, does not campaign. */
        EXPECT(groups_any_is_installing(scene.world.places[scene.lagging].node->groups));
        EXPECT(world_leader(&scene.world) == scene.leader);
        engine->ops = ops;
        world_crash(&scene.world, scene.lagging, keep);
        world_start(&scene.world, scene.lagging);
        EXPECT(raft_at(&scene, scene.lagging)->applied_index > 90);
        expect_caught_up(&scene);
        world_close(&scene.world);
    }
}

TEST(a_crash_after_the_installation_before_the_log_is_reset_starts_from_the_state)
{
    struct scene scene;
    scene_open(&scene);
    world_start(&scene.world, scene.lagging);
    run_to_installation(&scene);
    scene.world.places[scene.lagging].disk_holds = true;
    for (int i = 0;
         i < 1000 && groups_any_is_installing(scene.world.places[scene.lagging].node->groups);
         i++) {
        world_step(&scene.world);
    }
    EXPECT(!groups_any_is_installing(scene.world.places[scene.lagging].node->groups));
    world_crash(&scene.world, scene.lagging, 0);
    scene.world.places[scene.lagging].disk_holds = false;
    world_start(&scene.world, scene.lagging);
    EXPECT(raft_at(&scene, scene.lagging)->applied_index > 90);
    expect_caught_up(&scene);
    world_close(&scene.world);
}

TEST(a_new_node_whose_log_was_slow_can_start_after_a_crash_in_the_installation)
{
    struct scene scene;
    scene_open(&scene);
    /* As a node that never wrote anything: the map is there, the log and the state are not. */
    struct world_place *place = &scene.world.places[scene.lagging];
    place->engine->ops->close(place->engine);
    place->engine = memory_engine_new();
    char command[160];
    (void)snprintf(command, sizeof command, "rm -rf '%s/wal'", place->directory.path);
    EXPECT(system(command) == 0);
    /* Nor did it ever tell the others anything. */
    const node_id others[] = {scene.leader, scene.other};
    for (size_t i = 0; i < 2; i++) {
        struct node *node = scene.world.places[others[i]].node;
        links_peer(node->links, scene.lagging)->raft->witness = (struct high_water_tracker){0};
        groups_replica(node->groups, GROUP_FIRST)->witness_count = 0;
        groups_replica(node->groups, CLUSTER_GROUP_ROOT)->witness_count = 0;
    }
    world_start(&scene.world, scene.lagging);
    place->disk_holds = true;
    world_run_for(&scene.world, 3000);
    world_crash(&scene.world, scene.lagging, 3);
    place->disk_holds = false;
    world_start(&scene.world, scene.lagging);
    expect_caught_up(&scene);
    world_close(&scene.world);
}

TEST(a_leader_that_steps_down_stops_a_stream_that_has_not_arrived)
{
    struct scene scene;
    scene_open(&scene);
    world_start(&scene.world, scene.lagging);
    for (int i = 0; i < 5000 && !is_sending(&scene); i++) {
        world_step(&scene.world);
    }
    EXPECT(is_sending(&scene));
    struct raft *raft = (struct raft *)(uintptr_t)raft_at(&scene, scene.leader);
    world_cut(&scene.world, scene.leader, scene.lagging, true);
    EXPECT(raft_transfer(raft, scene.world.now_ms, scene.other) == Q_OK);
    for (int i = 0; i < 3000 && raft->role == RAFT_LEADER; i++) {
        world_step(&scene.world);
    }
    EXPECT(raft->role != RAFT_LEADER);
    world_run_for(&scene.world, 2);
    EXPECT(!is_sending(&scene));
    world_cut(&scene.world, scene.leader, scene.lagging, false);
    expect_caught_up(&scene);
    world_close(&scene.world);
}

TEST(a_leader_that_is_gone_leaves_no_half_snapshot)
{
    struct scene scene;
    scene_open(&scene);
    world_start(&scene.world, scene.lagging);
    for (int i = 0; i < 5000 && !is_partly_staged(&scene); i++) {
        world_step(&scene.world);
    }
    EXPECT(is_partly_staged(&scene));
    world_crash(&scene.world, scene.leader, 0);
    world_run_for(&scene.world, 1500);
    /* The two others go on: the lagging one installs what the new leader has. */
    expect_caught_up(&scene);
    world_start(&scene.world, scene.leader);
    world_settle(&scene.world);
    world_close(&scene.world);
}

TEST(a_state_without_its_log_is_refused)
{
    struct world world;
    struct answer answer = {0};
    char error[512] = "";
    world_open(&world, 1);
    world_settle(&world);
    answer_set(&world, 1, &answer, "cat", "tom");
    answer_wait(&world, &answer);
    world_crash(&world, 1, 100);
    char command[160];
    (void)snprintf(command, sizeof command, "rm -rf '%s/wal'", world.places[1].directory.path);
    EXPECT(system(command) == 0);
    EXPECT(world_try_start(&world, 1, error, sizeof error) == Q_ECORRUPT);
    EXPECT(strstr(error, "wal/ was lost or replaced") != NULL);
    answer_deinit(&answer);
    world_close(&world);
}

TEST(a_chunk_with_impossible_numbers_is_no_chunk)
{
    const struct snapshot_chunk good = {
        .group = 1, .term = 3, .id = 1, .index = 10, .index_term = 2, .last = true};
    for (int i = 0; i < 5; i++) {
        struct snapshot_chunk chunk = good;
        chunk.term = i == 1 ? 0 : chunk.term;
        chunk.index = i == 2 ? 0 : chunk.index;
        chunk.index_term = i == 3 ? 0 : i == 4 ? 4 : chunk.index_term;
        uint8_t bytes[SNAPSHOT_CHUNK_HEADER_SIZE];
        struct writer w = writer_of(bytes, sizeof bytes);
        snapshot_chunk_write(&w, &chunk);
        struct reader r = reader_of(bytes_of(bytes, sizeof bytes));
        snapshot_chunk_read(&r, &chunk);
        EXPECT(r.failed == (i > 0));
    }
}

/* ---- sent once ---- */

/* The chunks that were put on the network. */
struct traffic {
    uint32_t count;
    uint32_t stop_at; /* Further ones are lost; 0 = none is. */
    uint32_t offers;
    size_t rows_size;
    size_t size;
    uint64_t announced;
};

static enum world_verdict count_chunks(struct world *world, const struct world_message *message)
{
    struct traffic *traffic = world->judge_context;
    struct reader r =
        reader_of(bytes_of(message->body + PEER_HEADER_SIZE, message->size - PEER_HEADER_SIZE));
    struct snapshot_data data;
    if (world_message_type(message) != PEER_SNAPSHOT_DATA || !snapshot_data_read(&r, &data) ||
        data.group != GROUP_FIRST) {
        return WORLD_PASS;
    }
    if (traffic->stop_at > 0 && traffic->count >= traffic->stop_at) {
        return WORLD_DROP;
    }
    traffic->offers += data.kind == SNAPSHOT_DATA_OFFER;
    traffic->count += data.packed.size > 0;
    traffic->rows_size += data.rows_size;
    traffic->size += data.packed.size;
    traffic->announced = data.kind == SNAPSHOT_DATA_OFFER ? data.total : traffic->announced;
    return WORLD_PASS;
}

static struct groups *groups_at(const struct scene *scene, node_id id)
{
    return scene->world.places[id].node->groups;
}

static raft_index held_at(const struct scene *scene, node_id id)
{
    return snapshot_log_needed_after(groups_replica(groups_at(scene, id), GROUP_FIRST));
}

static struct snapshot_transfer transfer_at(const struct scene *scene, node_id id)
{
    REQUIRE(snapshot_transfer_count(groups_at(scene, id)) == 1);
    return snapshot_transfer_at(groups_at(scene, id), 0);
}

static void open_counting(struct scene *scene, struct traffic *traffic)
{
    scene_open(scene);
    *traffic = (struct traffic){0};
    scene->world.judge = count_chunks;
    scene->world.judge_context = traffic;
    world_start(&scene->world, scene->lagging);
}

static void open_half_sent(struct scene *scene, struct traffic *traffic)
{
    open_counting(scene, traffic);
    traffic->stop_at = 15;
    world_run_for(&scene->world, 1500);
    REQUIRE(traffic->count == traffic->stop_at);
}

static void expect_sent_once(struct scene *scene, struct traffic *traffic)
{
    traffic->stop_at = 0;
    expect_caught_up(scene);
    REQUIRE(traffic->rows_size < KEYS * VALUE_SIZE / 10 * 11);
    REQUIRE(!exists(scene, "snapshots/part-0"));
    world_run_for(&scene->world, TRANSFER_GRACE_MS);
    for (node_id id = 1; id <= 3; id++) {
        REQUIRE(snapshot_transfer_count(groups_at(scene, id)) == 0);
        REQUIRE(held_at(scene, id) == UINT64_MAX);
    }
    world_close(&scene->world);
}

TEST(every_replica_knows_of_a_compressed_transfer_and_its_size)
{
    struct scene scene;
    struct traffic traffic;
    open_half_sent(&scene, &traffic);
    for (node_id id = 1; id <= 3; id++) {
        const struct snapshot_transfer transfer = transfer_at(&scene, id);
        EXPECT(transfer.from == scene.leader && transfer.to == scene.lagging);
        EXPECT(transfer.phase == SNAPSHOT_PHASE_COPYING && transfer.attempts == 1);
        EXPECT(transfer.bytes_done == traffic.size && transfer.bytes_total == traffic.announced);
        EXPECT(held_at(&scene, id) == (id == scene.lagging ? UINT64_MAX : transfer.index));
    }
    expect_sent_once(&scene, &traffic);
    EXPECT(traffic.size == traffic.announced);
    EXPECT(traffic.size < traffic.rows_size / 10);
}

TEST(a_transfer_resumes_after_its_link_was_down_for_minutes)
{
    struct scene scene;
    struct traffic traffic;
    open_half_sent(&scene, &traffic);
    world_cut(&scene.world, scene.lagging, scene.leader, true);
    world_cut(&scene.world, scene.lagging, scene.other, true);
    for (int i = 0; i < 6000; i++) {
        scene.world.now_ms += 19;
        world_step(&scene.world);
    }
    EXPECT(is_sending(&scene) && transfer_at(&scene, scene.leader).rate == 0);
    world_cut(&scene.world, scene.lagging, scene.leader, false);
    world_cut(&scene.world, scene.lagging, scene.other, false);
    expect_sent_once(&scene, &traffic);
}

TEST(a_transfer_resumes_after_a_restart_of_its_receiver)
{
    struct scene scene;
    struct traffic traffic;
    open_half_sent(&scene, &traffic);
    world_crash(&scene.world, scene.lagging, 0);
    world_start(&scene.world, scene.lagging);
    EXPECT(is_partly_staged(&scene));
    expect_sent_once(&scene, &traffic);
}

TEST(a_transfer_outlasts_a_change_of_leader_under_writes)
{
    struct scene scene;
    struct traffic traffic;
    open_half_sent(&scene, &traffic);
    write_keys(&scene.world, scene.leader, 0, 8);
    node_transfer(groups_at(&scene, scene.leader), GROUP_FIRST, scene.other);
    world_run_for(&scene.world, 1000);
    REQUIRE(world_leader(&scene.world) == scene.other);
    EXPECT(is_sending(&scene));
    expect_sent_once(&scene, &traffic);
}

TEST(a_transfer_that_is_given_up_is_reported_and_frees_log_and_disk)
{
    struct scene scene;
    struct traffic traffic;
    open_half_sent(&scene, &traffic);
    traffic.stop_at = 0;
    snapshot_abandon(groups_replica(groups_at(&scene, scene.other), GROUP_FIRST));
    snapshot_abandon(groups_replica(groups_at(&scene, scene.leader), GROUP_FIRST));
    world_run_for(&scene.world, 100);
    EXPECT(held_at(&scene, scene.leader) == UINT64_MAX &&
           held_at(&scene, scene.other) == UINT64_MAX);
    EXPECT(transfer_at(&scene, scene.leader).failure == SNAPSHOT_FAILURE_LOG_SPACE);
    EXPECT(!exists(&scene, "snapshots/part-0"));
    expect_caught_up(&scene);
    world_close(&scene.world);
}

static uint64_t overestimate(void *context, struct bytes from, struct bytes to)
{
    (void)context, (void)from, (void)to;
    return UINT32_MAX;
}

TEST(a_refusal_for_space_costs_no_chunk_backs_off_and_rests_on_the_true_size)
{
    struct scene scene;
    struct traffic traffic;
    open_counting(&scene, &traffic);
    struct fake_disk large = {.usage = {.free = UINT32_MAX, .reserve = 2, .floor = 1}};
    struct fake_disk small = {.usage = {.free = 5000, .reserve = 2, .floor = 1}};
    struct disk_probe probe = fake_disk_probe(&large);
    probe.size_of = overestimate;
    node_watch_disk(groups_at(&scene, scene.leader), &probe);
    probe.context = &small;
    node_watch_disk(groups_at(&scene, scene.lagging), &probe);
    for (int i = 0; i < 20000; i++) {
        world_run_for(&scene.world, 1);
        if (snapshot_transfer_count(groups_at(&scene, scene.lagging)) > 0) {
            EXPECT(transfer_at(&scene, scene.lagging).phase == SNAPSHOT_PHASE_WAITING);
        }
    }
    EXPECT(traffic.count == 0 && traffic.offers >= 3 && traffic.offers <= 7);
    const node_id ends[] = {scene.leader, scene.lagging};
    for (size_t i = 0; i < 2; i++) {
        const struct snapshot_transfer transfer = transfer_at(&scene, ends[i]);
        EXPECT(transfer.phase == SNAPSHOT_PHASE_WAITING && transfer.attempts >= 3);
        EXPECT(transfer.failure == SNAPSHOT_FAILURE_NO_SPACE);
    }
    small.usage.free = KEYS * VALUE_SIZE / 10;
    expect_sent_once(&scene, &traffic);
}

/* ---- damaged staging files ---- */

static void damage(struct scene *scene, const char *name, bool truncates)
{
    const struct files *files = groups_at(scene, scene->lagging)->ctx->files;
    struct file *file = NULL;
    REQUIRE(files->open(files->context, name, false, &file) == Q_OK);
    REQUIRE((truncates ? files->truncate(files->context, file, 60)
                       : files->write(files->context, file, 60, bytes_of_text("rot"))) == Q_OK);
    files->close(files->context, file);
}

TEST(a_damaged_part_is_fetched_again_but_not_the_parts_before_it)
{
    for (int i = 0; i < 4; i++) {
        struct scene scene;
        struct traffic traffic;
        open_half_sent(&scene, &traffic);
        damage(&scene, "snapshots/part-5", i % 2 == 1);
        if (i >= 2) {
            world_crash(&scene.world, scene.lagging, 0);
            world_start(&scene.world, scene.lagging);
        }
        traffic.stop_at = 0;
        expect_caught_up(&scene);
        EXPECT(traffic.size > traffic.announced && traffic.size < traffic.announced * 17 / 10);
        world_close(&scene.world);
    }
}

TEST(a_disk_that_keeps_damaging_snapshots_is_reported_and_keeps_its_old_state)
{
    struct scene scene;
    scene_open(&scene);
    world_start(&scene.world, scene.lagging);
    const struct groups *groups = groups_at(&scene, scene.lagging);
    const struct transfer_record *record = NULL;
    for (int i = 0; record == NULL || record->transfer.failure != SNAPSHOT_FAILURE_CORRUPT; i++) {
        const char *name = is_overtaking ? "snapshots/incoming" : "snapshots/part-0";
        if (exists(&scene, name)) {
            damage(&scene, name, false);
        }
        world_step(&scene.world);
        EXPECT(i < 10000 && !is_staged(&scene));
        record = transfer_find(groups, lagging_group(), scene.lagging);
    }
    expect_caught_up(&scene);
    world_close(&scene.world);
}

TEST(a_start_keeps_the_old_state_if_the_committed_snapshot_is_damaged)
{
    struct scene scene;
    scene_open(&scene);
    world_start(&scene.world, scene.lagging);
    run_to_installation(&scene);
    damage(&scene, is_overtaking ? "snapshots/install" : "snapshots/part-1", false);
    world_crash(&scene.world, scene.lagging, 0);
    world_start(&scene.world, scene.lagging);
    EXPECT(raft_at(&scene, scene.lagging)->applied_index < 50 && !is_staged(&scene));
    expect_caught_up(&scene);
    world_close(&scene.world);
}

TEST(an_overtaking_snapshot_of_group_0_survives_the_same_faults)
{
    is_overtaking = true;
    lost_repeated_and_reordered_chunks_do_no_harm(state_);
    a_lost_report_of_the_installation_is_made_good(state_);
    a_crash_while_chunks_arrive_does_no_harm(state_);
    a_crash_in_the_installation_installs_again_from_the_staged_file(state_);
    a_crash_after_the_installation_before_the_log_is_reset_starts_from_the_state(state_);
    a_new_node_whose_log_was_slow_can_start_after_a_crash_in_the_installation(state_);
    a_leader_that_steps_down_stops_a_stream_that_has_not_arrived(state_);
    a_leader_that_is_gone_leaves_no_half_snapshot(state_);
    a_disk_that_keeps_damaging_snapshots_is_reported_and_keeps_its_old_state(state_);
    a_start_keeps_the_old_state_if_the_committed_snapshot_is_damaged(state_);
    is_overtaking = false;
}
