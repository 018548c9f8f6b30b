/* Group 0's operations: the first map, commands, and what a restart finds. */
#include "base/err.h"
#include "core/cluster/change/change.h"
#include "db/machine/machine.h"
#include "harness/test.h"
#include "store/engine.h"

#include <stdlib.h>

struct bench {
    struct engine *engine;
    struct machine machine;
    raft_index index;
    struct buf reply;
};

static void start(struct bench *b)
{
    REQUIRE(machine_init(&b->machine, b->engine, CLUSTER_GROUP_ROOT) == Q_OK);
    b->index = b->machine.meta.applied_index;
}

static void open_bench(struct bench *b)
{
    *b = (struct bench){.engine = memory_engine_new()};
    start(b);
}

static void close_bench(struct bench *b)
{
    machine_deinit(&b->machine);
    buf_deinit(&b->reply);
    b->engine->ops->close(b->engine);
}

static int try_apply(struct bench *b, enum op op, struct bytes argument)
{
    const struct request request = {.op = op, .args = &argument, .arg_count = 1};
    struct buf payload = {0};
    const size_t size = request_encoded_size(&request);
    struct writer w = writer_of(buf_reserve(&payload, size), size);
    request_encode(&request, &w);
    buf_added(&payload, size);
    const struct raft_entry entry = {.term = 1,
                                     .hlc = (b->index + 1) << HLC_COUNTER_BITS,
                                     .kind = RAFT_ENTRY_COMMAND,
                                     .payload = buf_bytes(&payload)};
    buf_clear(&b->reply);
    const int err = machine_apply(&b->machine, b->index + 1, &entry, &b->reply);
    b->index += err == Q_OK ? 1 : 0;
    REQUIRE(b->machine.meta.applied_index == b->index);
    REQUIRE(machine_commit(&b->machine) == Q_OK);
    buf_deinit(&payload);
    return err;
}

/* Applies one operation and returns the first item of the reply. */
static struct reply_item apply(struct bench *b, enum op op, struct bytes argument)
{
    REQUIRE(try_apply(b, op, argument) == Q_OK);
    struct reader r = reader_of(buf_bytes(&b->reply));
    struct reply_item item = {0};
    REQUIRE(reply_read(&r, &item));
    return item;
}

static void found(struct bench *b)
{
    struct cluster_genesis genesis = {.version = 1, .cluster_id = 77, .nonces = {5}};
    REQUIRE(cluster_address_set(&genesis.list.addresses[0], bytes_of_text("10.0.0.1:1")) == Q_OK);
    genesis.list.count = 1;
    struct cluster_map *map = calloc(1, sizeof *map);
    cluster_map_from_genesis(map, &genesis, 2, 1);
    struct buf bytes = {0};
    struct writer w =
        writer_of(buf_reserve(&bytes, CLUSTER_MAP_ENCODED_MAX), CLUSTER_MAP_ENCODED_MAX);
    cluster_map_delta(map, 0, &w);
    buf_added(&bytes, writer_size(&w));
    REQUIRE(apply(b, OP_MAP_FOUND, buf_bytes(&bytes)).kind == REPLY_STATUS);
    buf_deinit(&bytes);
    free(map);
}

static struct reply_item drain(struct bench *b, uint64_t made_for)
{
    struct cluster_command *command = calloc(1, sizeof *command);
    command->kind = CLUSTER_COMMAND_STATE;
    command->made_for = made_for;
    command->node.id = 1;
    command->node.state = CLUSTER_NODE_DRAINING;
    struct buf bytes = {0};
    struct writer w =
        writer_of(buf_reserve(&bytes, CLUSTER_COMMAND_ENCODED_MAX), CLUSTER_COMMAND_ENCODED_MAX);
    cluster_command_write(&w, command);
    buf_added(&bytes, writer_size(&w));
    const struct reply_item item = apply(b, OP_MAP_CHANGE, buf_bytes(&bytes));
    buf_deinit(&bytes);
    free(command);
    return item;
}

TEST(the_first_map_counts_and_later_ones_change_nothing)
{
    struct bench b;
    open_bench(&b);
    EXPECT(b.machine.map->version == 0);
    found(&b);
    EXPECT(b.machine.map->version == 1 && b.machine.map->shard_count == 2);
    EXPECT(apply(&b, OP_MAP_FOUND, bytes_of_text("nonsense")).kind == REPLY_STATUS);
    EXPECT(b.machine.map->version == 1);
    close_bench(&b);
}

