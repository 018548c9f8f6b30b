/* db/transaction: what a peer or a log may say a transaction is. */
#include "base/err.h"
#include "base/os/heap.h"
#include "db/transaction.h"
#include "harness/test.h"

static struct bytes args_out[REQUEST_ARGS_MAX];
static uint8_t memory[8192];

static size_t encode_at(uint8_t *at, size_t room, const struct request *request)
{
    const size_t size = request_encoded_size(request);
    REQUIRE(size <= room);
    struct writer w = writer_of(at, size);
    request_encode(request, &w);
    REQUIRE(!w.failed);
    return size;
}

static int decode(const struct request *request, struct request *out)
{
    const size_t size = encode_at(memory, sizeof memory, request);
    return request_decode(bytes_of(memory, size), out, args_out);
}

/* A transaction that watches one key and has `inner` in it, which may be anything. */
static int decode_with(const struct request *inner)
{
    uint8_t block[512];
    const size_t size = encode_at(block, sizeof block, inner);
    const struct bytes args[] = {bytes_of_text("k"), bytes_of_text("k"), bytes_of_text("12345678"),
                                 bytes_of(block, size)};
    const struct request exec = {.op = OP_EXEC, .a = 1, .args = args, .arg_count = 4};
    struct request back;
    return decode(&exec, &back);
}

TEST(a_transaction_comes_back_as_it_was)
{
    uint8_t block[64];
    const struct bytes key = bytes_of_text("k");
    const struct request get = {.op = OP_GET, .args = &key, .arg_count = 1};
    const size_t size = encode_at(block, sizeof block, &get);
    const struct bytes args[] = {key, bytes_of_text("w"), bytes_of("\1\0\0\0\0\0\0\2", 8),
                                 bytes_of(block, size), bytes_of(block, size)};
    const struct request exec = {.op = OP_EXEC, .a = 1, .args = args, .arg_count = 5};
    struct request back;
    EXPECT(decode(&exec, &back) == Q_OK && op_writes(back.op));
    EXPECT(transaction_command_count(&back) == 2);
    EXPECT(bytes_equal(transaction_command(&back, 1), bytes_of(block, size)));
    const struct watched watched = transaction_watched(&back, 0);
    EXPECT(bytes_equal(watched.key, bytes_of_text("w")));
    EXPECT(watched.version == (UINT64_C(2) << 56 | 1));
}

TEST(versions_and_counts_must_fit)
{
    const struct bytes args[] = {bytes_of_text("k"), bytes_of_text("w"), bytes_of_text("1234567")};
    struct request exec = {.op = OP_EXEC, .a = 1, .args = args, .arg_count = 3};
    struct request back;
    EXPECT(decode(&exec, &back) == Q_EPROTO); /* A version of seven bytes. */
    exec.a = 0;
    exec.arg_count = 1;
    EXPECT(decode(&exec, &back) == Q_OK); /* Nothing at all is a transaction too. */
    exec.arg_count = 0;
    EXPECT(decode(&exec, &back) == Q_EPROTO);
    exec.arg_count = 3;
    exec.a = 2;
    EXPECT(decode(&exec, &back) == Q_EPROTO);
    exec.a = -1;
    EXPECT(decode(&exec, &back) == Q_EPROTO);
    exec.a = INT64_MAX;
    EXPECT(decode(&exec, &back) == Q_EPROTO);
}

TEST(only_commands_on_keys_may_be_inside)
{
    const struct bytes key = bytes_of_text("k");
    struct request inner = {.op = OP_GET, .args = &key, .arg_count = 1};
    EXPECT(decode_with(&inner) == Q_OK);
    inner.op = OP_EXEC; /* Else a small message could nest without end. */
    EXPECT(decode_with(&inner) == Q_EPROTO);
    inner.op = OP_VERSIONS;
    EXPECT(decode_with(&inner) == Q_EPROTO);
    inner.op = OP_SCAN;
    EXPECT(decode_with(&inner) == Q_EPROTO);
    inner = (struct request){.op = OP_DBSIZE};
    EXPECT(decode_with(&inner) == Q_EPROTO);
    inner.op = OP_NOTHING;
    EXPECT(decode_with(&inner) == Q_EPROTO);
    inner = (struct request){.op = OP_SET, .args = &key, .arg_count = 1};
    EXPECT(decode_with(&inner) == Q_EPROTO);
    inner = (struct request){
        .op = OP_DEL, .request_id = bytes_of_text("1-a"), .args = &key, .arg_count = 1};
    EXPECT(decode_with(&inner) == Q_EPROTO);
}

/* Commands are decoded behind the arguments of the transaction itself. */
TEST(the_arguments_of_a_command_share_the_limit_with_the_transaction)
{
    const size_t inner_count = REQUEST_ARGS_MAX - 2;
    struct bytes *empty = heap_alloc(REQUEST_ARGS_MAX * sizeof *empty);
    struct request del = {.op = OP_DEL, .args = empty, .arg_count = inner_count};
    const size_t room = 4 * REQUEST_ARGS_MAX + 64;
    uint8_t *block = heap_alloc(room);
    uint8_t *whole = heap_alloc(2 * room);
    for (size_t more = 0; more < 2; more++) {
        del.arg_count = inner_count + more;
        const struct bytes args[] = {bytes_of_text("k"),
                                     bytes_of(block, encode_at(block, room, &del))};
        const struct request exec = {.op = OP_EXEC, .args = args, .arg_count = 2};
        const size_t size = encode_at(whole, 2 * room, &exec);
        struct request back;
        EXPECT(request_decode(bytes_of(whole, size), &back, args_out) ==
               (more == 0 ? Q_OK : Q_EPROTO));
    }
    heap_free(whole);
    heap_free(block);
    heap_free(empty);
}
