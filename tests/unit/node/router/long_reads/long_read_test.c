/* Long commands at a node: others are served meanwhile, and a read sees one state to its end. */
#include "base/os/heap.h"
#include "base/resources/ledger.h"
#include "db/script/evaluate.h"
#include "harness/root_world.h"
#include "node/links/pieces.h"
#include "node/raft/apply/apply.h"
#include "node/router/long_runs/long_runs.h"
#include "node/router/request/router_state.h"
#include "unit/node/router/caller.h"

#define ELEMENTS    6000
#define LAST_INDEX  "5999"
#define SLICE_STEPS 300
#define FIND_LAST   "LPOS list last"
#define SORT_LAST   "SORT_RO list ALPHA DESC LIMIT 0 1"
#define MEMORY_MAX  ((uint64_t)1 << 20)

static struct world world;

/* Starts three nodes whose slices are tiny, and stores the list. Returns the leader. */
static node_id open_with_memory(uint64_t command_memory_max)
{
    world_prepare(&world, 3);
    world.options.command_memory_max = command_memory_max;
    world.options.replication = 3;
    world.options.command_slice_steps = SLICE_STEPS;
    world.options.wal_segment_size = world.options.log_keep_bytes = (uint64_t)64 * 1024;
    world.options.log_retain_min = 1;
    world.dials = true;
    for (node_id id = 1; id <= 3; id++) {
        world_start(&world, id);
    }
    world_run_for(&world, 2000);
    static struct bytes words[1 + ELEMENTS];
    for (size_t i = 0; i <= ELEMENTS; i++) {
        words[i] = bytes_of_text(i == 0 ? "list" : i < ELEMENTS ? "e" : "last");
    }
    struct answer push = {0};
    REQUIRE(node_says(&world, 1, "SET short 1", "OK"));
    answer_ask(&world, 1, &push,
               (struct request){.op = OP_RPUSH, .args = words, .arg_count = 1 + ELEMENTS}, 0);
    REQUIRE(answer_says(&world, &push, "6000"));
    answer_deinit(&push);
    world_run_for(&world, 1000);
    return world_leader(&world);
}

static node_id open_with_list(void)
{
    return open_with_memory(0);
}

static struct request find_last(void)
{
    static struct bytes words[3];
    words[0] = bytes_of_text("LPOS");
    words[1] = bytes_of_text("list");
    words[2] = bytes_of_text("last");
    struct request read = {0};
    struct buf error = {0};
    REQUIRE(command_parse(&(struct parse){.command = commands_find_line(words, 3),
                                          .args = words,
                                          .arg_count = 3,
                                          .request = &read,
                                          .error = &error}));
    return read;
}

static void await_running(const struct answer *answer)
{
    for (int i = 0; i < 100 && answer->request.state != REQUEST_RUNNING; i++) {
        world_step(&world);
    }
    world_run_for(&world, 3);
    REQUIRE(answer->request.state == REQUEST_RUNNING);
}

static bool has_long_runs(node_id id)
{
    return !list_is_empty(&world.places[id].node->router->long_runs->all);
}

TEST(a_long_read_sees_its_first_state_while_the_key_is_read_changed_and_flushed)
{
    struct caller caller = {.world = &world, .node = open_with_list()};
    const struct answer *read = caller_send(&caller, FIND_LAST);
    await_running(read);
    EXPECT(node_says(&world, caller.node, "GET short", "1"));
    EXPECT(node_says(&world, caller.node, "LSET list -1 other", "OK"));
    EXPECT(node_says(&world, caller.node, "FLUSHDB", "OK"));
    EXPECT(node_says(&world, caller.node, "LLEN list", "0"));
    EXPECT(read->count == 0 && answer_says(&world, read, LAST_INDEX));
    caller_close(&caller);
    world_close(&world);
}

TEST(a_queued_long_read_takes_its_snapshot_when_it_starts)
{
    struct caller first = {.world = &world, .node = open_with_list()};
    struct caller second = first;
    const struct answer *running = caller_send(&first, FIND_LAST);
    await_running(running);
    const struct answer *queued = caller_send(&second, FIND_LAST);
    await_running(queued);
    EXPECT(node_says(&world, first.node, "LPUSH list e", "6001") && running->count == 0);
    EXPECT(answer_says(&world, running, LAST_INDEX) && answer_says(&world, queued, "6000"));
    caller_close(&first);
    caller_close(&second);
    world_close(&world);
}

