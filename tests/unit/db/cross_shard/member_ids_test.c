/* LOOK_UP_IDS in a shard: its answers, the ids that it evicts, and damaged requests. */
#include "base/err.h"
#include "base/prng.h"
#include "core/cluster/slot.h"
#include "core/hlc/hlc.h"
#include "db/cross_shard/messages.h"
#include "db/machine/machine.h"
#include "harness/test.h"

#include <stdio.h>

#define START_MS 1000000

static struct machine machine;
static struct buf reply;
static uint64_t now_ms;

static struct reader apply(enum op op, const char *id, struct bytes arg)
{
    uint8_t room[512];
    struct writer w = writer_of(room, sizeof room);
    request_encode(
        &(struct request){
            .op = op, .a = 1, .request_id = bytes_of_text(id), .args = &arg, .arg_count = 1},
        &w);
    const struct raft_entry entry = {.kind = RAFT_ENTRY_COMMAND,
                                     .term = 1,
                                     .hlc = hlc_from_ms(++now_ms),
                                     .payload = bytes_of(room, writer_size(&w))};
    buf_clear(&reply);
    REQUIRE(machine_apply(&machine, machine.meta.applied_index + 1, &entry, &reply) == Q_OK);
    REQUIRE(machine_commit(&machine) == Q_OK);
    struct reader r = reader_of(buf_bytes(&reply));
    struct reply_item item;
    REQUIRE(reply_read(&r, &item));
    return reader_of(item.bytes);
}

/* The shard remembers twelve ids. `list` asks for one of them, a new one and an expired one. */
static void open_shard(struct buf *list)
{
    static const char *const ASKED[] = {"1000000-3", "1000000-new", "1-old"};
    now_ms = START_MS;
    REQUIRE(machine_init(&machine, memory_engine_new(), 1) == Q_OK);
    for (int i = 0; i < 12; i++) {
        char id[32];
        (void)snprintf(id, sizeof id, "%d-%d", START_MS, i);
        (void)apply(OP_INCRBY, id, bytes_of_text("k"));
    }
    for (size_t i = 0; i < 3; i++) {
        buf_append_uint(list, slot_of_key(bytes_of_text("k")), 2);
        buf_append_sized(list, bytes_of_text(ASKED[i]));
    }
}

static void close_shard(struct buf *list)
{
    struct engine *engine = machine.engine;
    machine_deinit(&machine);
    engine->ops->close(engine);
    buf_deinit(&reply);
    buf_deinit(list);
}

TEST(it_finds_ids_and_evicts_as_many_as_a_full_request_adds)
{
    struct buf list = {0};
    open_shard(&list);
    struct reader r = apply(OP_LOOK_UP_IDS, "1000000-3", buf_bytes(&list));
    EXPECT(read_u8(&r) == ANSWER_OK);
    for (int i = 0; i < 3; i++) {
        EXPECT(read_u8(&r) == (i < 2));
        EXPECT((read_sized(&r).size > 0) == (i == 0));
    }
    EXPECT(reader_is_done(&r) && machine.meta.id_rows == 12);
    now_ms += ID_KEEP_MS;
    (void)apply(OP_LOOK_UP_IDS, "1600000-a", buf_bytes(&list));
    EXPECT(machine.meta.id_rows <= 6);
    close_shard(&list);
}

TEST(a_damaged_request_is_answered_and_changes_no_id)
{
    struct buf list = {0};
    struct prng prng;
    size_t malformed_count = 0;
    prng_init(&prng, 127);
    open_shard(&list);
    for (int i = 0; i < 2000; i++) {
        uint8_t damaged[64];
        const size_t size = buf_size(&list) - prng_below(&prng, 2) * prng_below(&prng, 20);
        memcpy(damaged, buf_bytes(&list).data, size);
        damaged[prng_below(&prng, size)] = (uint8_t)prng_next(&prng);
        struct reader r = apply(OP_LOOK_UP_IDS, "1000000-3", bytes_of(damaged, size));
        const uint8_t answer = read_u8(&r);
        malformed_count += answer == ANSWER_MALFORMED;
        EXPECT(answer == ANSWER_OK || (answer == ANSWER_MALFORMED && reader_is_done(&r)));
    }
    EXPECT(malformed_count > 500 && machine.meta.id_rows == 12);
    close_shard(&list);
}
