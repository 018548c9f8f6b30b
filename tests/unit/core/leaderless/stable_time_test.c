/* core/leaderless/stable_time: the stable time is what everybody has, and only grows. */
#include "core/leaderless/stable_time.h"
#include "harness/test.h"

static void report(struct stable *stable, node_id node, uint64_t map_version, hlc_time low)
{
    const struct stable_report said = {.node = node, .map_version = map_version, .low = low};
    stable_reported(stable, &said);
}

TEST(the_stable_time_is_the_least_of_all_reports)
{
    struct stable stable = {0};
    report(&stable, 1, 1, 50);
    EXPECT(stable.time == 0); /* Knows of nobody. */
    stable_set_nodes(&stable, 1, (const node_id[]){1, 2}, 2);
    report(&stable, 1, 1, 50);
    EXPECT(stable.time == 0);
    report(&stable, 2, 1, 40);
    EXPECT(stable.time == 40);
    report(&stable, 3, 1, 5);  /* Holds nothing. */
    report(&stable, 2, 1, 30); /* After its restart. */
    EXPECT(stable.time == 40);
    report(&stable, 2, 1, 60);
    EXPECT(stable.time == 50);
    stable_adopt(&stable, 45);
    EXPECT(stable.time == 50);
    stable_adopt(&stable, 55);
    EXPECT(stable.time == 55);
}

TEST(reports_from_before_a_change_of_replicas_count_for_nothing)
{
    struct stable stable = {0};
    stable_set_nodes(&stable, 1, (const node_id[]){1, 2}, 2);
    report(&stable, 1, 1, 50);
    report(&stable, 2, 1, 50);
    stable_set_nodes(&stable, 4, (const node_id[]){1, 3}, 2);
    report(&stable, 3, 4, 90);
    EXPECT(stable.time == 50);
    report(&stable, 1, 3, 80);
    EXPECT(stable.time == 50);
    report(&stable, 1, 4, 70);
    EXPECT(stable.time == 70);
    report(&stable, 1, 3, 95); /* Late, and of another set. */
    EXPECT(stable.time == 70);
}

TEST(reports_of_nodes_that_remain_are_kept)
{
    struct stable stable = {0};
    stable_set_nodes(&stable, 1, (const node_id[]){1, 2}, 2);
    report(&stable, 1, 1, 50);
    stable_set_nodes(&stable, 1, (const node_id[]){2, 1}, 2);
    report(&stable, 2, 1, 60);
    EXPECT(stable.time == 50);
}

TEST(as_many_nodes_as_a_cluster_may_have_report)
{
    static struct stable stable;
    node_id nodes[CLUSTER_NODES_MAX];
    for (size_t i = 0; i < CLUSTER_NODES_MAX; i++) {
        nodes[i] = (node_id)(i + 1);
    }
    stable_set_nodes(&stable, 1, nodes, CLUSTER_NODES_MAX);
    for (size_t i = 0; i < CLUSTER_NODES_MAX; i++) {
        EXPECT(stable.time == 0);
        report(&stable, nodes[i], 1, 10 + i);
    }
    EXPECT(stable.time == 10);
}
