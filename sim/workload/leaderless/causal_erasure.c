/* The causal clients' operations on the CRDT set and counter that get deleted
 * (sim/check/models/erasure.h). */
#include "sim/workload/leaderless/causal_client.h"
#include "sim/world/world.h"

#include <stdio.h>

const char *causal_client_erasure_key(uint32_t index)
{
    return index == 0 ? "bag" : "tally";
}

/* Draws an operation for the fault phase. A removal often follows its addition at once, while other
 * replicas still lack the addition. */
static void draw_under_fire(struct causal_client *client)
{
    struct causal_client_erasing *erasing = &client->erasing;
    const struct erasure_ask last = erasing->ask;
    erasing->key = erasing->goes_on ? erasing->key : (uint32_t)prng_below(&client->prng, 2);
    const bool is_full =
        client->world->causal_workload.erasures[erasing->key].count == ERASURE_ELEMENTS_MAX;
    enum erasure_op op = (enum erasure_op)prng_below(&client->prng, 3);
    if (erasing->goes_on) {
        op = last.op == ERASURE_ADD ? ERASURE_REMOVE : ERASURE_READ;
    }
    const bool is_of_one =
        erasing->goes_on && erasing->key == 0 && prng_chance(&client->prng, 1, 2);
    erasing->ask = (struct erasure_ask){
        .op = op == ERASURE_ADD && is_full ? ERASURE_READ : op,
        .level = prng_chance(&client->prng, 1, 2) ? CAUSAL_CAUSAL
                                                  : (enum causal_level)prng_below(&client->prng, 4),
        .client = client->number,
        .elements = is_of_one ? last.elements : UINT64_MAX,
    };
}

bool causal_client_draw_erasure(struct causal_client *client)
{
    struct world *world = client->world;
    struct causal_client_erasing *erasing = &client->erasing;
    if (world->phase != PHASE_FIRE && world->causal_workload.closed >= CAUSAL_CLIENT_CLOSED) {
        erasing->key = world->causal_workload.closed - CAUSAL_CLIENT_CLOSED;
        erasing->ask = (struct erasure_ask){
            .op = ERASURE_READ, .level = CAUSAL_QUORUM, .client = CAUSAL_CLIENTS_MAX - 1};
    } else if (world->phase == PHASE_FIRE && !client->goes_on && client->key_to_read == 0 &&
               (erasing->goes_on || prng_chance(&client->prng, 1, 6))) {
        draw_under_fire(client);
    } else {
        erasing->goes_on = false;
        return false;
    }
    erasing->goes_on = false;
    erasure_asks(&world->causal_workload.erasures[erasing->key], &erasing->ask);
    return true;
}

size_t causal_client_send_erasure(struct causal_client *client,
                                  const char *words[3],
                                  char argument[24])
{
    const struct erasure_ask *ask = &client->erasing.ask;
    const bool is_set = client->erasing.key == 0;
    words[1] = causal_client_erasure_key(client->erasing.key);
    words[2] = argument;
    if (ask->op == ERASURE_READ) {
        words[0] = is_set ? "SMEMBERS" : "GET";
        return 2;
    }
    if (ask->elements == UINT64_MAX) {
        const bool is_reset = !is_set && prng_chance(&client->prng, 1, 2);
        words[0] = is_reset ? "SET" : "DEL";
        words[2] = "0";
        return is_reset ? 3 : 2;
    }
    if (is_set) {
        words[0] = ask->op == ERASURE_ADD ? "SADD" : "SREM";
        (void)snprintf(argument, 24, "m%d", __builtin_ctzll(ask->elements));
    } else {
        words[0] = "INCRBY";
        (void)snprintf(argument, 24, "%llu", (unsigned long long)ask->elements);
    }
    return 3;
}

/* Returns the bit set of elements in a reply: "m1,m12" for the set, or the counter's value. */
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

void causal_client_end_erasure(struct causal_client *client,
                               struct bytes value,
                               uint32_t node,
                               const struct erasure_fate *fate)
{
    struct world *world = client->world;
    struct causal_client_erasing *erasing = &client->erasing;
    struct erasure *erasure = &world->causal_workload.erasures[erasing->key];
    if (erasing->ask.op == ERASURE_READ) {
        erasure_read(erasure, &erasing->ask, elements_in(value, erasing->key == 0), fate,
                     &world->violation);
        return;
    }
    erasure_written(erasure, &erasing->ask, node);
    erasing->goes_on = prng_chance(&client->prng, 2, 3);
}
