/* A world of nodes with one keyspace that has an eviction policy, and clients that write to it as
 * fast as they are answered. */
#ifndef Q_TESTS_UNIT_NODE_RAFT_EVICTION_CACHE_WORLD_H
#define Q_TESTS_UNIT_NODE_RAFT_EVICTION_CACHE_WORLD_H

#include "base/min_max.h"
#include "db/machine/eviction.h"
#include "db/parse.h"
#include "harness/cluster_maps.h"
#include "harness/node_inside.h"
#include "harness/root_world.h"
#include "harness/test.h"
#include "node/raft/eviction/eviction_stats.h"

#include <stdio.h>

#define KIB               UINT64_C(1024)
#define CACHE_WRITERS_MAX 48
#define CACHE_VALUE_MAX   (256 * KIB)

struct cache {
    struct world world;
    keyspace_id id;
    uint64_t key_count; /* Keys written so far, which are numbered from 0. */
    uint64_t peak;      /* The most live bytes at any step since it was last set to 0. */
};

/* What cache_write does. Each key is new. */
struct load {
    uint64_t bytes;
    size_t value_size;
    size_t writer_count; /* Each has its own connection, at the nodes in turn. */
    const char *prefix;  /* NULL = "key". */
    uint64_t ttl_ms;     /* 0 = none. */
};

static inline const struct cluster_keyspace *cache_keyspace(const struct cache *cache)
{
    return cluster_map_keyspace(root_map(&cache->world), cache->id);
}

static inline node_id cache_first_node(const struct cache *cache)
{
    node_id id = 1;
    while (cache->world.places[id].node == NULL) {
        id++;
    }
    return id;
}

/* The replica that has applied the most. */
static inline struct replica *cache_replica(const struct cache *cache, group_id group)
{
    struct replica *best = NULL;
    for (node_id id = 1; id <= cache->world.count; id++) {
        const struct node *node = cache->world.places[id].node;
        struct replica *replica = node != NULL ? groups_replica(node->groups, group) : NULL;
        if (replica != NULL &&
            (best == NULL || replica->raft.applied_index > best->raft.applied_index)) {
            best = replica;
        }
    }
    return best;
}

static inline uint64_t cache_live_bytes(const struct cache *cache)
{
    const struct cluster_map *map = root_map(&cache->world);
    uint64_t bytes = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct replica *replica = map->shards[i].keyspace == cache->id
                                            ? cache_replica(cache, map->shards[i].group)
                                            : NULL;
        bytes += replica != NULL ? machine_live_bytes(&replica->machine) : 0;
    }
    return bytes;
}

static inline struct eviction_stats cache_stats(const struct cache *cache, node_id id)
{
    return eviction_stats_of(cache->world.places[id].node->groups, cache->id);
}

static inline void cache_step(struct cache *cache)
{
    root_step(&cache->world);
    cache->peak = max_u64(cache->peak, cache_live_bytes(cache));
}

static inline void cache_open(struct cache *cache,
                              size_t node_count,
                              struct cluster_keyspace wanted)
{
    *cache = (struct cache){0};
    world_prepare(&cache->world, node_count);
    cache->world.options.replication = 3;
    cache->world.options.value_size_max = CACHE_VALUE_MAX;
    cache->world.dials = true;
    root_open(&cache->world);
    root_run_for(&cache->world, 1000);
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_CREATE,
        .made_for = root_map(&cache->world)->version,
        .keyspace = maps_keyspace(1, CLUSTER_PLACEMENT_SLOTS, wanted.shard_count)};
    command.keyspace.replication = 3;
    command.keyspace.value_size_max = CACHE_VALUE_MAX;
    command.keyspace.quota = wanted.quota;
    command.keyspace.eviction = wanted.eviction;
    REQUIRE(root_change(&cache->world, 1, &command) == Q_OK);
    cache->id = cluster_map_keyspace_by_number(root_map(&cache->world), 1)->id;
    root_run_for(&cache->world, 2000);
}

/* Returns as soon as the map has changed; most nodes do not know of it yet. */
static inline void cache_alter(struct cache *cache, enum eviction_policy policy, uint64_t quota)
{
    struct cluster_command command = {.kind = CLUSTER_COMMAND_ALTER,
                                      .made_for = cache_keyspace(cache)->changed,
                                      .keyspace = *cache_keyspace(cache)};
    command.keyspace.eviction = policy;
    command.keyspace.quota = quota;
    REQUIRE(root_change(&cache->world, root_leader(&cache->world), &command) == Q_OK);
}

