#include "node/context/view.h"

#include "base/check.h"
#include "base/err.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "db/map_buf.h"
#include "node/context/whole_file.h"

void view_init(struct view *view)
{
    *view = (struct view){.map = map_new()};
}

/* The placement tables before and after a reshard, and the progress of each old shard. */
struct view_reshard {
    uint64_t job; /* Map version at which the reshard began. */
    struct placement before;
    struct placement after;
    uint16_t passed[CLUSTER_SHARDS_MAX]; /* First unmigrated slot, by shard index in `before`. */
};

static void forget_placements(struct view *view)
{
    for (size_t i = 0; i < view->keyspace_count; i++) {
        heap_free(view->keyspaces[i].memory);
        heap_free(view->keyspaces[i].reshard);
    }
    view->keyspace_count = 0;
}

void view_deinit(struct view *view)
{
    forget_placements(view);
    heap_free(view->map);
    *view = (struct view){0};
}

static size_t aligned_size(size_t size)
{
    return (size + 15) / 16 * 16;
}

static void build_placement(struct placement *out,
                            const struct cluster_map *map,
                            const struct cluster_keyspace *keyspace,
                            void *memory)
{
    const bool fits = placement_build(out, map, keyspace, memory);
    Q_CHECK(fits); /* Every placement of a valid map fits. */
}

/* Sets each shard's progress to the further of what the map says and what the shard has reported
 * (`known`). */
static void note_passed(struct view_reshard *reshard,
                        const struct cluster_map *map,
                        keyspace_id id,
                        const struct view_reshard *known)
{
    if (known != NULL && known->job == reshard->job) {
        memcpy(reshard->passed, known->passed, sizeof reshard->passed);
    }
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (shard->keyspace == id && shard->passed > reshard->passed[shard->index]) {
            reshard->passed[shard->index] = shard->passed;
        }
    }
}

/* Compiles a keyspace that is being resharded. `known` is its reshard state before the map changed,
 * or NULL. */
static void compile_reshard(struct view_keyspace *out,
                            const struct cluster_map *map,
                            const struct cluster_keyspace *keyspace,
                            const struct view_reshard *known)
{
    const struct cluster_keyspace next = placement_after_reshard(keyspace);
    const size_t before_size = aligned_size(placement_size(keyspace));
    const size_t after_size = aligned_size(placement_size(&next));
    struct view_reshard *reshard = heap_alloc(sizeof *reshard);
    uint8_t *memory = heap_alloc_raw(before_size + after_size + PLACEMENT_BLEND_SIZE);
    reshard->job = keyspace->reshard;
    build_placement(&reshard->before, map, keyspace, memory);
    build_placement(&reshard->after, map, &next, memory + before_size);
    note_passed(reshard, map, keyspace->id, known);
    out->placement = reshard->before;
    if (keyspace->placement == CLUSTER_PLACEMENT_SLOTS) {
        placement_blend(&out->placement, &reshard->before, &reshard->after, reshard->passed,
                        memory + before_size + after_size);
    }
    out->memory = memory;
    out->reshard = reshard;
}

static const struct view_reshard *find_reshard(const struct view *view, keyspace_id id)
{
    for (size_t i = 0; i < view->keyspace_count; i++) {
        if (view->keyspaces[i].id == id) {
            return view->keyspaces[i].reshard;
        }
    }
    return NULL;
}

/* Rebuilds the placements after the map has changed. */
static void compile_map(struct view *view)
{
    struct view before = *view;
    const struct cluster_map *map = view->map;
    view->keyspace_count = 0;
    for (size_t i = 0; i < map->keyspace_count; i++) {
        const struct cluster_keyspace *keyspace = &map->keyspaces[i];
        struct view_keyspace *out = &view->keyspaces[view->keyspace_count++];
        *out = (struct view_keyspace){.id = keyspace->id};
        if (keyspace->next_count > 0 && keyspace->engine == CLUSTER_ENGINE_RAFT) {
            compile_reshard(out, map, keyspace, find_reshard(&before, keyspace->id));
        } else {
            out->memory = heap_alloc_raw(placement_size(keyspace));
            build_placement(&out->placement, map, keyspace, out->memory);
        }
    }
    forget_placements(&before);
}

void view_start(struct view *view, const struct cluster_genesis *genesis)
{
    const struct cluster_list *list = &genesis->list;
    const uint8_t on_all = (uint8_t)min_u64(list->count, CLUSTER_REPLICAS_MAX);
    cluster_map_from_genesis(view->map, genesis, list->shard_count > 0 ? list->shard_count : 1,
                             list->replication > 0 ? list->replication : on_all);
    compile_map(view);
}

bool view_merge(struct view *view, struct bytes delta)
{
    const uint64_t before = view->map->version;
    const int err = map_merge(view->map, delta);
    const bool is_newer = err == Q_OK && view->map->version > before;
    if (is_newer) {
        compile_map(view);
    }
    return is_newer;
}

