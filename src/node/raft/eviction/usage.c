#include "node/raft/eviction/usage.h"

#include "base/array.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "node/raft/replica.h"

void eviction_counts_add(struct eviction_counts *sum, struct eviction_counts more)
{
    sum->evicted_keys += more.evicted_keys;
    sum->delayed_writes += more.delayed_writes;
    sum->refused_writes += more.refused_writes;
    sum->copied_bytes += more.copied_bytes;
    sum->cleaned_bytes += more.cleaned_bytes;
}

struct keyspace_usage *usage_of_keyspace(const struct eviction *eviction, keyspace_id id)
{
    for (size_t i = 0; i < eviction->keyspace_count; i++) {
        if (eviction->keyspaces[i]->id == id) {
            return eviction->keyspaces[i];
        }
    }
    return NULL;
}

struct shard_usage *usage_of_shard(const struct eviction *eviction, group_id group)
{
    const size_t at = LOWER_BOUND(i, eviction->shard_count, eviction->shards[i].size.group < group);
    const bool is_found = at < eviction->shard_count && eviction->shards[at].size.group == group;
    return is_found ? &eviction->shards[at] : NULL;
}

/* ---- sums ---- */

static size_t count_exhausted(const struct shard_size *size)
{
    return size->has_victims && size->is_exhausted;
}

static uint64_t size_of_copies(const struct keyspace_usage *keyspace)
{
    /* The sum is negative if a source's deletions are reported before the target's copies. */
    return keyspace->reshard != 0 && keyspace->moved_bytes > 0 ? (uint64_t)keyspace->moved_bytes
                                                               : 0;
}

/* Computes the live bytes and the ceiling. The ceiling is normally the quota plus its slack. It is
 * higher only while an excess is evicted that writes have not caused, and then follows the live
 * bytes down. */
static void update_totals(struct keyspace_usage *keyspace)
{
    const uint64_t copies = size_of_copies(keyspace);
    keyspace->live_bytes = keyspace->stored_bytes - min_u64(copies, keyspace->stored_bytes / 2);
    const uint64_t slack = usage_slack(keyspace);
    keyspace->ceiling =
        max_u64(keyspace->quota + slack, min_u64(keyspace->ceiling, keyspace->live_bytes + slack));
}

bool usage_set_size(struct shard_usage *shard, const struct shard_size *size, uint64_t now_ms)
{
    struct keyspace_usage *keyspace = shard->keyspace;
    const struct shard_size before = shard->size;
    if (size->index < before.index) {
        return false;
    }
    shard->size = *size;
    if (size->bytes == before.bytes && size->moved == before.moved &&
        size->has_victims == before.has_victims && size->is_complete == before.is_complete &&
        size->is_exhausted == before.is_exhausted) {
        return false;
    }
    keyspace->stored_bytes += size->bytes - before.bytes;
    keyspace->moved_bytes += size->moved - before.moved;
    keyspace->led_bytes += shard->lead.replica != NULL ? size->bytes - before.bytes : 0;
    keyspace->with_victims += (size_t)size->has_victims - (size_t)before.has_victims;
    keyspace->exhausted += count_exhausted(size) - count_exhausted(&before);
    if (size->bytes < before.bytes) {
        /* Writers get half of what is freed, so a large excess shrinks while they go on. */
        keyspace->ceiling = minus_u64(keyspace->ceiling, (before.bytes - size->bytes + 1) / 2);
    } else if (!before.is_complete) {
        keyspace->ceiling += size->bytes - before.bytes; /* These keys were there already. */
    }
    update_totals(keyspace);
    keyspace->changed_at_ms = now_ms;
    keyspace->work_at_ms = now_ms;
    return true;
}

void usage_count(struct keyspace_usage *keyspace, struct eviction_counts more, bool is_own)
{
    eviction_counts_add(&keyspace->all_counts, more);
    if (is_own) {
        eviction_counts_add(&keyspace->own_counts, more);
    }
}

/* Moves the led shards to the front, and computes all sums. */
static void sum_shards(struct keyspace_usage *keyspace)
{
    keyspace->stored_bytes = 0;
    keyspace->moved_bytes = 0;
    keyspace->led_bytes = 0;
    keyspace->with_victims = 0;
    keyspace->exhausted = 0;
    keyspace->incoming = 0;
    keyspace->evicting = 0;
    keyspace->led_count = 0;
    for (size_t i = 0; i < keyspace->shard_count; i++) {
        struct shard_usage *shard = keyspace->shards[i];
        keyspace->stored_bytes += shard->size.bytes;
        keyspace->moved_bytes += shard->size.moved;
        keyspace->with_victims += shard->size.has_victims;
        keyspace->exhausted += count_exhausted(&shard->size);
        if (shard->lead.replica == NULL) {
            continue;
        }
        keyspace->shards[i] = keyspace->shards[keyspace->led_count];
        keyspace->shards[keyspace->led_count++] = shard;
        keyspace->led_bytes += shard->size.bytes;
        keyspace->incoming += shard->lead.incoming + shard->lead.admitted;
        for (size_t step = 0; step < shard->lead.step_count; step++) {
            keyspace->evicting += shard->lead.steps[step].bytes;
        }
    }
    update_totals(keyspace);
    keyspace->has_unreported = true;
    keyspace->work_at_ms = 0;
}

