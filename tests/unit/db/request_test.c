/* db/request and db/reply: what travels between nodes and into the log comes back unchanged,
 * and nothing malformed is believed. */
#include "base/err.h"
#include "base/os/heap.h"
#include "base/prng.h"
#include "db/reply.h"
#include "db/request.h"
#include "db/text/request_id.h"
#include "harness/test.h"

#include <string.h>

static struct bytes args_in[REQUEST_ARGS_MAX + 1];
static struct bytes args_out[REQUEST_ARGS_MAX];

static size_t encoded(const struct request *request, uint8_t *memory, size_t room)
{
    const size_t size = request_encoded_size(request);
    REQUIRE(size <= room);
    struct writer w = writer_of(memory, size);
    request_encode(request, &w);
    REQUIRE(!w.failed && writer_size(&w) == size);
    return size;
}

static struct request full_request(void)
{
    args_in[0] = bytes_of_text("key");
    args_in[1] = bytes_of_text("value");
    args_in[2] = bytes_of_text("");
    return (struct request){.op = OP_SET,
                            .flags = REQUEST_IFEQ | REQUEST_RETURN_OLD,
                            .level = LEVEL_LINEARIZABLE,
                            .max_stale_ms = 7,
                            .a = -1,
                            .b = INT64_MIN,
                            .request_id = bytes_of_text("1700000000000-abc"),
                            .args = args_in,
                            .arg_count = 3};
}

TEST(a_request_comes_back_as_it_was)
{
    const struct request request = full_request();
    uint8_t memory[256];
    const size_t size = encoded(&request, memory, sizeof memory);
    struct request back;
    EXPECT(request_decode(bytes_of(memory, size), &back, args_out) == Q_OK);
    EXPECT(back.op == OP_SET && back.flags == request.flags && back.level == request.level);
    EXPECT(back.max_stale_ms == 7 && back.a == -1 && back.b == INT64_MIN);
    EXPECT(bytes_equal(back.request_id, request.request_id));
    EXPECT(back.arg_count == 3 && bytes_equal(back.args[0], bytes_of_text("key")));
    EXPECT(bytes_equal(back.args[1], bytes_of_text("value")) && back.args[2].size == 0);
}

static struct bytes random_text(struct prng *prng)
{
    static const char LETTERS[] = "abcdefghijklmnopqrstuvwxyz";
    return bytes_of(LETTERS + prng_below(prng, 13), prng_below(prng, 2) * prng_below(prng, 13));
}

static struct request random_request(struct prng *prng)
{
    static const enum op OPS[] = {OP_GET, OP_SET, OP_MSET, OP_DBSIZE, OP_EXEC, OP_KEY_IMPORT};
    struct request request = {.op = OPS[prng_below(prng, sizeof OPS / sizeof OPS[0])]};
    request.flags = (uint32_t)(prng_below(prng, 2) << prng_below(prng, 24));
    request.flags |= (uint32_t)(prng_below(prng, 2) << prng_below(prng, 24));
    request.a = (int64_t)prng_below(prng, 2);
    request.origin.process = prng_below(prng, 2);
    request.fingerprint = prng_below(prng, 2);
    request.request_id = random_text(prng);
    request.token = random_text(prng);
    request.args = args_in;
    request.arg_count = prng_below(prng, 5);
    for (size_t i = 0; i < request.arg_count; i++) {
        args_in[i] = random_text(prng);
    }
    return request;
}

static bool is_same_memory(struct bytes a, struct bytes b)
{
    return a.size == b.size && (a.size == 0 || a.data == b.data);
}

