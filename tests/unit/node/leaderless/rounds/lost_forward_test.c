/* A node without a replica forwards a write, and the request or its reply is lost. */
#include "harness/loose_world.h"
#include "harness/node_inside.h"

#define TIMEOUT_MS 20000

static enum peer_message_type lost_type;

static enum world_verdict lose(struct world *of, const struct world_message *message)
{
    (void)of;
    return world_message_type(message) == lost_type ? WORLD_DROP : WORLD_PASS;
}

static node_id outsider(void)
{
    const struct cluster_shard *shard = cluster_map_shard(root_map(&world), loose_shard());
    node_id id = 1;
    while (cluster_members_have(&shard->replicas, id)) {
        id++;
    }
    return id;
}

static void ask_to_set(node_id at)
{
    const struct bytes args[] = {bytes_of_text("k"), bytes_of_text("v")};
    const struct request request = {
        .op = OP_SET, .level = LEVEL_ONE, .keyspace = loose, .args = args, .arg_count = 2};
    answer_ask(&world, at, &answer, request, TIMEOUT_MS);
}

TEST(its_client_is_told_without_waiting_for_the_timeout)
{
    static const enum peer_message_type TYPES[] = {PEER_FORWARD, PEER_FORWARD_REPLY};
    for (size_t i = 0; i < 2; i++) {
        loose_open(4, 3, 1);
        lost_type = TYPES[i];
        world.judge = lose;
        ask_to_set(outsider());
        root_run_for(&world, world.options.election_max_ms);
        EXPECT(answer.count == 1 && loose_is_refused(&answer.item, "OUTCOMEUNKNOWN"));
        world.judge = NULL;
        loose_close();
    }
}

static void keep_hints(const struct world_place *place, struct node_options *options)
{
    (void)place;
    options->hint_bytes_max = 1 << 20;
}

TEST(a_write_that_waits_for_a_slow_disk_at_either_node_is_not_lost)
{
    for (int is_forwarder_slow = 0; is_forwarder_slow < 2; is_forwarder_slow++) {
        loose_open_tweaked(4, 3, keep_hints);
        const node_id at = outsider();
        loose_set(at, LEVEL_ALL, "k", "first");
        for (node_id id = 1; id <= 4; id++) {
            world.places[id].disk_holds = (id == at) == is_forwarder_slow;
        }
        ask_to_set(at);
        root_run_for(&world, (uint64_t)2 * world.options.election_max_ms);
        REQUIRE(answer.count == 0);
        for (node_id id = 1; id <= 4; id++) {
            world.places[id].disk_holds = false;
        }
        answer_wait(&world, &answer);
        EXPECT(answer.item.kind == REPLY_STATUS);
        loose_close();
    }
}
