#include "sim/workload/commands/watch_client.h"

#include "base/hash.h"
#include "base/os/heap.h"
#include "db/machine/keys.h"
#include "sim/fault/budget.h"
#include "sim/world/draw.h"
#include "sim/world/world.h"

#include <stdio.h>

static void wake_later(struct watch_client *watcher)
{
    struct world *world = watcher->world;
    const uint64_t after_us = draw_exponential(&watcher->prng, world->options.onlooker_every_us);
    events_push(&world->events,
                (struct event){.at_us = world->now_us + after_us, .kind = EVENT_WATCH});
}

void watch_client_init(struct watch_client *watcher, struct world *world)
{
    *watcher = (struct watch_client){.world = world, .knows_all = true};
    prng_init(&watcher->prng,
              hash_bytes_seeded(bytes_of_text("onlooker at work"), world->options.seed));
    if (world->options.onlooker_every_us > 0) {
        wake_later(watcher);
    }
}

static void forget_all(struct watch_client *watcher)
{
    for (size_t i = 0; i < watcher->sighting_count; i++) {
        heap_free(watcher->sightings[i].key);
    }
    watcher->sighting_count = 0;
}

static void end_feed(struct watch_client *watcher)
{
    if (watcher->feed.front != NULL) {
        feed_deinit(&watcher->feed);
        watcher->feed = (struct feed){0};
    }
}

void watch_client_deinit(struct watch_client *watcher)
{
    end_feed(watcher);
    forget_all(watcher);
    heap_free(watcher->sightings);
    buf_deinit(&watcher->position);
}

/* ---- changes seen ---- */

static struct sighting *find(struct watch_client *watcher, struct bytes key)
{
    for (size_t i = 0; i < watcher->sighting_count; i++) {
        struct sighting *sighting = &watcher->sightings[i];
        if (bytes_equal(bytes_of(sighting->key, sighting->key_size), key)) {
            return sighting;
        }
    }
    return NULL;
}

static struct sighting *add(struct watch_client *watcher, struct bytes key)
{
    if (watcher->sighting_count == watcher->sighting_capacity) {
        const size_t capacity =
            watcher->sighting_capacity == 0 ? 64 : watcher->sighting_capacity * 2;
        watcher->sightings =
            heap_realloc(watcher->sightings, capacity * sizeof *watcher->sightings);
        watcher->sighting_capacity = capacity;
    }
    struct sighting *sighting = &watcher->sightings[watcher->sighting_count++];
    *sighting = (struct sighting){.key = heap_alloc_raw(key.size + 1), .key_size = key.size};
    if (key.size > 0) {
        memcpy(sighting->key, key.data, key.size);
    }
    return sighting;
}

/* Records a change. After a key has moved to another shard, older changes may arrive after newer
 * ones, so the version decides which is the last. */
static void take_change(struct watch_client *watcher,
                        struct bytes key,
                        struct bytes what,
                        hlc_time version)
{
    struct sighting *sighting = find(watcher, key);
    const bool is_expiry = bytes_equal_word(what, "EXPIRED") || bytes_equal_word(what, "HEXPIRED");
    /* Locking a key for a transaction removes expired data, and the transaction's write has the
     * version of that lock. */
    const bool follows_expiry =
        sighting != NULL && sighting->version == version && sighting->is_expiry && !is_expiry;
    watcher->changes++;
    if (sighting == NULL) {
        sighting = add(watcher, key);
    } else if (sighting->version == version && !follows_expiry &&
               !bytes_equal(what, bytes_of_text("expired"))) {
        /* The exception is "expired": both shards report a key that expires while it moves. */
        violation_report(&watcher->world->violation, "changes",
                         "the change %llx of key '%.*s' was told twice",
                         (unsigned long long)version, (int)key.size, (const char *)key.data);
    }
    if (version > sighting->version || follows_expiry) {
        sighting->is_expiry = is_expiry;
        sighting->version = version;
        sighting->is_gone = bytes_equal(what, bytes_of_text("del")) ||
                            bytes_equal(what, bytes_of_text("expired")) ||
                            bytes_equal(what, bytes_of_text("rename_from"));
    }
}

