/* core/leaderless/message: what is written is read back, and nothing malformed gets through. */
#include "base/err.h"
#include "base/prng.h"
#include "core/leaderless/message.h"
#include "harness/test.h"

#define OPERATIONS 3

struct sample {
    uint8_t bytes[1024];
    size_t size;
};

static struct bytes record_at(hlc_time hlc, origin_id origin, uint8_t out[64])
{
    const struct leaderless_record record = {
        .version = {.dot = {hlc, origin}}, .key = bytes_of_text("k"), .value = bytes_of_text("v")};
    struct writer w = writer_of(out, 64);
    leaderless_record_encode(&record, &w);
    REQUIRE(!w.failed);
    return bytes_of(out, writer_size(&w));
}

static struct bytes one_receipt(uint8_t out[64])
{
    struct writer w = writer_of(out, 64);
    leaderless_receipt_encode(11, &w);
    return bytes_of(out, writer_size(&w));
}

static struct bytes one_item(enum leaderless_message_kind kind, uint8_t room[64])
{
    const struct leaderless_digest digest = {
        .request = 6, .group = 3, .dot = {33, 4}, .key = bytes_of_text("key")};
    struct writer w = writer_of(room, 64);
    if (kind == LEADERLESS_MSG_DIGESTS) {
        leaderless_digest_encode(&digest, &w);
    } else {
        leaderless_verdict_encode((struct leaderless_verdict){6, true}, &w);
    }
    return bytes_of(room, writer_size(&w));
}

/* Everything that a kind may carry; `record` is a buffer for it. */
static struct leaderless_message message_of(enum leaderless_message_kind kind, uint8_t record[64])
{
    struct leaderless_message message = {.kind = kind, .map_version = 3};
    const struct vector applied = {.count = 2, .entries = {{5, 1}, {0, 9}}};
    static uint8_t since[LEADERLESS_SINCE_SIZE_MAX];
    switch (kind) {
    case LEADERLESS_MSG_RANGE:
        message.range =
            (struct origin_range){.origin = 4, .prev = 10, .until = 20, .count = OPERATIONS};
        break;
    case LEADERLESS_MSG_REPORT:
        message.asks = true;
        message.applied = applied;
        break;
    case LEADERLESS_MSG_STABLE:
        message.low = 8;
        message.stable = 7;
        message.due = 9;
        break;
    case LEADERLESS_MSG_CONFIRM:
    case LEADERLESS_MSG_CONFIRMED:
        message.request = UINT64_C(0x1122334455667788);
        message.dot = (struct dot){11, 2};
        if (kind == LEADERLESS_MSG_CONFIRM) {
            message.key = bytes_of_text("key");
            message.record = record_at(11, 2, record);
        }
        break;
    case LEADERLESS_MSG_ASK:
    case LEADERLESS_MSG_ANSWER:
        message.request = 6;
        message.number = 2;
        message.record = record_at(33, 4, record);
        if (kind == LEADERLESS_MSG_ASK) {
            message.key = bytes_of_text("key");
        } else {
            message.applied = applied;
        }
        break;
    case LEADERLESS_MSG_GONE: break;
    case LEADERLESS_MSG_FETCH:
    case LEADERLESS_MSG_STATE:
        message.since = leaderless_since_encode(&applied, since);
        message.place = 77;
        message.next = 99;
        message.applied = applied;
        message.record_count = kind == LEADERLESS_MSG_STATE ? OPERATIONS : 0;
        break;
    case LEADERLESS_MSG_COMPARE:
        message.number = 5;
        message.asks = true;
        message.place = 77;
        message.next = 99;
        message.low = 11;
        message.hash = 13;
        break;
    case LEADERLESS_MSG_COMPARED:
        message.number = 5;
        message.is_done = true;
        message.next = 99;
        message.applied = applied;
        message.record_count = OPERATIONS;
        break;
    case LEADERLESS_MSG_APPLIED: message.receipts = one_receipt(record); break;
    case LEADERLESS_MSG_DIGESTS:
    case LEADERLESS_MSG_VERDICTS: message.items = one_item(kind, record); break;
    }
    return message;
}

