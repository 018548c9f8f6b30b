/* Strings that are read in pieces, compared with the same strings read whole through liblzf. */
#include "base/err.h"
#include "base/prng.h"
#include "harness/rdb_text.h"
#include "harness/seeds.h"
#include "harness/test.h"

static void append_length(struct buf *out, size_t length)
{
    buf_append_uint(out, 0x80, 1);
    buf_append_uint(out, __builtin_bswap32((uint32_t)length), 4);
}

/* Appends a random LZF command behind `size` bytes of output. Returns how many it adds. */
static size_t append_command(struct prng *prng, size_t size, struct buf *out)
{
    if (size == 0 || prng_chance(prng, 1, 2)) {
        const size_t count = prng_between(prng, 1, 32);
        buf_append_uint(out, count - 1, 1);
        for (size_t i = 0; i < count; i++) {
            buf_append_uint(out, prng_below(prng, 256), 1);
        }
        return count;
    }
    const size_t farthest = (size < 8192 ? size : 8192) - 1;
    const size_t distances[] = {0, farthest, prng_below(prng, farthest + 1)};
    const size_t distance = distances[prng_below(prng, 3)];
    const size_t length = prng_between(prng, 1, prng_chance(prng, 1, 2) ? 8 : 262);
    buf_append_uint(out, (length < 7 ? length : 7) << 5 | distance >> 8, 1);
    if (length >= 7) {
        buf_append_uint(out, length - 7, 1);
    }
    buf_append_uint(out, distance & 0xff, 1);
    return length + 2;
}

static struct buf draw_string(struct prng *prng, bool is_compressed)
{
    struct buf body = {0};
    struct buf string = {0};
    size_t size = 0;
    for (uint64_t left = prng_between(prng, 1, 1000); left > 0; left--) {
        size += append_command(prng, size, &body);
    }
    if (is_compressed) {
        buf_append_uint(&string, 0xc3, 1);
        append_length(&string, buf_size(&body));
    }
    append_length(&string, is_compressed ? size : buf_size(&body));
    buf_append(&string, buf_bytes(&body));
    buf_deinit(&body);
    return string;
}

TEST(whole_truncated_and_damaged_strings_read_the_same_in_pieces)
{
    for (uint64_t seed = 1; seed <= seeds_count(100, 5000); seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        struct buf string = draw_string(&prng, seed % 4 != 0);
        struct buf text = {0};
        const size_t size = buf_size(&string);
        EXPECT(rdb_value_print(RDB_TYPE_STRING, 0, buf_bytes(&string), &text) == Q_OK);
        EXPECT(rdb_pieces_agree(buf_bytes(&string)));
        EXPECT(rdb_pieces_agree(bytes_of(string.data, prng_below(&prng, size))));
        for (size_t span = size; span > 0; span /= 8) {
            string.data[prng_below(&prng, span)] ^= (uint8_t)(1U << prng_below(&prng, 8));
            EXPECT(rdb_pieces_agree(buf_bytes(&string)));
        }
        buf_deinit(&string);
        buf_deinit(&text);
    }
}
