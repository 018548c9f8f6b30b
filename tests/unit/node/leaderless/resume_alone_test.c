/* node_options.resume_alone: what a node serves without its peers, and what still protects them
 * from an old copy of its directory. */
#include "base/err.h"
#include "harness/loose_world.h"
#include "harness/node_inside.h"

#include <stdio.h>

static void open_three(void)
{
    loose_open(3, 3, 1);
    world.options.resume_alone = true;
    loose_set(1, LEVEL_ALL, "k", "first");
}

static void crash_all(void)
{
    for (node_id at = 1; at <= 3; at++) {
        if (loose_node(at) != NULL) {
            world_crash(&world, at, 0);
        }
    }
}

static void start_and_wait(node_id at)
{
    root_start(&world, at);
    root_run_for(&world, ROLLBACK_CHECK_GRACE_MS + 100);
}

static void copy_directory(const char *from, const char *to)
{
    char command[512];
    (void)snprintf(command, sizeof command, "rm -rf '%s'/* && cp -a '%s'/. '%s'", to, from, to);
    REQUIRE(system(command) == 0);
}

TEST(alone_it_serves_level_one_and_its_raft_groups_stay_silent)
{
    open_three();
    crash_all();
    start_and_wait(1);
    EXPECT(loose_holds(1, LEVEL_ONE, "k", "first"));
    loose_set(1, LEVEL_ONE, "k", "second");
    EXPECT(loose_is_refused(loose_run(1, OP_GET, LEVEL_QUORUM, "k", NULL), "NOREPLICAS"));
    EXPECT(!groups_replica(loose_node(1)->groups, CLUSTER_GROUP_ROOT)->rollback_check.is_done);
    start_and_wait(2);
    EXPECT(loose_holds(2, LEVEL_QUORUM, "k", "second"));
    EXPECT(groups_replica(loose_node(1)->groups, CLUSTER_GROUP_ROOT)->rollback_check.is_done);
    loose_close();
}

/* All nodes have restarted, so only the peers' logs remember what the old copy lacks. */
TEST(an_old_copy_that_has_written_alone_is_stopped_when_it_meets_a_peer)
{
    struct temporary_directory old;
    const char *error = NULL;
    open_three();
    temporary_directory_make(&old);
    copy_directory(world.places[1].directory.path, old.path);
    root_run_for(&world, 3000);
    loose_set(1, LEVEL_ALL, "other", "forgotten");
    crash_all();
    copy_directory(old.path, world.places[1].directory.path);
    world.places[1].may_fail = true;
    start_and_wait(1);
    loose_set(1, LEVEL_ONE, "k", "alone");
    start_and_wait(2);
    EXPECT(node_health(loose_node(1)->ctx, &error) == Q_ESTALE &&
           strstr(error, "old copy") != NULL);
    EXPECT(loose_holds(2, LEVEL_ONE, "other", "forgotten"));
    temporary_directory_remove(&old);
    loose_close();
}

static enum world_verdict keep_from_third(struct world *of, const struct world_message *message)
{
    (void)of;
    const bool is_of_third = message->to == 3 || message->from == 3;
    return is_of_third && world_message_type(message) == PEER_LEADERLESS ? WORLD_DROP : WORLD_PASS;
}

static void set_judge(const struct world_place *place, struct node_options *options)
{
    (void)options;
    place->world->judge = keep_from_third;
}

/* The others have fallen silent by then, and there is no stable time yet to tell it. */
TEST(a_replica_that_starts_late_in_a_keyspace_without_writes_can_write)
{
    loose_open_tweaked(3, 3, set_judge);
    root_run_for(&world, 3000);
    world.judge = NULL;
    root_run_for(&world, 500);
    EXPECT(loose_run(3, OP_SET, LEVEL_ALL, "k", "value")->kind == REPLY_STATUS);
    loose_close();
}

static void shorten_dead_after(const struct world_place *place, struct node_options *options)
{
    (void)place;
    options->dead_after_ms = 2000;
}

/* Node 4 replaces a silent voter, whose answer its new replica awaits for the whole grace. */
TEST(a_new_raft_replica_does_not_stop_a_running_node)
{
    loose_open_tweaked(4, 3, shorten_dead_after);
    const struct node *fourth = loose_node(4);
    REQUIRE(groups_replica(fourth->groups, CLUSTER_GROUP_ROOT) == NULL);
    for (node_id other = 1; other <= 4; other++) {
        world_cut(&world, 3, other, other != 3);
    }
    for (int i = 0; i < 30000 && groups_replica(fourth->groups, CLUSTER_GROUP_ROOT) == NULL; i++) {
        root_step(&world);
    }
    const struct replica *added = groups_replica(fourth->groups, CLUSTER_GROUP_ROOT);
    REQUIRE(added != NULL && !added->rollback_check.is_done);
    EXPECT(leaderless_shards_may_run(fourth->leaderless));
    EXPECT(groups_any_is_active(fourth->groups));
    loose_close();
}
