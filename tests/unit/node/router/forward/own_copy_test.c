/* A follower that has a large value gets only the leader's confirmation of it. */
#include "harness/node_inside.h"
#include "harness/node_world.h"

#define VALUE_SIZE 8192

static struct world world;
static struct pipeline pipeline;
static node_id leader;
static node_id follower;
static size_t values_sent;
static size_t replies_sent;
static bool follower_lags;
static bool keeps_reply;
static union {
    struct world_message message;
    uint8_t room[sizeof(struct world_message) + 256];
} kept;

static enum world_verdict judge(struct world *of, const struct world_message *sent)
{
    (void)of;
    const bool is_reply = world_message_type(sent) == PEER_FORWARD_REPLY;
    replies_sent += is_reply;
    values_sent += is_reply && sent->size > VALUE_SIZE;
    if (is_reply && keeps_reply) {
        REQUIRE(sizeof *sent + sent->size <= sizeof kept);
        memcpy(&kept, sent, sizeof *sent + sent->size);
        keeps_reply = false;
        return WORLD_DROP;
    }
    const bool is_lost =
        follower_lags && sent->to == follower && !is_reply && sent->size > VALUE_SIZE;
    return is_lost ? WORLD_DROP : WORLD_PASS;
}

static void set_to(char letter)
{
    static char value[VALUE_SIZE + 1];
    struct answer answer = {0};
    memset(value, letter, VALUE_SIZE);
    answer_set(&world, leader, &answer, "k", value);
    answer_wait(&world, &answer);
    REQUIRE(answer.item.kind == REPLY_STATUS);
    answer_deinit(&answer);
}

static void begin_get(struct answer *answer)
{
    values_sent = 0;
    replies_sent = 0;
    *answer = (struct answer){.request.pipeline = &pipeline};
    answer_get(&world, follower, answer, "k");
}

/* Returns the letter that the value consists of. */
static char end_get(struct answer *answer)
{
    answer_wait(&world, answer);
    REQUIRE(answer->item.kind == REPLY_BULK && answer->item.bytes.size == VALUE_SIZE);
    const char letter = (char)answer->item.bytes.data[VALUE_SIZE - 1];
    answer_deinit(answer);
    return letter;
}

static char get(void)
{
    struct answer answer;
    begin_get(&answer);
    return end_get(&answer);
}

static void open_cluster(void)
{
    world_open(&world, 3);
    leader = world_settle(&world);
    follower = world_other(&world, leader, leader);
    follower_lags = false;
    world.judge = judge;
    set_to('a');
    world_run_for(&world, 200);
    REQUIRE(get() == 'a' && values_sent == 1);
}

static void close_cluster(void)
{
    pipeline_deinit(&pipeline);
    world_close(&world);
}

TEST(a_large_value_that_the_follower_has_is_not_sent_again)
{
    open_cluster();
    EXPECT(get() == 'a' && values_sent == 0 && replies_sent == 1);
    set_to('b');
    world_run_for(&world, 200);
    EXPECT(get() == 'b' && values_sent == 0 && replies_sent == 1);
    close_cluster();
}

TEST(a_follower_that_lags_gets_the_value_in_the_first_reply)
{
    open_cluster();
    REQUIRE(get() == 'a');
    follower_lags = true;
    set_to('b');
    EXPECT(get() == 'b' && values_sent == 1 && replies_sent == 1);
    close_cluster();
}

TEST(a_copy_that_changes_before_the_reply_arrives_is_not_used_and_offers_pause)
{
    struct answer answer;
    open_cluster();
    REQUIRE(get() == 'a');
    keeps_reply = true;
    begin_get(&answer);
    world_run_for(&world, 5);
    set_to('b');
    for (int i = 0;
         i < 200 && node_raft(world.places[follower].node->groups, GROUP_FIRST)->applied_index <
                        node_raft(world.places[leader].node->groups, GROUP_FIRST)->applied_index;
         i++) {
        world_step(&world);
    }
    REQUIRE(!keeps_reply && answer.count == 0);
    world_post(&world, &kept.message, world.now_ms + 1);
    EXPECT(end_get(&answer) == 'b' && values_sent == 1);
    EXPECT(get() == 'b' && values_sent == 1);
    world_run_for(&world, 1000);
    EXPECT(get() == 'b' && get() == 'b' && values_sent == 0);
    close_cluster();
}