TEST(borrowing_from_the_encoding_gives_what_decoding_gives)
{
    struct prng prng;
    prng_init(&prng, 1);
    size_t accepted = 0;
    for (size_t round = 0; round < 5000; round++) {
        struct request request = random_request(&prng);
        uint8_t memory[256];
        const struct bytes encoding = bytes_of(memory, encoded(&request, memory, sizeof memory));
        const bool is_well_formed = request_is_well_formed(&request, args_out);
        struct request decoded;
        REQUIRE(is_well_formed == (request_decode(encoding, &decoded, args_out) == Q_OK));
        if (!is_well_formed) {
            continue;
        }
        accepted++;
        struct bytes args[5];
        request_borrow_from(&request, encoding, args);
        EXPECT(is_same_memory(request.request_id, decoded.request_id));
        EXPECT(is_same_memory(request.token, decoded.token));
        for (size_t i = 0; i < request.arg_count; i++) {
            EXPECT(is_same_memory(request.args[i], decoded.args[i]));
        }
    }
    EXPECT(accepted > 500);
}

TEST(a_request_without_arguments_shows_none_of_an_earlier_one)
{
    uint8_t memory[32];
    const size_t size = encoded(&(struct request){.op = OP_SCAN}, memory, sizeof memory);
    struct request request;
    args_out[0] = bytes_of_text("earlier");
    REQUIRE(request_decode(bytes_of(memory, size), &request, args_out) == Q_OK);
    EXPECT(request.arg_count == 0 && request.args[0].size == 0);
}

/* The encoding is what logs on disk hold: it is pinned. */
TEST(the_plain_request_has_its_documented_bytes)
{
    args_in[0] = bytes_of_text("k");
    const struct request request = {.op = OP_GET, .args = args_in, .arg_count = 1};
    uint8_t memory[64];
    const size_t size = encoded(&request, memory, sizeof memory);
    const uint8_t expected[] = {1, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 'k'};
    EXPECT(size == sizeof expected && memcmp(memory, expected, size) == 0);
}

TEST(every_proper_prefix_and_every_extension_is_refused)
{
    const struct request request = full_request();
    uint8_t memory[256];
    const size_t size = encoded(&request, memory, sizeof memory - 1);
    struct request back;
    for (size_t i = 0; i < size; i++) {
        EXPECT(request_decode(bytes_of(memory, i), &back, args_out) == Q_EPROTO);
    }
    memory[size] = 0;
    EXPECT(request_decode(bytes_of(memory, size + 1), &back, args_out) == Q_EPROTO);
}

static int decode_with(size_t at, uint8_t value)
{
    args_in[0] = bytes_of_text("k");
    const struct request request = {.op = OP_GET, .args = args_in, .arg_count = 1};
    uint8_t memory[64];
    const size_t size = encoded(&request, memory, sizeof memory);
    memory[at] = value;
    struct request back;
    return request_decode(bytes_of(memory, size), &back, args_out);
}

TEST(unknown_operations_levels_and_flags_are_refused)
{
    EXPECT(decode_with(0, OP_STRLEN) == Q_OK);
    EXPECT(decode_with(0, 0) == Q_EPROTO);
    EXPECT(decode_with(0, OP_TTL) == Q_OK);
    EXPECT(decode_with(0, 255) == Q_EPROTO);
    EXPECT(decode_with(1, LEVEL_ALL) == Q_OK);
    EXPECT(decode_with(1, LEVEL_ALL + 1) == Q_EPROTO);
    EXPECT(decode_with(2, 255) == Q_OK);
    EXPECT(decode_with(3, 32) == Q_EPROTO);
    EXPECT(decode_with(3, 128) == Q_EPROTO);
}

TEST(flags_beyond_the_eighth_cost_a_byte_and_only_then)
{
    args_in[0] = bytes_of_text("k");
    struct request request = {
        .op = OP_EXPIRE, .flags = REQUEST_LT | REQUEST_XX, .a = 5, .args = args_in, .arg_count = 1};
    uint8_t memory[64];
    const size_t size = encoded(&request, memory, sizeof memory);
    struct request back;
    EXPECT(request_decode(bytes_of(memory, size), &back, args_out) == Q_OK);
    EXPECT(back.flags == request.flags && back.a == 5);
    memory[12] = 0; /* The byte is there and says nothing: not the one encoding. */
    EXPECT(request_decode(bytes_of(memory, size), &back, args_out) == Q_EPROTO);
    request.flags = REQUEST_ABSOLUTE | REQUEST_XX;
    EXPECT(encoded(&request, memory, sizeof memory) == size - 1);
}

