/* The codecs of PEER_FORWARD_CHECK and PEER_OUTCOMES, on seeded random messages. */
#include "base/prng.h"
#include "harness/test.h"
#include "node/router/forward/check_message.h"
#include "node/router/forward/outcome_message.h"

#define ROUNDS 2000

static bool reads_as_check(struct bytes encoded, struct check_message *out_message)
{
    struct reader r = reader_of(encoded);
    return check_message_read(&r, out_message);
}

TEST(a_list_of_pending_ids_reads_back_with_exactly_its_ids)
{
    struct prng prng;
    prng_init(&prng, 91);
    for (int round = 0; round < ROUNDS; round++) {
        const uint64_t set = prng_next(&prng) >> prng_below(&prng, 64);
        struct buf ids = {0};
        for (uint64_t id = 0; id < 64; id++) {
            if ((set >> id & 1) != 0) {
                buf_append_uint(&ids, id, 8);
            }
        }
        const struct check_message sent = {.kind = round % 2 == 0 ? CHECK_PENDING : CHECK_CONTROL,
                                           .asked_ms = prng_next(&prng),
                                           .last_id = prng_next(&prng),
                                           .pending = buf_bytes(&ids)};
        struct buf encoded = {0};
        check_message_write(&encoded, &sent);
        struct check_message read;
        EXPECT(!reads_as_check(bytes_of(buf_bytes(&encoded).data, buf_size(&encoded) - 1), &read));
        REQUIRE(reads_as_check(buf_bytes(&encoded), &read));
        EXPECT(read.asked_ms == sent.asked_ms && read.last_id == sent.last_id);
        for (uint64_t id = 0; id < 64; id++) {
            EXPECT(check_message_lists(&read, id) == ((set >> id & 1) != 0));
        }
        buf_append_uint(&encoded, 0, 8);
        EXPECT(reads_as_check(buf_bytes(&encoded), &read) == (set == 0));
        buf_deinit(&encoded);
        buf_deinit(&ids);
    }
}

TEST(an_answer_about_outcomes_reads_back_without_its_forgotten_rows)
{
    static struct reply_lookup read_rows[OUTCOME_ROWS_MAX];
    struct prng prng;
    prng_init(&prng, 92);
    for (int round = 0; round < ROUNDS; round++) {
        struct reply_lookup rows[8];
        struct outcome_message sent = {
            .is_answer = true, .group = 7, .rows = rows, .row_count = prng_below(&prng, 9)};
        for (size_t i = 0; i < sent.row_count; i++) {
            rows[i] = (struct reply_lookup){.sequence = i,
                                            .resolved = prng_next(&prng),
                                            .kind = (enum outcome_kind)prng_below(&prng, 3),
                                            .version = prng_between(&prng, 1, 1000),
                                            .reply = bytes_of("reply", i % 5 + 1)};
        }
        struct buf encoded = {0};
        outcome_message_write(&encoded, &sent);
        struct reader r = reader_of(buf_bytes(&encoded));
        struct outcome_message read;
        REQUIRE(outcome_message_read(&r, read_rows, &read) && read.is_answer && read.group == 7);
        for (size_t i = 0; i < sent.row_count; i++) {
            const struct reply_lookup *row = reply_lookup_of(i, read.rows, read.row_count);
            REQUIRE((row == NULL) == (rows[i].kind == OUTCOME_FORGOTTEN));
            EXPECT(row == NULL || (row->kind == rows[i].kind && row->resolved == rows[i].resolved));
            EXPECT(rows[i].kind != OUTCOME_APPLIED ||
                   (row->version == rows[i].version && bytes_equal(row->reply, rows[i].reply)));
        }
        r = reader_of(bytes_of(buf_bytes(&encoded).data, buf_size(&encoded) - 1));
        EXPECT(!outcome_message_read(&r, read_rows, &read));
        buf_deinit(&encoded);
    }
}
