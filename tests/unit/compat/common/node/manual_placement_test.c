/* Replicas go where the owner of a keyspace wants them, and he is told when they are there. */
#include "base/err.h"
#include "compat/common/node/eviction_check.h"
#include "harness/node_inside.h"
#include "harness/root_world.h"
#include "harness/test.h"

#define NODES       5
#define PATIENCE_MS 30000
#define DEAD_MS     2000

static struct world world;

struct wish {
    struct manual_placement seating;
    bool is_over;
};

static void on_done(struct manual_placement *seating)
{
    ((struct wish *)seating->owner)->is_over = true;
}

static struct cluster_members pair(node_id a, node_id b)
{
    return b == NODE_NONE ? (struct cluster_members){.count = 1, .nodes = {a}}
                          : (struct cluster_members){.count = 2, .nodes = {a, b}};
}

enum loss_rule { WAITS, GIVES_UP_LOST, GIVES_UP_NAMED };

static void open_world_that(enum loss_rule rule)
{
    world_prepare(&world, NODES);
    world.options.gives_up_lost = rule == GIVES_UP_LOST;
    world.options.rebuilds_map = rule == GIVES_UP_NAMED;
    world.options.replication = 3;
    world.options.dead_after_ms = DEAD_MS;
    struct own_keyspace *own = &world.options.own;
    *own = (struct own_keyspace){
        .keyspace = {.number = CLUSTER_NUMBER_NONE,
                     .engine = CLUSTER_ENGINE_LEADERLESS,
                     .placement = CLUSTER_PLACEMENT_MOD,
                     .level = CLUSTER_LEVEL_CAUSAL,
                     .floor = CLUSTER_LEVEL_ONE,
                     .shard_count = 2,
                     .value_size_max = 1000},
        .shards = {{.count = 2, .places = {0, 1}}, {.count = 2, .places = {2, 3}}}};
    REQUIRE(cluster_name_set(&own->keyspace.name, bytes_of_text("own")) == Q_OK);
    root_open(&world);
}

static void open_world(void)
{
    open_world_that(WAITS);
}

static void wish_begin(struct wish *wish, node_id at, uint16_t shard_count, uint32_t timeout_ms)
{
    wish->is_over = false;
    wish->seating.named_at_ms = 0;
    wish->seating.done = on_done;
    wish->seating.owner = wish;
    wish->seating.shard_count = shard_count;
    wish->seating.timeout_ms = timeout_ms;
    REQUIRE(cluster_name_set(&wish->seating.keyspace, bytes_of_text("own")) == Q_OK);
    node_place_replicas(world.places[at].node->control, &wish->seating);
    REQUIRE(!wish->is_over);
}

static void wait_for(const struct wish *wish)
{
    for (int i = 0; i < PATIENCE_MS && !wish->is_over; i++) {
        root_step(&world);
    }
    REQUIRE(wish->is_over);
}

static bool has_seats(uint16_t index, struct cluster_members wanted)
{
    const struct cluster_map *map = root_map(&world);
    const struct cluster_keyspace *own = cluster_map_keyspace_by_name(map, bytes_of_text("own"));
    for (size_t i = 0; own != NULL && i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (shard->keyspace == own->id && shard->index == index) {
            return cluster_members_same(&shard->replicas, &wanted) &&
                   !cluster_shard_is_moving(shard);
        }
    }
    return false;
}

/* Asked before the keyspace is there: it waits for it. */
TEST(members_change_and_so_does_the_number_of_shards)
{
    struct wish wish = {0};
    open_world();
    wish.seating.shards[0] = pair(1, 3);
    wish.seating.shards[1] = pair(2, 5);
    wish_begin(&wish, 2, 2, PATIENCE_MS);
    wait_for(&wish);
    EXPECT(wish.seating.result == Q_OK && wish.seating.text[0] == '\0');
    EXPECT(has_seats(0, pair(1, 3)) && has_seats(1, pair(2, 5)));

    wish.seating.shards[0] = pair(4, 5);
    wish_begin(&wish, 4, 1, PATIENCE_MS);
    wait_for(&wish);
    EXPECT(wish.seating.result == Q_OK && has_seats(0, pair(4, 5)) && !has_seats(1, pair(2, 5)));
    world_close(&world);
}

