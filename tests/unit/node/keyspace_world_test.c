/* Keyspaces side by side on three nodes: each has its keys, whatever it is placed by, and nothing
 * of one is seen in another. */
#include "base/err.h"
#include "base/prng.h"
#include "db/transaction.h"
#include "harness/cluster_maps.h"
#include "harness/node_inside.h"
#include "harness/root_world.h"
#include "harness/test.h"
#include "node/router/long_runs/long_runs.h"

#include <stdio.h>

#define PATIENCE_MS 20000
#define KEYS        60
#define NUMBERS     120 /* What a key may be called. */

static struct world world;
static struct answer answer;

static bool knows_version(node_id id, uint64_t version)
{
    const struct node *node = world.places[id].node;
    return node == NULL || node->ctx->view.map->version >= version;
}

static bool is_led(group_id group)
{
    for (node_id id = 1; id <= world.count; id++) {
        const struct node *node = world.places[id].node;
        const struct raft *raft = node != NULL ? node_raft(node->groups, group) : NULL;
        if (raft != NULL && raft->role == RAFT_LEADER &&
            raft->applied_index >= raft->term_start_index) {
            return true;
        }
    }
    return false;
}

/* All nodes know the newest map, and all its groups have leaders. */
static bool is_settled(void)
{
    const struct cluster_map *map = root_map(&world);
    bool settled = map->version > 0;
    for (node_id id = 1; id <= world.count; id++) {
        settled = settled && knows_version(id, map->version);
    }
    for (size_t i = 0; i < map->shard_count; i++) {
        settled = settled && is_led(map->shards[i].group);
    }
    return settled;
}

static void settle(void)
{
    for (int i = 0; i < PATIENCE_MS && !is_settled(); i++) {
        root_step(&world);
    }
    REQUIRE(is_settled());
    root_run_for(&world, 100);
}

static void open_world(size_t nodes)
{
    world_prepare(&world, nodes);
    world.options.shard_count = 2;
    world.options.replication = 3;
    root_open(&world);
    settle();
}

static void close_world(void)
{
    answer_deinit(&answer);
    answer = (struct answer){0};
    world_close(&world);
}

static keyspace_id id_of(uint16_t number)
{
    const struct cluster_keyspace *keyspace =
        cluster_map_keyspace_by_number(root_map(&world), number);
    REQUIRE(keyspace != NULL);
    return keyspace->id;
}

/* A keyspace of three shards (one, where all is one), one replica each: no node has them all. */
static keyspace_id create_with(uint16_t number,
                               enum cluster_placement placement,
                               uint8_t replication)
{
    uint8_t bytes[2 * CLUSTER_COMMAND_SPLIT_MAX];
    struct writer w = writer_of(bytes, sizeof bytes);
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_CREATE,
        .made_for = root_map(&world)->version,
        .keyspace = maps_keyspace(number, placement, placement == CLUSTER_PLACEMENT_FULL ? 1 : 3)};
    command.keyspace.replication = replication;
    if (placement == CLUSTER_PLACEMENT_RANGES) {
        REQUIRE(cluster_command_add_split(&w, bytes_of_text("20")));
        REQUIRE(cluster_command_add_split(&w, bytes_of_text("40")));
        command.splits = bytes_of(bytes, writer_size(&w));
    }
    REQUIRE(root_change(&world, 1 + number % (node_id)world.count, &command) == Q_OK);
    settle();
    return id_of(number);
}

static keyspace_id create(uint16_t number, enum cluster_placement placement)
{
    return create_with(number, placement, 1);
}

static void drop(keyspace_id id)
{
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(root_map(&world), id);
    REQUIRE(keyspace != NULL);
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_DROP, .made_for = keyspace->changed, .is_forced = true};
    command.keyspace.id = id;
    REQUIRE(root_change(&world, root_leader(&world), &command) == Q_OK);
}

