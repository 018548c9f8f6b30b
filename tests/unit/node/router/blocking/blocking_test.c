/* Blocking commands on several nodes: who gets an element, and when. */
#include "base/os/heap.h"
#include "harness/root_world.h"
#include "node/links/peers.h"
#include "node/router/blocking/stream_history.h"
#include "node/router/blocking/unblock.h"
#include "node/router/blocking/waits.h"
#include "node/router/request/shard_state.h"
#include "unit/node/router/caller.h"

#define CALLERS 6

static struct world world;
static struct caller callers[CALLERS];
static size_t caller_count;

/* On a new connection; returns when the leader has heard of it. */
static struct answer *block(node_id id, const char *text)
{
    REQUIRE(caller_count < CALLERS);
    struct caller *caller = &callers[caller_count++];
    *caller = (struct caller){.world = &world, .node = id};
    struct answer *answer = caller_send(caller, text);
    world_run_for(&world, 20);
    return answer;
}

static void close_all(void)
{
    while (caller_count > 0) {
        caller_close(&callers[--caller_count]);
    }
    world_close(&world);
}

static bool says(const struct answer *answer, const char *wanted)
{
    return answer_says(&world, answer, wanted);
}

static raft_index last_index(node_id leader)
{
    return shard_at(&world, leader)->raft.log.last_index;
}

TEST(waiters_on_any_node_are_served_in_order_of_arrival)
{
    const node_id leader = open_one_shard(&world, 5);
    const struct answer *first = block(node_beside(&world, leader, false), "BLPOP q 0");
    const struct answer *second = block(leader, "BLPOP other q 0");
    const struct answer *third = block(node_beside(&world, leader, true), "BLPOP q 0");
    const struct answer *fourth = block(leader, "BLPOP q 0");
    const raft_index before = last_index(leader);
    EXPECT(node_says(&world, leader, "RPUSH q a b c", "3"));
    const struct answer *late = block(leader, "BLPOP q 0");
    EXPECT(says(first, "q a") && says(second, "q b") && says(third, "q c"));
    EXPECT(fourth->count == 0 && last_index(leader) == before + 4);
    EXPECT(node_says(&world, leader, "RPUSH q d", "1"));
    EXPECT(says(fourth, "q d") && late->count == 0);
    close_all();
}

TEST(held_waiters_take_nothing_and_keep_their_order)
{
    const node_id leader = open_one_shard(&world, 3);
    const node_id other = node_beside(&world, leader, true);
    struct router *router = world.places[other].node->router;
    const struct answer *first = block(other, "BLPOP q 0");
    const struct answer *second = block(other, "BLPOP q 0");
    EXPECT(router_hold_pops(router, true) == 0);
    EXPECT(node_says(&world, leader, "RPUSH q a b", "2"));
    world_run_for(&world, 5000);
    EXPECT(first->count == 0 && second->count == 0 && node_says(&world, leader, "LLEN q", "2"));
    EXPECT(router_hold_pops(router, false) == 0);
    world_run_for(&world, 50);
    EXPECT(says(first, "q a") && says(second, "q b"));
    close_all();
}

TEST(a_held_waiter_whose_client_leaves_takes_nothing)
{
    const node_id leader = open_one_shard(&world, 3);
    struct router *router = world.places[leader].node->router;
    (void)block(leader, "BLPOP q 0");
    EXPECT(router_hold_pops(router, true) == 0);
    EXPECT(node_says(&world, leader, "RPUSH q a", "1"));
    world_run_for(&world, 50);
    caller_close(&callers[--caller_count]);
    EXPECT(router_hold_pops(router, false) == 0);
    world_run_for(&world, 50);
    EXPECT(node_says(&world, leader, "LLEN q", "1"));
    close_all();
}

TEST(a_waiter_may_write_until_its_consumer_is_created)
{
    const node_id leader = open_one_shard(&world, 3);
    struct router *router = world.places[leader].node->router;
    EXPECT(node_says(&world, leader, "XGROUP CREATE s g $ MKSTREAM", "OK"));
    (void)block(leader, "XREADGROUP GROUP g c BLOCK 0 STREAMS s >");
    EXPECT(router_hold_pops(router, true) == 1);
    world_run_for(&world, 200);
    EXPECT(router_hold_pops(router, true) == 0);
    close_all();
}

static enum world_verdict count_waits(struct world *same, const struct world_message *message)
{
    *(size_t *)same->judge_context += world_message_type(message) == PEER_WAIT;
    return WORLD_PASS;
}

