/* The decoding of inner pages, with its fast paths, against one that reads a byte at a time. */
#include "base/os/heap.h"
#include "base/prng.h"
#include "db/collection/page.h"
#include "harness/test.h"

#include <stdlib.h>

struct item {
    struct bytes key;
    uint64_t number;
    uint64_t count;
};

static uint64_t read_slowly(struct reader *r)
{
    uint64_t value = 0;
    for (unsigned shift = 0; shift < PAGE_NUMBER_BITS; shift += 7) {
        const uint8_t byte = read_u8(r);
        value |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            r->failed = r->failed || (byte == 0 && shift > 0);
            return value;
        }
    }
    r->failed = true;
    return 0;
}

/* False: it is malformed. */
static bool decode_slowly(struct bytes in, size_t count, struct item *out_items)
{
    struct reader r = reader_of(bytes_of(in.data + 2, in.size - 2));
    for (struct item *item = out_items; item < out_items + count; item++) {
        item->key = read_bytes(&r, read_slowly(&r));
        item->number = read_slowly(&r);
        item->count = read_slowly(&r);
        r.failed = r.failed || item->number == 0 || item->count == 0;
    }
    return reader_is_done(&r) && out_items[0].key.size == 0;
}

/* Mostly of the given size in bytes. */
static uint64_t draw_varint(struct prng *prng, uint64_t size)
{
    const uint64_t bits = 7 * (prng_below(prng, 12) == 0 ? 1 + prng_below(prng, 7) : size);
    const uint64_t lowest = UINT64_C(1) << (bits - 7);
    return lowest + prng_below(prng, (UINT64_C(1) << bits) - lowest);
}

static void draw_page(struct prng *prng, size_t count, struct buf *out)
{
    const uint64_t number_size = 1 + prng_below(prng, 4);
    const uint64_t count_size = 1 + prng_below(prng, 4);
    buf_append_uint(out, 1, 1);
    buf_append_uint(out, count, 1);
    for (size_t i = 0; i < count; i++) {
        const uint64_t key_size =
            i == 0 ? 0 : prng_below(prng, prng_below(prng, 30) == 0 ? 200 : 5);
        page_varint_append(out, key_size);
        for (size_t j = 0; j < key_size; j++) {
            buf_append_uint(out, prng_below(prng, 256), 1);
        }
        page_varint_append(out, draw_varint(prng, number_size));
        page_varint_append(out, draw_varint(prng, count_size));
    }
}

/* Returns whether it is well-formed. */
static bool compare_decodings(struct bytes in, size_t count)
{
    struct item items[PAGE_ITEMS_MAX] = {0};
    struct page *page = page_read(in);
    const bool is_sound = page != NULL;
    uint64_t entries = is_sound ? page->entries : 0;
    REQUIRE(is_sound == decode_slowly(in, count, items));
    for (size_t i = 0; is_sound && i < count; i++) {
        REQUIRE(bytes_equal(page_key(page, i), items[i].key));
        REQUIRE(page_child_number(page, i) == items[i].number);
        REQUIRE(page->children[i].count == items[i].count && page->children[i].page == NULL);
        entries -= items[i].count;
    }
    REQUIRE(entries == 0);
    page_free(page);
    return is_sound;
}

TEST(inner_pages_and_their_mutations_are_decoded_as_the_format_says)
{
    static const uint8_t BYTES[] = {0, 1, 0x7f, 0x80, 0x81, 0xff};
    const uint64_t seeds = getenv("QUORATE_LONG") != NULL ? 200000 : 4000;
    for (uint64_t seed = 0; seed < seeds; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        struct buf drawn = {0};
        const size_t count = 1 + prng_below(&prng, PAGE_ITEMS_MAX);
        draw_page(&prng, count, &drawn);
        /* Without spare room, so that the sanitizer sees a read past the end. */
        const size_t size = buf_size(&drawn);
        uint8_t *bytes = memcpy(heap_alloc_raw(size), buf_bytes(&drawn).data, size);
        REQUIRE(compare_decodings(bytes_of(bytes, size), count));
        EXPECT(!compare_decodings(bytes_of(bytes, 2 + prng_below(&prng, size - 2)), count));
        bytes[2 + prng_below(&prng, size - 2)] = BYTES[prng_below(&prng, sizeof BYTES)];
        (void)compare_decodings(bytes_of(bytes, size), count);
        heap_free(bytes);
        buf_deinit(&drawn);
    }
}