/* Submits an operation with these arguments, which are words separated by blanks. */
static void ask(struct answer *to, node_id at, keyspace_id keyspace, enum op op, const char *text)
{
    struct bytes args[4 * KEYS];
    size_t count = 0;
    while (*text != '\0') {
        const size_t size = strcspn(text, " ");
        args[count++] = bytes_of(text, size);
        text += size + (text[size] == ' ' ? 1 : 0);
    }
    const struct request request = {
        .op = op, .keyspace = keyspace, .args = args, .arg_count = count};
    answer_ask(&world, at, to, request, 0);
}

static const struct reply_item *run(node_id at, keyspace_id keyspace, enum op op, const char *text)
{
    ask(&answer, at, keyspace, op, text);
    for (int i = 0; i < PATIENCE_MS && answer.count == 0; i++) {
        root_step(&world);
    }
    REQUIRE(answer.count == 1);
    return &answer.item;
}

static bool holds(node_id at, keyspace_id keyspace, const char *key, const char *value)
{
    const struct reply_item *item = run(at, keyspace, OP_GET, key);
    return value == NULL
               ? item->kind == REPLY_NIL
               : item->kind == REPLY_BULK && bytes_equal(item->bytes, bytes_of_text(value));
}

TEST(one_key_has_a_value_in_each_keyspace)
{
    open_world(3);
    const keyspace_id zero = id_of(0);
    keyspace_id of[CLUSTER_PLACEMENT_FULL + 1] = {0};
    for (int kind = CLUSTER_PLACEMENT_SLOTS; kind <= CLUSTER_PLACEMENT_FULL; kind++) {
        of[kind] = create((uint16_t)kind, (enum cluster_placement)kind);
    }
    (void)run(1, zero, OP_SET, "{k} zero");
    for (int kind = CLUSTER_PLACEMENT_SLOTS; kind <= CLUSTER_PLACEMENT_FULL; kind++) {
        EXPECT(holds(2, of[kind], "{k}", NULL));
        char text[32];
        (void)snprintf(text, sizeof text, "{k} v%d", kind);
        EXPECT(run(1 + (node_id)kind % 3, of[kind], OP_SET, text)->kind == REPLY_STATUS);
    }
    for (int kind = CLUSTER_PLACEMENT_SLOTS; kind <= CLUSTER_PLACEMENT_FULL; kind++) {
        char value[16];
        (void)snprintf(value, sizeof value, "v%d", kind);
        for (node_id at = 1; at <= 3; at++) {
            EXPECT(holds(at, of[kind], "{k}", value));
            EXPECT(run(at, of[kind], OP_DBSIZE, "")->integer == 1);
        }
    }
    EXPECT(run(3, of[CLUSTER_PLACEMENT_MOD], OP_DEL, "{k} a b c d")->integer == 1);
    EXPECT(holds(1, of[CLUSTER_PLACEMENT_MOD], "{k}", NULL));
    EXPECT(holds(1, zero, "{k}", "zero") && holds(1, KEYSPACE_NONE, "{k}", "zero"));
    close_world();
}

/* Writes keys 0..KEYS-1 with one command. */
static void fill(node_id at, keyspace_id keyspace, const char *value)
{
    char text[KEYS * 16];
    size_t used = 0;
    for (int i = 0; i < KEYS; i++) {
        used += (size_t)snprintf(text + used, sizeof text - used, "%s%d %s", i > 0 ? " " : "", i,
                                 value);
    }
    REQUIRE(run(at, keyspace, OP_MSET, text)->kind == REPLY_STATUS);
}