/* Entries without them are what they were before there were any. */
TEST(flags_beyond_the_sixteenth_have_a_byte_of_their_own)
{
    args_in[0] = bytes_of_text("k");
    args_in[1] = bytes_of_text("v");
    struct request request = {.op = OP_SET, .a = 5, .args = args_in, .arg_count = 2};
    uint8_t memory[64];
    const size_t plain = encoded(&request, memory, sizeof memory);
    request.flags = REQUEST_SAY_VERSION;
    const size_t size = encoded(&request, memory, sizeof memory);
    EXPECT(size == plain + 1 && memory[12] == 2);
    struct request back;
    EXPECT(request_decode(bytes_of(memory, size), &back, args_out) == Q_OK);
    EXPECT(back.flags == REQUEST_SAY_VERSION && back.a == 5);
    memory[12] = 0; /* A field that is present is not zero. */
    EXPECT(request_decode(bytes_of(memory, size), &back, args_out) == Q_EPROTO);
    request.flags |= REQUEST_EXPIRES | REQUEST_KEEP_TTL;
    EXPECT(encoded(&request, memory, sizeof memory) == size + 1);
    EXPECT(request_decode(bytes_of(memory, size + 1), &back, args_out) == Q_OK);
    EXPECT(back.flags == request.flags);
}

static bool takes_condition(enum op op, size_t arg_count)
{
    args_in[0] = args_in[1] = bytes_of_text("k");
    const struct request request = {
        .op = op, .flags = REQUEST_IF_VERSION, .args = args_in, .arg_count = arg_count};
    uint8_t memory[64];
    const size_t size = encoded(&request, memory, sizeof memory);
    struct request back;
    return request_decode(bytes_of(memory, size), &back, args_out) == Q_OK;
}

TEST(a_condition_on_the_version_is_for_one_key)
{
    EXPECT(takes_condition(OP_SET, 2) && takes_condition(OP_INCRBY, 1));
    EXPECT(takes_condition(OP_DEL, 1) && !takes_condition(OP_DEL, 2));
    EXPECT(!takes_condition(OP_MSET, 2) && !takes_condition(OP_RPUSH, 2));
    EXPECT(version_fits(7, 7) && !version_fits(7, 8) && !version_fits(7, VERSION_NONE));
    EXPECT(version_fits(7, VERSION_ANY) && !version_fits(0, VERSION_ANY));
    EXPECT(version_fits(0, VERSION_NONE));
    const struct request request = {.op = OP_INCRBY, .flags = REQUEST_SAY_VERSION};
    EXPECT(request_needs_order(&request) != NULL);
}

TEST(a_slot_that_does_not_exist_is_refused)
{
    const int64_t slots[] = {0, 16383, 16384, -1};
    for (size_t i = 0; i < 4; i++) {
        struct request request = {.op = OP_SLOT_COUNT, .a = slots[i]};
        uint8_t memory[64];
        struct writer w = writer_of(memory, sizeof memory);
        request_encode(&request, &w);
        struct request back;
        EXPECT(request_decode(bytes_of(memory, writer_size(&w)), &back, args_out) ==
               (i < 2 ? Q_OK : Q_EPROTO));
    }
}

/* The state machine indexes arguments by operation: a wrong number must not reach it. */
TEST(argument_counts_must_fit_the_operation)
{
    EXPECT(decode_with(0, OP_SET) == Q_EPROTO);
    EXPECT(decode_with(0, OP_TICK) == Q_EPROTO);
    EXPECT(decode_with(0, OP_EXPIRE) == Q_OK && decode_with(0, OP_GETEX) == Q_OK);
    EXPECT(decode_with(0, OP_MSET) == Q_EPROTO);
    EXPECT(decode_with(0, OP_RPUSH) == Q_EPROTO);
    EXPECT(decode_with(0, OP_DBSIZE) == Q_EPROTO);
    EXPECT(decode_with(0, OP_SCAN) == Q_OK);
    EXPECT(decode_with(0, OP_SLOT_COUNT) == Q_EPROTO);
    EXPECT(decode_with(0, OP_DEL) == Q_OK);
}

