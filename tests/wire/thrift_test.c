/* compat/ring/wire/thrift: what generated clients send and understand, and what must not pass. */
#include "base/err.h"
#include "compat/ring/wire/thrift.h"
#include "harness/test.h"

static uint8_t memory[4096];

/* As python3-thrift sends clientPut(ClientRequest("ONE", KV(7, "abc"))), number 5. */
static const uint8_t put[] = "\x80\x01\x00\x01\x00\x00\x00\x09"
                             "clientPut\x00\x00\x00\x05"
                             "\x0c\x00\x01"
                             "\x0b\x00\x01\x00\x00\x00\x03ONE"
                             "\x0c\x00\x02"
                             "\x08\x00\x01\x00\x00\x00\x07"
                             "\x0b\x00\x02\x00\x00\x00\x03"
                             "abc\x00\x00\x00";
#define PUT_SIZE (sizeof put - 1)

static const struct thrift_kv full = {
    .key = -2, .time = INT64_C(1) << 50, .has_key = true, .has_value = true, .has_time = true};

static int read_call(const void *data, size_t size, struct thrift_call *out_call)
{
    size_t consumed = 0;
    const int result = thrift_read_call(bytes_of(data, size), out_call, &consumed);
    REQUIRE(result != Q_OK || consumed == size);
    return result;
}

TEST(a_call_is_read_once_it_is_whole)
{
    struct thrift_call call;
    for (size_t i = 0; i < PUT_SIZE; i++) {
        EXPECT(read_call(put, i, &call) == Q_EAGAIN);
    }
    EXPECT(read_call(put, PUT_SIZE, &call) == Q_OK);
    EXPECT(call.method == THRIFT_CLIENT_PUT && call.sequence == 5);
    EXPECT(bytes_equal(call.level, bytes_of_text("ONE")));
    EXPECT(call.kv.has_key && call.kv.key == 7 && !call.kv.has_time);
    EXPECT(call.kv.has_value && bytes_equal(call.kv.value, bytes_of_text("abc")));
    size_t consumed = 0;
    memcpy(memory, put, PUT_SIZE);
    memcpy(memory + PUT_SIZE, put, PUT_SIZE);
    EXPECT(thrift_read_call(bytes_of(memory, 2 * PUT_SIZE), &call, &consumed) == Q_OK);
    EXPECT(consumed == PUT_SIZE);
}

TEST(every_call_comes_back_as_it_was_written)
{
    for (int method = THRIFT_CLIENT_GET; method <= THRIFT_GET_INFO; method++) {
        const bool has_level = method <= THRIFT_CLIENT_PUT;
        const bool has_kv = method <= THRIFT_SERVER_DELETE;
        struct thrift_call call = {.method = (enum thrift_method)method, .sequence = -9};
        call.level = has_level ? bytes_of_text("QUORUM") : bytes_of(NULL, 0);
        call.server = method == THRIFT_RESEND_HINTS ? 3 : 0;
        if (has_kv) {
            call.kv = full;
            call.kv.value = bytes_of("\0\xff", 2);
        }
        struct writer w = writer_of(memory, sizeof memory);
        thrift_write_call(&w, &call);
        EXPECT(!w.failed && writer_size(&w) <= thrift_size_max(&call.kv, call.level));
        struct thrift_call read;
        EXPECT(read_call(memory, writer_size(&w), &read) == Q_OK);
        EXPECT(read.method == call.method && read.sequence == -9 && read.server == call.server);
        EXPECT(bytes_equal(read.level, call.level) && bytes_equal(read.kv.value, call.kv.value));
        EXPECT(read.kv.key == call.kv.key && read.kv.time == call.kv.time);
        EXPECT(read.kv.has_value == has_kv && read.kv.has_time == has_kv);
    }
}

TEST(every_reply_comes_back_as_it_was_written)
{
    const struct {
        enum thrift_method method;
        struct thrift_reply reply;
    } cases[] = {
        {THRIFT_CLIENT_PUT, {.kind = THRIFT_RESPONSE, .text = bytes_of_text("SUCCESS")}},
        {THRIFT_CLIENT_GET,
         {.kind = THRIFT_RESPONSE, .text = bytes_of_text("SUCCESS"), .has_kv = true, .kv = full}},
        {THRIFT_SERVER_DELETE, {.kind = THRIFT_NOTHING}},
        {THRIFT_HELLO, {.kind = THRIFT_TEXT, .text = bytes_of_text("3")}},
        {THRIFT_GET_SERVER_ID, {.kind = THRIFT_NUMBER, .number = 3}},
        {THRIFT_CLIENT_GET, {.kind = THRIFT_EXCEPTION, .text = bytes_of_text("no")}},
        {THRIFT_HELLO, {.kind = THRIFT_REFUSAL, .text = bytes_of_text("no"), .number = 1}},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct thrift_reply *reply = &cases[i].reply;
        const struct thrift_call call = {.name = bytes_of_text("name"), .sequence = 1};
        struct writer w = writer_of(memory, sizeof memory);
        thrift_write_reply(&w, &call, reply);
        EXPECT(!w.failed && writer_size(&w) <= thrift_size_max(&reply->kv, reply->text));
        const struct bytes all = bytes_of(memory, writer_size(&w));
        struct thrift_reply read;
        size_t consumed = 0;
        for (size_t j = 0; j < all.size; j++) {
            EXPECT(thrift_read_reply(bytes_of(memory, j), cases[i].method, &read, &consumed) ==
                   Q_EAGAIN);
        }
        EXPECT(thrift_read_reply(all, cases[i].method, &read, &consumed) == Q_OK);
        EXPECT(consumed == all.size && read.kind == reply->kind && read.has_kv == reply->has_kv);
        EXPECT(bytes_equal(read.text, reply->text) && read.number == reply->number);
        EXPECT(read.kv.key == reply->kv.key && read.kv.time == reply->kv.time);
    }
}