/* The script waits for another connection's, while the command behind it could start at once. */
TEST(a_long_read_sees_no_older_state_than_the_queued_script_before_it_in_its_pipeline)
{
    const node_id leader = open_with_list();
    const struct bytes code = bytes_of_text("return redis.call('lpos', KEYS[1], 'last')");
    const struct script_sha sha = script_sha_of(code);
    const struct bytes args[] = {script_sha_bytes(&sha), code, {0}, {0}, {0}, bytes_of_text("1"),
                                 bytes_of_text("list")};
    const struct request script = {.op = OP_SCRIPT_RO, .args = args, .arg_count = 7};
    for (int round = 0; round < 2; round++) {
        struct answer other = {0};
        answer_ask(&world, leader, &other, script, 0);
        await_running(&other);
        struct caller caller = {.world = &world,
                                .node = round == 0 ? leader : node_beside(&world, leader, true)};
        const struct answer *before = caller_submit(&caller, script);
        const struct answer *behind = caller_send(&caller, SORT_LAST);
        world_run_for(&world, 20);
        char line[32];
        (void)snprintf(line, sizeof line, "LPUSH list z%d", round);
        REQUIRE(node_says(&world, leader, line, round == 0 ? "6001" : "6002") && other.count == 0);
        EXPECT(answer_says(&world, before, round == 0 ? "6000" : "6001"));
        EXPECT(answer_says(&world, behind, round == 0 ? "z0" : "z1"));
        answer_deinit(&other);
        caller_close(&caller);
    }
    world_close(&world);
}

static struct world_message *held_reply;

static enum world_verdict hold_first_reply(struct world *judged,
                                           const struct world_message *message)
{
    (void)judged;
    if (world_message_type(message) == PEER_FORWARD_REPLY && held_reply == NULL) {
        held_reply = heap_alloc(sizeof *message + message->size);
        memcpy(held_reply, message, sizeof *message + message->size);
        return WORLD_DROP;
    }
    return world_message_type(message) == PEER_FORWARD_CHECK ? WORLD_DROP : WORLD_PASS;
}

/* The leader serves the GETs while the long read is queued. The reply to the first GET arrives
 * after that to the long read: never, once or twice. */
TEST(a_forwarded_read_sees_no_older_state_than_the_queued_read_before_it)
{
    for (int copies = 0; copies <= 2; copies++) {
        struct caller other = {.world = &world, .node = open_with_list()};
        struct caller caller = {.world = &world, .node = node_beside(&world, other.node, true)};
        await_running(caller_send(&other, FIND_LAST));
        world.judge = hold_first_reply;
        const struct answer *queued = caller_send(&caller, FIND_LAST);
        const struct answer *second = caller_send(&caller, "GET short");
        const struct answer *third = caller_send(&caller, "GET short");
        world_run_for(&world, 10);
        REQUIRE(held_reply != NULL && node_says(&world, other.node, "SET short 2", "OK"));
        REQUIRE(node_says(&world, other.node, "LPUSH list e", "6001"));
        EXPECT(answer_says(&world, queued, "6000"));
        world.judge = NULL;
        for (int i = 0; i < copies; i++) {
            world_post(&world, held_reply, world.now_ms + 1);
        }
        EXPECT(answer_says(&world, second, "2") && answer_says(&world, third, "2"));
        heap_free(held_reply);
        held_reply = NULL;
        caller_close(&other);
        caller_close(&caller);
        world_close(&world);
    }
}

static bool is_always_full(struct engine *engine)
{
    (void)engine;
    return true;
}

/* Makes the node's engine report that snapshots fill its memory. */
static void fill_with_snapshots(node_id id)
{
    static struct engine_ops full;
    struct engine *engine = world.places[id].node->ctx->engine;
    full = *engine->ops;
    full.is_full_of_snapshots = is_always_full;
    engine->ops = &full;
}

static enum world_verdict drop_pieces(struct world *judged, const struct world_message *message)
{
    (void)judged;
    return world_message_type(message) == PEER_PIECE ? WORLD_DROP : WORLD_PASS;
}