TEST(ten_thousand_idle_waiters_write_nothing_and_share_one_ping)
{
    const size_t count = 10000;
    const node_id leader = open_one_shard(&world, 3);
    const node_id follower = node_beside(&world, leader, true);
    const raft_index before = last_index(leader);
    const struct bytes args[] = {bytes_of_text("q"), bytes_of_text("0")};
    struct answer *answers = heap_alloc(count * sizeof *answers);
    for (size_t i = 0; i < count; i++) {
        answers[i].request.blocked = caller_ignore_blocked;
        answer_ask(&world, follower, &answers[i],
                   (struct request){.op = command_rows[CMD_BLPOP].op, .args = args, .arg_count = 2},
                   0);
    }
    world_run_for(&world, 100);
    size_t messages = 0;
    world.judge = count_waits;
    world.judge_context = &messages;
    world_run_for(&world, (uint64_t)world.options.request_timeout_ms + 1000);
    EXPECT(last_index(leader) == before && messages <= 21);
    EXPECT(node_says(&world, leader, "RPUSH q a", "1") && says(&answers[0], "q a"));
    world_run_for(&world, 100);
    EXPECT(last_index(leader) == before + 2 && answers[1].count == 0);
    world_close(&world);
    for (size_t i = 0; i < count; i++) {
        EXPECT(answers[i].count == 1);
        answer_deinit(&answers[i]);
    }
    heap_free(answers);
}

TEST(waiters_keep_their_order_through_an_election)
{
    for (int dies = 0; dies <= 1; dies++) {
        const node_id leader = open_one_shard(&world, 5);
        const node_id outside = node_beside(&world, leader, false);
        const node_id follower = node_beside(&world, leader, true);
        const struct answer *first = block(outside, "BRPOP q 0");
        const struct answer *second = block(follower, "BRPOP q 0");
        const struct answer *third = block(outside, "BRPOP q 0");
        isolate(&world, leader, true);
        if (dies) {
            world_crash(&world, leader, 0);
        }
        world_run_for(&world, 4000);
        EXPECT(node_says(&world, follower, "LPUSH q a b c", "3"));
        EXPECT(says(first, "q a") && says(second, "q b") && says(third, "q c"));
        close_all();
    }
}

TEST(a_waiter_that_is_gone_takes_nothing)
{
    const node_id leader = open_one_shard(&world, 5);
    const node_id follower = node_beside(&world, leader, true);
    const node_id dead = node_beside(&world, leader, false);
    struct answer *cancelled = block(follower, "BLPOP q 0");
    const struct answer *expired = block(follower, "BLPOP q 0.1");
    (void)block(dead, "BLPOP q 0");
    world_crash(&world, dead, 0);
    const node_id silent = node_beside(&world, leader, false);
    const struct answer *cut_off = block(silent, "BLPOP q 0");
    const struct answer *last = block(leader, "BLPOP q 0");
    EXPECT(says(expired, "nil"));
    isolate(&world, silent, true);
    EXPECT(node_says(&world, leader, "RPUSH q a", "1"));
    router_cancel(world.places[follower].node->router,
                  &cancelled->request); /* Its grant is on the way. */
    EXPECT(says(last, "q a") && cancelled->count == 0 && cut_off->count == 0);
    isolate(&world, silent, false);
    EXPECT(node_says(&world, leader, "RPUSH q b", "1") && says(cut_off, "q b"));
    close_all();
}

static enum world_verdict lose_replies(struct world *unused, const struct world_message *message)
{
    (void)unused;
    return world_message_type(message) == PEER_FORWARD_REPLY ? WORLD_DROP : WORLD_PASS;
}

TEST(an_element_in_flight_survives_the_timeout_an_unblock_and_the_leader)
{
    const node_id leader = open_one_shard(&world, 3);
    const node_id follower = node_beside(&world, leader, true);
    struct answer *waiter = block(follower, "BLPOP q 0.2");
    world.judge = lose_replies;
    EXPECT(node_says(&world, leader, "RPUSH q a", "1"));
    world_run_for(&world, 500);
    const uint8_t nil = REPLY_NIL_ARRAY;
    EXPECT(
        router_unblock(world.places[follower].node->router, &waiter->request, bytes_of(&nil, 1)));
    EXPECT(waiter->count == 0 && node_says(&world, leader, "LLEN q", "0"));
    world_crash(&world, leader, 0);
    world.judge = NULL;
    EXPECT(says(waiter, "q a"));
    close_all();
}

