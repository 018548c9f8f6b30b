/* Lets a causal client pipeline a write behind its command on another leaderless key. The write
 * depends on that command, although it is sent before the reply. */
#include "sim/workload/leaderless/causal_client.h"
#include "sim/world/world.h"

#include <stdio.h>

void causal_client_pipeline_write(struct causal_client *client)
{
    struct causal *causal = &client->world->causal_workload.causal;
    const struct causal_ask *first = &client->ask;
    if (client->world->phase != PHASE_FIRE || client->is_merging ||
        first->key >= CAUSAL_CLIENT_KEYS || first->level == CAUSAL_ONE || causal_is_full(causal) ||
        prng_chance(&client->prng, 1, 2)) {
        return;
    }
    struct causal_ask *next = &client->pipelined;
    *next = (struct causal_ask){.client = first->client, .node = first->node};
    next->key = (first->key + (uint32_t)prng_between(&client->prng, 1, CAUSAL_CLIENT_KEYS - 1)) %
                CAUSAL_CLIENT_KEYS;
    next->level = prng_chance(&client->prng, 1, 4) ? CAUSAL_QUORUM : CAUSAL_CAUSAL;
    causal_asks(causal, next);
    next->write = causal_write_behind(causal, next, first);
    char text[64];
    (void)snprintf(text, sizeof text, "SET k%u w%u LEVEL %s WITHMETA", next->key, next->write,
                   next->level == CAUSAL_QUORUM ? "quorum" : "causal");
    resp_append_words(&client->request, text);
    world_trace(client->world, "rover %u -> node %u: %s", client->number, client->host, text);
}

void causal_client_await_pipelined(struct causal_client *client)
{
    if (client->pipelined.write == 0) {
        return;
    }
    causal_predecessor_ended(&client->world->causal_workload.causal, &client->pipelined);
    client->ask = client->pipelined;
    client->pipelined.write = 0;
    client->is_deletion = false;
    client->goes_on = false;
}