TEST(a_request_may_have_its_limit_of_arguments_and_not_one_more)
{
    for (size_t i = 0; i <= REQUEST_ARGS_MAX; i++) {
        args_in[i] = bytes_of_text("");
    }
    struct request request = {.op = OP_DEL, .args = args_in, .arg_count = REQUEST_ARGS_MAX};
    const size_t room = 8 + 4 * (REQUEST_ARGS_MAX + 1);
    uint8_t *memory = heap_alloc(room);
    size_t size = encoded(&request, memory, room);
    struct request back;
    EXPECT(request_decode(bytes_of(memory, size), &back, args_out) == Q_OK);
    EXPECT(back.arg_count == REQUEST_ARGS_MAX);
    memory[4] = 1; /* One argument more, and the bytes for them are there. */
    EXPECT(request_decode(bytes_of(memory, size + 4), &back, args_out) == Q_EPROTO);
    heap_free(memory);
}

TEST(an_id_longer_than_its_limit_is_refused)
{
    char id[REQUEST_ID_OWNED_SIZE_MAX + 1];
    memset(id, '1', sizeof id);
    struct request request = {.op = OP_DBSIZE,
                              .request_id = bytes_of(id, REQUEST_ID_OWNED_SIZE_MAX)};
    uint8_t memory[128] = {0};
    const size_t size = encoded(&request, memory, sizeof memory);
    struct request back;
    EXPECT(request_decode(bytes_of(memory, size), &back, args_out) == Q_OK);
    EXPECT(back.request_id.size == REQUEST_ID_OWNED_SIZE_MAX);
    memmove(memory + 6, memory + 5, size - 5);
    memory[4]++;
    memory[5] = '1';
    EXPECT(request_decode(bytes_of(memory, size + 1), &back, args_out) == Q_EPROTO);
}

TEST(writes_are_told_from_reads)
{
    EXPECT(op_writes(OP_SET) && op_writes(OP_LPOP) && op_writes(OP_MSET));
    EXPECT(!op_writes(OP_GET) && !op_writes(OP_NOTHING) && !op_writes(OP_SCAN));
}

TEST(replies_are_read_item_by_item)
{
    struct buf out = {0};
    reply_array(&out, 5);
    reply_nil(&out);
    reply_integer(&out, -3);
    reply_bulk(&out, bytes_of("a\0b", 3));
    reply_status(&out, "OK");
    reply_error(&out, "WRONGTYPE", "no %d", 7);
    struct reader r = reader_of(buf_bytes(&out));
    struct reply_item item;
    EXPECT(reply_read(&r, &item) && item.kind == REPLY_ARRAY && item.integer == 5);
    EXPECT(reply_read(&r, &item) && item.kind == REPLY_NIL);
    EXPECT(reply_read(&r, &item) && item.kind == REPLY_INTEGER && item.integer == -3);
    EXPECT(reply_read(&r, &item) && item.kind == REPLY_BULK && item.bytes.size == 3);
    EXPECT(reply_read(&r, &item) && item.kind == REPLY_STATUS);
    EXPECT(reply_read(&r, &item) && item.kind == REPLY_ERROR);
    EXPECT(bytes_equal(item.bytes, bytes_of_text("WRONGTYPE no 7")));
    EXPECT(!reply_read(&r, &item) && !r.failed);
    buf_deinit(&out);
}

TEST(a_malformed_reply_is_noticed)
{
    struct reply_item item;
    struct reader unknown = reader_of(bytes_of_text("x"));
    EXPECT(!reply_read(&unknown, &item) && unknown.failed);
    struct reader cut = reader_of(bytes_of("B\5\0\0\0abc", 8));
    EXPECT(!reply_read(&cut, &item) && cut.failed);
}