void usage_set_leader(struct shard_usage *shard, struct replica *replica)
{
    shard->lead = (struct shard_lead){.replica = replica};
    if (replica != NULL) {
        shard->lead.term = replica->raft.hard.term;
        shard->lead.applied_to = replica->raft.applied_index;
        shard->lead.logged_to = replica->raft.applied_index;
    }
    shard->is_unreported = replica != NULL;
    sum_shards(shard->keyspace);
}

/* ---- following the map ---- */

static void free_keyspace(struct keyspace_usage *keyspace)
{
    heap_free(keyspace->shards);
    heap_free(keyspace->peers);
    heap_free(keyspace);
}

static void follow_keyspaces(struct eviction *eviction, const struct cluster_map *map)
{
    size_t kept = 0;
    for (size_t i = 0; i < eviction->keyspace_count; i++) {
        struct keyspace_usage *keyspace = eviction->keyspaces[i];
        if (cluster_map_keyspace(map, keyspace->id) != NULL) {
            eviction->keyspaces[kept++] = keyspace;
        } else {
            eviction_counts_add(&eviction->dropped_counts, keyspace->all_counts);
            free_keyspace(keyspace);
        }
    }
    eviction->keyspace_count = kept;
    for (size_t i = 0; i < map->keyspace_count; i++) {
        const struct cluster_keyspace *wanted = &map->keyspaces[i];
        struct keyspace_usage *keyspace = usage_of_keyspace(eviction, wanted->id);
        if (keyspace == NULL && wanted->eviction == EVICTION_NONE) {
            continue;
        }
        if (keyspace == NULL) {
            keyspace = heap_alloc(sizeof *keyspace);
            *keyspace = (struct keyspace_usage){.id = wanted->id, .leader_count = 1, .growth = 1};
            eviction->keyspaces[eviction->keyspace_count++] = keyspace;
        }
        keyspace->reshard = wanted->next_count > 0 ? wanted->reshard : 0;
        keyspace->policy = wanted->eviction;
        keyspace->quota = wanted->quota;
        keyspace->shard_count = 0;
    }
}

static struct keyspace_usage *evicting_keyspace(const struct eviction *eviction, keyspace_id id)
{
    struct keyspace_usage *keyspace = usage_of_keyspace(eviction, id);
    return keyspace != NULL && keyspace->policy != EVICTION_NONE ? keyspace : NULL;
}

static void follow_shards(struct eviction *eviction, const struct cluster_map *map)
{
    size_t count = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        count += evicting_keyspace(eviction, map->shards[i].keyspace) != NULL;
    }
    struct shard_usage *shards = count > 0 ? heap_alloc(count * sizeof *shards) : NULL;
    for (size_t i = 0, used = 0; i < map->shard_count && used < count; i++) {
        struct keyspace_usage *keyspace = evicting_keyspace(eviction, map->shards[i].keyspace);
        if (keyspace == NULL) {
            continue;
        }
        const group_id group = map->shards[i].group;
        const struct shard_usage *known = usage_of_shard(eviction, group);
        /* A shard that has not been heard of may have victims, so it causes no OOM. */
        shards[used] = known != NULL
                           ? *known
                           : (struct shard_usage){.size = {.group = group, .has_victims = true}};
        shards[used++].keyspace = keyspace;
        keyspace->shard_count++;
    }
    heap_free(eviction->shards);
    eviction->shards = shards;
    eviction->shard_count = count;
}

static void list_shards(const struct eviction *eviction, struct keyspace_usage *keyspace)
{
    heap_free(keyspace->shards);
    keyspace->shards = heap_alloc((keyspace->shard_count + 1) * sizeof(struct shard_usage *));
    for (size_t i = 0, used = 0; i < eviction->shard_count; i++) {
        if (eviction->shards[i].keyspace == keyspace) {
            keyspace->shards[used++] = &eviction->shards[i];
        }
    }
    sum_shards(keyspace);
}

void usage_follow_map(struct eviction *eviction, const struct cluster_map *map)
{
    eviction->map_version = map->version;
    follow_keyspaces(eviction, map);
    follow_shards(eviction, map);
    for (size_t i = 0; i < eviction->keyspace_count; i++) {
        list_shards(eviction, eviction->keyspaces[i]);
    }
}

void usage_deinit(struct eviction *eviction)
{
    for (size_t i = 0; i < eviction->keyspace_count; i++) {
        free_keyspace(eviction->keyspaces[i]);
    }
    heap_free(eviction->shards);
}
