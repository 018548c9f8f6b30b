/* SELECT of a database that does not exist yet, on a fake node. */
#include "harness/cluster_maps.h"
#include "unit/front/fake_node.h"

/* Sends SELECT 1 to a cluster with three replicas and four nodes, of which node 4 is silent. */
static struct bench *begin_select(void)
{
    struct bench *bench = bench_new(SESSION_RESP);
    bench->node.map = heap_alloc(sizeof *bench->node.map);
    maps_init(bench->node.map, 4, 0, 1, 3);
    bench->node.map->cluster_version = CLUSTER_VERSION_MIN;
    bench->node.status.peer_count = 3;
    for (node_id id = 1; id <= 3; id++) {
        bench->node.status.peers[id - 1] = (struct node_peer_status){.id = id, .heard = true};
    }
    bench_send(bench, "SELECT 1\r\n");
    return bench;
}

TEST(a_silent_node_gets_a_replica_if_a_drain_overtakes_the_select)
{
    struct bench *bench = begin_select();
    bench->node.map->nodes[1].state = CLUSTER_NODE_DRAINING;
    fake_apply_change(&bench->node);
    session_resume(bench->session);
    REQUIRE(bench_got(bench, ""));
    fake_apply_change(&bench->node);
    REQUIRE(cluster_map_keyspace_by_number(bench->node.map, 1) != NULL);
    (void)fake_keyspace(&bench->node, 1, "db1");
    session_resume(bench->session);
    EXPECT(bench_got(bench, "+OK\r\n"));
    bench_free(bench);
}

TEST(a_refusal_that_does_not_depend_on_silent_nodes_is_reported)
{
    struct bench *bench = begin_select();
    for (size_t attempt = 0; attempt < 2; attempt++) {
        fake_end_change(&bench->node, Q_EINVAL, "too many");
        session_resume(bench->session);
    }
    EXPECT(
        bench_got(bench, "-ERR this database cannot be set up, nothing was written: too many\r\n"));
    bench_free(bench);
}
