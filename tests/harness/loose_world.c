#include "harness/loose_world.h"

#include "harness/node_inside.h"
#include "node/leaderless/inspect/replica_status.h"

#include <stdio.h>

#define PATIENCE_MS 20000

struct world world;
struct answer answer;
keyspace_id loose;

struct node *loose_node(node_id at)
{
    return world.places[at].node;
}

static void wait_for_keyspace(void)
{
    for (int i = 0; i < PATIENCE_MS; i++) {
        size_t count = 0;
        root_step(&world);
        for (node_id at = 1; at <= world.count; at++) {
            const struct node *node = loose_node(at);
            count += node == NULL || cluster_map_keyspace_by_number(node->ctx->view.map, 1) != NULL;
        }
        if (count == world.count) {
            loose = cluster_map_keyspace_by_number(root_map(&world), 1)->id;
            return;
        }
    }
    test_failed("all nodes know the keyspace", __FILE__, __LINE__);
}

static void open_prepared(uint8_t replication, uint16_t shards)
{
    answer = (struct answer){0}; /* A test that failed may have left its token. */
    world.options.shard_count = 1;
    world.options.replication = 1;
    root_open(&world);
    struct cluster_command command = {.kind = CLUSTER_COMMAND_CREATE,
                                      .made_for = root_map(&world)->version,
                                      .keyspace =
                                          maps_keyspace(1, CLUSTER_PLACEMENT_SLOTS, shards)};
    command.keyspace.engine = CLUSTER_ENGINE_LEADERLESS;
    command.keyspace.level = CLUSTER_LEVEL_CAUSAL;
    command.keyspace.floor = CLUSTER_LEVEL_ONE;
    command.keyspace.replication = replication;
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
    wait_for_keyspace();
    root_run_for(&world, 200);
}

void loose_open(size_t nodes, uint8_t replication, uint16_t shards)
{
    world_prepare(&world, nodes);
    open_prepared(replication, shards);
}

void loose_open_tweaked(size_t nodes,
                        uint8_t replication,
                        void (*tweak)(const struct world_place *, struct node_options *))
{
    world_prepare(&world, nodes);
    world.tweak = tweak;
    open_prepared(replication, 1);
}

void loose_close(void)
{
    answer_deinit(&answer);
    answer = (struct answer){0};
    world_close(&world);
}

group_id loose_shard(void)
{
    return node_group_of_key(loose_node(root_leader(&world))->ctx, loose, bytes_of_text("k"));
}

const struct reply_item *loose_run(
    node_id at, enum op op, enum level level, const char *key, const char *value)
{
    const struct bytes args[] = {bytes_of_text(key),
                                 value != NULL ? bytes_of_text(value) : bytes_of(NULL, 0)};
    const struct request request = {.op = op,
                                    .level = level,
                                    .keyspace = loose,
                                    .args = args,
                                    .arg_count = value != NULL ? 2 : 1};
    answer_ask(&world, at, &answer, request, 1000);
    for (int i = 0; i < PATIENCE_MS && answer.count == 0; i++) {
        root_step(&world);
    }
    REQUIRE(answer.count == 1);
    return &answer.item;
}

void loose_set(node_id at, enum level level, const char *key, const char *value)
{
    const struct reply_item *item = loose_run(at, OP_SET, level, key, value);
    if (item->kind != REPLY_STATUS) {
        char text[200];
        (void)snprintf(text, sizeof text, "%.*s", (int)item->bytes.size,
                       (const char *)item->bytes.data);
        test_failed(text, __FILE__, __LINE__);
    }
}

bool loose_holds(node_id at, enum level level, const char *key, const char *value)
{
    const struct reply_item *item = loose_run(at, OP_GET, level, key, NULL);
    return value == NULL
               ? item->kind == REPLY_NIL
               : item->kind == REPLY_BULK && bytes_equal(item->bytes, bytes_of_text(value));
}

bool loose_is_refused(const struct reply_item *item, const char *prefix)
{
    return item->kind == REPLY_ERROR && item->bytes.size >= strlen(prefix) &&
           memcmp(item->bytes.data, prefix, strlen(prefix)) == 0;
}

bool loose_agrees(void)
{
    const struct cluster_shard *found = cluster_map_shard(root_map(&world), loose_shard());
    uint64_t hash = 0;
    if (cluster_shard_is_moving(found)) {
        return false;
    }
    for (size_t i = 0; i < found->replicas.count; i++) {
        struct node *node = loose_node(found->replicas.nodes[i]);
        const struct leaderless_replica *replica =
            node != NULL ? groups_leaderless(node->groups, found->group) : NULL;
        const uint64_t here = replica != NULL && leaderless_has_state(replica)
                                  ? node_leaderless_hash(node->leaderless, loose_shard())
                                  : 0;
        if (here == 0 || (hash != 0 && here != hash)) {
            return false;
        }
        hash = here;
    }
    return true;
}

void loose_settle(void)
{
    for (int i = 0; i < PATIENCE_MS && !loose_agrees(); i++) {
        root_step(&world);
    }
    REQUIRE(loose_agrees());
}

void loose_cut_off(node_id at, bool cut)
{
    for (node_id other = 1; other <= world.count; other++) {
        if (other != at) {
            world_cut(&world, at, other, cut);
        }
    }
}