/* The operations of a stretch are at prev + 1 and so on, by `origin`. */
static struct sample encode(const struct leaderless_message *message, origin_id origin)
{
    struct sample sample;
    struct writer w = writer_of(sample.bytes, sizeof sample.bytes);
    leaderless_message_encode(message, &w);
    for (size_t i = 0; i < message->range.count + message->record_count; i++) {
        uint8_t record[64];
        const hlc_time hlc = message->range.prev + 1 + i;
        const struct origin_operation operation = {hlc, record_at(hlc, origin, record)};
        leaderless_operation_encode(&operation, &w);
    }
    REQUIRE(!w.failed);
    sample.size = writer_size(&w);
    return sample;
}

static int decode(const struct sample *sample, size_t size, struct leaderless_message *out_message)
{
    static struct origin_operation operations[OPERATIONS];
    return leaderless_message_decode(bytes_of(sample->bytes, size), out_message, operations,
                                     OPERATIONS);
}

TEST(every_message_survives_its_bytes_and_no_part_of_it_does)
{
    for (int kind = LEADERLESS_MSG_RANGE; kind <= LEADERLESS_MSG_APPLIED; kind++) {
        uint8_t record[64];
        const struct leaderless_message message =
            message_of((enum leaderless_message_kind)kind, record);
        const struct sample sample = encode(&message, 4);
        struct leaderless_message back;
        EXPECT(decode(&sample, sample.size, &back) == Q_OK);
        EXPECT(bytes_equal(back.key, message.key) && bytes_equal(back.record, message.record));
        const struct sample again = encode(&back, 4);
        EXPECT(again.size == sample.size && memcmp(again.bytes, sample.bytes, sample.size) == 0);
        /* Some end with an optional record, and that with its value. */
        const bool is_open = message.record.size > 0;
        const size_t open = is_open ? 1 : 0;
        for (size_t size = 0; size < sample.size - open; size++) {
            const int err = decode(&sample, size, &back);
            EXPECT(err == Q_EPROTO || (err == Q_OK && is_open && back.record.size == 0));
        }
    }
}

TEST(a_fetch_and_a_page_keep_their_position_and_any_damage_to_it_is_harmless)
{
    struct prng prng;
    prng_init(&prng, 6);
    for (int i = 0; i < 3000; i++) {
        uint8_t record[64];
        uint8_t room[LEADERLESS_SINCE_SIZE_MAX];
        struct vector since = {.floor = prng_below(&prng, 9)};
        for (origin_id origin = (origin_id)prng_below(&prng, 4); origin > 0; origin--) {
            REQUIRE(vector_add(&since, (struct dot){prng_next(&prng), origin}));
        }
        struct leaderless_message message =
            message_of(i % 2 == 0 ? LEADERLESS_MSG_FETCH : LEADERLESS_MSG_STATE, record);
        message.since = leaderless_since_encode(&since, room);
        message.request = prng_next(&prng);
        message.sequence = (uint32_t)prng_next(&prng);
        message.asks = prng_chance(&prng, 1, 2);
        struct sample sample = encode(&message, 4);
        struct leaderless_message back;
        REQUIRE(sample.bytes[0] == 15 + i % 2 && decode(&sample, sample.size, &back) == Q_OK);
        const struct vector decoded = leaderless_since_decode(back.since);
        EXPECT(vector_includes(&decoded, &since) && vector_includes(&since, &decoded));
        EXPECT(back.kind == message.kind && back.request == message.request && back.place == 77 &&
               back.sequence == message.sequence && back.asks == message.asks);
        EXPECT(decode(&sample, prng_below(&prng, sample.size), &back) == Q_EPROTO);
        sample.bytes[prng_below(&prng, sample.size)] = (uint8_t)prng_next(&prng);
        if (decode(&sample, sample.size, &back) == Q_OK) {
            EXPECT(leaderless_since_decode(back.since).count <= VECTOR_MAX);
        }
    }
}

