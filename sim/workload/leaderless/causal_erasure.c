/* What rovers do to the set and the counter that get deleted (sim/check/models/erasure.h). */
#include "sim/workload/leaderless/causal_client.h"
#include "sim/world/world.h"

#include <stdio.h>

const char *rover_erasure_key(uint32_t index)
{
    return index == 0 ? "bag" : "tally";
}

/* A removal often follows its addition at once, while other replicas still lack that. */
static void draw_under_fire(struct rover *rover)
{
    struct rover_erasing *erasing = &rover->erasing;
    const struct erasure_ask last = erasing->ask;
    erasing->key = erasing->goes_on ? erasing->key : (uint32_t)prng_below(&rover->prng, 2);
    const bool is_full = rover->world->roving.erasures[erasing->key].count == ERASURE_ELEMENTS_MAX;
    enum erasure_deed deed = (enum erasure_deed)prng_below(&rover->prng, 3);
    if (erasing->goes_on) {
        deed = last.deed == ERASURE_ADD ? ERASURE_REMOVE : ERASURE_READ;
    }
    const bool is_of_one = erasing->goes_on && erasing->key == 0 && prng_chance(&rover->prng, 1, 2);
    erasing->ask = (struct erasure_ask){
        .deed = deed == ERASURE_ADD && is_full ? ERASURE_READ : deed,
        .level = prng_chance(&rover->prng, 1, 2) ? CAUSAL_CAUSAL
                                                 : (enum causal_level)prng_below(&rover->prng, 4),
        .client = rover->number,
        .elements = is_of_one ? last.elements : UINT64_MAX,
    };
}

bool rover_draw_erasure(struct rover *rover)
{
    struct world *world = rover->world;
    struct rover_erasing *erasing = &rover->erasing;
    if (world->phase != PHASE_FIRE && world->roving.closed >= ROVER_CLOSED) {
        erasing->key = world->roving.closed - ROVER_CLOSED;
        erasing->ask = (struct erasure_ask){
            .deed = ERASURE_READ, .level = CAUSAL_QUORUM, .client = CAUSAL_CLIENTS_MAX - 1};
    } else if (world->phase == PHASE_FIRE && !rover->goes_on && rover->key_to_read == 0 &&
               (erasing->goes_on || prng_chance(&rover->prng, 1, 6))) {
        draw_under_fire(rover);
    } else {
        erasing->goes_on = false;
        return false;
    }
    erasing->goes_on = false;
    erasure_asks(&world->roving.erasures[erasing->key], &erasing->ask);
    if (world->options.upgrades && erasing->ask.elements == UINT64_MAX &&
        erasing->ask.deed == ERASURE_REMOVE) {
        erasing->ask.covered = 0; /* Cluster version 1 has no covers. */
    }
    return true;
}

size_t rover_say_erasure(struct rover *rover, const char *words[3], char argument[24])
{
    const struct erasure_ask *ask = &rover->erasing.ask;
    const bool is_set = rover->erasing.key == 0;
    words[1] = rover_erasure_key(rover->erasing.key);
    words[2] = argument;
    if (ask->deed == ERASURE_READ) {
        words[0] = is_set ? "SMEMBERS" : "GET";
        return 2;
    }
    if (ask->elements == UINT64_MAX) {
        const bool is_reset = !is_set && prng_chance(&rover->prng, 1, 2);
        words[0] = is_reset ? "SET" : "DEL";
        words[2] = "0";
        return is_reset ? 3 : 2;
    }
    if (is_set) {
        words[0] = ask->deed == ERASURE_ADD ? "SADD" : "SREM";
        (void)snprintf(argument, 24, "m%d", __builtin_ctzll(ask->elements));
    } else {
        words[0] = "INCRBY";
        (void)snprintf(argument, 24, "%llu", (unsigned long long)ask->elements);
    }
    return 3;
}

/* "m1,m12" of the set, the number of the counter. */
static uint64_t elements_in(struct bytes value, bool is_set)
{
    int64_t number = 0;
    if (!is_set) {
        return bytes_to_int64(value, &number) ? (uint64_t)number : 0;
    }
    uint64_t elements = 0;
    size_t start = 0;
    for (size_t at = 0; at <= value.size; at++) {
        if (at < value.size && value.data[at] != ',') {
            continue;
        }
        if (at > start &&
            bytes_to_int64(bytes_of(value.data + start + 1, at - start - 1), &number)) {
            elements |= UINT64_C(1) << (number & 63);
        }
        start = at + 1;
    }
    return elements;
}

void rover_end_erasure(struct rover *rover,
                       struct bytes value,
                       uint32_t node,
                       const struct erasure_fate *fate)
{
    struct world *world = rover->world;
    struct rover_erasing *erasing = &rover->erasing;
    struct erasure *erasure = &world->roving.erasures[erasing->key];
    if (erasing->ask.deed == ERASURE_READ) {
        erasure_read(erasure, &erasing->ask, elements_in(value, erasing->key == 0), fate,
                     &world->violation);
        return;
    }
    erasure_written(erasure, &erasing->ask, node);
    erasing->goes_on = prng_chance(&rover->prng, 2, 3);
}