/* One SCAN; counts the keys in `seen` by their number and returns the cursor. */
static int64_t scan_once(node_id at, keyspace_id keyspace, int64_t cursor, int64_t count, int *seen)
{
    const struct request request = {.op = OP_SCAN, .keyspace = keyspace, .a = cursor, .b = count};
    answer_ask(&world, at, &answer, request, 0);
    for (int i = 0; i < PATIENCE_MS && answer.count == 0; i++) {
        root_step(&world);
    }
    struct reader r = reader_of(buf_bytes(&answer.reply));
    struct reply_item item;
    int64_t next = 0;
    REQUIRE(answer.count == 1);
    REQUIRE(reply_read(&r, &item) && item.kind == REPLY_ARRAY && item.integer == 2);
    REQUIRE(reply_read(&r, &item) && bytes_to_int64(item.bytes, &next));
    REQUIRE(reply_read(&r, &item) && item.kind == REPLY_ARRAY);
    while (reply_read(&r, &item)) {
        int64_t number = 0;
        REQUIRE(bytes_to_int64(item.bytes, &number) && number >= 0 && number < NUMBERS);
        seen[number]++;
    }
    return next;
}

/* Scans to the end, any node going on with what another one began, and meets each of the KEYS keys
 * once and nothing else. Returns the number of calls. */
static int scan_all(keyspace_id keyspace, int64_t count)
{
    int seen[NUMBERS] = {0};
    int64_t cursor = 0;
    node_id at = 1;
    int calls = 0;
    do {
        cursor = scan_once(at, keyspace, cursor, count, seen);
        at = 1 + at % 3;
        calls++;
    } while (cursor > 0 && calls < 500);
    REQUIRE(cursor == 0);
    for (int i = 0; i < NUMBERS; i++) {
        REQUIRE(seen[i] == (i < KEYS ? 1 : 0));
    }
    return calls;
}

TEST(a_scan_meets_every_key_of_its_keyspace_once_in_every_placement)
{
    static const int64_t COUNTS[] = {1, 7, 1000};
    open_world(3);
    fill(1, KEYSPACE_NONE, "x");
    (void)run(1, KEYSPACE_NONE, OP_SET, "99 x");
    for (int kind = CLUSTER_PLACEMENT_SLOTS; kind <= CLUSTER_PLACEMENT_FULL; kind++) {
        const keyspace_id keyspace = create((uint16_t)kind, (enum cluster_placement)kind);
        fill(2, keyspace, "y");
        for (size_t c = 0; c < sizeof COUNTS / sizeof COUNTS[0]; c++) {
            const int calls = scan_all(keyspace, COUNTS[c]);
            EXPECT(COUNTS[c] > 1 || calls >= KEYS);
        }
    }
    close_world();
}

TEST(a_cursor_that_nobody_gave_out_is_refused)
{
    open_world(1);
    const struct request request = {
        .op = OP_SCAN, .keyspace = create(1, CLUSTER_PLACEMENT_RING), .a = INT64_MAX, .b = 10};
    answer_ask(&world, 1, &answer, request, 0);
    EXPECT(answer_starts(&answer, "ERR invalid cursor"));
    close_world();
}

TEST(what_is_scattered_stays_in_its_keyspace)
{
    open_world(3);
    const keyspace_id ring = create(1, CLUSTER_PLACEMENT_RING);
    const keyspace_id ranges = create(2, CLUSTER_PLACEMENT_RANGES);
    fill(1, ring, "ring");
    fill(2, ranges, "ranges");
    EXPECT(run(3, ranges, OP_DEL, "0 1 2 20 21 40 41 99")->integer == 7);
    EXPECT(run(1, ranges, OP_EXISTS, "0 3 4 20 22 41 42 42")->integer == 5);
    EXPECT(run(1, ring, OP_EXISTS, "0 3 4 20 22 41 42 42")->integer == 8);
    EXPECT(run(1, ring, OP_DBSIZE, "")->integer == KEYS);
    EXPECT(run(2, ranges, OP_DBSIZE, "")->integer == KEYS - 7);
    EXPECT(run(2, KEYSPACE_NONE, OP_DBSIZE, "")->integer == 0);
    EXPECT(run(3, ranges, OP_MGET, "0 3 40 59")->kind == REPLY_ARRAY);
    struct reader r = reader_of(buf_bytes(&answer.reply));
    struct reply_item item;
    static const char *const WANTED[] = {NULL, "ranges", NULL, "ranges"};
    REQUIRE(reply_read(&r, &item) && item.integer == 4);
    for (size_t i = 0; i < 4; i++) {
        REQUIRE(reply_read(&r, &item));
        EXPECT(WANTED[i] == NULL ? item.kind == REPLY_NIL
                                 : bytes_equal(item.bytes, bytes_of_text(WANTED[i])));
    }
    EXPECT(run(1, KEYSPACE_NONE, OP_NOTHING, "")->kind == REPLY_STATUS);
    close_world();
}

