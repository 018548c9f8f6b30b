/* A replica whose log device stalls must not queue the same data for it again and again. */
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "node/leaderless/inspect/replica_status.h"

#include <stdio.h>

#define KEYS 40

static uint64_t unapplied(node_id at)
{
    struct leaderless_status status;
    node_leaderless_status(loose_node(at)->leaderless, 0, &status);
    return status.unapplied;
}

/* Node 3 returns with a stalled disk after its peers have dropped the writes that it missed. */
static void fall_behind(void)
{
    loose_open(3, 3, 1);
    loose_set(1, LEVEL_ALL, "k7", "old");
    for (node_id at = 1; at <= 3; at++) {
        loose_node(at)->ctx->options.log_keep_bytes = 1000;
    }
    loose_cut_off(3, true);
    for (int i = 0; i < KEYS; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%d", i);
        loose_set(2, LEVEL_ONE, key, "new");
    }
    root_run_for(&world, 3000);
    world.places[3].disk_holds = true;
    loose_cut_off(3, false);
}

static void catch_up(void)
{
    world.places[3].disk_holds = false;
    loose_settle();
    REQUIRE(loose_holds(3, LEVEL_ONE, "k7", "new"));
    loose_close();
}

TEST(the_state_is_fetched_once_while_the_disk_stalls)
{
    fall_behind();
    root_run_for(&world, 10000);
    EXPECT(unapplied(3) == KEYS + 1);
    catch_up();
}

TEST(a_transfer_waits_while_the_log_has_too_much_to_write)
{
    fall_behind();
    loose_node(3)->ctx->options.log_pending_max = 500;
    root_run_for(&world, 10000);
    EXPECT(unapplied(3) < KEYS / 2);
    loose_node(3)->ctx->options.log_pending_max = 0;
    catch_up();
}

TEST(a_read_repair_that_is_sent_again_is_logged_once)
{
    loose_open(3, 3, 1);
    loose_set(1, LEVEL_ALL, "k", "old");
    loose_cut_off(1, true);
    loose_set(2, LEVEL_QUORUM, "k", "new");
    world_crash(&world, 3, 0);
    world.places[1].disk_holds = true;
    world_cut(&world, 1, 2, false);
    root_run_for(&world, 500);
    const uint64_t before = unapplied(1);
    const struct bytes key = bytes_of_text("k");
    const struct request get = {
        .op = OP_GET, .level = LEVEL_QUORUM, .keyspace = loose, .args = &key, .arg_count = 1};
    answer_ask(&world, 2, &answer, get, 5000);
    root_run_for(&world, 600);
    EXPECT(answer.count == 0 && unapplied(1) == before + 1);
    world.places[1].disk_holds = false;
    root_run_for(&world, 20);
    EXPECT(answer.count == 1 && answer.item.kind == REPLY_BULK);
    loose_close();
}

TEST(a_quorum_request_outlasts_a_stall_of_both_peers)
{
    loose_open(3, 3, 1);
    loose_set(1, LEVEL_ALL, "k", "old");
    const struct bytes args[] = {bytes_of_text("k")};
    static const enum op OPS[] = {OP_GET, OP_DEL};
    for (size_t i = 0; i < 2; i++) {
        loose_cut_off(1, true);
        root_run_for(&world, world.options.election_max_ms + 100);
        const struct request request = {
            .op = OPS[i], .level = LEVEL_QUORUM, .keyspace = loose, .args = args, .arg_count = 1};
        answer_ask(&world, 1, &answer, request, 5000);
        root_run_for(&world, 200);
        loose_cut_off(1, false);
        root_run_for(&world, 1000);
        EXPECT(answer.count == 1 && answer.item.kind == (i == 0 ? REPLY_BULK : REPLY_INTEGER));
    }
    loose_close();
}
