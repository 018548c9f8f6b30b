#include "node/router/key_stats/key_stats.h"

#include "base/os/heap.h"
#include "db/transaction.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/router/key_stats/hit_counts.h"
#include "node/router/request/router_state.h"

/* A key with fewer samples than this is treated as noise. */
#define SAMPLES_MIN 2

#define BUSIEST_PERIOD_MS   10000
#define CONTENDED_PERIOD_MS 30000
#define WRITTEN_PERIOD_MS   3600000

struct sample {
    struct router *router;
    keyspace_id keyspace;
    size_t key_count;
};

static bool count_use(void *context, struct bytes key)
{
    struct sample *sample = context;
    sample->key_count++;
    key_sketch_add(
        &sample->router->key_stats->busiest,
        &(struct ranked_key){.keyspace = sample->keyspace, .key = key, .amount = SAMPLE_EVERY},
        sample->router->ctx->now_ms);
    return true;
}

void key_stats_init(struct router *router)
{
    const uint64_t now_ms = router->ctx->now_ms;
    router->hit_counts = heap_alloc(sizeof *router->hit_counts);
    router->key_stats = heap_alloc(sizeof *router->key_stats);
    *router->key_stats =
        (struct key_stats){.requests_left = SAMPLE_EVERY,
                           .scripts_left = SAMPLE_EVERY,
                           .sets_since_ms = now_ms,
                           .busiest = {.period_ms = BUSIEST_PERIOD_MS, .began_ms = now_ms},
                           .contended = {.period_ms = CONTENDED_PERIOD_MS, .began_ms = now_ms},
                           .most_written = {.period_ms = WRITTEN_PERIOD_MS, .began_ms = now_ms}};
    prng_init(&router->key_stats->random, router->ctx->options.seed);
}

void key_stats_deinit(struct router *router)
{
    struct key_stats *stats = router->key_stats;
    key_sketch_deinit(&stats->busiest);
    key_sketch_deinit(&stats->contended);
    key_sketch_deinit(&stats->most_written);
    largest_keys_free(stats->largest);
    key_sets_free(stats->sets);
    heap_free(stats);
    heap_free(router->hit_counts);
}

uint64_t key_stats_draw_distance(struct key_stats *stats)
{
    return prng_between(&stats->random, 1, 2 * SAMPLE_EVERY - 1);
}

void key_stats_sample_request(struct router *router, const struct request *request)
{
    struct key_stats *stats = router->key_stats;
    const struct cluster_keyspace *keyspace = node_keyspace(router->ctx, request->keyspace);
    stats->requests_left = key_stats_draw_distance(stats);
    const bool observes = request->op == OP_INSPECT ||
                          (!op_writes(request->op) && (request->flags & REQUEST_OBSERVES) != 0);
    if (keyspace != NULL && !observes &&
        (request->op != OP_EXEC || request_is_well_formed(request, router->ctx->args))) {
        struct sample sample = {router, keyspace->id, 0};
        (void)request_all_keys(request, router->ctx->args, REQUEST_ARGS_MAX, count_use, &sample);
        if (sample.key_count > 1) {
            key_sets_sample_request(router, keyspace->id, request);
        }
    }
}

/* One of the entry's keys, chosen at random, is credited with all the bytes. */
void key_stats_sample_entry(struct router *router, const struct machine *machine)
{
    struct key_stats *stats = router->key_stats;
    struct ranked_key chosen = {.keyspace = key_stats_keyspace_of(router, machine->group),
                                .amount = stats->written};
    struct machine_change change;
    uint64_t count = 0;
    for (size_t at = 0; count < TOP_KEYS_MAX && machine_next_change(machine, &at, &change);) {
        if (!change.is_gone && prng_below(&stats->random, ++count) == 0) {
            chosen.key = change.key;
        }
    }
    stats->written = 0;
    if (count > 0 && chosen.keyspace != KEYSPACE_NONE) {
        key_sketch_add(&stats->most_written, &chosen, router->ctx->now_ms);
    }
}

void key_stats_note_conflict(void *context, group_id group, struct bytes key, bool is_in_entry)
{
    struct router *router = context;
    const struct replica *replica = groups_replica(router->groups, group);
    if (is_in_entry && (replica == NULL || replica->raft.role != RAFT_LEADER)) {
        return;
    }
    const keyspace_id keyspace = key_stats_keyspace_of(router, group);
    if (keyspace != KEYSPACE_NONE) {
        key_sketch_add(&router->key_stats->contended,
                       &(struct ranked_key){.keyspace = keyspace, .key = key, .amount = 1},
                       router->ctx->now_ms);
    }
}

keyspace_id key_stats_keyspace_of(const struct router *router, group_id group)
{
    const struct cluster_map *map = node_map(router->ctx);
    const struct cluster_shard *shard = map != NULL ? cluster_map_shard(map, group) : NULL;
    return shard != NULL ? shard->keyspace : KEYSPACE_NONE;
}

void node_top_keys(struct router *router, struct top_keys *out)
{
    struct node_context *ctx = router->ctx;
    ctx->now_ms = ctx->env->monotonic_ms(ctx->env->context);
    key_sketch_rank(&router->key_stats->busiest, SAMPLES_MIN * SAMPLE_EVERY, ctx->now_ms,
                    &out->busiest);
    key_sketch_rank(&router->key_stats->contended, 1, ctx->now_ms, &out->contended);
    largest_keys_ask(router, out);
}