static enum world_verdict lose_raft(struct world *same, const struct world_message *message)
{
    (void)same;
    const enum peer_message_type type = world_message_type(message);
    return type == PEER_RAFT || type == PEER_RAFT_BATCH ? WORLD_DROP : WORLD_PASS;
}

/* Returns a waiter on `node` whose pop the leader has logged, but cannot commit. */
static struct answer *pop_in_doubt(node_id node, const char *command)
{
    world.judge = lose_raft;
    struct answer *waiter = block(node, command);
    world_run_for(&world, 4 * (uint64_t)world.options.request_timeout_ms);
    return waiter;
}

TEST(a_pop_in_doubt_waits_for_its_outcome_beyond_every_timeout)
{
    for (int is_forwarded = 0; is_forwarded <= 1; is_forwarded++) {
        const node_id leader = open_one_shard(&world, 3);
        EXPECT(node_says(&world, leader, "RPUSH q a", "1"));
        const struct answer *waiter =
            pop_in_doubt(is_forwarded ? node_beside(&world, leader, true) : leader, "BRPOP q 1");
        EXPECT(waiter->count == 0);
        world.judge = NULL;
        EXPECT(says(waiter, "q a") && node_says(&world, leader, "LLEN q", "0"));
        close_all();
    }
}

TEST(a_pop_in_doubt_is_not_sent_again_for_a_client_that_has_left)
{
    const node_id leader = open_one_shard(&world, 3);
    const node_id follower = node_beside(&world, leader, true);
    EXPECT(node_says(&world, leader, "RPUSH q a", "1"));
    struct answer *waiter = pop_in_doubt(leader, "BRPOP q 0");
    isolate(&world, leader, true);
    world.judge = NULL;
    world_run_for(&world, 4000);
    /* Let the next deadline pass, so that the one after it does not end the wait first. */
    EXPECT(node_says(&world, follower, "LLEN q", "1"));
    world_run_for(&world, 1100);
    const uint8_t nil = REPLY_NIL_ARRAY;
    EXPECT(router_unblock(world.places[leader].node->router, &waiter->request, bytes_of(&nil, 1)));
    isolate(&world, leader, false);
    EXPECT(says(waiter, "nil") && node_says(&world, follower, "LLEN q", "1"));
    close_all();
}

TEST(a_timeout_is_not_answered_by_a_deposed_leader)
{
    const node_id leader = open_one_shard(&world, 3);
    const node_id follower = node_beside(&world, leader, true);
    const struct answer *waiter = block(leader, "BLPOP q 2");
    const struct answer *patient = block(leader, "BLPOP r 0");
    isolate(&world, leader, true);
    EXPECT(node_says(&world, follower, "RPUSH q a", "1"));
    EXPECT(says(waiter, "CLUSTERDOWN") && says(patient, "CLUSTERDOWN"));
    EXPECT(says(block(leader, "BLPOP q 0"), "CLUSTERDOWN"));
    isolate(&world, leader, false);
    EXPECT(node_says(&world, follower, "BLPOP q 0.001", "q a"));
    EXPECT(node_says(&world, follower, "RPUSH r b", "1") &&
           says(block(leader, "BLPOP r 0"), "r b"));
    close_all();
}

TEST(another_type_fails_a_new_command_and_wakes_no_waiter)
{
    const node_id leader = open_one_shard(&world, 3);
    const node_id follower = node_beside(&world, leader, true);
    const struct answer *waiter = block(follower, "BLPOP a b 0");
    EXPECT(node_says(&world, leader, "SET a text", "OK"));
    EXPECT(node_says(&world, follower, "BLPOP a b 0", "WRONGTYPE"));
    EXPECT(waiter->count == 0);
    /* As in Redis 7.4, a command that is woken runs anew. */
    EXPECT(node_says(&world, leader, "RPUSH b x", "1") && says(waiter, "WRONGTYPE"));
    EXPECT(node_says(&world, leader, "LLEN b", "1"));
    close_all();
}

TEST(moves_and_counted_pops_wait)
{
    const node_id leader = open_one_shard(&world, 3);
    const node_id follower = node_beside(&world, leader, true);
    const struct answer *many = block(leader, "BLMPOP 0 2 x b RIGHT COUNT 5");
    const struct answer *move = block(follower, "BLMOVE a b LEFT LEFT 0");
    const struct answer *least = block(follower, "BZPOPMIN y z 0");
    const struct answer *most = block(leader, "BZMPOP 0 2 y z MAX COUNT 2");
    EXPECT(node_says(&world, leader, "RPUSH a 1", "1") && says(move, "1") && says(many, "b 1"));
    EXPECT(node_says(&world, leader, "ZADD z 1 a 2 b 3 c", "3"));
    EXPECT(says(least, "z a 1") && says(most, "z c 3 b 2"));
    close_all();
}

