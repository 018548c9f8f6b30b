/* The codecs of snapshot transfer, on random messages. */
#include "base/prng.h"
#include "harness/test.h"
#include "node/raft/snapshot/message.h"

#define ROUNDS 300

static void draw_rows(struct prng *prng, struct buf *rows)
{
    const uint64_t alphabet = prng_between(prng, 1, 256);
    buf_clear(rows);
    for (uint64_t left = prng_between(prng, 1, 2000); left > 0; left--) {
        buf_append_uint(rows, prng_below(prng, alphabet), 1);
    }
}

TEST(a_chunk_reads_back_and_is_refused_when_it_is_cut_off)
{
    struct prng prng;
    prng_init(&prng, 1);
    struct buf rows = {0};
    struct buf packed = {0};
    struct buf message = {0};
    struct buf again = {0};
    for (int i = 0; i < ROUNDS; i++) {
        draw_rows(&prng, &rows);
        snapshot_pack(buf_bytes(&rows), &packed);
        const struct snapshot_data chunk = {.kind =
                                                (enum snapshot_data_kind)prng_between(&prng, 1, 3),
                                            .group = (group_id)prng_next(&prng),
                                            .id = prng_next(&prng),
                                            .round = 3,
                                            .sequence = 9,
                                            .acked = 4,
                                            .term = 7,
                                            .index = prng_next(&prng) | 1,
                                            .index_term = 6,
                                            .log_start = prng_next(&prng),
                                            .total = prng_next(&prng) / 2,
                                            .rows_size = (uint32_t)buf_size(&rows),
                                            .checksum = prng_next(&prng),
                                            .packed = buf_bytes(&packed)};
        buf_clear(&message);
        snapshot_data_append(&message, &chunk);
        struct snapshot_data read;
        struct reader r = reader_of(buf_bytes(&message));
        REQUIRE(snapshot_data_read(&r, &read));
        buf_clear(&again);
        snapshot_data_append(&again, &read);
        EXPECT(bytes_equal(buf_bytes(&again), buf_bytes(&message)));
        EXPECT(snapshot_unpack(read.packed, read.rows_size, &again));
        EXPECT(bytes_equal(buf_bytes(&again), buf_bytes(&rows)));
        EXPECT(!snapshot_unpack(read.packed, read.rows_size + 1, &again));
        r = reader_of(bytes_of(message.data, prng_below(&prng, buf_size(&message))));
        EXPECT(!snapshot_data_read(&r, &read) ||
               !snapshot_unpack(read.packed, read.rows_size, &again));
    }
    buf_deinit(&rows);
    buf_deinit(&packed);
    buf_deinit(&message);
    buf_deinit(&again);
}

TEST(a_reply_is_accepted_only_with_known_codes_and_ordered_positions)
{
    struct prng prng;
    prng_init(&prng, 2);
    struct buf message = {0};
    for (int i = 0; i < ROUNDS; i++) {
        const struct snapshot_reply reply = {.kind = (enum snapshot_reply_kind)prng_below(&prng, 8),
                                             .id = prng_next(&prng),
                                             .next = (uint32_t)prng_next(&prng),
                                             .durable = (uint32_t)prng_next(&prng),
                                             .index = prng_next(&prng),
                                             .failure =
                                                 (enum snapshot_failure)prng_below(&prng, 10)};
        buf_clear(&message);
        snapshot_reply_append(&message, &reply);
        struct snapshot_reply read;
        struct reader r = reader_of(buf_bytes(&message));
        EXPECT(snapshot_reply_read(&r, &read) ==
               (reply.kind <= SNAPSHOT_REPLY_REFUSED && reply.failure <= SNAPSHOT_FAILURE_LAST &&
                reply.durable <= reply.next));
        EXPECT(read.id == reply.id && read.next == reply.next && read.index == reply.index);
    }
    buf_deinit(&message);
}

static bool is_row(size_t key_size, uint8_t space)
{
    struct buf row = {0};
    buf_append_uint(&row, key_size, 4);
    buf_append_uint(&row, 0, 4);
    memset(buf_reserve(&row, key_size), space, key_size);
    buf_added(&row, key_size);
    struct reader r = reader_of(buf_bytes(&row));
    struct storage_key key;
    struct bytes value;
    const bool is_read = snapshot_row_read(&r, 1, &key, &value);
    buf_deinit(&row);
    return is_read;
}

TEST(a_row_outside_of_its_group_or_with_too_long_a_key_is_refused)
{
    EXPECT(is_row(1, SPACE_META) && is_row(STORAGE_KEY_MAX - 4, SPACE_END - 1));
    EXPECT(!is_row(0, SPACE_META) && !is_row(1, SPACE_END) &&
           !is_row(STORAGE_KEY_MAX - 3, SPACE_KEY));
}