/* A call of serverGet whose arguments are these bytes. */
static int read_arguments(const void *arguments, size_t size, struct thrift_call *out_call)
{
    static const uint8_t head[] = "\x80\x01\x00\x01\x00\x00\x00\x09serverGet\x00\x00\x00\x01";
    memcpy(memory, head, sizeof head - 1);
    memcpy(memory + sizeof head - 1, arguments, size);
    return read_call(memory, sizeof head - 1 + size, out_call);
}
#define ARGUMENTS(text) text, sizeof(text) - 1

TEST(what_is_unknown_is_skipped)
{
    struct thrift_call call;
    /* Fields 1 to 5 of other types, each a container of containers, and then the KV. */
    EXPECT(
        read_arguments(ARGUMENTS("\x0f\x00\x01\x0c\x00\x00\x00\x02"     /* list of structs */
                                 "\x08\x00\x01\x00\x00\x00\x01\x00\x00" /* {1: 1}, {} */
                                 "\x0d\x00\x02\x0b\x08\x00\x00\x00\x02" /* map string -> i32 */
                                 "\x00\x00\x00\x01k\x00\x00\x00\x01"
                                 "\x00\x00\x00\x01l\x00\x00\x00\x02"
                                 "\x0e\x00\x03\x0a\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01"
                                 "\x0d\x00\x04\x00\x00\x00\x00\x00\x00" /* an empty map */
                                 "\x02\x00\x05\x01\x06\x00\x06\x00\x01\x04\x00\x07"
                                 "\x00\x00\x00\x00\x00\x00\x00\x00"
                                 "\x0c\x00\x01\x0b\x00\x01\x00\x00\x00\x00" /* key as a string */
                                 "\x08\x00\x01\x00\x00\x00\x2a\x08\x00\x09\x00\x00\x00\x00"
                                 "\x00\x00"),
                       &call) == Q_OK);
    EXPECT(call.method == THRIFT_SERVER_GET && call.kv.has_key && call.kv.key == 42);
    EXPECT(!call.kv.has_value);
}

TEST(a_method_that_is_unknown_is_a_call_all_the_same)
{
    struct thrift_call call;
    EXPECT(read_call(ARGUMENTS("\x80\x01\x00\x01\x00\x00\x00\x02no\x00\x00\x00\x08\x0b\x00\x01\x00"
                               "\x00\x00\x01x\x00"),
                     &call) == Q_OK);
    EXPECT(call.method == THRIFT_UNKNOWN_METHOD && call.sequence == 8);
    EXPECT(bytes_equal(call.name, bytes_of_text("no")));
}

TEST(what_is_no_thrift_is_refused_at_once)
{
    struct thrift_call call;
    EXPECT(read_call(ARGUMENTS("GET / HTTP/1.1\r\n"), &call) == Q_EPROTO);
    EXPECT(read_call(ARGUMENTS("\x80\x02\x00\x01"), &call) == Q_EPROTO);
    EXPECT(read_call(ARGUMENTS("\x80\x01\x00\x02\x00\x00\x00\x00\x00\x00\x00\x00"), &call) ==
           Q_EPROTO);
    EXPECT(read_call(ARGUMENTS("\x80\x01\x00\x01\xff\xff\xff\xff"), &call) == Q_EPROTO);
    EXPECT(read_call(ARGUMENTS("\x80\x01\x00\x01\x00\x00\x01\x01"), &call) == Q_EPROTO);
    EXPECT(read_arguments(ARGUMENTS("\x05\x00\x01"), &call) == Q_EPROTO);
    EXPECT(read_arguments(ARGUMENTS("\x0b\x00\x01\x01\x00\x00\x01"), &call) == Q_EPROTO);
    EXPECT(read_arguments(ARGUMENTS("\x0f\x00\x01\x0b\xff\xff\xff\xff"), &call) == Q_EPROTO);
}

TEST(nesting_and_numbers_have_limits)
{
    struct thrift_call call;
    uint8_t arguments[3000];
    for (size_t depth = THRIFT_NESTING_MAX; depth <= THRIFT_NESTING_MAX + 1; depth++) {
        struct writer w = writer_of(arguments, sizeof arguments);
        for (size_t i = 0; i < depth; i++) {
            write_bytes(&w, bytes_of("\x0c\x00\x09", 3));
        }
        memset(w.at, 0, depth + 1);
        EXPECT(read_arguments(arguments, writer_size(&w) + depth + 1, &call) ==
               (depth > THRIFT_NESTING_MAX ? Q_EPROTO : Q_OK));
    }
    for (size_t count = THRIFT_VALUES_MAX - 2; count < THRIFT_VALUES_MAX; count++) {
        memset(arguments, 0, sizeof arguments); /* A list of structs without fields. */
        memcpy(arguments, "\x0f\x00\x09\x0c\x00\x00", 6);
        arguments[6] = (uint8_t)(count >> 8);
        arguments[7] = (uint8_t)count;
        EXPECT(read_arguments(arguments, 8 + count + 1, &call) ==
               (count == THRIFT_VALUES_MAX - 1 ? Q_EPROTO : Q_OK));
    }
}
