/* node/router/request/keyspaces and the cursors of SCAN: where keys are, in every kind of
 * placement. */
#include "base/os/heap.h"
#include "db/reply.h"
#include "harness/cluster_maps.h"
#include "harness/node_inside.h"
#include "harness/test.h"
#include "node/router/request/router_state.h"
#include "node/router/scan/scan.h"

#include <stdio.h>

#define SHARDS 5

struct bench {
    struct node_context *ctx; /* Nothing but a map. */
    struct router router;
    struct node_request request; /* The last one refused ... */
    struct buf reply;            /* ... and how. */
    keyspace_id of[CLUSTER_PLACEMENT_FULL + 1];
};

/* Keyspaces `default`, and one for each kind of placement: number = kind. */
static void bench_open(struct bench *bench)
{
    *bench = (struct bench){.ctx = heap_alloc(sizeof *bench->ctx)};
    bench->router.ctx = bench->ctx;
    list_init(&bench->router.routing);
    struct cluster_map *map = heap_alloc(sizeof *map);
    maps_init(map, 3, 0, 3, 3);
    const struct cluster_split splits[] = {maps_split("b"), maps_split("d"), maps_split("m"),
                                           maps_split("x")};
    for (enum cluster_placement kind = CLUSTER_PLACEMENT_SLOTS; kind <= CLUSTER_PLACEMENT_FULL;
         kind++) {
        const uint16_t shards = kind == CLUSTER_PLACEMENT_FULL ? 1 : SHARDS;
        bench->of[kind] = maps_add_keyspace(map, maps_keyspace((uint16_t)kind, kind, shards),
                                            kind == CLUSTER_PLACEMENT_RANGES ? splits : NULL);
    }
    view_init(&bench->ctx->view);
    const struct bytes whole = maps_delta(map, 0);
    REQUIRE(view_merge(&bench->ctx->view, whole));
    maps_delta_free(whole);
    heap_free(map);
}

static void bench_close(struct bench *bench)
{
    buf_deinit(&bench->reply);
    view_deinit(&bench->ctx->view);
    heap_free(bench->ctx);
}

static bool is_group_of(const struct node_context *ctx, group_id group, keyspace_id keyspace)
{
    const struct cluster_shard *shard = cluster_map_shard(ctx->view.map, group);
    return shard != NULL && shard->keyspace == keyspace;
}

TEST(every_key_has_a_group_of_its_keyspace_in_every_placement)
{
    struct bench bench;
    bench_open(&bench);
    for (int kind = CLUSTER_PLACEMENT_SLOTS; kind <= CLUSTER_PLACEMENT_FULL; kind++) {
        const keyspace_id keyspace = bench.of[kind];
        bool used[64] = {false};
        size_t groups = 0;
        for (int i = 0; i < 500; i++) {
            char key[32];
            (void)snprintf(key, sizeof key, "%c{%c%d}", 'a' + i % 26, 'a' + i % 25, i);
            const group_id group = node_group_of_key(bench.ctx, keyspace, bytes_of_text(key));
            EXPECT(is_group_of(bench.ctx, group, keyspace));
            groups += !used[group];
            used[group] = true;
        }
        EXPECT(groups == (kind == CLUSTER_PLACEMENT_FULL ? 1 : SHARDS));
    }
    bench_close(&bench);
}

TEST(keys_of_one_point_are_in_one_group)
{
    struct bench bench;
    bench_open(&bench);
    for (int kind = CLUSTER_PLACEMENT_SLOTS; kind <= CLUSTER_PLACEMENT_FULL; kind++) {
        const keyspace_id keyspace = bench.of[kind];
        for (int i = 0; i < 300; i++) {
            char one[32];
            char other[32];
            (void)snprintf(one, sizeof one, "c{tag%d}", i);
            (void)snprintf(other, sizeof other, "z{tag%d}", i);
            const bool same = node_point_of_key(bench.ctx, keyspace, bytes_of_text(one)) ==
                              node_point_of_key(bench.ctx, keyspace, bytes_of_text(other));
            EXPECT(same == (kind != CLUSTER_PLACEMENT_RANGES));
            EXPECT(!same || node_group_of_key(bench.ctx, keyspace, bytes_of_text(one)) ==
                                node_group_of_key(bench.ctx, keyspace, bytes_of_text(other)));
        }
    }
    EXPECT(node_point_of_key(bench.ctx, bench.of[CLUSTER_PLACEMENT_SLOTS], bytes_of_text("foo")) ==
           12182);
    bench_close(&bench);
}

/* Follows the cursors of groups that have nothing. */
static size_t walk(const struct bench *bench, keyspace_id keyspace, bool *seen)
{
    struct scan_stop stop;
    uint64_t cursor = 0;
    size_t steps = 0;
    do {
        REQUIRE(scan_stop_at(bench->ctx, keyspace, cursor, &stop));
        REQUIRE(is_group_of(bench->ctx, stop.group, keyspace));
        REQUIRE(stop.next == 0 || stop.next > cursor);
        REQUIRE((int64_t)stop.next >= 0);
        seen[stop.group] = true;
        cursor = stop.next;
        steps++;
    } while (cursor != 0);
    return steps;
}

TEST(cursors_lead_through_all_groups_of_a_keyspace_and_no_other)
{
    struct bench bench;
    bench_open(&bench);
    static const enum cluster_placement KINDS[] = {CLUSTER_PLACEMENT_SLOTS, CLUSTER_PLACEMENT_FULL};
    for (size_t i = 0; i < 2; i++) {
        const enum cluster_placement kind = KINDS[i];
        bool seen[64] = {false};
        EXPECT(walk(&bench, bench.of[kind], seen) == (kind == CLUSTER_PLACEMENT_FULL ? 1 : SHARDS));
        for (group_id group = 0; group < 64; group++) {
            EXPECT(seen[group] == is_group_of(bench.ctx, group, bench.of[kind]));
        }
    }
    bench_close(&bench);
}