TEST(all_readers_of_a_stream_get_an_entry_and_one_of_each_group)
{
    const node_id leader = open_one_shard(&world, 3);
    const node_id follower = node_beside(&world, leader, true);
    EXPECT(node_says(&world, leader, "XADD s 1-0 f old", "1-0"));
    EXPECT(node_says(&world, leader, "XGROUP CREATE s g $", "OK"));
    const struct answer *reader = block(follower, "XREAD BLOCK 0 STREAMS t s $ $");
    const struct answer *ahead = block(leader, "XREAD BLOCK 0 STREAMS s 2-0");
    const struct answer *one = block(follower, "XREADGROUP GROUP g one BLOCK 0 STREAMS s >");
    const struct answer *two = block(follower, "XREADGROUP GROUP g two BLOCK 0 STREAMS s >");
    EXPECT(node_says(&world, leader, "XADD s 2-0 f new", "2-0"));
    EXPECT(says(reader, "s 2-0 f new") && says(one, "s 2-0 f new"));
    EXPECT(ahead->count == 0 && two->count == 0);
    EXPECT(node_says(&world, leader, "DEL s", "1") && says(two, "NOGROUP"));
    EXPECT(node_says(&world, leader, "XADD s 3-0 f last", "3-0") && says(ahead, "s 3-0 f last"));
    close_all();
}

TEST(a_reader_gets_the_first_entry_although_later_ones_have_replaced_it)
{
    static const char *const REMOVALS[] = {"XADD s MAXLEN 1 2 f w", "DEL s", "XDEL s 1"};
    for (size_t i = 0; i < sizeof REMOVALS / sizeof REMOVALS[0]; i++) {
        const node_id leader = open_one_shard(&world, 3);
        const struct answer *local = block(leader, "XREAD BLOCK 0 STREAMS s 0");
        const struct answer *remote =
            block(leader % 3 + 1, "XREAD COUNT 1 BLOCK 0 STREAMS t s $ $");
        struct caller writer = {.world = &world, .node = leader};
        (void)caller_send(&writer, "XADD s 1 f v");
        (void)caller_send(&writer, REMOVALS[i]);
        EXPECT(says(caller_send(&writer, "XADD s 3 f x"), "3-0"));
        EXPECT(says(local, "s 1-0 f v") && says(remote, "s 1-0 f v"));
        caller_close(&writer);
        close_all();
    }
}

/* A reader that has registered through a relay. */
struct relayed_reader {
    node_id leader;
    node_id origin;
    struct peer_path *path;
    const struct answer *answer;
};

static struct relayed_reader block_through_relay(void)
{
    struct relayed_reader reader = {.leader = open_one_shard(&world, 3)};
    reader.origin = reader.leader % 3 + 1;
    reader.path = &links_peer(world.places[reader.origin].node->links, reader.leader)->router->path;
    reader.path->via = reader.origin % 3 + 1;
    reader.answer = block(reader.origin, "XREAD BLOCK 0 STREAMS s 0");
    return reader;
}

/* By message type. */
static uint8_t delays_ms[UINT8_MAX + 1];

static enum world_verdict delay_by_type(struct world *same, const struct world_message *message)
{
    const uint8_t delay_ms = delays_ms[world_message_type(message)];
    if (delay_ms == 0) {
        return WORLD_PASS;
    }
    world_post(same, message, same->now_ms + delay_ms);
    return WORLD_DROP;
}

static void delay(enum peer_message_type type, uint8_t delay_ms)
{
    delays_ms[type] = delay_ms;
    world.judge = delay_by_type;
}

static void add_first_entry(const struct relayed_reader *reader)
{
    REQUIRE(node_says(&world, reader->leader, "XADD s 1 f v", "1-0"));
}

static bool gets_first_entry_after_trim(const struct relayed_reader *reader)
{
    REQUIRE(node_says(&world, reader->leader, "XADD s MAXLEN 1 2 f w", "2-0"));
    const bool has_entry = says(reader->answer, "s 1-0 f v");
    memset(delays_ms, 0, sizeof delays_ms);
    close_all();
    return has_entry;
}

