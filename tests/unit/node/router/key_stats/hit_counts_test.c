/* node/router/key_stats/hit_counts: every node learns the hits and misses of the whole cluster. */
#include "base/err.h"
#include "harness/cluster_maps.h"
#include "harness/root_world.h"
#include "harness/seeds.h"
#include "harness/test.h"
#include "node/router/key_stats/hit_counts.h"

static struct world world;
static size_t report_count;

static enum world_verdict repeat_reports(struct world *unused, const struct world_message *message)
{
    (void)unused;
    const bool is_report = world_message_type(message) == PEER_HITS;
    report_count += is_report;
    return is_report ? WORLD_TWICE : WORLD_PASS;
}

/* Returns the id of keyspace 0. */
static keyspace_id open_cluster(void)
{
    world_prepare(&world, 3);
    world.dials = true;
    world.judge = repeat_reports;
    report_count = 0;
    root_open(&world);
    root_run_for(&world, 1000);
    return cluster_map_keyspace_by_number(root_map(&world), 0)->id;
}

static struct router *router_of(node_id id)
{
    return world.places[id].node->router;
}

static bool is_count(struct hit_count count, uint64_t hits, uint64_t misses)
{
    return count.hits == hits && count.misses == misses;
}

TEST(each_read_counts_once_on_every_node_and_an_idle_node_sends_nothing)
{
    const keyspace_id id = open_cluster();
    for (int i = 0; i < 25; i++) {
        hit_counts_add(router_of(1), KEYSPACE_NONE, (struct hit_count){2, 1});
        hit_counts_add(router_of(2), id, (struct hit_count){0, 4});
        root_run_for(&world, 100);
    }
    root_run_for(&world, 10000);
    EXPECT(is_count(hit_counts_of(router_of(1), id).own, 50, 25));
    EXPECT(is_count(hit_counts_of(router_of(1), id).others, 0, 100));
    EXPECT(is_count(hit_counts_of(router_of(3), id).others, 50, 125));
    EXPECT(report_count == 12); /* Three seconds, two senders, two receivers. */
    world_crash(&world, 1, SIZE_MAX);
    root_start(&world, 1);
    root_run_for(&world, 1000);
    hit_counts_add(router_of(1), id, (struct hit_count){1, 0});
    root_run_for(&world, 1100);
    EXPECT(is_count(hit_counts_of(router_of(3), id).others, 51, 125));
    world_close(&world);
}

TEST(dropped_keyspaces_leave_room_for_new_ones)
{
    const keyspace_id first = open_cluster();
    hit_counts_add(router_of(1), first, (struct hit_count){7, 0});
    for (int i = 0; i < CLUSTER_KEYSPACES_MAX + 1; i++) {
        struct cluster_command command = {.kind = CLUSTER_COMMAND_CREATE,
                                          .made_for = root_map(&world)->version,
                                          .keyspace = maps_keyspace(1, CLUSTER_PLACEMENT_SLOTS, 1)};
        REQUIRE(root_change(&world, 1, &command) == Q_OK);
        root_run_for(&world, 100);
        const struct cluster_keyspace made = *cluster_map_keyspace_by_number(root_map(&world), 1);
        hit_counts_add(router_of(1), made.id, (struct hit_count){1, 2});
        EXPECT(is_count(hit_counts_of(router_of(1), made.id).own, 1, 2));
        command = (struct cluster_command){
            .kind = CLUSTER_COMMAND_DROP, .made_for = made.changed, .keyspace = made};
        REQUIRE(root_change(&world, 1, &command) == Q_OK);
    }
    EXPECT(is_count(hit_counts_of(router_of(1), first).own, 7, 0));
    world_close(&world);
}

TEST(a_report_counts_only_if_it_has_whole_rows)
{
    const keyspace_id id = open_cluster();
    uint64_t hits = 0;
    for (uint64_t seed = 1; seed <= seeds_count(500, 50000); seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        struct buf report = {0};
        buf_append_uint(&report, seed, 8);
        for (int row = 0; row < 3; row++) {
            buf_append_uint(&report, row == 1 ? id + 1 + prng_below(&prng, 1000) : id, 4);
            buf_append_uint(&report, UINT32_MAX, 4);
            buf_append_uint(&report, 0, 4);
        }
        const size_t size = (size_t)prng_below(&prng, buf_size(&report) + 1);
        struct reader r = reader_of(bytes_of(buf_bytes(&report).data, size));
        hit_counts_receive(router_of(1), 2, 1, &r);
        hits += (uint64_t)UINT32_MAX * (size == 44 ? 2 : size == 20 || size == 32);
        EXPECT(is_count(hit_counts_of(router_of(1), id).others, hits, 0));
        buf_deinit(&report);
    }
    world_close(&world);
}