TEST(a_cursor_beyond_the_last_place_is_invalid)
{
    struct bench bench;
    bench_open(&bench);
    struct scan_stop stop;
    EXPECT(!scan_stop_at(bench.ctx, bench.of[CLUSTER_PLACEMENT_FULL], INT64_MAX, &stop));
    EXPECT(!scan_stop_at(bench.ctx, bench.of[CLUSTER_PLACEMENT_SLOTS], KEY_PLACE_END, &stop));
    EXPECT(scan_stop_at(bench.ctx, bench.of[CLUSTER_PLACEMENT_SLOTS], KEY_PLACE_END - 1, &stop));
    bench_close(&bench);
}

TEST(keyspaces_are_found_by_id_number_and_name)
{
    struct bench bench;
    bench_open(&bench);
    bench.ctx->booted = true;
    bench.ctx->has_real_map = true;
    struct node_context *ctx = bench.ctx;
    EXPECT(node_keyspace_count(ctx) == 6);
    for (size_t i = 0; i < 6; i++) {
        const struct cluster_keyspace *keyspace = node_keyspace_at(ctx, i);
        EXPECT(node_keyspace(ctx, keyspace->id) == keyspace);
        EXPECT(node_keyspace_by_number(ctx, keyspace->number) == keyspace);
        EXPECT(node_keyspace_by_name(ctx, cluster_name_bytes(&keyspace->name)) == keyspace);
    }
    EXPECT(node_keyspace(ctx, KEYSPACE_NONE) == node_keyspace_at(ctx, 0));
    EXPECT(node_keyspace(ctx, 77) == NULL && node_keyspace_by_number(ctx, 77) == NULL);
    EXPECT(node_keyspace_by_name(ctx, bytes_of_text("nobody")) == NULL);
    /* One that is not to be selected has no number that could be asked for. */
    ctx->view.map->keyspaces[5].number = CLUSTER_NUMBER_NONE;
    EXPECT(node_keyspace_by_number(ctx, CLUSTER_NUMBER_NONE) == NULL);
    bench_close(&bench);
}

static void refused(struct node_request *request, struct bytes reply)
{
    struct bench *bench = request->owner;
    buf_append(&bench->reply, reply);
}

/* Submits what is to be refused before it is anybody's. */
static bool is_refused(struct bench *bench, struct request request, const char *text)
{
    buf_clear(&bench->reply);
    bench->request = (struct node_request){.request = request, .done = refused, .owner = bench};
    router_submit(&bench->router, &bench->request);
    struct reader r = reader_of(buf_bytes(&bench->reply));
    struct reply_item item;
    if (!reply_read(&r, &item) || item.kind != REPLY_ERROR) {
        return false;
    }
    print_message("%.*s\n", (int)item.bytes.size, (const char *)item.bytes.data);
    return bench->request.refused && item.bytes.size >= strlen(text) &&
           memcmp(item.bytes.data, text, strlen(text)) == 0;
}

TEST(a_node_that_has_its_map_but_has_not_started_shows_only_the_default_keyspace)
{
    struct bench bench;
    bench_open(&bench);
    const struct cluster_keyspace *ring =
        node_keyspace(bench.ctx, bench.of[CLUSTER_PLACEMENT_RING]);
    EXPECT(node_map(bench.ctx) == NULL); /* As between its invitation and the next turn. */
    EXPECT(node_keyspace_by_name(bench.ctx, cluster_name_bytes(&ring->name)) == NULL);
    EXPECT(node_keyspace_by_number(bench.ctx, ring->number) == NULL);
    EXPECT(node_keyspace_by_name(bench.ctx, bytes_of_text("default")) != NULL);
    EXPECT(node_keyspace_by_number(bench.ctx, 0) != NULL);
    bench_close(&bench);
}

TEST(requests_for_what_is_not_there_are_refused_at_once)
{
    struct bench bench;
    bench_open(&bench);
    const struct bytes key = bytes_of_text("k");
    const struct request get = {.op = OP_GET, .keyspace = 77, .args = &key, .arg_count = 1};
    EXPECT(is_refused(&bench, get, "ERR the keyspace was dropped; nothing was done"));
    EXPECT(is_refused(&bench, (struct request){.op = OP_SCAN, .keyspace = 77}, "ERR the keyspace"));
    EXPECT(is_refused(&bench, (struct request){.op = OP_DBSIZE, .keyspace = 77}, "ERR the key"));
    bench.ctx->view.map->keyspaces[0].number = CLUSTER_NUMBER_NONE;
    EXPECT(is_refused(&bench, (struct request){.op = OP_DBSIZE}, "ERR there is no keyspace of nu"));
    const struct request count = {.op = OP_SLOT_COUNT,
                                  .keyspace = bench.of[CLUSTER_PLACEMENT_RING]};
    EXPECT(is_refused(&bench, count, "ERR this keyspace is not placed by hash slots"));
    /* A node that knows of no cluster. */
    view_deinit(&bench.ctx->view);
    view_init(&bench.ctx->view);
    EXPECT(is_refused(&bench, get, "CLUSTERDOWN this node is not a member of a cluster yet"));
    EXPECT(is_refused(&bench, (struct request){.op = OP_NOTHING}, "CLUSTERDOWN this node is not"));
    bench_close(&bench);
}