TEST(a_direct_reply_does_not_overtake_a_relayed_entry)
{
    const struct relayed_reader reader = block_through_relay();
    reader.path->via = NODE_NONE;
    delay(PEER_RELAY, 20);
    add_first_entry(&reader);
    world_run_for(&world, 20);
    EXPECT(gets_first_entry_after_trim(&reader));
}

TEST(a_relayed_reply_does_not_overtake_a_direct_entry)
{
    const struct relayed_reader reader = block_through_relay();
    delay(PEER_RELAY, 20);
    add_first_entry(&reader);
    world_run_for(&world, 45);
    reader.path->via = NODE_NONE;
    delay(PEER_WAIT_REPLY, 200);
    (void)block(reader.origin, "BLPOP q 0");
    EXPECT(gets_first_entry_after_trim(&reader));
}

TEST(a_reader_gets_a_trimmed_entry_although_a_change_of_path_ends_its_session)
{
    const struct relayed_reader reader = block_through_relay();
    delay(PEER_RELAY, 50);
    add_first_entry(&reader);
    (void)block(reader.origin, "BLPOP q 0");
    reader.path->via = NODE_NONE;
    delay(PEER_WAIT_REPLY, 30);
    (void)block(reader.origin, "BLPOP q 0");
    EXPECT(gets_first_entry_after_trim(&reader));
}

TEST(a_reader_gets_a_trimmed_entry_that_was_uncommitted_when_its_session_ended)
{
    const struct relayed_reader reader = block_through_relay();
    delay(PEER_RELAY, 50);
    world.places[reader.leader].disk_holds = true;
    (void)block(reader.leader, "XADD s 1 f v");
    (void)block(reader.origin, "BLPOP q 0");
    reader.path->via = NODE_NONE;
    delay(PEER_WAIT_REPLY, 50);
    (void)block(reader.origin, "BLPOP q 0");
    world.places[reader.leader].disk_holds = false;
    EXPECT(gets_first_entry_after_trim(&reader));
}

static void sync_nothing(void *unused)
{
    (void)unused;
}

TEST(a_reader_gets_a_deleted_entry_although_large_reads_wait_for_memory)
{
    const node_id leader = open_one_shard(&world, 3);
    const struct answer *reader = block(leader % 3 + 1, "XREAD BLOCK 0 STREAMS s 0");
    struct memory_ledger *ledger = world.places[leader].node->ctx->ledger;
    struct command_memory memory = {.limit = 1 << 20, .ledger = ledger};
    ledger_open(ledger, 1, 4, (struct ledger_host){.sync = sync_nothing});
    shard_at(&world, leader)->machine.meter.node = &memory;
    struct caller writer = {.world = &world, .node = leader};
    (void)caller_send(&writer, "XADD s 1 f v");
    (void)caller_send(&writer, "DEL s");
    EXPECT(says(caller_send(&writer, "XADD s 2 f w"), "2-0") && ledger->waits_total > 0);
    EXPECT(says(reader, "s 1-0 f v"));
    caller_close(&writer);
    close_all();
}

TEST(a_reader_gets_all_its_streams_if_only_older_entries_were_trimmed)
{
    const node_id leader = open_one_shard(&world, 3);
    REQUIRE(node_says(&world, leader, "XADD s 1 f old", "1-0"));
    const struct answer *reader = block(leader % 3 + 1, "XREAD BLOCK 0 STREAMS t s $ $");
    struct caller writer = {.world = &world, .node = leader};
    (void)caller_send(&writer, "XADD s 2 f v");
    (void)caller_send(&writer, "XADD t 1 f w");
    (void)caller_send(&writer, "XADD s MAXLEN 2 3 f x");
    EXPECT(says(reader, "t 1-0 f w s 2-0 f v 3-0 f x"));
    caller_close(&writer);
    close_all();
}

TEST(an_error_that_ends_a_wait_halts_a_strict_pipeline)
{
    const node_id leader = open_one_shard(&world, 3);
    struct answer *waiter = block(leader, "BLPOP q 0");
    callers[0].pipeline.on_error = ON_ERROR_STRICT;
    struct buf error = {0};
    reply_error(&error, "NOPERM", "revoked");
    EXPECT(router_unblock(world.places[leader].node->router, &waiter->request, buf_bytes(&error)));
    EXPECT(says(waiter, "NOPERM") && says(caller_send(&callers[0], "RPUSH q 1"), "HALTED"));
    buf_deinit(&error);
    close_all();
}