TEST(a_reply_in_pieces_shows_no_older_state_than_the_queued_read_before_it)
{
    static char value[4096];
    struct caller other = {.world = &world, .node = open_with_list()};
    struct caller caller = {.world = &world, .node = node_beside(&world, other.node, true)};
    struct answer set = {0};
    memset(value, 'v', sizeof value - 1);
    answer_set(&world, other.node, &set, "large", value);
    answer_wait(&world, &set);
    pieces_set_limit(world.places[other.node].node->links, 1024);
    pieces_set_frame_limit(world.places[other.node].node->links, 2048, MEMORY_MAX);
    fill_with_snapshots(other.node); /* So the queued read takes none yet. */
    await_running(caller_send(&other, FIND_LAST));
    world.judge = drop_pieces;
    const struct answer *queued = caller_send(&caller, FIND_LAST);
    const struct answer *behind = caller_send(&caller, "GET large");
    world_run_for(&world, 10);
    REQUIRE(node_says(&world, other.node, "SET large new", "OK"));
    REQUIRE(node_says(&world, other.node, "LPUSH list e", "6001"));
    EXPECT(answer_says(&world, queued, "6000"));
    world.judge = NULL;
    EXPECT(answer_says(&world, behind, "new"));
    answer_deinit(&set);
    caller_close(&other);
    caller_close(&caller);
    world_close(&world);
}

TEST(a_forwarded_long_read_delays_no_pipeline_of_another_connection)
{
    static char value[4096];
    memset(value, 'v', sizeof value - 1);
    const node_id leader = open_with_list();
    struct caller slow = {.world = &world, .node = node_beside(&world, leader, true)};
    struct caller quick = slow;
    struct node *origin = world.places[slow.node].node;
    struct answer set = {0};
    answer_set(&world, leader, &set, "large", value);
    answer_wait(&world, &set);
    pieces_set_limit(world.places[leader].node->links, 1024);
    pieces_set_frame_limit(world.places[leader].node->links, 2048, MEMORY_MAX);
    const struct answer *read = caller_send(&slow, FIND_LAST);
    world_run_for(&world, 5);
    origin->router->lanes.last_pipeline_id += FORWARD_STREAMS - 1; /* They share a stream. */
    const uint64_t forwarded = origin->ctx->counters.forwarded_total;
    const struct answer *first = caller_send(&quick, "GET short");
    const struct answer *second = caller_send(&quick, "GET large");
    EXPECT(answer_says(&world, first, "1") && answer_says(&world, second, value));
    EXPECT(read->count == 0 && origin->ctx->counters.forwarded_total == forwarded + 2);
    answer_deinit(&set);
    caller_close(&slow);
    caller_close(&quick);
    world_close(&world);
}

/* While the node gives no slices, its long reads stay queued. */
static void stop_slices(node_id id, bool is_stopped)
{
    world.places[id].node->router->long_runs->slice_at_ms = is_stopped ? UINT64_MAX : 0;
}

static void split_shard(void)
{
    const struct cluster_keyspace *keyspace = &root_map(&world)->keyspaces[0];
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_RESHARD, .made_for = keyspace->changed, .keyspace = *keyspace};
    command.keyspace.shard_count = 2;
    REQUIRE(root_change(&world, root_leader(&world), &command) == Q_OK);
    for (int i = 0; i < 60000 && root_map(&world)->keyspaces[0].next_count > 0; i++) {
        world_step(&world);
    }
    REQUIRE(root_map(&world)->keyspaces[0].shard_count == 2);
}

/* One key leaves the shard and one stays. Each read was admitted before the reshard. */
TEST(queued_long_reads_are_rerouted_by_a_reshard)
{
    const node_id leader = open_with_list();
    REQUIRE(node_says(&world, leader, "COPY list b", "1"));
    stop_slices(leader, true);
    struct caller first = {.world = &world, .node = leader};
    struct caller second = first;
    await_running(caller_send(&first, "LPOS b last"));
    await_running(caller_send(&second, FIND_LAST));
    const uint64_t queued_ms = world.now_ms;
    split_shard();
    const struct node *node = world.places[leader].node;
    REQUIRE(node_group_of_key(node->ctx, KEYSPACE_NONE, bytes_of_text("b")) !=
            node_group_of_key(node->ctx, KEYSPACE_NONE, bytes_of_text("list")));
    REQUIRE(node_says(&world, leader, "LPUSH list e", "6001") && has_long_runs(leader));
    stop_slices(leader, false);
    world_step(&world);
    const struct list *runs = &node->router->long_runs->all;
    EXPECT(list_is_empty(runs) || long_run_at(runs->next)->began_ms > queued_ms);
    EXPECT(answer_says(&world, &first.answers[0], LAST_INDEX));
    EXPECT(answer_says(&world, &second.answers[0], "6000"));
    caller_close(&first);
    caller_close(&second);
    world_close(&world);
}