TEST(a_transaction_is_done_in_its_keyspace)
{
    open_world(3);
    const keyspace_id ranges = create(1, CLUSTER_PLACEMENT_RANGES);
    const struct bytes set_args[] = {bytes_of_text("21"), bytes_of_text("v")};
    const struct request set = {.op = OP_SET, .args = set_args, .arg_count = 2};
    uint8_t block[64];
    struct writer w = writer_of(block, sizeof block);
    request_encode(&set, &w);
    const struct bytes args[] = {bytes_of_text("20"), bytes_of(block, writer_size(&w))};
    for (node_id at = 1; at <= 3; at++) {
        answer_ask(
            &world, at, &answer,
            (struct request){.op = OP_EXEC, .keyspace = ranges, .args = args, .arg_count = 2}, 0);
        for (int i = 0; i < PATIENCE_MS && answer.count == 0; i++) {
            root_step(&world);
        }
        EXPECT(answer.count == 1 && answer.item.kind == REPLY_ARRAY && answer.item.integer == 1);
    }
    EXPECT(holds(2, ranges, "21", "v") && holds(2, KEYSPACE_NONE, "21", NULL));
    close_world();
}

static int64_t count_slot(keyspace_id keyspace, uint16_t slot)
{
    answer_ask(&world, 2, &answer,
               (struct request){.op = OP_SLOT_COUNT, .keyspace = keyspace, .a = slot}, 0);
    for (int i = 0; i < PATIENCE_MS && answer.count == 0; i++) {
        root_step(&world);
    }
    REQUIRE(answer.count == 1 && answer.item.kind == REPLY_INTEGER);
    return answer.item.integer;
}

TEST(slots_are_those_of_a_keyspace)
{
    open_world(3);
    const keyspace_id slots = create(1, CLUSTER_PLACEMENT_SLOTS);
    (void)run(1, slots, OP_SET, "foo 1");
    (void)run(1, slots, OP_SET, "{foo}bar 1");
    (void)run(1, KEYSPACE_NONE, OP_SET, "foo 1");
    EXPECT(count_slot(slots, 12182) == 2 && count_slot(KEYSPACE_NONE, 12182) == 1);
    EXPECT(count_slot(slots, 12183) == 0);
    const struct node *node = world.places[3].node;
    EXPECT(node_shard_view_count(node->ctx, slots) == 3);
    EXPECT(node_shard_view_count(node->ctx, KEYSPACE_NONE) == 2);
    struct node_shard_view view;
    REQUIRE(node_shard_view_of(node->control, slots, 12182, &view));
    EXPECT(view.group == node_group_of_slot(node->ctx, slots, 12182) && view.replica_count == 1);
    /* Where keys do not go by slots, whoever is asked takes all. */
    const keyspace_id mod = create(2, CLUSTER_PLACEMENT_MOD);
    EXPECT(node_shard_view_count(node->ctx, mod) == 1);
    REQUIRE(node_shard_view_of(node->control, mod, 77, &view));
    EXPECT(view.first_slot == 0 && view.last_slot == 16383 && view.leader == 3);
    EXPECT(view.replica_count == 0);
    close_world();
}

/* A key of the keyspace whose only replica is not on node 1; where it is goes to *out_holder. */
static void key_elsewhere(keyspace_id keyspace, char *out, size_t size, node_id *out_holder)
{
    const struct node *node = world.places[1].node;
    for (int i = 0; i < KEYS; i++) {
        (void)snprintf(out, size, "%d", i);
        const group_id group = node_group_of_key(node->ctx, keyspace, bytes_of_text(out));
        if (groups_replica(node->groups, group) == NULL) {
            *out_holder = cluster_map_shard(node->ctx->view.map, group)->replicas.nodes[0];
            return;
        }
    }
    REQUIRE(false);
}