static void reshard(uint16_t shards)
{
    const struct cluster_keyspace *keyspace = &root_map(&world)->keyspaces[0];
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_RESHARD, .made_for = keyspace->changed, .keyspace = *keyspace};
    command.keyspace.shard_count = shards;
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
    for (int i = 0; i < 60000 && root_map(&world)->keyspaces[0].next_count > 0; i++) {
        world_step(&world);
    }
}

static enum world_verdict drop_waits(struct world *same, const struct world_message *message)
{
    (void)same;
    return world_message_type(message) == PEER_WAIT ? WORLD_DROP : WORLD_PASS;
}

TEST(a_reader_gets_an_entry_that_is_deleted_before_it_reaches_its_new_shard_or_leader)
{
    for (int reshards = 0; reshards <= 1; reshards++) {
        world_prepare(&world, 3);
        root_open(&world);
        REQUIRE(node_says(&world, 1, "SET ready 1", "OK"));
        const node_id leader = world_leader(&world);
        const node_id one = leader % 3 + 1;
        const struct answer *first = block(one, "XREAD BLOCK 0 STREAMS a $");
        const struct answer *second = block(one % 3 + 1, "XREAD BLOCK 0 STREAMS a 1");
        world_run_for(&world, 200);
        world.judge = drop_waits;
        if (reshards) {
            reshard(4);
        } else {
            world_crash(&world, leader, 0);
        }
        EXPECT(node_says(&world, one, "XADD a 1 f v", "1-0") &&
               node_says(&world, one, "XADD a 2 f w", "2-0") &&
               node_says(&world, one, "DEL a", "1"));
        const struct answer *late = block(one, "XREAD BLOCK 0 STREAMS a 0");
        const struct answer *later = block(one % 3 + 1, "XREAD BLOCK 0 STREAMS a 0");
        world.judge = NULL;
        world_run_for(&world, 2000);
        EXPECT(first->count == 1 && first->item.kind == REPLY_ENTRIES && says(second, "a 2-0 f w"));
        EXPECT(late->count == 0 && later->count == 0);
        close_all();
    }
}

static enum world_verdict drop_from(struct world *same, const struct world_message *message)
{
    return message->from == *(node_id *)same->judge_context ? WORLD_DROP : WORLD_PASS;
}

/* No connection breaks, so the others learn of it from the next message of the node. */
static void restart_unnoticed(node_id id)
{
    world.stopping = true;
    node_free(world.places[id].node);
    world.stopping = false;
    world.places[id].node = NULL;
    world_start(&world, id);
}

TEST(a_reader_gets_no_entry_that_was_kept_for_an_earlier_process_of_its_node)
{
    const node_id leader = open_one_shard(&world, 3);
    node_id restarted = node_beside(&world, leader, true);
    (void)block(restarted, "XREAD BLOCK 0 STREAMS a 0");
    world.judge = drop_from;
    world.judge_context = &restarted;
    caller_close(&callers[--caller_count]);
    EXPECT(node_says(&world, leader, "XADD a 1 f v", "1-0") &&
           node_says(&world, leader, "DEL a", "1"));
    restart_unnoticed(restarted);
    const struct answer *reader = block(restarted, "XREAD BLOCK 0 STREAMS b 0");
    world.judge = NULL;
    world_run_for(&world, 2000);
    EXPECT(node_says(&world, leader, "XADD b 2 f w", "2-0") && says(reader, "b 2-0 f w"));
    close_all();
}

TEST(a_memory_budget_limits_the_entries_that_are_kept_for_moving_readers)
{
    const size_t size = (size_t)64 * 1024;
    const node_id leader = open_one_shard(&world, 3);
    world.places[leader].node->ctx->options.stream_history_max = 16 * size;
    struct router *router = world.places[leader].node->router;
    stream_history_record(router, GROUP_FIRST, UINT64_MAX);
    struct buf line = {0};
    for (int i = 10; i < 40; i++) {
        buf_clear(&line);
        buf_append_format(&line, "XADD s%d 1 f %0*d", i, (int)size, 0);
        buf_append_uint(&line, 0, 1);
        REQUIRE(node_says(&world, leader, (const char *)buf_bytes(&line).data, "1-0"));
    }
    for (int is_recent = 0; is_recent <= 1; is_recent++) {
        const struct bytes pair[] = {bytes_of_text(is_recent ? "s38" : "s10"), bytes_of_text("0")};
        buf_clear(&line);
        stream_history_read(router, GROUP_FIRST, pair, 0, &line);
        EXPECT((buf_size(&line) > size) == is_recent);
    }
    buf_deinit(&line);
    close_all();
}

