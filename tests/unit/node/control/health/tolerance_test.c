/* node/control/health/tolerance, with the reports, lag samples and channel checks beneath it. */
#include "base/err.h"
#include "harness/root_world.h"
#include "harness/test.h"
#include "node/control/health/lag.h"
#include "node/control/health/local_status.h"
#include "node/control/health/tolerance.h"
#include "node/links/channels.h"

#define NODES 4
#define SHARD 1

/* One shard on three of four nodes, whose links have two channels. */
static struct {
    struct world world;
    node_id leader;
    node_id follower;
    node_id other_follower;
    enum channel sending;         /* Of the message being written. */
    bool is_stuck[CHANNEL_COUNT]; /* From the leader to the follower. */
    bool loses_reports;           /* Of the follower. */
    size_t resets;                /* Of the leader's link to the follower. */
} scene;

static struct buf *begin_control(void *context, node_id to)
{
    struct buf *out = ((struct world_place *)context)->env.peer_begin(context, to);
    scene.sending = out != NULL ? CHANNEL_CONTROL : CHANNEL_DATA;
    return out;
}

static enum world_verdict judge(struct world *world, const struct world_message *message)
{
    (void)world;
    const bool is_stuck = scene.is_stuck[scene.sending] && message->from == scene.leader &&
                          message->to == scene.follower;
    const bool is_lost = scene.loses_reports && message->from == scene.follower &&
                         world_message_type(message) == PEER_HEALTH;
    scene.sending = CHANNEL_DATA;
    return is_stuck || is_lost ? WORLD_DROP : WORLD_PASS;
}

static void reset_link(void *context, node_id to)
{
    scene.resets += ((struct world_place *)context)->id == scene.leader && to == scene.follower;
}

static void send_back(void *context, node_id to, struct bytes body)
{
    (void)context;
    (void)to;
    (void)body;
}

static struct control *control_of(node_id id)
{
    return scene.world.places[id].node->control;
}

static const struct cluster_shard *shard(void)
{
    return cluster_map_shard(root_map(&scene.world), SHARD);
}

static bool all_say(int may_fail)
{
    bool agree = true;
    for (node_id id = 1; id <= NODES; id++) {
        agree = agree && (scene.world.places[id].node == NULL ||
                          node_fault_tolerance(control_of(id)).may_fail == may_fail);
    }
    return agree;
}

static void open_scene(void)
{
    memset(&scene, 0, sizeof scene);
    world_prepare(&scene.world, NODES);
    scene.world.options.replication = 3;
    scene.world.dials = true;
    scene.world.judge = judge;
    root_open(&scene.world);
    for (node_id id = 1; id <= NODES; id++) {
        scene.world.places[id].env.peer_begin_control = begin_control;
        node_watch_links(control_of(id), send_back, reset_link);
    }
    root_run_for(&scene.world, 3000);
    const node_id *replicas = shard()->replicas.nodes;
    scene.leader = node_group_leader(control_of(replicas[0]), SHARD);
    scene.follower = replicas[replicas[0] == scene.leader ? 1 : 0];
    scene.other_follower = replicas[replicas[2] == scene.leader ? 1 : 2];
    REQUIRE(all_say(1));
}

static void write_for(uint64_t ms)
{
    for (const uint64_t end_ms = scene.world.now_ms + ms; scene.world.now_ms < end_ms;) {
        struct answer answer = {0};
        answer_set(&scene.world, scene.leader, &answer, "k", "v");
        answer_wait(&scene.world, &answer);
        REQUIRE(answer_starts(&answer, "OK"));
        answer_deinit(&answer);
        root_run_for(&scene.world, 200);
    }
}

TEST(a_follower_that_answers_heartbeats_but_gets_no_entries_does_not_count)
{
    open_scene();
    scene.is_stuck[CHANNEL_DATA] = true;
    write_for(TOLERANCE_STALE_MS);
    EXPECT(all_say(0));
    for (node_id id = 1; id <= NODES; id++) {
        struct shard_margin margin;
        const struct replica_health health =
            node_replica_health(control_of(id), shard(), scene.follower);
        EXPECT(health.state == REPLICA_LOG && health.total > 0 &&
               health.seconds_left == HEALTH_SECONDS_UNKNOWN);
        EXPECT(!shard_needs_node(control_of(id), shard(), scene.follower, &margin));
        EXPECT(shard_needs_node(control_of(id), shard(), scene.other_follower, &margin));
    }
    scene.is_stuck[CHANNEL_DATA] = false;
    write_for(1000);
    EXPECT(all_say(1));
    world_close(&scene.world);
}

TEST(a_follower_whose_disk_hangs_does_not_count)
{
    open_scene();
    scene.world.places[scene.follower].disk_holds = true;
    write_for(TOLERANCE_STALE_MS);
    EXPECT(all_say(0));
    world_close(&scene.world);
}

TEST(a_node_without_a_recent_report_does_not_count_nor_one_that_has_just_exited)
{
    open_scene();
    scene.loses_reports = true;
    write_for(HEALTH_REPORT_VALID_MS + 10);
    EXPECT(node_replica_health(control_of(scene.leader), shard(), scene.follower).state ==
           REPLICA_UNREPORTED);
    scene.loses_reports = false;
    write_for(1500);
    EXPECT(all_say(1));
    world_crash(&scene.world, scene.follower, 0);
    EXPECT(all_say(0));
    world_close(&scene.world);
}

