#include "sim/workload/leaderless/feed_cache.h"

#include "base/hash.h"
#include "node/leaderless/inspect/replica_status.h"
#include "sim/world/draw.h"
#include "sim/world/world.h"

static const char *const KEYS[] = {"k0", "k1", "k2", "k3", "k4", "k5", "counter", "set"};
_Static_assert(sizeof KEYS / sizeof KEYS[0] == CAUSAL_CLIENT_CLOSED, "all keys of the rovers");

static void wake_after(struct feed_cache *cache, uint64_t after_us)
{
    events_push(&cache->world->events,
                (struct event){.at_us = cache->world->now_us + after_us, .kind = EVENT_CACHE});
}

void feed_cache_init(struct feed_cache *cache, struct world *world)
{
    *cache = (struct feed_cache){.world = world};
    prng_init(&cache->prng, hash_bytes_seeded(bytes_of_text("cache"), world->options.seed));
    if (world->options.cache_every_us > 0) {
        wake_after(cache, 0);
    }
}

static void end_feed(struct feed_cache *cache)
{
    if (cache->feed.front != NULL) {
        feed_deinit(&cache->feed);
        cache->feed = (struct feed){0};
    }
}

void feed_cache_deinit(struct feed_cache *cache)
{
    end_feed(cache);
    buf_deinit(&cache->position);
}

/* ---- reading ---- */

static void on_done(struct feed *feed, struct bytes error)
{
    struct feed_cache *cache = feed->owner;
    if (error.size > 0) {
        cache->state = FEED_CACHE_IDLE; /* The next read retries from the same position. */
        wake_after(cache, cache->world->options.cache_every_us);
        return;
    }
    buf_clear(&cache->position);
    feed_print_position(feed, &cache->position);
    world_trace(cache->world, "cache: %zu changes up to %.*s%s", feed->found_count,
                (int)buf_size(&cache->position), (const char *)buf_bytes(&cache->position).data,
                feed->has_missed ? ", some missed" : "");
    for (size_t i = 0; i < CAUSAL_CLIENT_CLOSED; i++) {
        struct reader r = reader_of(buf_bytes(&feed->found));
        struct change_event event;
        cache->keys[i].is_valid &= !feed->has_missed;
        while (change_event_read(&r, &event)) {
            cache->keys[i].is_valid &= !bytes_equal(event.key, bytes_of_text(KEYS[i]));
        }
    }
    cache->state = FEED_CACHE_HAS_READ;
    wake_after(cache, 0); /* Nodes are inspected only between their event-loop turns. */
}

static bool begin_reading(struct feed_cache *cache)
{
    struct world *world = cache->world;
    struct host *host = &world->hosts[prng_between(&cache->prng, 1, world->options.node_count)];
    const struct cluster_keyspace *keyspace =
        host_has_booted(host) && !host_is_paused(host)
            ? node_keyspace_by_number(host->node->ctx, CAUSAL_KEYSPACE)
            : NULL;
    if (keyspace == NULL) {
        return false;
    }
    end_feed(cache);
    cache->feed = (struct feed){
        .front = &host->front, .keyspace = keyspace->id, .done = on_done, .owner = cache};
    cache->feed.count_max = (size_t)draw_log_uniform(&cache->prng, 1, 1000);
    cache->feed.wait_ms = prng_below(&cache->prng, 3) * 700;
    if (!feed_init(&cache->feed, (struct bytes){0}, buf_bytes(&cache->position))) {
        violation_report(&world->violation, "changes",
                         "node %u does not understand a position of another one", host->id);
        return false;
    }
    cache->state = FEED_CACHE_READING;
    feed_start(&cache->feed);
    host_touch(host);
    return true;
}

/* ---- checking ---- */

/* Compares the cached keys of one shard with the replica on `host`, if that replica is the feed's
 * source and is at the feed's position. */
static void compare(struct feed_cache *cache, struct host *host, const struct feed_place *place)
{
    const keyspace_id keyspace = cache->feed.keyspace;
    if (!host_has_booted(host) || node_keyspace(host->node->ctx, keyspace) == NULL) {
        return;
    }
    for (size_t i = 0; i < CAUSAL_CLIENT_CLOSED; i++) {
        const struct bytes key = bytes_of_text(KEYS[i]);
        uint64_t hash = 0;
        if (node_group_of_key(host->node->ctx, keyspace, key) != place->group ||
            !node_leaderless_key_hash(host->node->leaderless, place->group, place->source,
                                      place->next, key, &hash)) {
            continue;
        }
        if (cache->keys[i].is_valid && cache->keys[i].hash != hash) {
            violation_report(&cache->world->violation, "changes",
                             "key '%s' has changed on node %u, and its feed has not told", KEYS[i],
                             host->id);
        }
        cache->keys[i] = (struct cached_key){true, hash};
    }
}

void feed_cache_wake(struct feed_cache *cache)
{
    struct world *world = cache->world;
    if (world->phase == PHASE_OVER || (cache->state == FEED_CACHE_IDLE && begin_reading(cache))) {
        return;
    }
    for (size_t i = 0; cache->state == FEED_CACHE_HAS_READ && i < cache->feed.place_count; i++) {
        for (node_id id = 1; id <= world->options.node_count; id++) {
            compare(cache, &world->hosts[id], &cache->feed.places[i]);
        }
    }
    cache->state = FEED_CACHE_IDLE;
    wake_after(cache, draw_exponential(&cache->prng, world->options.cache_every_us));
}