TEST(a_stretch_has_operations_of_its_origin_in_their_order)
{
    uint8_t record[64];
    struct leaderless_message message = message_of(LEADERLESS_MSG_RANGE, record);
    struct leaderless_message back;
    struct sample sample = encode(&message, 5);
    EXPECT(decode(&sample, sample.size, &back) == Q_EPROTO);
    message.range.until = message.range.prev + OPERATIONS - 1; /* Before the last one. */
    sample = encode(&message, 4);
    EXPECT(decode(&sample, sample.size, &back) == Q_EPROTO);
    message.range.until = 20;
    message.range.count = OPERATIONS + 1;
    sample = encode(&message, 4);
    EXPECT(decode(&sample, sample.size, &back) == Q_ETOOBIG);
}

TEST(operations_of_a_stretch_are_whole_records)
{
    uint8_t record[64];
    const struct leaderless_message message = message_of(LEADERLESS_MSG_RANGE, record);
    struct leaderless_message back;
    struct sample sample = encode(&message, 4);
    const size_t first = 1 + 8 + 24 + 4; /* Where the first record begins. */
    sample.bytes[first] = 16;            /* A flag that there is not. */
    EXPECT(decode(&sample, sample.size, &back) == Q_EPROTO);
    sample.bytes[first] = 8; /* A head, with something behind it. */
    EXPECT(decode(&sample, sample.size, &back) == Q_EPROTO);
    const struct leaderless_record head = {.version = {.dot = {11, 4}}, .is_head = true};
    struct writer w = writer_of(record, sizeof record);
    leaderless_record_encode(&head, &w);
    struct leaderless_message one = message;
    one.range.count = 1;
    w = writer_of(sample.bytes, sizeof sample.bytes);
    leaderless_message_encode(&one, &w);
    const struct origin_operation operation = {11, bytes_of(record, 13)};
    leaderless_operation_encode(&operation, &w);
    EXPECT(decode(&sample, writer_size(&w), &back) == Q_EPROTO);
}

TEST(a_stretch_that_asks_for_receipts_has_a_kind_byte_of_its_own)
{
    uint8_t record[64];
    struct leaderless_message message = message_of(LEADERLESS_MSG_RANGE, record);
    for (int asks = 0; asks <= 1; asks++) {
        message.asks = asks == 1;
        const struct sample sample = encode(&message, 4);
        struct leaderless_message back;
        EXPECT(sample.bytes[0] == (message.asks ? 14 : 1));
        REQUIRE(decode(&sample, sample.size, &back) == Q_OK);
        EXPECT(back.kind == LEADERLESS_MSG_RANGE && back.asks == message.asks);
        EXPECT(back.range.count == OPERATIONS);
    }
}

TEST(the_answer_of_a_cut_replica_has_a_kind_byte_of_its_own)
{
    uint8_t record[64];
    struct leaderless_message message = message_of(LEADERLESS_MSG_ANSWER, record);
    for (int is_cut = 0; is_cut <= 1; is_cut++) {
        message.is_cut = is_cut == 1;
        const struct sample sample = encode(&message, 4);
        struct leaderless_message back;
        EXPECT(sample.bytes[0] == (message.is_cut ? 17 : 7));
        REQUIRE(decode(&sample, sample.size, &back) == Q_OK);
        EXPECT(back.kind == LEADERLESS_MSG_ANSWER && back.is_cut == message.is_cut);
    }
}

TEST(a_shared_question_and_its_answer_have_kind_bytes_of_their_own)
{
    for (int kind = LEADERLESS_MSG_ASK; kind <= LEADERLESS_MSG_ANSWER; kind++) {
        uint8_t record[64];
        struct leaderless_message message = message_of((enum leaderless_message_kind)kind, record);
        message.is_shared = true;
        const struct sample sample = encode(&message, 4);
        struct leaderless_message back;
        EXPECT(sample.bytes[0] == (kind == LEADERLESS_MSG_ASK ? 18 : 19));
        REQUIRE(decode(&sample, sample.size, &back) == Q_OK);
        EXPECT(back.kind == message.kind && back.is_shared && !back.is_cut);
    }
}

