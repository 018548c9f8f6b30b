/* front/http/admin/change: refusals that depend on the state of the node's replicas. */
#include "harness/cluster_maps.h"
#include "harness/test.h"
#include "unit/front/fake_node.h"

/* Asks a node that has one of the keyspace's four shards for eight. */
static struct bench *ask_for_reshard(uint16_t cluster_version, bool holds_expiry)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    bench->node.map = heap_alloc(sizeof *bench->node.map);
    maps_init(bench->node.map, 1, 0, 4, 1);
    bench->node.map->cluster_version = cluster_version;
    bench->node.status.self = 1;
    bench->node.status.booted = true;
    bench->node.status.peer_count = 1;
    bench->node.status.peers[0] = (struct node_peer_status){.id = 1, .heard = true};
    bench->node.groups[0] = (struct node_group_status){.group = bench->node.map->shards[0].group,
                                                       .holds_expiry = holds_expiry};
    bench->node.group_count = 1;
    bench_send(bench, "PATCH /v1/cluster/keyspaces/default HTTP/1.1\r\nHost: a\r\n"
                      "Content-Type: application/json\r\nContent-Length: 12\r\n\r\n{\"shards\":8}");
    return bench;
}

TEST(a_keyspace_that_holds_expiry_is_not_resharded_before_version_5)
{
    struct bench *bench = ask_for_reshard(CLUSTER_VERSION_4, true);
    EXPECT(bench->node.changes_asked == 0);
    struct buf *output = session_output(bench->session);
    buf_append(output, bytes_of("", 1));
    const char *answer = (const char *)buf_bytes(output).data;
    EXPECT(strstr(answer, "HTTP/1.1 409 ") == answer);
    EXPECT(strstr(answer, "quorate upgrade finalize") != NULL);
    bench_free(bench);
}

TEST(it_is_resharded_without_a_hold_or_from_version_5_on)
{
    struct bench *bench = ask_for_reshard(CLUSTER_VERSION_4, false);
    EXPECT(bench->node.changes_asked == 1);
    bench_free(bench);
    bench = ask_for_reshard(CLUSTER_VERSION_5, true);
    EXPECT(bench->node.changes_asked == 1);
    bench_free(bench);
}