/* ---- reading ---- */

static void on_done(struct feed *feed, struct bytes error)
{
    struct watch_client *watcher = feed->owner;
    watcher->is_reading = false;
    if (error.size > 0) {
        world_trace(watcher->world, "onlooker: %.*s", (int)error.size, (const char *)error.data);
        return; /* The next read retries from the same position. */
    }
    if (feed->has_missed) {
        watcher->knows_all = false;
        watcher->missed_until = watcher->newest_stamp;
        forget_all(watcher);
    }
    struct reader r = reader_of(buf_bytes(&feed->found));
    struct change_event event;
    world_trace(watcher->world, "onlooker: from %.*s, %zu changes",
                (int)buf_size(&watcher->position), (const char *)buf_bytes(&watcher->position).data,
                feed->found_count);
    while (change_event_read(&r, &event)) {
        world_trace(watcher->world, "onlooker: %.*s %.*s %llx", (int)event.key.size,
                    (const char *)event.key.data, (int)event.name.size,
                    (const char *)event.name.data, (unsigned long long)event.version.hlc);
        take_change(watcher, event.key, event.name, event.version.hlc);
    }
    buf_clear(&watcher->position);
    feed_print_position(feed, &watcher->position);
}

/* Sets the position to the first log entry of each initial shard. Some of those shards may no
 * longer exist. */
static void begin_position(struct watch_client *watcher, const struct cluster_map *map)
{
    buf_append_format(&watcher->position, "%08x.1.%u/", (uint32_t)map->cluster_id,
                      GROUP_FIRST + watcher->world->options.shard_count);
    for (group_id i = 0; i < watcher->world->options.shard_count; i++) {
        buf_append_format(&watcher->position, "%s%u:1", i > 0 ? "," : "", GROUP_FIRST + i);
    }
}

static bool begin_reading(struct watch_client *watcher,
                          struct host *host,
                          uint64_t wait_ms,
                          size_t most)
{
    const struct cluster_map *map = node_map(host->node->ctx);
    const struct cluster_keyspace *keyspace = node_keyspace(host->node->ctx, KEYSPACE_NONE);
    if (map == NULL || keyspace == NULL || keyspace->engine != CLUSTER_ENGINE_RAFT) {
        return false;
    }
    if (buf_size(&watcher->position) == 0) {
        begin_position(watcher, map);
    }
    end_feed(watcher);
    watcher->feed = (struct feed){.front = &host->front,
                                  .keyspace = keyspace->id,
                                  .count_max = most,
                                  .wait_ms = wait_ms,
                                  .done = on_done,
                                  .owner = watcher};
    if (!feed_init(&watcher->feed, (struct bytes){0}, buf_bytes(&watcher->position))) {
        violation_report(&watcher->world->violation, "changes",
                         "node %u does not understand a position of another one", host->id);
        return false;
    }
    watcher->is_reading = true;
    feed_start(&watcher->feed);
    return true;
}

void watch_client_wake(struct watch_client *watcher)
{
    struct world *world = watcher->world;
    const node_id id = (node_id)prng_between(&watcher->prng, 1, world->options.node_count);
    const uint64_t wait_ms = prng_below(&watcher->prng, 3) * 700;
    const size_t most = (size_t)prng_between(&watcher->prng, 1, 200);
    struct host *host = &world->hosts[id];
    if (world->phase == PHASE_OVER) {
        return;
    }
    if (!watcher->is_reading && host_has_booted(host) && !host_is_paused(host)) {
        (void)begin_reading(watcher, host, wait_ms, most);
        host_touch(host);
    }
    wake_later(watcher);
}

/* ---- the final check ---- */