/* Submits a command line, whose words are separated by one space. */
static inline void cache_ask(struct cache *cache,
                             node_id id,
                             struct answer *answer,
                             const char *text)
{
    struct bytes words[12];
    size_t count = 0;
    while (*text != '\0') {
        const size_t size = strcspn(text, " ");
        REQUIRE(count < sizeof words / sizeof words[0]);
        words[count++] = bytes_of(text, size);
        text += size + (text[size] == ' ' ? 1 : 0);
    }
    struct request request = {0};
    struct buf error = {0};
    struct parse parse = {.command = commands_find_line(words, count),
                          .args = words,
                          .arg_count = count,
                          .request = &request,
                          .error = &error};
    REQUIRE(command_parse(&parse));
    request.keyspace = cache->id;
    answer_ask(&cache->world, id, answer, request, 0);
}

/* Runs a command line. Its reply must be the integer, or begin with the text, `wanted`. */
static inline bool cache_says(struct cache *cache, node_id id, const char *text, const char *wanted)
{
    struct answer answer = {0};
    cache_ask(cache, id, &answer, text);
    answer_wait(&cache->world, &answer);
    char number[24];
    (void)snprintf(number, sizeof number, "%lld", (long long)answer.item.integer);
    const bool is_right = answer.item.kind == REPLY_INTEGER ? strcmp(number, wanted) == 0
                                                            : answer_starts(&answer, wanted);
    answer_deinit(&answer);
    return is_right;
}

/* How many of the keys [from, to) with that prefix exist. */
static inline uint64_t cache_count(struct cache *cache,
                                   const char *prefix,
                                   uint64_t from,
                                   uint64_t to)
{
    uint64_t count = 0;
    for (uint64_t i = from; i < to; i++) {
        char text[64];
        (void)snprintf(text, sizeof text, "EXISTS %s%llu", prefix, (unsigned long long)i);
        count += cache_says(cache, cache_first_node(cache), text, "1");
    }
    return count;
}

static inline void cache_send_set(struct cache *cache,
                                  node_id id,
                                  struct answer *answer,
                                  const struct load *load)
{
    static const uint8_t VALUE[CACHE_VALUE_MAX] = {1};
    char key[64];
    (void)snprintf(key, sizeof key, "%s%llu", load->prefix != NULL ? load->prefix : "key",
                   (unsigned long long)cache->key_count++);
    const struct bytes args[] = {bytes_of_text(key), bytes_of(VALUE, load->value_size)};
    answer_ask(&cache->world, id, answer,
               (struct request){.op = OP_SET,
                                .keyspace = cache->id,
                                .flags = load->ttl_ms > 0 ? REQUEST_EXPIRES : 0,
                                .a = (int64_t)load->ttl_ms,
                                .args = args,
                                .arg_count = 2},
               0);
}

/* Every write must succeed. Returns the longest time in which none did. */
static inline uint64_t cache_write(struct cache *cache, struct load load)
{
    struct answer answers[CACHE_WRITERS_MAX] = {0};
    struct pipeline pipelines[CACHE_WRITERS_MAX] = {0};
    bool is_open[CACHE_WRITERS_MAX] = {0};
    uint64_t unsent = load.bytes / load.value_size;
    uint64_t progress_ms = cache->world.now_ms;
    uint64_t longest_ms = 0;
    for (uint64_t unanswered = unsent; unanswered > 0; cache_step(cache)) {
        for (size_t i = 0; i < load.writer_count; i++) {
            const node_id id = 1 + (node_id)(i % cache->world.count);
            if (is_open[i] && answers[i].count > 0) {
                REQUIRE(answer_starts(&answers[i], "OK"));
                is_open[i] = false;
                unanswered--;
                progress_ms = cache->world.now_ms;
            }
            if (!is_open[i] && unsent > 0 && cache->world.places[id].node != NULL) {
                answers[i].request.pipeline = &pipelines[i];
                cache_send_set(cache, id, &answers[i], &load);
                is_open[i] = true;
                unsent--;
            }
        }
        longest_ms = max_u64(longest_ms, cache->world.now_ms - progress_ms);
        REQUIRE(longest_ms < 20000);
    }
    for (size_t i = 0; i < load.writer_count; i++) {
        answer_deinit(&answers[i]);
        pipeline_deinit(&pipelines[i]);
    }
    return longest_ms;
}

/* Lets evictions end, and checks that the keyspace is then full but within its quota. */
static inline bool cache_settles_at(struct cache *cache, uint64_t quota)
{
    root_run_for(&cache->world, 1200);
    const uint64_t bytes = cache_live_bytes(cache);
    const bool is_right = bytes <= quota && bytes >= quota - quota / 10;
    if (!is_right) {
        print_message("%llu live bytes with a quota of %llu\n", (unsigned long long)bytes,
                      (unsigned long long)quota);
    }
    return is_right;
}

#endif
