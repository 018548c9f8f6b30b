/* How a node that joins a cluster learns which log its archives need. */
#include "harness/node_inside.h"
#include "harness/node_world.h"
#include "harness/test.h"
#include "node/raft/log/archive_holds.h"
#include "store/wal/history.h"

#include <stdio.h>

#define JOINER 2

static struct world world;

static void join_first_node(const struct world_place *place, struct node_options *options)
{
    if (place->id == JOINER) {
        options->address_count = 0;
        options->contact_count = 1;
        (void)snprintf(options->contacts[0], sizeof options->contacts[0], "127.0.0.1:7001");
    }
}

/* Returns the joiner's groups, in the step in which it has become a member. */
static struct groups *join_cluster(bool is_archive_retired)
{
    world_prepare(&world, JOINER);
    world.listed = 1;
    world.dials = true;
    world.tweak = join_first_node;
    world_start(&world, 1);
    world_run_for(&world, 2000);
    struct groups *first = world.places[1].node->groups;
    const struct cluster_name name = {"test"};
    REQUIRE(archive_holds_report(first, &name, &(struct log_report){.hold_ms = 1000000}) == Q_OK);
    REQUIRE(!is_archive_retired || archive_holds_retire(first, &name));
    world_start(&world, JOINER);
    const struct node *joiner = world.places[JOINER].node;
    for (int i = 0; i < 10000 && !joiner->ctx->booted; i++) {
        world_step(&world);
    }
    REQUIRE(joiner->ctx->booted);
    return joiner->groups;
}

TEST(a_new_member_holds_the_log_for_a_silent_archiver_from_its_first_moment)
{
    const struct groups *groups = join_cluster(false);
    for (int i = 0; i < 10000; i++) {
        REQUIRE(archive_holds_index(groups, GROUP_FIRST) == 0);
        world_step(&world);
    }
    struct archive_status status;
    EXPECT(node_archive_status(groups, 0, &status) && status.is_held);
    world_close(&world);
}

TEST(a_new_member_lets_go_of_the_log_if_no_archive_needs_it)
{
    const struct groups *groups = join_cluster(true);
    world_run_for(&world, 10000);
    EXPECT(archive_holds_index(groups, GROUP_FIRST) == WAL_INDEX_NONE);
    world_close(&world);
}
