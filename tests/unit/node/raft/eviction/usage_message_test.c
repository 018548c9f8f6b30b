/* node/raft/eviction/usage_message: the bytes of PEER_USAGE. */
#include "base/prng.h"
#include "harness/seeds.h"
#include "harness/test.h"
#include "node/raft/eviction/usage_message.h"

#define HEAD_SIZE 61
#define ROW_SIZE  21

static struct node_usage draw_usage(struct prng *prng)
{
    struct node_usage usage = {.leads = prng_chance(prng, 1, 2)};
    usage.led_bytes = prng_below(prng, USAGE_BYTES_MAX + 1);
    usage.rank = prng_next(prng);
    usage.counts.evicted_keys = prng_next(prng);
    usage.counts.delayed_writes = prng_next(prng);
    usage.counts.refused_writes = prng_next(prng);
    usage.counts.copied_bytes = prng_next(prng);
    usage.counts.cleaned_bytes = prng_next(prng);
    return usage;
}

static struct usage_row draw_row(struct prng *prng)
{
    struct usage_row row = {.has_room = prng_chance(prng, 1, 2)};
    row.size.group = (group_id)prng_next(prng);
    row.size.index = prng_next(prng);
    row.size.bytes = prng_below(prng, USAGE_BYTES_MAX + 1);
    const uint64_t moved = prng_below(prng, 2 * USAGE_BYTES_MAX + 1) - USAGE_BYTES_MAX;
    row.size.moved = prng_chance(prng, 1, 2) ? (int64_t)moved : 0;
    row.size.is_complete = prng_chance(prng, 1, 2);
    row.size.has_victims = prng_chance(prng, 1, 2);
    row.size.is_exhausted = prng_chance(prng, 1, 2);
    row.is_from_follower = prng_chance(prng, 1, 2);
    return row;
}

static bool is_sound(struct bytes message)
{
    struct reader r = reader_of(message);
    keyspace_id keyspace = 0;
    (void)usage_head_read(&r, &keyspace);
    (void)usage_row_read(&r);
    return reader_is_done(&r);
}

TEST(a_message_is_read_as_it_was_written_and_no_shorter_one_is)
{
    for (uint64_t seed = 1; seed <= seeds_count(200, 20000); seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        const struct node_usage usage = draw_usage(&prng);
        const struct usage_row row = draw_row(&prng);
        struct buf out = {0};
        usage_head_write(&out, (keyspace_id)seed, &usage);
        usage_row_write(&out, &row);
        struct reader r = reader_of(buf_bytes(&out));
        keyspace_id keyspace = 0;
        const struct node_usage head = usage_head_read(&r, &keyspace);
        const struct usage_row back = usage_row_read(&r);
        EXPECT(reader_is_done(&r) && keyspace == seed &&
               buf_size(&out) == HEAD_SIZE + ROW_SIZE + (row.size.moved != 0 ? 8U : 0U));
        EXPECT(head.leads == usage.leads && head.led_bytes == usage.led_bytes &&
               head.rank == usage.rank &&
               memcmp(&head.counts, &usage.counts, sizeof head.counts) == 0);
        EXPECT(back.size.group == row.size.group && back.size.index == row.size.index &&
               back.size.bytes == row.size.bytes && back.size.moved == row.size.moved &&
               back.has_room == row.has_room && back.size.is_exhausted == row.size.is_exhausted &&
               back.is_from_follower == row.is_from_follower &&
               back.size.is_complete == row.size.is_complete &&
               back.size.has_victims == row.size.has_victims);
        EXPECT(!is_sound(bytes_of(buf_bytes(&out).data, prng_below(&prng, buf_size(&out)))));
        buf_deinit(&out);
    }
}

TEST(unknown_flags_and_sizes_that_could_overflow_a_sum_are_malformed)
{
    const size_t places[] = {4, 12, HEAD_SIZE + 19, HEAD_SIZE + 20};
    for (size_t i = 0; i < sizeof places / sizeof places[0]; i++) {
        uint8_t message[HEAD_SIZE + ROW_SIZE] = {0};
        EXPECT(is_sound(bytes_of(message, sizeof message)));
        message[places[i]] = 64;
        EXPECT(!is_sound(bytes_of(message, sizeof message)));
    }
    for (int64_t sign = -1; sign <= 1; sign += 2) {
        for (int64_t excess = 0; excess <= 1; excess++) {
            struct buf out = {0};
            usage_head_write(&out, 1, &(struct node_usage){0});
            usage_row_write(&out, &(struct usage_row){
                                      .size.moved = sign * ((int64_t)USAGE_BYTES_MAX + excess)});
            EXPECT(is_sound(buf_bytes(&out)) == (excess == 0));
            buf_deinit(&out);
        }
    }
}