/* Asks node 1 to read and to write a key that is elsewhere. */
static void ask_both(struct answer *read,
                     struct answer *write,
                     keyspace_id keyspace,
                     const char *key)
{
    char text[64];
    (void)snprintf(text, sizeof text, "%s v", key);
    ask(read, 1, keyspace, OP_GET, key);
    ask(write, 1, keyspace, OP_SET, text);
    REQUIRE(read->count == 0 && write->count == 0);
}

TEST(who_waits_for_a_keyspace_that_is_dropped_is_told)
{
    open_world(3);
    char key[16];
    node_id holder = NODE_NONE;
    struct answer read = {0};
    struct answer write = {0};
    /* The only replica is out of reach: they are parked, and hear of the drop from the third node.
     */
    const keyspace_id mod = create(1, CLUSTER_PLACEMENT_MOD);
    key_elsewhere(mod, key, sizeof key, &holder);
    node_peer_changed(world.places[1].node, holder, false);
    ask_both(&read, &write, mod, key);
    EXPECT(world.places[1].node->router->parked_count == 2);
    drop(mod);
    root_run_for(&world, 500);
    EXPECT(answer_starts(&read, "ERR the keyspace was dropped; nothing was done"));
    EXPECT(answer_starts(&write, "ERR the keyspace was dropped; nothing was done"));
    EXPECT(read.request.refused && write.request.refused);
    node_peer_changed(world.places[1].node, holder, true);
    for (node_id id = 1; id <= 3; id++) {
        (void)run(id, mod, OP_GET, "0");
        EXPECT(answer_starts(&answer, "ERR the keyspace was dropped"));
    }
    answer_deinit(&read);
    answer_deinit(&write);
    close_world();
}

TEST(a_suspended_read_is_told_that_its_keyspace_is_dropped)
{
    world_prepare(&world, 1);
    world.options.command_slice_steps = 50;
    root_open(&world);
    settle();
    const keyspace_id id = create(1, CLUSTER_PLACEMENT_FULL);
    for (int i = 0; i < 500; i++) {
        char text[96];
        (void)snprintf(text, sizeof text, "set a%d b%d c%d d%d e%d f%d", i, i, i, i, i, i);
        (void)run(1, id, OP_SADD, text);
    }
    struct answer read = {0};
    ask(&read, 1, id, OP_SMEMBERS, "set");
    root_run_for(&world, 3);
    REQUIRE(read.request.state == REQUEST_RUNNING);
    drop(id);
    root_run_for(&world, 500);
    EXPECT(answer_starts(&read, "ERR the keyspace was dropped; nothing was done"));
    answer_deinit(&read);
    close_world();
}

TEST(a_write_across_shards_with_a_request_id_gives_way_and_happens_once)
{
    world_prepare(&world, 1);
    world.options.shard_count = 2;
    world.options.command_slice_steps = 50;
    root_open(&world);
    settle();
    fill(1, id_of(0), "v");
    char names[KEYS][8];
    struct bytes keys[KEYS];
    for (int i = 0; i < KEYS; i++) {
        (void)snprintf(names[i], sizeof names[i], "%d", i);
        keys[i] = bytes_of_text(names[i]);
    }
    char id[32];
    (void)snprintf(id, sizeof id, "%llu-once", (unsigned long long)world_wall(&world.places[1]));
    const struct request del = {.op = OP_DEL,
                                .keyspace = id_of(0),
                                .args = keys,
                                .arg_count = KEYS,
                                .request_id = bytes_of_text(id)};
    bool was_long = false;
    for (int tries = 0; tries < 2; tries++) {
        answer_ask(&world, 1, &answer, del, 0);
        for (int i = 0; i < PATIENCE_MS && answer.count == 0; i++) {
            root_step(&world);
            was_long |= !list_is_empty(&world.places[1].node->router->long_runs->all);
        }
        EXPECT(was_long && answer.item.kind == REPLY_INTEGER && answer.item.integer == KEYS);
    }
    close_world();
}

