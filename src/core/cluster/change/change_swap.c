/* The map's commands for SWAPDB: a hold on two keyspaces, which ends with their swap or with a
 * release (front/resp/commands/swap.h). */
#include "base/err.h"
#include "core/cluster/change/change_private.h"
#include "core/cluster/change/map_edit.h"

static bool may_be_swapped(const struct cluster_keyspace *keyspace)
{
    return keyspace != NULL && keyspace->engine == CLUSTER_ENGINE_RAFT &&
           keyspace->number != CLUSTER_NUMBER_NONE && !keyspace->is_provisional;
}

static int check_pair(struct change *change,
                      const struct cluster_keyspace *first,
                      const struct cluster_keyspace *second)
{
    if (!may_be_swapped(first) || !may_be_swapped(second)) {
        return change_refuse(change, "only two raft keyspaces with numbers can be swapped");
    }
    const struct cluster_keyspace *newer = first->changed > second->changed ? first : second;
    if (newer->changed != change->command->made_for ||
        second->number != change->command->keyspace.number) {
        return change_stale(change, "keyspace", newer->id, newer->changed);
    }
    return first->eviction == second->eviction
               ? Q_OK
               : change_refuse(change, "SWAPDB needs two keyspaces with the same eviction policy");
}

int change_hold(struct change *change)
{
    struct cluster_map *map = change->map;
    struct cluster_keyspace *first = map_edit_keyspace(map, change->command->keyspace.id);
    struct cluster_keyspace *second = map_edit_keyspace(map, change->command->partner);
    if (map->cluster_version < CLUSTER_VERSION_8) {
        return change_refuse_on_old_map(change);
    }
    for (size_t i = 0; i < map->keyspace_count; i++) {
        if (map->keyspaces[i].held != 0) {
            return change_refuse(change, "another SWAPDB is under way");
        }
    }
    const int result = check_pair(change, first, second);
    if (result == Q_OK) {
        const uint64_t version = change_begin(change, first->id);
        first->changed = first->held = second->changed = second->held = version;
    }
    return result;
}

int change_swap(struct change *change)
{
    const struct cluster_command *command = change->command;
    struct cluster_keyspace *first = map_edit_keyspace(change->map, command->keyspace.id);
    struct cluster_keyspace *second = map_edit_keyspace(change->map, command->partner);
    if (change->map->cluster_version < CLUSTER_VERSION_3) {
        return change_refuse_on_old_map(change);
    }
    /* A repeat is certain only right after its hold. A later swap may be another client's. */
    if (may_be_swapped(first) && may_be_swapped(second) &&
        first->number == command->keyspace.number &&
        (first->changed == command->made_for + 1 ||
         change->map->cluster_version < CLUSTER_VERSION_8)) {
        return change_none(change, first->id);
    }
    const int result = check_pair(change, first, second);
    if (result != Q_OK) {
        return result;
    }
    const struct cluster_keyspace before = *first;
    first->changed = second->changed = change_begin(change, first->id);
    first->held = second->held = 0;
    first->number = second->number;
    first->name = second->name;
    second->number = before.number;
    second->name = before.name;
    return Q_OK;
}

int change_release(struct change *change)
{
    uint64_t version = 0;
    for (size_t i = 0; i < change->map->keyspace_count; i++) {
        struct cluster_keyspace *keyspace = &change->map->keyspaces[i];
        if (keyspace->held != 0 && keyspace->held == change->command->made_for) {
            version = version != 0 ? version : change_begin(change, keyspace->id);
            keyspace->changed = version;
            keyspace->held = 0;
        }
    }
    return Q_OK;
}