TEST(a_queued_long_read_waits_for_a_lock_that_was_taken_meanwhile)
{
    (void)open_with_list();
    split_shard();
    world_run_for(&world, 2000);
    const struct node *node = world.places[1].node;
    const group_id group = node_group_of_key(node->ctx, KEYSPACE_NONE, bytes_of_text("list"));
    char line[] = "MSET list 1 a 1";
    char *other_key = strchr(line, 'a');
    while (node_group_of_key(node->ctx, KEYSPACE_NONE, bytes_of(other_key, 1)) == group) {
        REQUIRE(++*other_key <= 'z');
    }
    struct caller reader = {.world = &world, .node = node_raft(node->groups, group)->leader};
    struct caller writer = {.world = &world, .node = world_other(&world, reader.node, NODE_NONE)};
    const struct machine *machine =
        &groups_replica(world.places[reader.node].node->groups, group)->machine;
    stop_slices(reader.node, true);
    const struct answer *read = caller_send(&reader, FIND_LAST);
    await_running(read);
    const struct answer *write = caller_send(&writer, line);
    for (int i = 0; i < 1000 && !machine->has_locks; i++) {
        world_step(&world);
    }
    REQUIRE(machine->has_locks && read->request.state == REQUEST_RUNNING);
    stop_slices(reader.node, false);
    EXPECT(answer_says(&world, write, "OK") && answer_says(&world, read, "WRONGTYPE"));
    caller_close(&reader);
    caller_close(&writer);
    world_close(&world);
}

TEST(a_read_is_not_attached_while_snapshots_fill_the_memory)
{
    struct caller reader = {.world = &world, .node = open_with_list()};
    struct caller caller = reader;
    fill_with_snapshots(reader.node);
    const struct answer *running = caller_send(&reader, FIND_LAST);
    await_running(running);
    (void)caller_send(&caller, "INCR a");
    const struct answer *read = caller_send(&caller, FIND_LAST);
    const struct answer *write = caller_send(&caller, "LPUSH list e");
    EXPECT(read->request.state == REQUEST_HELD && write->request.state == REQUEST_HELD);
    EXPECT(answer_says(&world, running, LAST_INDEX) && answer_says(&world, read, LAST_INDEX));
    EXPECT(answer_says(&world, write, "6001"));
    caller_close(&reader);
    caller_close(&caller);
    world_close(&world);
}

TEST(a_script_that_is_suspended_within_keys_sees_no_later_write)
{
    const node_id leader = open_with_list();
    for (int i = 0; i < 300; i++) {
        char line[32];
        (void)snprintf(line, sizeof line, "SET key%d 1", i);
        REQUIRE(node_says(&world, leader, line, "OK"));
    }
    const struct bytes code =
        bytes_of_text("return #redis.call('keys', '*') + redis.call('get', KEYS[1])");
    const struct script_sha sha = script_sha_of(code);
    const struct bytes args[] = {script_sha_bytes(&sha), code, {0}, {0}, {0}, bytes_of_text("1"),
                                 bytes_of_text("short")};
    struct answer read = {0};
    answer_ask(&world, leader, &read,
               (struct request){.op = OP_SCRIPT_RO, .args = args, .arg_count = 7}, 0);
    await_running(&read);
    EXPECT(node_says(&world, leader, "SET short 1000", "OK") && read.count == 0);
    EXPECT(answer_says(&world, &read, "303"));
    answer_deinit(&read);
    world_close(&world);
}

TEST(a_long_read_ends_at_a_node_that_has_lost_its_peers)
{
    struct caller caller = {.world = &world, .node = open_with_list()};
    const struct answer *read = caller_send(&caller, FIND_LAST);
    await_running(read);
    isolate(&world, caller.node, true);
    EXPECT(answer_says(&world, read, LAST_INDEX));
    caller_close(&caller);
    world_close(&world);
}