TEST(a_link_with_one_stuck_channel_is_dialled_again)
{
    for (size_t channel = 0; channel < CHANNEL_COUNT; channel++) {
        open_scene();
        write_for(6000);
        EXPECT(scene.resets == 0);
        scene.is_stuck[channel] = true;
        write_for(6500);
        EXPECT(scene.resets == 1);
        world_close(&scene.world);
    }
}

TEST(a_link_on_which_one_large_frame_keeps_arriving_is_not)
{
    open_scene();
    scene.is_stuck[CHANNEL_DATA] = true;
    for (int i = 0; i < 20; i++) {
        link_channels_note_data(scene.world.places[scene.follower].node->links, scene.leader, true);
        write_for(400);
    }
    EXPECT(scene.resets == 0);
    world_close(&scene.world);
}

TEST(a_replica_that_trails_steadily_is_behind_all_the_time_or_never)
{
    struct lag near = {0};
    struct lag far = {0};
    for (uint64_t ms = 10000; ms < 30000; ms += 250) {
        lag_sample(&near, ms, ms - LAG_MS_MAX, ms);
        lag_sample(&far, ms, ms - LAG_MS_MAX - 1, ms);
        EXPECT(!near.is_behind && far.is_behind == (ms > 10000 + LAG_MS_MAX));
    }
}

TEST(a_replica_that_a_burst_outruns_is_behind_within_two_and_a_half_seconds)
{
    for (uint64_t percent = 0; percent <= 25; percent++) {
        struct lag lag = {0};
        for (uint64_t now_ms = 250; now_ms <= 5000; now_ms += 250) {
            lag_sample(&lag, now_ms, now_ms * percent / 100, now_ms);
            EXPECT(lag.is_behind || now_ms < 2500);
        }
    }
}

TEST(the_time_left_follows_the_recent_net_rate)
{
    struct backlog backlog = {0};
    EXPECT(backlog_sample(&backlog, 1000, 900) == UINT32_MAX);
    EXPECT(backlog_sample(&backlog, 2000, 1000) == UINT32_MAX);
    EXPECT(backlog_sample(&backlog, 12000, 900) == 90);
    EXPECT(backlog_sample(&backlog, 22000, 400) == 8);
    EXPECT(backlog_sample(&backlog, 32000, 400) == UINT32_MAX);
    EXPECT(backlog.peak == 1000);
}

TEST(rows_come_back_as_written_unless_they_are_cut_unsorted_or_impossible)
{
    struct prng prng;
    prng_init(&prng, 57);
    for (int round = 0; round < 2000; round++) {
        struct replica_health rows[2];
        uint8_t bytes[2][2 * HEALTH_ROW_SIZE];
        struct writer w = writer_of(bytes[0], sizeof bytes[0]);
        bool is_valid = true;
        for (size_t i = 0; i < 2; i++) {
            rows[i] = (struct replica_health){
                .group = (group_id)prng_below(&prng, 3),
                .node = (node_id)prng_below(&prng, 3),
                .state = (enum replica_state)prng_below(&prng, REPLICA_DOWN + 1),
                .failure = (uint8_t)prng_below(&prng, 256),
                .attempts = (uint32_t)prng_below(&prng, UINT32_MAX),
                .seconds = (uint32_t)prng_below(&prng, UINT32_MAX),
                .seconds_left = (uint32_t)prng_below(&prng, UINT32_MAX),
                .done = prng_below(&prng, UINT64_MAX / 4),
                .total = prng_between(&prng, 1, UINT64_MAX / 2),
            };
            rows[i].lacks_only_leader = prng_chance(&prng, 1, 4);
            health_row_write(&w, &rows[i]);
            is_valid = is_valid && (!rows[i].lacks_only_leader || rows[i].state == REPLICA_WAITING);
            is_valid = is_valid && rows[i].state > REPLICA_CURRENT &&
                       rows[i].state < REPLICA_UNREPORTED && rows[i].done <= rows[i].total;
        }
        is_valid = is_valid && 3 * rows[0].group + rows[0].node < 3 * rows[1].group + rows[1].node;
        memset(rows, 0, sizeof rows);
        EXPECT(!health_rows_read(bytes_of(bytes[0], sizeof bytes[0] - 1), rows));
        EXPECT(health_rows_read(bytes_of(bytes[0], sizeof bytes[0]), rows) == is_valid);
        w = writer_of(bytes[1], sizeof bytes[1]);
        health_row_write(&w, &rows[0]);
        health_row_write(&w, &rows[1]);
        EXPECT(!is_valid || memcmp(bytes[0], bytes[1], sizeof bytes[0]) == 0);
    }
}

TEST(a_lower_replication_factor_drops_the_replica_that_lags)
{
    for (int round = 0; round < 2; round++) {
        open_scene();
        scene.follower = round == 0 ? scene.follower : scene.other_follower;
        scene.is_stuck[CHANNEL_DATA] = true;
        write_for(TOLERANCE_STALE_MS);
        const struct cluster_keyspace *keyspace = &root_map(&scene.world)->keyspaces[0];
        struct cluster_command alter = {
            .kind = CLUSTER_COMMAND_ALTER, .made_for = keyspace->changed, .keyspace = *keyspace};
        alter.keyspace.replication = 2;
        REQUIRE(root_change(&scene.world, root_leader(&scene.world), &alter) == Q_OK);
        for (int i = 0; i < 20000 && shard()->replicas.count == 3; i++) {
            root_step(&scene.world);
        }
        EXPECT(shard()->replicas.count == 2);
        EXPECT(!cluster_members_have(&shard()->replicas, scene.follower));
        world_close(&scene.world);
    }
}
