/* The pages of messages that a replica gives to the feeds of other nodes. */
#include "db/pubsub/logged_messages.h"
#include "db/script/evaluate.h"
#include "node/raft/apply/recent_messages.h"
#include "unit/node/router/caller.h"

#define T bytes_of_text

static struct world world;

static uint64_t quiet_ms_of(const char *key)
{
    const struct node *node = world.places[1].node;
    const group_id group = node_group_of_key(node->ctx, KEYSPACE_NONE, bytes_of_text(key));
    struct buf reply = {0};
    recent_messages_print(groups_replica(node->groups, group), 0, &reply);
    struct reader r = reader_of(buf_bytes(&reply));
    struct reply_item item;
    struct message_page page;
    REQUIRE(reply_read(&r, &item) && message_page_read(item.bytes, &page));
    buf_deinit(&reply);
    return page.quiet_ms;
}

TEST(a_record_that_only_orders_messages_ends_the_quiet_of_its_shard)
{
    world_prepare(&world, 3);
    world.options.shard_count = 2;
    world.dials = true;
    for (node_id id = 1; id <= 3; id++) {
        world_start(&world, id);
    }
    world_run_for(&world, 5000);
    REQUIRE(node_says(&world, 1, "SET a 0", "OK") && node_says(&world, 1, "SET b 0", "OK"));
    world_run_for(&world, 500);
    EXPECT(quiet_ms_of("a") > 1000 && quiet_ms_of("b") > 1000);
    const struct bytes code = T("redis.call('publish', 'news', 'text')"
                                "return redis.call('mset', KEYS[1], 1, KEYS[2], 1)");
    const struct script_sha sha = script_sha_of(code);
    const struct bytes args[] = {
        script_sha_bytes(&sha), code, T(""), T(""), T(""), T("2"), T("a"), T("b")};
    struct caller caller = {.world = &world, .node = 1};
    answer_wait(&world, caller_submit(&caller, (struct request){
                                                   .op = OP_SCRIPT, .args = args, .arg_count = 8}));
    caller_close(&caller);
    world_run_for(&world, 500);
    EXPECT(quiet_ms_of("a") < 1000 && quiet_ms_of("b") < 1000);
    world_close(&world);
}