/* Appends more than the nodes keep of their logs. */
static void outrun_log(node_id leader)
{
    static char value[8192];
    memset(value, 'v', sizeof value - 1);
    struct answer set = {0};
    for (int i = 0; i < 100; i++) {
        answer_set(&world, leader, &set, "filler", value);
        answer_wait(&world, &set);
    }
    answer_deinit(&set);
    world_run_for(&world, 2000);
}

TEST(a_long_local_read_is_repeated_when_a_snapshot_replaces_its_replica)
{
    const node_id leader = open_with_list();
    const node_id follower = node_beside(&world, leader, true);
    isolate(&world, follower, true);
    EXPECT(node_says(&world, leader, "LPUSH list e", "6001"));
    outrun_log(leader);
    isolate(&world, follower, false);
    struct request find = find_last();
    find.level = LEVEL_LOCAL;
    struct answer read = {.count = 1};
    bool is_hit = false;
    for (int i = 0; i < 10000 && !is_hit; i++) {
        if (read.count > 0) {
            answer_ask(&world, follower, &read, find, 0);
        }
        const bool was_running = has_long_runs(follower);
        world_step(&world);
        is_hit = was_running && replica_is_installing(shard_at(&world, follower));
    }
    REQUIRE(is_hit && read.count == 0);
    EXPECT(answer_says(&world, &read, "6000"));
    answer_deinit(&read);
    world_close(&world);
}

TEST(a_forwarded_long_read_is_repeated_when_its_leader_dies)
{
    const node_id leader = open_with_list();
    struct caller caller = {.world = &world, .node = node_beside(&world, leader, true)};
    const struct answer *read = caller_send(&caller, FIND_LAST);
    world_run_for(&world, 20);
    REQUIRE(has_long_runs(leader));
    world_crash(&world, leader, 0);
    EXPECT(answer_says(&world, read, LAST_INDEX));
    caller_close(&caller);
    world_close(&world);
}

TEST(a_cancelled_long_read_is_freed_in_the_next_turn)
{
    struct caller caller = {.world = &world, .node = open_with_list()};
    await_running(caller_send(&caller, FIND_LAST));
    caller_close(&caller);
    world_run_for(&world, 2);
    EXPECT(!has_long_runs(caller.node));
    world_close(&world);
}

TEST(long_reads_of_a_pipeline_keep_their_places_at_the_leader_and_at_a_follower)
{
    static const char *const STEPS[][2] = {{"SET short 2", "OK"},    {FIND_LAST, LAST_INDEX},
                                           {"LPUSH list e", "6001"}, {FIND_LAST, "6000"},
                                           {"GET short", "2"},       {"LPOP list", "e"},
                                           {FIND_LAST, LAST_INDEX},  {"LLEN list", "6000"}};
    const node_id leader = open_with_list();
    for (int round = 0; round < 2; round++) {
        struct caller caller = {.world = &world,
                                .node = round == 0 ? leader : node_beside(&world, leader, true)};
        for (size_t i = 0; i < CALLER_COMMANDS_MAX; i++) {
            (void)caller_send(&caller, STEPS[i][0]);
        }
        REQUIRE(caller.answers[1].request.state == REQUEST_ATTACHED);
        await_running(&caller.answers[1]);
        EXPECT(node_says(&world, leader, "INCR other", round == 0 ? "1" : "2") &&
               caller.answers[1].count == 0);
        for (size_t i = 0; i < CALLER_COMMANDS_MAX; i++) {
            EXPECT(answer_says(&world, &caller.answers[i], STEPS[i][1]));
        }
        caller_close(&caller);
    }
    world_close(&world);
}

static void sync_nothing(void *context)
{
    (void)context;
}

/* Sends the commands, of which the second is SORT_LAST. While that waits for memory, the shard's
 * time is rewound by `rewind_ms`, and the list gets a higher element and a TTL. */