static enum world_verdict lose_forwards(struct world *of, const struct world_message *message)
{
    (void)of;
    return world_message_type(message) == PEER_FORWARD ? WORLD_DROP : WORLD_PASS;
}

TEST(a_write_that_was_sent_on_is_in_doubt_when_its_keyspace_is_dropped)
{
    open_world(3);
    char key[16];
    node_id holder = NODE_NONE;
    struct answer read = {0};
    struct answer write = {0};
    const keyspace_id mod = create(1, CLUSTER_PLACEMENT_MOD);
    key_elsewhere(mod, key, sizeof key, &holder);
    world.judge = lose_forwards;
    ask_both(&read, &write, mod, key);
    EXPECT(world.places[1].node->router->parked_count == 0);
    root_step(&world);
    root_step(&world);
    world.judge = NULL; /* They are lost. */
    drop(mod);
    root_run_for(&world, 500);
    EXPECT(answer_starts(&read, "ERR the keyspace was dropped; nothing was done"));
    EXPECT(answer_starts(&write, "OUTCOMEUNKNOWN"));
    answer_deinit(&read);
    answer_deinit(&write);
    close_world();
}

TEST(of_a_keyspace_that_is_made_anew_nothing_is_left)
{
    open_world(3);
    const keyspace_id first = create(1, CLUSTER_PLACEMENT_RING);
    fill(1, first, "v");
    drop(first);
    settle();
    const keyspace_id second = create(1, CLUSTER_PLACEMENT_RING);
    EXPECT(second != first);
    EXPECT(run(2, second, OP_DBSIZE, "")->integer == 0 && holds(3, second, "0", NULL));
    (void)run(1, second, OP_SET, "0 new");
    (void)run(1, first, OP_SET, "0 old");
    EXPECT(answer_starts(&answer, "ERR the keyspace was dropped"));
    EXPECT(holds(2, second, "0", "new"));
    close_world();
}

/* Each waits for what the other remembers of its groups: the one of groups that the other has never
 * heard of, the other of groups that are no more. The newer map tells both. */
TEST(nodes_that_start_together_agree_on_what_came_and_went_while_one_was_down)
{
    open_world(2);
    const keyspace_id gone = create_with(1, CLUSTER_PLACEMENT_MOD, 2);
    fill(1, gone, "v");
    const node_id root = root_map(&world)->root.replicas.nodes[0];
    const node_id other = world_other(&world, root, root);
    world_crash(&world, other, 0);
    drop(gone);
    struct cluster_command command = {.kind = CLUSTER_COMMAND_CREATE,
                                      .made_for = root_map(&world)->version,
                                      .keyspace = maps_keyspace(2, CLUSTER_PLACEMENT_RING, 3)};
    command.keyspace.replication = 2;
    REQUIRE(root_change(&world, root, &command) == Q_OK);
    root_run_for(&world, 500);
    world_crash(&world, root, 0);
    root_start(&world, other);
    root_start(&world, root);
    settle();
    (void)run(other, gone, OP_GET, "0");
    EXPECT(answer_starts(&answer, "ERR the keyspace was dropped"));
    (void)run(other, id_of(2), OP_SET, "0 new");
    EXPECT(holds(root, id_of(2), "0", "new"));
    close_world();
}

/* ---- at random ---- */

#define SLOTS       4 /* Keyspaces at a time: `default`, and three that come and go. */
#define RANDOM_KEYS 12
#define SEEDS       4
#define STEPS       150

struct model {
    struct prng prng;
    keyspace_id ids[SLOTS];              /* By number; KEYSPACE_NONE = there is none. */
    unsigned values[SLOTS][RANDOM_KEYS]; /* 0 = no such key. */
};

static unsigned below(struct model *model, unsigned bound)
{
    return (unsigned)prng_below(&model->prng, bound);
}