/* Compares a stored key and its version with the last change seen. */
static void compare(struct watch_client *watcher, node_id id, struct bytes key, hlc_time version)
{
    const struct sighting *sighting = find(watcher, key);
    if (sighting != NULL && sighting->version < version && version <= watcher->missed_until) {
        return;
    }
    if (sighting == NULL ? watcher->knows_all : sighting->version != version || sighting->is_gone) {
        violation_report(
            &watcher->world->violation, "changes",
            "node %u has key '%.*s' of version %llx, and the last change told was %llx", id,
            (int)key.size, (const char *)key.data, (unsigned long long)version,
            (unsigned long long)(sighting != NULL ? sighting->version : 0));
    }
}

/* Compares all stored keys of a group. Returns their number. */
static size_t compare_group(struct watch_client *watcher, struct host *host, group_id group)
{
    const struct engine_ops *ops = host->engine->ops;
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, group, SPACE_KEY);
    storage_key_space(&to, group, SPACE_ELEMENT);
    struct engine_iterator *iterator =
        ops->iterator_new(host->engine, NULL, storage_key_bytes(&from), storage_key_bytes(&to));
    size_t count = 0;
    while (ops->iterator_next(iterator)) {
        uint64_t place = 0;
        struct bytes key;
        struct value_header header;
        struct reader r = reader_of(ops->iterator_value(iterator));
        value_header_read(&r, &header);
        if (storage_key_split(ops->iterator_key(iterator), &place, &key)) {
            compare(watcher, host->id, key, header.hlc);
            count++;
        }
    }
    ops->iterator_free(iterator);
    return count;
}

/* Returns an undamaged node of the healthy majority (sim/fault/budget.h) that has a replica of
 * every shard of the default keyspace, or NULL. */
static struct host *find_whole(struct world *world, const struct cluster_keyspace **out_keyspace)
{
    for (node_id id = 1; id <= world->options.node_count; id++) {
        struct host *host = &world->hosts[id];
        const struct cluster_map *map = budget_is_in_core(world, id) && host_has_booted(host)
                                            ? node_map(host->node->ctx)
                                            : NULL;
        *out_keyspace = map != NULL ? node_keyspace(host->node->ctx, KEYSPACE_NONE) : NULL;
        bool is_whole = *out_keyspace != NULL && !host->is_damaged;
        for (size_t i = 0; is_whole && i < map->shard_count; i++) {
            is_whole = map->shards[i].keyspace != (*out_keyspace)->id ||
                       host_raft(host, map->shards[i].group) != NULL;
        }
        if (is_whole) {
            return host;
        }
    }
    return NULL;
}

void watch_client_check(struct watch_client *watcher)
{
    struct world *world = watcher->world;
    const struct cluster_keyspace *keyspace = NULL;
    struct host *host = find_whole(world, &keyspace);
    if (world->options.onlooker_every_us == 0 || host == NULL || watcher->is_reading) {
        return;
    }
    uint64_t before = 0;
    do { /* A local replica answers synchronously. */
        before = watcher->changes;
        if (!begin_reading(watcher, host, 0, FEED_COUNT_MAX) || watcher->is_reading) {
            return;
        }
    } while (watcher->changes > before);
    const struct cluster_map *map = node_map(host->node->ctx);
    size_t there = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        there += map->shards[i].keyspace == keyspace->id
                     ? compare_group(watcher, host, map->shards[i].group)
                     : 0;
    }
    size_t left = 0;
    for (size_t i = 0; i < watcher->sighting_count; i++) {
        const struct sighting *sighting = &watcher->sightings[i];
        left += !sighting->is_gone && sighting->version > watcher->missed_until;
    }
    if (left > there || (watcher->knows_all && left != there)) {
        violation_report(&world->violation, "changes",
                         "node %u has %zu keys, and %zu should be there after all changes told",
                         host->id, there, left);
    }
    end_feed(watcher);
}
