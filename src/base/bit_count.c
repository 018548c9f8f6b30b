/* The baseline of amd64 has no instruction that counts bits. So blocks are summed by carry-save
 * adders (Harley and Seal's method) on 16-byte vectors, which both amd64 and arm64 always have, and
 * only one vector in sixteen is counted. */
#include "base/bit_count.h"

#include <string.h>

typedef uint64_t vector __attribute__((vector_size(16)));

#define BLOCK_SIZE (16 * sizeof(vector))

static inline vector load(const uint8_t *at)
{
    vector loaded;
    memcpy(&loaded, at, sizeof loaded);
    return loaded;
}

/* Returns the number of set bits in each half. */
static inline vector count_halves(vector v)
{
    v -= v >> 1 & UINT64_C(0x5555555555555555);
    v = (v & UINT64_C(0x3333333333333333)) + (v >> 2 & UINT64_C(0x3333333333333333));
    v = (v + (v >> 4)) & UINT64_C(0x0f0f0f0f0f0f0f0f);
    v += v >> 8;
    v += v >> 16;
    return (v + (v >> 32)) & 0x7f;
}

/* Adds `a` and `b` to *sum bit by bit, and returns the carries. */
static inline vector add_bits(vector *sum, vector a, vector b)
{
    const vector odd = a ^ b;
    const vector carries = (a & b) | (odd & *sum);
    *sum ^= odd;
    return carries;
}

/* Adds four vectors to the bits of weight 1 and 2, and returns the carries of weight 4. */
static inline vector add_four(vector *ones, vector *twos, const uint8_t *at)
{
    const vector first = add_bits(ones, load(at), load(at + 16));
    const vector second = add_bits(ones, load(at + 32), load(at + 48));
    return add_bits(twos, first, second);
}

static uint64_t count_blocks(const uint8_t *at, size_t block_count)
{
    vector ones = {0};
    vector twos = {0};
    vector fours = {0};
    vector eights = {0};
    vector total = {0};
    for (size_t i = 0; i < block_count; i++, at += BLOCK_SIZE) {
        const vector a = add_four(&ones, &twos, at);
        const vector b = add_four(&ones, &twos, at + 64);
        const vector first = add_bits(&fours, a, b);
        const vector c = add_four(&ones, &twos, at + 128);
        const vector d = add_four(&ones, &twos, at + 192);
        const vector second = add_bits(&fours, c, d);
        total += count_halves(add_bits(&eights, first, second));
    }
    total = (total << 4) + (count_halves(eights) << 3) + (count_halves(fours) << 2) +
            (count_halves(twos) << 1) + count_halves(ones);
    return total[0] + total[1];
}

uint64_t bit_count(struct bytes bytes)
{
    size_t at = bytes.size - bytes.size % BLOCK_SIZE;
    const uint64_t in_blocks = at > 0 ? count_blocks(bytes.data, at / BLOCK_SIZE) : 0;
    vector rest = {0};
    for (; bytes.size - at >= sizeof(vector); at += sizeof(vector)) {
        rest += count_halves(load(bytes.data + at));
    }
    if (at < bytes.size) {
        uint8_t last[sizeof(vector)] = {0};
        memcpy(last, bytes.data + at, bytes.size - at);
        rest += count_halves(load(last));
    }
    return in_blocks + rest[0] + rest[1];
}

size_t bit_run_size(struct bytes bytes, uint8_t byte)
{
    const uint64_t word = byte * UINT64_C(0x0101010101010101);
    size_t at = 0;
    for (; bytes.size - at >= 4 * sizeof(vector); at += 4 * sizeof(vector)) {
        const uint8_t *next = bytes.data + at;
        const vector differing = (load(next) ^ word) | (load(next + 16) ^ word) |
                                 (load(next + 32) ^ word) | (load(next + 48) ^ word);
        if ((differing[0] | differing[1]) != 0) {
            break;
        }
    }
    while (at < bytes.size && bytes.data[at] == byte) {
        at++;
    }
    return at;
}