TEST(waiters_follow_their_keys_through_reshards)
{
    static const char *const LINES[][3] = {{"BLPOP a 0", "RPUSH a 1", "a 1"},
                                           {"BLPOP b 0", "RPUSH b 2", "b 2"},
                                           {"BLPOP c 0", "RPUSH c 3", "c 3"}};
    world_prepare(&world, 3);
    root_open(&world);
    for (uint16_t shards = 4; shards > 0; shards = shards == 4 ? 1 : 0) {
        const struct answer *waiters[3];
        for (node_id id = 1; id <= 3; id++) {
            waiters[id - 1] = block(id, LINES[id - 1][0]);
        }
        reshard(shards);
        for (size_t i = 0; i < 3; i++) {
            EXPECT(node_says(&world, 1, LINES[i][1], "1") && says(waiters[i], LINES[i][2]));
        }
    }
    close_all();
}

TEST(a_message_that_is_read_is_written_back_as_the_same_bytes)
{
    struct prng prng;
    prng_init(&prng, 11);
    size_t accepted = 0;
    for (int i = 0; i < 20000; i++) {
        uint8_t bytes[64];
        for (size_t at = 0; at < sizeof bytes; at++) {
            bytes[at] = (uint8_t)prng_below(&prng, at == 37 ? 3 : 12);
        }
        const struct bytes in = bytes_of(bytes, prng_below(&prng, sizeof bytes));
        struct reader r = reader_of(in);
        struct wait_message message;
        if (wait_message_read(&r, &message)) {
            struct buf out = {0};
            wait_message_write(&out, &message);
            EXPECT(bytes_equal(buf_bytes(&out), in));
            buf_deinit(&out);
            accepted++;
        }
    }
    EXPECT(accepted > 100);
}

static bool has_entry(const struct answer *answer, const char *id)
{
    const struct bytes reply = buf_bytes(&answer->reply);
    return answer->count == 1 && memmem(reply.data, reply.size, id, strlen(id)) != NULL;
}

TEST(a_reader_with_claim_wakes_when_an_entry_is_released_or_has_become_idle)
{
    static const char *const read = "XREADGROUP GROUP g d COUNT 1 BLOCK 0 CLAIM 5000 STREAMS s >";
    for (int elects = 0; elects <= 1; elects++) {
        const node_id leader = open_one_shard(&world, 5);
        const node_id follower = node_beside(&world, leader, true);
        EXPECT(node_says(&world, leader, "XADD s 1 f v", "1-0"));
        EXPECT(node_says(&world, leader, "XADD s 2 f v", "2-0"));
        EXPECT(node_says(&world, leader, "XGROUP CREATE s g 2", "OK"));
        EXPECT(node_says(&world, leader, "XCLAIM s g c 0 1 2 FORCE JUSTID", "1-0 2-0"));
        const struct answer *first = block(follower, read);
        const struct answer *second = block(node_beside(&world, leader, false), read);
        EXPECT(first->count == 0 && node_says(&world, leader, "XNACK s g FAIL IDS 1 2", "1"));
        world_run_for(&world, 200);
        EXPECT(has_entry(first, "2-0"));
        const raft_index before = last_index(leader);
        isolate(&world, leader, elects);
        world_run_for(&world, 4500);
        EXPECT(second->count == 0 && last_index(leader) == before);
        world_run_for(&world, 400);
        EXPECT(has_entry(second, "1-0"));
        close_all();
    }
}

TEST(readers_of_a_group_are_served_in_order_with_and_without_claim)
{
    static const char *const reads[] = {
        "XREADGROUP GROUP g a COUNT 1 BLOCK 0 CLAIM 900000 STREAMS s >",
        "XREADGROUP GROUP g b COUNT 1 BLOCK 0 STREAMS s >",
        "XREADGROUP GROUP g c COUNT 1 BLOCK 0 CLAIM 800000 STREAMS s >"};
    for (size_t first = 0; first < 3; first++) {
        const node_id leader = open_one_shard(&world, 3);
        EXPECT(node_says(&world, leader, "XGROUP CREATE s g 0 MKSTREAM", "OK"));
        const struct answer *readers[3];
        for (size_t i = 0; i < 3; i++) {
            readers[i] = block(leader, reads[(first + i) % 3]);
        }
        EXPECT(node_says(&world, leader, "XADD s 1 f v", "1-0") &&
               node_says(&world, leader, "XADD s 2 f v", "2-0"));
        world_run_for(&world, 200);
        EXPECT(has_entry(readers[0], "1-0") && has_entry(readers[1], "2-0"));
        EXPECT(readers[2]->count == 0);
        close_all();
    }
}