/* Until it is known what became of it: all that is asked may be done twice. */
static const struct reply_item *run_surely(struct model *model,
                                           keyspace_id keyspace,
                                           enum op op,
                                           const char *text)
{
    for (int tries = 0; tries < 20; tries++) {
        const struct reply_item *item = run(1 + below(model, 3), keyspace, op, text);
        const bool may_pass = item->kind == REPLY_ERROR && !answer_starts(&answer, "ERR");
        if (!may_pass) {
            return item;
        }
        root_run_for(&world, 300);
    }
    REQUIRE(false);
    return NULL;
}

static void write_one(struct model *model, unsigned number)
{
    const unsigned key = below(model, RANDOM_KEYS);
    unsigned *value = &model->values[number][key];
    char text[64];
    *value = below(model, 4) > 0 ? 1 + below(model, 1000) : 0;
    (void)snprintf(text, sizeof text, *value > 0 ? "%u %u" : "%u", key * 5, *value);
    REQUIRE(run_surely(model, model->ids[number], *value > 0 ? OP_SET : OP_DEL, text)->kind !=
            REPLY_ERROR);
}

static void read_one(struct model *model, unsigned number)
{
    const unsigned key = below(model, RANDOM_KEYS);
    const unsigned value = model->values[number][key];
    char text[32];
    char wanted[32];
    (void)snprintf(text, sizeof text, "%u", key * 5);
    (void)snprintf(wanted, sizeof wanted, "%u", value);
    const struct reply_item *item = run_surely(model, model->ids[number], OP_GET, text);
    REQUIRE(item->kind == (value > 0 ? REPLY_BULK : REPLY_NIL));
    REQUIRE(value == 0 || bytes_equal(item->bytes, bytes_of_text(wanted)));
}

static bool has_all(struct model *model, unsigned number)
{
    int64_t count = 0;
    for (unsigned i = 0; i < RANDOM_KEYS; i++) {
        count += model->values[number][i] > 0;
    }
    return run_surely(model, model->ids[number], OP_DBSIZE, "")->integer == count;
}

static void create_or_drop(struct model *model, unsigned number)
{
    if (number == 0) {
        return;
    }
    if (model->ids[number] == KEYSPACE_NONE) {
        const unsigned kind = 1 + below(model, CLUSTER_PLACEMENT_FULL);
        model->ids[number] = create((uint16_t)number, (enum cluster_placement)kind);
        return;
    }
    drop(model->ids[number]);
    settle();
    (void)run(1 + below(model, 3), model->ids[number], OP_GET, "0");
    REQUIRE(answer_starts(&answer, "ERR the keyspace was dropped"));
    model->ids[number] = KEYSPACE_NONE;
    memset(model->values[number], 0, sizeof model->values[number]);
}

static void crash_one(struct model *model)
{
    const node_id id = 1 + below(model, 3);
    world_crash(&world, id, below(model, 3));
    root_run_for(&world, below(model, 1500));
    root_start(&world, id);
    settle();
}

static void step(struct model *model)
{
    const unsigned number = below(model, SLOTS);
    const unsigned what = below(model, 100);
    if (what < 6) {
        create_or_drop(model, number);
    } else if (what < 9) {
        crash_one(model);
    } else if (model->ids[number] == KEYSPACE_NONE) {
        return;
    } else if (what < 60) {
        write_one(model, number);
    } else if (what < 85) {
        read_one(model, number);
    } else {
        REQUIRE(has_all(model, number));
    }
}

TEST(keyspaces_that_come_and_go_keep_to_themselves_through_crashes)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct model model = {0};
        prng_init(&model.prng, seed);
        open_world(3);
        model.ids[0] = id_of(0);
        for (int i = 0; i < STEPS; i++) {
            step(&model);
        }
        for (unsigned number = 0; number < SLOTS; number++) {
            EXPECT(model.ids[number] == KEYSPACE_NONE || has_all(&model, number));
        }
        close_world();
    }
}
