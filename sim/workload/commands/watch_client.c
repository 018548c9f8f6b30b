#include "sim/workload/commands/watch_client.h"

#include "base/hash.h"
#include "base/os/heap.h"
#include "db/machine/keys.h"
#include "sim/fault/budget.h"
#include "sim/world/draw.h"
#include "sim/world/world.h"

#include <stdio.h>

static void wake_later(struct onlooker *onlooker)
{
    struct world *world = onlooker->world;
    const uint64_t after_us = draw_exponential(&onlooker->prng, world->options.onlooker_every_us);
    events_push(&world->events,
                (struct event){.at_us = world->now_us + after_us, .kind = EVENT_ONLOOKER});
}

void onlooker_init(struct onlooker *onlooker, struct world *world)
{
    *onlooker = (struct onlooker){.world = world, .knows_all = true};
    prng_init(&onlooker->prng,
              hash_bytes_seeded(bytes_of_text("onlooker at work"), world->options.seed));
    if (world->options.onlooker_every_us > 0) {
        wake_later(onlooker);
    }
}

static void forget_all(struct onlooker *onlooker)
{
    for (size_t i = 0; i < onlooker->sighting_count; i++) {
        heap_free(onlooker->sightings[i].key);
    }
    onlooker->sighting_count = 0;
}

static void end_feed(struct onlooker *onlooker)
{
    if (onlooker->feed.front != NULL) {
        feed_deinit(&onlooker->feed);
        onlooker->feed = (struct feed){0};
    }
}

void onlooker_deinit(struct onlooker *onlooker)
{
    end_feed(onlooker);
    forget_all(onlooker);
    heap_free(onlooker->sightings);
    buf_deinit(&onlooker->position);
}

/* ---- what it has seen ---- */

static struct sighting *find(struct onlooker *onlooker, struct bytes key)
{
    for (size_t i = 0; i < onlooker->sighting_count; i++) {
        struct sighting *sighting = &onlooker->sightings[i];
        if (bytes_equal(bytes_of(sighting->key, sighting->key_size), key)) {
            return sighting;
        }
    }
    return NULL;
}

static struct sighting *add(struct onlooker *onlooker, struct bytes key)
{
    if (onlooker->sighting_count == onlooker->sighting_capacity) {
        const size_t capacity =
            onlooker->sighting_capacity == 0 ? 64 : onlooker->sighting_capacity * 2;
        onlooker->sightings =
            heap_realloc(onlooker->sightings, capacity * sizeof *onlooker->sightings);
        onlooker->sighting_capacity = capacity;
    }
    struct sighting *sighting = &onlooker->sightings[onlooker->sighting_count++];
    *sighting = (struct sighting){.key = heap_alloc_raw(key.size + 1), .key_size = key.size};
    if (key.size > 0) {
        memcpy(sighting->key, key.data, key.size);
    }
    return sighting;
}