static bool sorts_after_waiting(const char *const *commands,
                                size_t count,
                                uint64_t rewind_ms,
                                const char *expected)
{
    struct caller caller = {.world = &world, .node = open_with_memory(MEMORY_MAX)};
    struct memory_ledger *ledger = world.places[caller.node].node->ctx->ledger;
    ledger_open(ledger, 4 * MEMORY_MAX, MEMORY_MAX, (struct ledger_host){.sync = sync_nothing});
    ledger->accounts[LEDGER_OTHER].used = ledger->capacity;
    ledger->accounts[LEDGER_WRITE_CACHE].is_draining = true;
    for (size_t i = 0; i < count; i++) {
        (void)caller_send(&caller, commands[i]);
    }
    await_running(&caller.answers[1]);
    for (int ms = 0; ms < 2000 && ledger->waits_total == 0; ms++) {
        world_run_for(&world, 1);
    }
    REQUIRE(ledger->waits_total == 1);
    REQUIRE(node_says(&world, caller.node, "LSET list 0 z", "OK"));
    REQUIRE(node_says(&world, caller.node, "EXPIRE list 60", "1"));
    REQUIRE(caller.answers[1].count == 0);
    caller.answers[1].request.read_now_ms += rewind_ms;
    ledger->accounts[LEDGER_OTHER].used = 0;
    const bool is_expected = answer_says(&world, &caller.answers[1], expected);
    caller_close(&caller);
    world_close(&world);
    return is_expected;
}

TEST(a_long_read_that_has_waited_for_memory_gives_up_its_old_snapshot)
{
    EXPECT(sorts_after_waiting((const char *[]){"GET short", SORT_LAST}, 2, 0, "z"));
}

TEST(a_long_read_expires_no_key_by_its_clock_from_before_a_rewind)
{
    EXPECT(sorts_after_waiting((const char *[]){"GET short", SORT_LAST}, 2, 3600000, "z"));
}

TEST(an_attached_read_keeps_its_place_although_it_has_waited_for_memory)
{
    EXPECT(sorts_after_waiting((const char *[]){"INCR a", SORT_LAST, "INCR b"}, 3, 0, "last"));
}

TEST(a_long_entry_is_suspended_on_every_replica_and_survives_its_leader)
{
    const node_id leader = open_with_list();
    struct caller caller = {.world = &world, .node = node_beside(&world, leader, true)};
    const struct answer *removal = caller_send(&caller, "LREM list 1 last");
    world_run_for(&world, 60);
    for (node_id id = 1; id <= 3; id++) {
        EXPECT(shard_at(&world, id)->machine.meter.long_entry != NULL);
    }
    const struct bytes key = bytes_of_text("list");
    struct answer length = {0};
    answer_ask(&world, leader, &length,
               (struct request){.op = OP_LLEN, .level = LEVEL_LOCAL, .args = &key, .arg_count = 1},
               0);
    EXPECT(answer_says(&world, &length, "6000"));
    answer_deinit(&length);
    world_crash(&world, leader, 0);
    EXPECT(answer_says(&world, removal, "1") &&
           node_says(&world, caller.node, "LLEN list", "5999"));
    caller_close(&caller);
    world_close(&world);
}

TEST(an_interrupted_read_between_entries_commits_the_metadata_for_its_snapshot)
{
    struct replica *shard = shard_at(&world, open_with_list());
    shard->machine.meta.layout.expiry_held_ms = 5; /* Q.HOLDEXPIRY writes no row. */
    const struct request read = find_last();
    struct buf reply = {0};
    const struct raft_entry next = {.hlc = shard->machine.entry_hlc + 1};
    EXPECT(replica_read_before(shard, &next, &read, &reply) == SLICE_INTERRUPTED);
    struct machine stored;
    REQUIRE(machine_init(&stored, shard->machine.engine, shard->group) == Q_OK);
    EXPECT(stored.meta.layout.expiry_held_ms == 5);
    machine_deinit(&stored);
    buf_deinit(&reply);
    world_close(&world);
}

TEST(a_large_entry_does_not_queue_behind_the_long_entry_of_another_shard)
{
    struct caller caller = {.world = &world, .node = open_with_list()};
    const struct replica *shard = shard_at(&world, caller.node);
    static struct replica other;
    other.groups = shard->groups;
    other.group = shard->group + 1;
    static uint8_t payload[4 << 20];
    const struct raft_entry large = {.payload = bytes_of(payload, sizeof payload)};
    EXPECT(replica_entry_is_long(&other, 1, &large));
    const struct answer *removal = caller_send(&caller, "LREM list 1 last");
    world_run_for(&world, 60);
    REQUIRE(shard->machine.meter.long_entry != NULL);
    EXPECT(!replica_entry_is_long(&other, 1, &large) && replica_entry_is_long(shard, 1, &large));
    EXPECT(answer_says(&world, removal, "1"));
    caller_close(&caller);
    world_close(&world);
}