TEST(before_the_first_map_a_command_is_told_to_come_back)
{
    struct bench b;
    open_bench(&b);
    EXPECT(drain(&b, 1).kind == REPLY_ERROR);
    EXPECT(try_apply(&b, OP_MAP_FOUND, bytes_of_text("nonsense")) == Q_EPROTO);
    EXPECT(b.machine.map->version == 0);
    close_bench(&b);
}

TEST(a_command_changes_the_map_once_and_a_stale_one_says_so)
{
    struct bench b;
    open_bench(&b);
    found(&b);
    const struct reply_item first = drain(&b, 1);
    EXPECT(first.kind == REPLY_ARRAY || first.kind == REPLY_ERROR);
    const uint64_t version = b.machine.map->version;
    EXPECT((first.kind == REPLY_ARRAY) == (version == 2));
    EXPECT(try_apply(&b, OP_MAP_CHANGE, bytes_of_text("nonsense")) == Q_EPROTO);
    EXPECT(b.machine.map->version == version);
    close_bench(&b);
}

TEST(a_malformed_command_of_version_1_is_only_refused_until_the_cluster_is_finalized)
{
    static const uint8_t cut_off[] = {3, CLUSTER_COMMAND_STATE};
    static const uint8_t unknown_kind[] = {3, 0x7f, 1, 0, 0, 0, 0, 0, 0, 0};
    static const uint8_t finalize[] = {3, CLUSTER_COMMAND_FINALIZE, 1, 0, 0, 0, 0, 0, 0, 0, 2, 0};
    struct bench b;
    open_bench(&b);
    found(&b);
    EXPECT(apply(&b, OP_MAP_CHANGE, bytes_of(cut_off, sizeof cut_off)).kind == REPLY_ERROR);
    EXPECT(try_apply(&b, OP_MAP_CHANGE, bytes_of(unknown_kind, sizeof unknown_kind)) == Q_EPROTO);
    EXPECT(apply(&b, OP_MAP_CHANGE, bytes_of(finalize, sizeof finalize)).kind == REPLY_ARRAY);
    EXPECT(b.machine.map->cluster_version == CLUSTER_VERSION_2);
    EXPECT(try_apply(&b, OP_MAP_CHANGE, bytes_of(cut_off, sizeof cut_off)) == Q_EPROTO);
    close_bench(&b);
}

TEST(a_restart_finds_the_map_as_it_was)
{
    struct bench b;
    open_bench(&b);
    found(&b);
    (void)drain(&b, 1);
    const uint64_t version = b.machine.map->version;
    const uint64_t hash = machine_hash(&b.machine);
    machine_deinit(&b.machine);
    start(&b);
    EXPECT(b.machine.map->version == version && b.machine.map->cluster_id == 77);
    EXPECT(machine_hash(&b.machine) == hash);
    close_bench(&b);
}

TEST(a_damaged_map_is_not_taken)
{
    struct bench b;
    open_bench(&b);
    found(&b);
    machine_deinit(&b.machine);
    struct storage_key key;
    storage_key_map(&key, CLUSTER_GROUP_ROOT);
    const struct engine_operation spoil = {
        .kind = ENGINE_PUT, .key = storage_key_bytes(&key), .value = bytes_of_text("spoilt")};
    REQUIRE(b.engine->ops->write(b.engine, &spoil, 1) == Q_OK);
    EXPECT(machine_init(&b.machine, b.engine, CLUSTER_GROUP_ROOT) == Q_ECORRUPT);
    machine_deinit(&b.machine);
    b.engine->ops->close(b.engine);
    buf_deinit(&b.reply);
}

TEST(other_groups_take_no_commands_for_the_map)
{
    struct bench b = {.engine = memory_engine_new()};
    REQUIRE(machine_init(&b.machine, b.engine, 1) == Q_OK);
    EXPECT(apply(&b, OP_MAP_FOUND, bytes_of_text("x")).kind == REPLY_ERROR);
    EXPECT(drain(&b, 1).kind == REPLY_ERROR);
    close_bench(&b);
}