void view_take(struct view *view, const struct cluster_map *map)
{
    Q_CHECK(map->version > view->map->version);
    Q_CHECK(map->cluster_id == view->map->cluster_id);
    cluster_map_copy(view->map, map);
    compile_map(view);
}

void view_replace(struct view *view, const struct cluster_map *map)
{
    cluster_map_copy(view->map, map);
    compile_map(view);
}

static const struct whole_file kind = {.path = VIEW_PATH,
                                       .path_new = VIEW_PATH_NEW,
                                       .magic = "QRTCLMAP",
                                       .version = 1,
                                       .body_max = CLUSTER_MAP_ENCODED_MAX};

int view_store(const struct view *view, struct files *files)
{
    struct buf body = {0};
    map_append(&body, view->map, 0);
    const int err = whole_file_store(&kind, files, buf_bytes(&body));
    buf_deinit(&body);
    return err;
}

int view_load(struct view *view, struct files *files)
{
    struct buf body = {0};
    int err = whole_file_load(&kind, files, &body);
    if (err == Q_OK) {
        err = map_merge(view->map, buf_bytes(&body)) == Q_OK ? Q_OK : Q_ECORRUPT;
    }
    buf_deinit(&body);
    if (err == Q_OK) {
        compile_map(view);
    }
    return err == Q_ENOTFOUND ? Q_OK : err;
}

/* Returns NULL if there is no such keyspace. */
static const struct view_keyspace *find_keyspace(const struct view *view, keyspace_id id)
{
    const struct cluster_keyspace *keyspace =
        id == KEYSPACE_NONE ? cluster_map_keyspace_by_number(view->map, 0) : NULL;
    const keyspace_id wanted = keyspace != NULL ? keyspace->id : id;
    for (size_t i = 0; wanted != KEYSPACE_NONE && i < view->keyspace_count; i++) {
        if (view->keyspaces[i].id == wanted) {
            return &view->keyspaces[i];
        }
    }
    return NULL;
}

const struct placement *view_placement(const struct view *view, keyspace_id id)
{
    const struct view_keyspace *keyspace = find_keyspace(view, id);
    return keyspace != NULL ? &keyspace->placement : NULL;
}

bool view_is_resharded(const struct view *view, keyspace_id id)
{
    const struct view_keyspace *keyspace = find_keyspace(view, id);
    return keyspace != NULL && keyspace->reshard != NULL;
}

/* Returns the group that now holds a key, given the key's positions in the old and the new table.
 * The two positions differ for `mod` placement. */
static group_id group_between(const struct view_reshard *reshard,
                              uint64_t point_before,
                              uint64_t point_after,
                              uint16_t slot)
{
    const struct placement *before = &reshard->before;
    const struct placement *after = &reshard->after;
    const struct placement_point *old = &before->points[placement_place_of(before, point_before)];
    return slot < reshard->passed[old->index]
               ? after->points[placement_place_of(after, point_after)].group
               : old->group;
}

group_id view_group_of_key(const struct view *view, keyspace_id id, struct bytes key)
{
    const struct view_keyspace *keyspace = find_keyspace(view, id);
    Q_CHECK(keyspace != NULL);
    const struct view_reshard *reshard = keyspace->reshard;
    if (reshard == NULL) {
        return placement_of_key(&keyspace->placement, key);
    }
    return group_between(reshard, placement_point_of_key(&reshard->before, key),
                         placement_point_of_key(&reshard->after, key), slot_of_key(key));
}

group_id view_group_of_slot(const struct view *view, keyspace_id id, uint16_t slot)
{
    const struct view_keyspace *keyspace = find_keyspace(view, id);
    Q_CHECK(keyspace != NULL && keyspace->placement.kind == CLUSTER_PLACEMENT_SLOTS);
    return keyspace->reshard == NULL ? placement_of_point(&keyspace->placement, slot)
                                     : group_between(keyspace->reshard, slot, slot, slot);
}

group_id view_old_group_of_key(const struct view *view, keyspace_id id, struct bytes key)
{
    const struct view_keyspace *keyspace = find_keyspace(view, id);
    Q_CHECK(keyspace != NULL);
    return placement_of_key(
        keyspace->reshard != NULL ? &keyspace->reshard->before : &keyspace->placement, key);
}

void view_learn(struct view *view, group_id group, uint64_t job, uint16_t passed)
{
    const struct cluster_shard *shard = cluster_map_shard(view->map, group);
    for (size_t i = 0; shard != NULL && i < view->keyspace_count; i++) {
        struct view_reshard *reshard = view->keyspaces[i].reshard;
        if (view->keyspaces[i].id == shard->keyspace && reshard != NULL && reshard->job == job &&
            shard->index < reshard->before.shard_count && reshard->passed[shard->index] < passed) {
            reshard->passed[shard->index] = passed;
        }
    }
}