TEST(a_reader_with_claim_takes_an_idle_entry_past_earlier_readers_that_cannot)
{
    const node_id leader = open_one_shard(&world, 3);
    EXPECT(node_says(&world, leader, "XADD s 1 f v", "1-0"));
    EXPECT(node_says(&world, leader, "XGROUP CREATE s g 1", "OK"));
    EXPECT(node_says(&world, leader, "XCLAIM s g c 0 1 FORCE JUSTID", "1-0"));
    const struct answer *plain = block(leader, "XREADGROUP GROUP g a BLOCK 0 STREAMS s >");
    const struct answer *slow =
        block(leader, "XREADGROUP GROUP g b BLOCK 0 CLAIM 3000 STREAMS s >");
    const struct answer *quick =
        block(leader, "XREADGROUP GROUP g d BLOCK 0 CLAIM 1000 STREAMS s >");
    world_run_for(&world, 1500);
    EXPECT(has_entry(quick, "1-0") && slow->count == 0);
    world_run_for(&world, 3000);
    EXPECT(has_entry(slow, "1-0") && plain->count == 0);
    close_all();
}

/* Passes as many Raft messages as the context says. */
static enum world_verdict lose_later_raft(struct world *same, const struct world_message *message)
{
    size_t *left = same->judge_context;
    if (lose_raft(same, message) == WORLD_PASS) {
        return WORLD_PASS;
    }
    *left -= *left > 0;
    return *left > 0 ? WORLD_PASS : WORLD_DROP;
}

TEST(a_pop_across_shards_loses_no_element_wherever_the_shards_stall)
{
    world_prepare(&world, 3);
    root_open(&world);
    reshard(4);
    size_t waited_count = 0;
    for (size_t passed = 1; passed < 40; passed += 2) {
        EXPECT(node_says(&world, 1, "RPUSH b 1", "1"));
        size_t left = passed;
        world.judge = lose_later_raft;
        world.judge_context = &left;
        const struct answer *waiter = block(1, "BLPOP a b 0");
        world_run_for(&world, 2 * (uint64_t)world.options.request_timeout_ms);
        waited_count += waiter->count == 0;
        world.judge = NULL;
        world_run_for(&world, 4000);
        REQUIRE(waiter->count == 1 && waiter->request.error != ERROR_OUTCOMEUNKNOWN);
        EXPECT(node_says(&world, 1, "DEL b", waiter->request.error == ERROR_NONE ? "0" : "1"));
        caller_close(&callers[--caller_count]);
    }
    EXPECT(waited_count > 0);
    close_all();
}

/* Fills "b", and a little later "a". Returns whether both pushes came before the pop. */
static bool pushes_precede_pop(uint64_t ms)
{
    const struct answer *waiter = block((node_id)(1 + ms % 3), "BLPOP a b 0");
    world_run_for(&world, 100);
    struct caller pusher = {.world = &world, .node = 1};
    struct caller other = {.world = &world, .node = 1};
    (void)caller_send(&pusher, "RPUSH b 1");
    world_run_for(&world, ms / 3);
    (void)caller_send(&other, "RPUSH a 2");
    const struct answer *left = caller_send(&other, "LLEN b");
    answer_wait(&world, left);
    answer_wait(&world, waiter);
    const bool precede = left->item.integer == 1;
    REQUIRE(!precede || says(waiter, "a 2"));
    REQUIRE(node_says(&world, 1, "DEL a b", "1"));
    caller_close(&pusher);
    caller_close(&other);
    caller_close(&callers[--caller_count]);
    return precede;
}

/* Both pushes precede the pop. On one server it could not take from "b" while "a" has an element.
 */
TEST(a_pop_takes_from_its_first_key_if_that_was_filled_after_the_grant)
{
    for (uint16_t shards = 1; shards <= 4; shards += 3) {
        world_prepare(&world, 3);
        root_open(&world);
        if (shards > 1) {
            reshard(shards);
        }
        size_t first_count = 0;
        for (uint64_t ms = 0; ms < 24; ms++) {
            first_count += pushes_precede_pop(ms);
        }
        EXPECT(first_count > 0);
        close_all();
    }
}