TEST(random_receipts_are_read_back_in_order)
{
    struct prng prng;
    prng_init(&prng, 7);
    for (int round = 0; round < 500; round++) {
        hlc_time times[40];
        uint8_t bytes[40 * LEADERLESS_RECEIPT_SIZE];
        struct writer w = writer_of(bytes, sizeof bytes);
        const size_t count = prng_between(&prng, 1, 40);
        for (size_t i = 0; i < count; i++) {
            times[i] = prng_between(&prng, 1, UINT64_C(1) << 62);
            leaderless_receipt_encode(times[i], &w);
        }
        const struct leaderless_message message = {.kind = LEADERLESS_MSG_APPLIED,
                                                   .receipts = bytes_of(bytes, writer_size(&w))};
        const struct sample sample = encode(&message, 0);
        struct leaderless_message back;
        EXPECT(decode(&sample, sample.size - 1, &back) == Q_EPROTO);
        REQUIRE(decode(&sample, sample.size, &back) == Q_OK);
        struct reader r = reader_of(back.receipts);
        hlc_time read = 0;
        for (size_t i = 0; i < count; i++) {
            REQUIRE(leaderless_receipt_next(&r, &read));
            EXPECT(read == times[i]);
        }
        EXPECT(!leaderless_receipt_next(&r, &read) && !r.failed);
    }
}

TEST(a_receipt_has_a_time_and_known_flags)
{
    uint8_t record[64];
    const struct leaderless_message message = message_of(LEADERLESS_MSG_APPLIED, record);
    const struct {
        size_t at;
        uint8_t value;
    } damages[] = {{9, 0}, {17, 4}, {17, 1}};
    for (size_t i = 0; i < sizeof damages / sizeof damages[0]; i++) {
        struct sample sample = encode(&message, 0);
        struct leaderless_message back;
        sample.bytes[damages[i].at] = damages[i].value;
        EXPECT(decode(&sample, sample.size, &back) == Q_EPROTO);
    }
}

TEST(the_unused_fields_that_the_previous_release_fills_are_skipped)
{
    /* Two receipts: for time 11 with both flags and a dot, and for time 13. */
    const struct sample applied = {
        .bytes = {LEADERLESS_MSG_APPLIED, [9] = 11, [17] = 3, [18] = 3, [22] = 12, [30] = 13},
        .size = 39};
    struct leaderless_message back;
    REQUIRE(decode(&applied, applied.size, &back) == Q_OK);
    struct reader r = reader_of(back.receipts);
    hlc_time time = 0;
    EXPECT(leaderless_receipt_next(&r, &time) && time == 11);
    EXPECT(leaderless_receipt_next(&r, &time) && time == 13 && reader_is_done(&r));

    uint8_t record[64];
    const struct leaderless_message message = message_of(LEADERLESS_MSG_CONFIRMED, record);
    struct sample confirmed = encode(&message, 0);
    REQUIRE(confirmed.size == 41);
    confirmed.bytes[33] = 12;
    confirmed.bytes[confirmed.size++] = 1;
    EXPECT(decode(&confirmed, confirmed.size, &back) == Q_OK && back.dot.hlc == 11);
}

TEST(a_fetch_without_a_position_is_refused)
{
    const struct sample sample = {.bytes = {LEADERLESS_MSG_FETCH}, .size = 34};
    struct leaderless_message back;
    EXPECT(decode(&sample, sample.size, &back) == Q_EPROTO);
}

TEST(what_is_yes_or_no_is_nothing_else)
{
    const struct leaderless_message message = {.kind = LEADERLESS_MSG_REPORT};
    struct sample sample = encode(&message, 0);
    struct leaderless_message back;
    sample.bytes[9] = 2;
    EXPECT(decode(&sample, sample.size, &back) == Q_EPROTO);
    sample.bytes[9] = 1;
    EXPECT(decode(&sample, sample.size, &back) == Q_OK && back.asks);
}