/* Keys that have gone to another shard may show older changes behind newer ones: versions tell. */
static void take_change(struct onlooker *onlooker,
                        struct bytes key,
                        struct bytes what,
                        hlc_time version)
{
    struct sighting *sighting = find(onlooker, key);
    const bool is_expiry = bytes_equal_word(what, "EXPIRED") || bytes_equal_word(what, "HEXPIRED");
    /* A transaction's lock removes what has expired, and its write has the version of the lock. */
    const bool follows_expiry =
        sighting != NULL && sighting->version == version && sighting->is_expiry && !is_expiry;
    onlooker->changes++;
    if (sighting == NULL) {
        sighting = add(onlooker, key);
    } else if (sighting->version == version && !follows_expiry &&
               !bytes_equal(what, bytes_of_text("expired"))) {
        /* A key that expires while it moves is told so by the old shard and by the new one. */
        violation_report(&onlooker->world->violation, "changes",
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
    struct onlooker *onlooker = feed->owner;
    onlooker->is_reading = false;
    if (error.size > 0) {
        return; /* It comes again, from where it was. */
    }
    if (feed->has_missed) {
        onlooker->knows_all = false;
        onlooker->missed_until = onlooker->newest_stamp;
        forget_all(onlooker);
    }
    struct reader r = reader_of(buf_bytes(&feed->found));
    struct change_event event;
    world_trace(onlooker->world, "onlooker: from %.*s, %zu changes",
                (int)buf_size(&onlooker->position),
                (const char *)buf_bytes(&onlooker->position).data, feed->found_count);
    while (change_event_read(&r, &event)) {
        world_trace(onlooker->world, "onlooker: %.*s %.*s %llx", (int)event.key.size,
                    (const char *)event.key.data, (int)event.name.size,
                    (const char *)event.name.data, (unsigned long long)event.version.hlc);
        take_change(onlooker, event.key, event.name, event.version.hlc);
    }
    buf_clear(&onlooker->position);
    feed_print_position(feed, &onlooker->position);
}

/* From the first entry on, of the shards that there were at first: some may have gone by now. */
static void begin_position(struct onlooker *onlooker, const struct cluster_map *map)
{
    buf_append_format(&onlooker->position, "%08x.1.%u/", (uint32_t)map->cluster_id,
                      GROUP_FIRST + onlooker->world->options.shard_count);
    for (group_id i = 0; i < onlooker->world->options.shard_count; i++) {
        buf_append_format(&onlooker->position, "%s%u:1", i > 0 ? "," : "", GROUP_FIRST + i);
    }
}

static bool begin_reading(struct onlooker *onlooker,
                          struct host *host,
                          uint64_t wait_ms,
                          size_t most)
{
    const struct cluster_map *map = node_map(host->node->ctx);
    const struct cluster_keyspace *keyspace = node_keyspace(host->node->ctx, KEYSPACE_NONE);
    if (map == NULL || keyspace == NULL || keyspace->engine != CLUSTER_ENGINE_RAFT) {
        return false;
    }
    if (buf_size(&onlooker->position) == 0) {
        begin_position(onlooker, map);
    }
    end_feed(onlooker);
    onlooker->feed = (struct feed){.front = &host->front,
                                   .keyspace = keyspace->id,
                                   .count_max = most,
                                   .wait_ms = wait_ms,
                                   .done = on_done,
                                   .owner = onlooker};
    if (!feed_init(&onlooker->feed, (struct bytes){0}, buf_bytes(&onlooker->position))) {
        violation_report(&onlooker->world->violation, "changes",
                         "node %u does not understand a position of another one", host->id);
        return false;
    }
    onlooker->is_reading = true;
    feed_go(&onlooker->feed);
    return true;
}

void onlooker_wake(struct onlooker *onlooker)
{
    struct world *world = onlooker->world;
    const node_id id = (node_id)prng_between(&onlooker->prng, 1, world->options.node_count);
    const uint64_t wait_ms = prng_below(&onlooker->prng, 3) * 700;
    const size_t most = (size_t)prng_between(&onlooker->prng, 1, 200);
    struct host *host = &world->hosts[id];
    if (world->phase == PHASE_OVER) {
        return;
    }
    if (!onlooker->is_reading && host_has_booted(host) && !host_is_paused(host)) {
        (void)begin_reading(onlooker, host, wait_ms, most);
        host_touch(host);
    }
    wake_later(onlooker);
}

/* ---- the end ---- */

/* A key as the state has it. */
static void compare(struct onlooker *onlooker, node_id id, struct bytes key, hlc_time version)
{
    const struct sighting *sighting = find(onlooker, key);
    if (sighting != NULL && sighting->version < version && version <= onlooker->missed_until) {
        return;
    }
    if (sighting == NULL ? onlooker->knows_all
                         : sighting->version != version || sighting->is_gone) {
        violation_report(
            &onlooker->world->violation, "changes",
            "node %u has key '%.*s' of version %llx, and the last change told was %llx", id,
            (int)key.size, (const char *)key.data, (unsigned long long)version,
            (unsigned long long)(sighting != NULL ? sighting->version : 0));
    }
}

/* All rows of keys of a group. Returns how many there are. */
static size_t compare_group(struct onlooker *onlooker, struct host *host, group_id group)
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
            compare(onlooker, host->id, key, header.hlc);
            count++;
        }
    }
    ops->iterator_free(iterator);
    return count;
}

/* A node of the core that has all shards of the keyspace, and all of what they hold. */
static struct host *find_whole(struct world *world, const struct cluster_keyspace **out_keyspace)
{
    for (node_id id = 1; id <= world->options.node_count; id++) {
        struct host *host = &world->hosts[id];
        const struct cluster_map *map =
            atlas_is_in_core(world, id) && host_has_booted(host) ? node_map(host->node->ctx) : NULL;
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

void onlooker_judge(struct onlooker *onlooker)
{
    struct world *world = onlooker->world;
    const struct cluster_keyspace *keyspace = NULL;
    struct host *host = find_whole(world, &keyspace);
    if (world->options.onlooker_every_us == 0 || host == NULL || onlooker->is_reading) {
        return;
    }
    uint64_t before = 0;
    do { /* A replica at hand answers at once. */
        before = onlooker->changes;
        if (!begin_reading(onlooker, host, 0, FEED_COUNT_MAX) || onlooker->is_reading) {
            return;
        }
    } while (onlooker->changes > before);
    const struct cluster_map *map = node_map(host->node->ctx);
    size_t there = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        there += map->shards[i].keyspace == keyspace->id
                     ? compare_group(onlooker, host, map->shards[i].group)
                     : 0;
    }
    size_t left = 0;
    for (size_t i = 0; i < onlooker->sighting_count; i++) {
        const struct sighting *sighting = &onlooker->sightings[i];
        left += !sighting->is_gone && sighting->version > onlooker->missed_until;
    }
    if (left > there || (onlooker->knows_all && left != there)) {
        violation_report(&world->violation, "changes",
                         "node %u has %zu keys, and %zu should be there after all changes told",
                         host->id, there, left);
    }
    end_feed(onlooker);
}
