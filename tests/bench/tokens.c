/* `make bench NAME=tokens`: how large causal tokens become, in simulated time.
 *
 * usage: tokens [--nodes N] [--seconds S]
 *
 * N production nodes in one process (tests/harness/crowd) with a leaderless keyspace of 64 shards
 * of three replicas. Ten clients for each node read and write any of 10,000 keys there, one thing
 * after the other, at level causal, with a pause in between: fifty, or five, milliseconds. Prints
 * the sizes of the tokens that they hold after each answer: while all is well, with the nodes cut
 * in two halves, and after that. The same each time.
 */
#include "base/check.h"
#include "base/cursor.h"
#include "base/os/heap.h"
#include "base/prng.h"
#include "harness/cluster_maps.h"
#include "harness/crowd.h"

#include <stdio.h>
#include <stdlib.h>

#define SHARDS           64
#define CLIENTS_PER_NODE 10
#define KEYS             10000
#define SETTLE_MS        5000
#define PATIENCE_MS      200 /* Some shards have all their replicas on the other side. */

struct client {
    struct node_request request; /* First. */
    struct run *run;
    struct token token;
    struct crowd_place *at;
    uint64_t next_at_ms;
    bool is_waiting;
};

struct run {
    struct crowd crowd;
    struct prng prng;
    struct client *clients; /* Owned. */
    size_t client_count;
    uint64_t pause_ms;                  /* Of a client after each answer. */
    uint64_t sizes[TOKEN_SIZE_MAX + 1]; /* Tokens of so many bytes. */
    uint64_t count;
    uint64_t errors; /* Nobody could be reached who has it, or a cause had not crossed yet. */
};

static size_t size_of(const struct token *token)
{
    uint8_t bytes[TOKEN_SIZE_MAX];
    struct writer w = writer_of(bytes, sizeof bytes);
    token_encode(token, &w);
    Q_CHECK(!w.failed);
    return writer_size(&w);
}

static void answered(struct node_request *request, struct bytes reply)
{
    struct client *client = (struct client *)(void *)request;
    struct run *run = client->run;
    run->errors += reply.size > 0 && reply.data[0] == 'E' ? 1 : 0;
    run->sizes[size_of(&client->token)]++;
    run->count++;
    client->is_waiting = false;
    client->next_at_ms = run->crowd.now_ms + run->pause_ms;
}

static void ask(struct client *client)
{
    struct run *run = client->run;
    char key[16];
    (void)snprintf(key, sizeof key, "k%u", (unsigned)prng_below(&run->prng, KEYS));
    const bool writes = prng_chance(&run->prng, 1, 2);
    const struct bytes args[2] = {bytes_of_text(key), bytes_of_text("value")};
    client->request = (struct node_request){.request = {.op = writes ? OP_SET : OP_GET,
                                                        .level = LEVEL_CAUSAL,
                                                        .keyspace = run->crowd.map->keyspaces[1].id,
                                                        .args = args,
                                                        .arg_count = writes ? 2 : 1},
                                            .done = answered,
                                            .timeout_ms = PATIENCE_MS,
                                            .token = &client->token};
    client->is_waiting = true;
    router_submit(client->at->node->router, &client->request);
    client->at->has_events = true;
}

static uint64_t percentile(const struct run *run, uint64_t percent)
{
    uint64_t seen = 0;
    size_t size = 0;
    while (size < TOKEN_SIZE_MAX && (seen + run->sizes[size]) * 100 < run->count * percent) {
        seen += run->sizes[size++];
    }
    return size;
}

static void measure(struct run *run, const char *when, uint64_t pause_ms, uint64_t seconds)
{
    run->pause_ms = pause_ms;
    memset(run->sizes, 0, sizeof run->sizes);
    run->count = 0;
    run->errors = 0;
    for (uint64_t ms = 0; ms < seconds * 1000; ms++) {
        for (size_t i = 0; i < run->client_count; i++) {
            struct client *client = &run->clients[i];
            if (!client->is_waiting && run->crowd.now_ms >= client->next_at_ms) {
                ask(client);
            }
        }
        crowd_run(&run->crowd, 1);
    }
    printf("| %s | %llu | %llu | %llu | %llu | %llu | %llu |\n", when,
           (unsigned long long)run->count, (unsigned long long)percentile(run, 50),
           (unsigned long long)percentile(run, 90), (unsigned long long)percentile(run, 99),
           (unsigned long long)percentile(run, 100), (unsigned long long)run->errors);
    (void)fflush(stdout);
}

static void open_run(struct run *run, size_t nodes)
{
    struct cluster_map *map = heap_alloc(sizeof *map);
    maps_init(map, nodes, 0, 1, 3);
    struct cluster_keyspace keyspace = maps_keyspace(1, CLUSTER_PLACEMENT_SLOTS, SHARDS);
    keyspace.engine = CLUSTER_ENGINE_LEADERLESS;
    keyspace.level = CLUSTER_LEVEL_CAUSAL;
    keyspace.floor = CLUSTER_LEVEL_ONE;
    keyspace.replication = 3;
    (void)maps_add_keyspace(map, keyspace, NULL);
    crowd_open_map(&run->crowd, map, 500);
    heap_free(map);
    prng_init(&run->prng, nodes);
    run->client_count = nodes * CLIENTS_PER_NODE;
    run->clients = heap_alloc(run->client_count * sizeof *run->clients);
    for (size_t i = 0; i < run->client_count; i++) {
        run->clients[i].run = run;
        run->clients[i].at = &run->crowd.places[i % nodes];
    }
}

int main(int argc, char **argv)
{
    static struct run run;
    int64_t nodes = 30;
    int64_t seconds = 10;
    for (int i = 1; i + 1 < argc; i += 2) {
        const struct bytes name = bytes_of_text(argv[i]);
        int64_t *out = bytes_equal(name, bytes_of_text("--seconds")) ? &seconds : &nodes;
        Q_CHECK(bytes_to_int64(bytes_of_text(argv[i + 1]), out) && *out > 0);
    }
    Q_CHECK(nodes >= 3 && nodes <= CLUSTER_NODES_MAX);
    open_run(&run, (size_t)nodes);
    crowd_run(&run.crowd, SETTLE_MS);
    printf("%lld nodes; bytes of a token, of which %d is the bound:\n\n"
           "| | answers | median | p90 | p99 | largest | errors |\n"
           "|---|---|---|---|---|---|---|\n",
           (long long)nodes, TOKEN_SIZE_MAX);
    measure(&run, "all is well, clients that never rest", 5, (uint64_t)seconds);
    measure(&run, "all is well", 50, (uint64_t)seconds);
    crowd_split(&run.crowd, (size_t)nodes / 2);
    measure(&run, "cut in two halves", 50, (uint64_t)seconds);
    crowd_split(&run.crowd, 0);
    measure(&run, "healed just then", 50, (uint64_t)seconds);
    crowd_close(&run.crowd);
    heap_free(run.clients);
    return 0;
}