/* It is out of the map while it still waits for a peer to show that it has heard of the change. */
TEST(a_node_that_removes_itself_is_told_before_it_stops)
{
    struct wish wish = {0};
    open_world();
    root_run_for(&world, 3000);
    world.places[2].may_fail = true;
    world_cut(&world, 2, 5, true);
    wish.seating.shards[0] = pair(1, NODE_NONE);
    wish.seating.shards[1] = pair(3, 4);
    wish.seating.leaving = 2;
    wish_begin(&wish, 2, 2, PATIENCE_MS);
    const char *reason = NULL;
    for (int i = 0; i < PATIENCE_MS && node_health(world.places[2].node->ctx, &reason) == Q_OK;
         i++) {
        struct peer *lagging = links_peer(world.places[2].node->links, 5);
        lagging->heard_at_ms = world.now_ms; /* It is alive, and has an old map. */
        root_step(&world);
    }
    EXPECT(node_health(world.places[2].node->ctx, &reason) == Q_EGONE);
    EXPECT(wish.is_over && wish.seating.result == Q_OK);
    world_close(&world);
}

/* Its partner has whatever there is. */
TEST(a_dead_node_leaves_a_shard_of_two)
{
    struct wish wish = {0};
    open_world();
    root_run_for(&world, 3000);
    world_crash(&world, 4, 0);
    root_run_for(&world, 100);
    wish.seating.shards[0] = pair(1, 2);
    wish.seating.shards[1] = pair(3, NODE_NONE);
    wish.seating.leaving = 4;
    wish_begin(&wish, 1, 2, PATIENCE_MS);
    wait_for(&wish);
    EXPECT(wish.seating.result == Q_OK && has_seats(1, pair(3, NODE_NONE)));
    root_run_for(&world, 5000);
    EXPECT(cluster_map_node(root_map(&world), 4) == NULL);
    world_close(&world);
}

/* Node 5 is the only one of the second shard, and dies. Where can that shard go? */
static int leave_lost_shard(enum loss_rule rule)
{
    struct wish wish = {0};
    open_world_that(rule);
    wish.seating.shards[0] = pair(1, 2);
    wish.seating.shards[1] = pair(5, NODE_NONE);
    wish_begin(&wish, 1, 2, PATIENCE_MS);
    wait_for(&wish);
    REQUIRE(wish.seating.result == Q_OK);
    world_crash(&world, 5, 0);
    root_run_for(&world, 10);
    wish.seating.shards[1] = pair(3, NODE_NONE);
    wish.seating.leaving = 5;
    wish_begin(&wish, 1, 2, 4 * DEAD_MS);
    wait_for(&wish);
    REQUIRE(has_seats(1, pair(3, NODE_NONE)) == (wish.seating.result == Q_OK));
    world_close(&world);
    return wish.seating.result;
}

TEST(a_shard_that_only_a_dead_node_had_begins_empty_only_where_that_is_wanted)
{
    EXPECT(leave_lost_shard(WAITS) == Q_EUNAVAILABLE);
    EXPECT(leave_lost_shard(GIVES_UP_LOST) == Q_OK);
    EXPECT(leave_lost_shard(GIVES_UP_NAMED) == Q_OK);
}

/* Node 1 removes node 4, which has a last replica and then dies. */
static void expect_wait_for_last_replica(bool is_link_cut)
{
    struct wish wish = {.seating = {.shards = {pair(1, 2), pair(4, NODE_NONE)}}};
    open_world_that(GIVES_UP_NAMED);
    wish_begin(&wish, 1, 2, PATIENCE_MS);
    wait_for(&wish);
    world_cut(&world, 1, 4, is_link_cut);
    root_run_for(&world, DEAD_MS);
    world_cut(&world, 4, 5, true); /* The replica cannot move. */
    wish.seating.shards[1] = pair(5, NODE_NONE);
    wish.seating.leaving = 4;
    wish_begin(&wish, 1, 2, 3 * DEAD_MS);
    root_run_for(&world, 500);
    world_crash(&world, 4, 0);
    wait_for(&wish);
    REQUIRE(wish.seating.result == Q_EUNAVAILABLE && !has_seats(1, pair(5, NODE_NONE)));
    const struct node *node = world.places[1].node;
    REQUIRE(eviction_is_needed(node->control, 4, wish.seating.named_at_ms));
    REQUIRE(eviction_awaited_at(node->ctx, cluster_map_node(root_map(&world), 4)->peer.text) == 4);

    wish_begin(&wish, 1, 2, PATIENCE_MS);
    wait_for(&wish);
    REQUIRE(wish.seating.result == Q_OK && has_seats(1, pair(5, NODE_NONE)));
    world_close(&world);
}

TEST(a_last_replica_that_was_named_alive_is_awaited_until_it_is_named_dead)
{
    (void)state_;
    expect_wait_for_last_replica(false);
}

