#include "cli/load/mix.h"

/* Possible start offsets of a value: far more than a compression block, and less than the
 * processor's cache. */
#define VALUE_STARTS ((size_t)256 * 1024)

static uint64_t next_key(struct mix *mix)
{
    if (mix->plan->fills) {
        return mix->count;
    }
    return mix->plan->is_zipf ? zipf_next(&mix->zipf, &mix->prng)
                              : prng_below(&mix->prng, mix->plan->key_count);
}

void mix_init(struct mix *mix, const struct load_plan *plan, uint64_t seed)
{
    *mix = (struct mix){.plan = plan};
    prng_init(&mix->prng, seed);
    zipf_init(&mix->zipf, plan->key_count);
    while (buf_size(&mix->noise) < VALUE_STARTS + plan->value_size) {
        buf_append_uint(&mix->noise, prng_next(&mix->prng), 8);
    }
}

void mix_deinit(struct mix *mix)
{
    buf_deinit(&mix->noise);
}

bool mix_is_done(const struct mix *mix)
{
    return mix->plan->fills && mix->count == mix->plan->key_count;
}

struct load_request mix_next(struct mix *mix, uint64_t due_us)
{
    const struct load_plan *plan = mix->plan;
    const uint64_t drawn = prng_next(&mix->prng);
    struct load_request request = {
        .is_read = !plan->fills && drawn / VALUE_STARTS % 100 < plan->read_percent,
        .value = bytes_of(mix->noise.data + drawn % VALUE_STARTS, plan->value_size),
        .due_us = due_us};
    memcpy(request.key, "bench:0000000000", LOAD_KEY_SIZE);
    size_t at = LOAD_KEY_SIZE;
    for (uint64_t rest = next_key(mix); rest > 0; rest /= 10) {
        request.key[--at] = (uint8_t)('0' + rest % 10);
    }
    mix->count++;
    return request;
}