TEST(an_unknown_kind_is_refused)
{
    struct sample sample = {.size = 64};
    struct leaderless_message back;
    EXPECT(decode(&sample, sample.size, &back) == Q_EPROTO);
    sample.bytes[0] = 15;
    EXPECT(decode(&sample, sample.size, &back) == Q_EPROTO);
}

TEST(a_vector_has_so_many_origins_and_each_once)
{
    struct leaderless_message message = {.kind = LEADERLESS_MSG_REPORT};
    for (origin_id origin = 1; origin <= VECTOR_MAX; origin++) {
        REQUIRE(vector_raise(&message.applied, (struct dot){origin, origin}));
    }
    struct sample sample = encode(&message, 0);
    EXPECT(sample.size <= LEADERLESS_MESSAGE_HEAD_MAX);
    struct leaderless_message back;
    EXPECT(decode(&sample, sample.size, &back) == Q_OK && back.applied.count == VECTOR_MAX);
    sample.bytes[10]++;
    memset(&sample.bytes[sample.size], 'x', 12);
    EXPECT(decode(&sample, sample.size + 12, &back) == Q_EPROTO);
    message.applied.entries[1].origin = message.applied.entries[0].origin;
    sample = encode(&message, 0);
    EXPECT(decode(&sample, sample.size, &back) == Q_EPROTO);
}

TEST(digests_and_verdicts_survive_their_bytes_and_damage_is_refused_or_kept)
{
    struct prng prng;
    prng_init(&prng, 7);
    for (int i = 0; i < 4000; i++) {
        uint8_t room[64];
        const struct leaderless_message message =
            message_of(i % 2 == 0 ? LEADERLESS_MSG_DIGESTS : LEADERLESS_MSG_VERDICTS, room);
        struct sample sample = encode(&message, 4);
        struct leaderless_message back;
        EXPECT(decode(&sample, prng_below(&prng, sample.size), &back) == Q_EPROTO);
        REQUIRE(decode(&sample, sample.size, &back) == Q_OK);
        EXPECT(back.kind == message.kind && bytes_equal(back.items, message.items));
        sample.bytes[1 + prng_below(&prng, sample.size - 1)] = (uint8_t)prng_next(&prng);
        if (decode(&sample, sample.size, &back) != Q_OK) {
            continue;
        }
        struct reader r = reader_of(back.items);
        struct writer w = writer_of(room, sizeof room);
        struct leaderless_digest digest;
        struct leaderless_verdict verdict;
        if (i % 2 == 0 && leaderless_digest_next(&r, &digest)) {
            leaderless_digest_encode(&digest, &w);
        } else if (leaderless_verdict_next(&r, &verdict)) {
            leaderless_verdict_encode(verdict, &w);
        }
        EXPECT(bytes_equal(bytes_of(room, writer_size(&w)), back.items));
    }
}

TEST(random_changes_of_bytes_do_no_harm)
{
    struct prng prng;
    prng_init(&prng, 5);
    for (int i = 0; i < 30000; i++) {
        uint8_t record[64];
        const uint64_t kind = prng_between(&prng, LEADERLESS_MSG_RANGE, LEADERLESS_MSG_APPLIED);
        const struct leaderless_message message =
            message_of((enum leaderless_message_kind)kind, record);
        struct sample sample = encode(&message, 4);
        for (uint64_t changes = prng_between(&prng, 1, 4); changes > 0; changes--) {
            sample.bytes[prng_below(&prng, sample.size)] = (uint8_t)prng_next(&prng);
        }
        struct leaderless_message back;
        if (decode(&sample, sample.size, &back) == Q_OK) {
            EXPECT(back.applied.count <= VECTOR_MAX && back.range.count <= OPERATIONS);
        }
    }
}