/* One that is only away may have writes that nobody else has. */
TEST(who_is_away_is_waited_for_and_the_owner_is_told)
{
    struct wish wish = {0};
    open_world();
    root_run_for(&world, 3000);
    world_crash(&world, 4, 0);
    wish.seating.shards[0] = pair(1, 2);
    wish.seating.shards[1] = pair(3, 5);
    wish_begin(&wish, 1, 2, 2 * DEAD_MS);
    wait_for(&wish);
    EXPECT(wish.seating.result == Q_EUNAVAILABLE && wish.seating.text[0] != '\0');
    EXPECT(!has_seats(1, pair(3, 5)));
    root_start(&world, 4);
    wish_begin(&wish, 1, 2, PATIENCE_MS);
    wait_for(&wish);
    EXPECT(wish.seating.result == Q_OK && has_seats(1, pair(3, 5)));
    world_close(&world);
}

TEST(two_that_want_different_things_do_not_go_on_for_ever)
{
    struct wish first = {0};
    struct wish second = {0};
    open_world();
    root_run_for(&world, 3000);
    first.seating.shards[0] = pair(1, 2);
    first.seating.shards[1] = pair(3, 5);
    second.seating.shards[0] = pair(1, 2);
    second.seating.shards[1] = pair(4, 5);
    wish_begin(&first, 1, 2, PATIENCE_MS);
    wish_begin(&second, 2, 2, PATIENCE_MS);
    wait_for(&first);
    wait_for(&second);
    EXPECT((first.seating.result == Q_ESTALE) != (second.seating.result == Q_ESTALE));
    EXPECT(has_seats(1, first.seating.result == Q_OK ? pair(3, 5) : pair(4, 5)));
    world_close(&world);
}

/* The second wish is made while the map still shows two shards, and knows nothing of node 5. */
static void expect_reshard_stays(uint16_t second_count)
{
    struct wish first = {.seating.shards = {pair(1, 2), pair(3, 4), pair(5, NODE_NONE)}};
    struct wish second = {.seating.shards = {pair(1, NODE_NONE), pair(3, 4), pair(2, NODE_NONE)}};
    open_world();
    root_run_for(&world, 3000);
    world_crash(&world, 4, 0); /* The reshard waits for it. */
    wish_begin(&first, 1, 3, 1000);
    wait_for(&first);
    REQUIRE(first.seating.result == Q_EUNAVAILABLE);
    wish_begin(&second, 2, second_count, PATIENCE_MS);
    root_start(&world, 4);
    wait_for(&second);
    REQUIRE(second.seating.result == Q_ESTALE);
    REQUIRE(has_seats(0, pair(1, 2)) && has_seats(2, pair(5, NODE_NONE)));
    world_close(&world);
}

TEST(a_wish_does_not_undo_the_reshard_that_it_waited_for)
{
    (void)state_;
    expect_reshard_stays(3);
    expect_reshard_stays(2);
}

static void cut_off_node_5(bool is_cut)
{
    for (node_id id = 1; id < 5; id++) {
        world_cut(&world, id, 5, is_cut);
    }
}

TEST(a_reshard_that_was_planned_on_an_old_map_undoes_no_change_of_members)
{
    struct wish early = {0};
    struct wish late = {0};
    open_world();
    root_run_for(&world, 3000);
    cut_off_node_5(true);
    early.seating.shards[0] = pair(1, 2);
    wish_begin(&early, 5, 1, PATIENCE_MS);
    late.seating.shards[0] = pair(1, 3);
    late.seating.shards[1] = pair(2, 4);
    wish_begin(&late, 1, 2, PATIENCE_MS);
    root_run_for(&world, 1000);
    cut_off_node_5(false);
    wait_for(&early);
    wait_for(&late);
    EXPECT(early.seating.result == Q_ESTALE);
    EXPECT(has_seats(0, pair(1, 3)) && has_seats(1, pair(2, 4)));
    world_close(&world);
}

TEST(who_lost_interest_is_not_called)
{
    struct wish wish = {0};
    open_world();
    wish.seating.shards[0] = pair(1, 3);
    wish.seating.shards[1] = pair(2, 5);
    wish_begin(&wish, 2, 2, PATIENCE_MS);
    root_run_for(&world, 5);
    node_place_cancel(&wish.seating);
    node_place_cancel(&wish.seating);
    root_run_for(&world, 5000);
    EXPECT(!wish.is_over);
    world_close(&world);
}

TEST(a_node_that_only_others_reach_is_named_alive)
{
    (void)state_;
    expect_wait_for_last_replica(true);
}
