/* Applies the map commands that start, advance and cancel a reshard, which changes a keyspace's
 * number of shards or its prefix rules. */
#include "base/err.h"
#include "core/cluster/change/change_private.h"
#include "core/cluster/change/map_edit.h"
#include "core/cluster/placement.h"

/* --- Validation ------------------------------------------------------------------------------- */

static int check_split(struct change *change,
                       const struct cluster_keyspace *keyspace,
                       struct bytes split)
{
    for (size_t i = 0; i < change->map->shard_count; i++) {
        const struct cluster_shard *shard = &change->map->shards[i];
        if (shard->keyspace == keyspace->id &&
            bytes_equal(bytes_of(shard->split.bytes, shard->split.size), split)) {
            return change_refuse_about(change, "shard ", shard->group,
                                       " begins with one of these split points already");
        }
    }
    return Q_OK;
}

/* Rendezvous: the splits are the labels of all shards after the reshard, or there are none. */
static int check_labels(struct change *change)
{
    bool is_used[PLACEMENT_LABELS] = {false};
    struct reader r = reader_of(change->command->splits);
    struct bytes label;
    size_t count = 0;
    bool are_distinct = true;
    while (change_next_split(&r, &label)) {
        are_distinct = are_distinct && label.size == 1 && !is_used[label.data[0]];
        is_used[label.data[0]] = true;
        count++;
    }
    if (reader_is_done(&r) && are_distinct &&
        (count == 0 || count == change->command->keyspace.shard_count)) {
        return Q_OK;
    }
    return change_refuse(change, "placement rendezvous takes no split points, or a distinct label "
                                 "of one byte for each shard");
}

/* Ranges grow by one split point for each new shard. */
static int check_splits(struct change *change,
                        const struct cluster_keyspace *keyspace,
                        size_t added)
{
    if (keyspace->placement == CLUSTER_PLACEMENT_RENDEZVOUS) {
        return check_labels(change);
    }
    const size_t wanted = keyspace->placement == CLUSTER_PLACEMENT_RANGES ? added : 0;
    struct reader r = reader_of(change->command->splits);
    struct bytes before = {0};
    struct bytes split;
    size_t count = 0;
    while (change_next_split(&r, &split)) {
        if (bytes_compare(before, split) >= 0) {
            return change_refuse(change, "split points must ascend, and none may be empty");
        }
        const int result = check_split(change, keyspace, split);
        if (result != Q_OK) {
            return result;
        }
        before = split;
        count++;
    }
    if (reader_is_done(&r) && count == wanted) {
        return Q_OK;
    }
    change_print_keyspace(change, keyspace);
    text_word(&change->text, " needs ");
    text_number(&change->text, wanted);
    text_word(&change->text, " split points of 1 to ");
    text_number(&change->text, CLUSTER_SPLIT_SIZE_MAX);
    return change_refuse(change, " bytes for this: one for each new range, and none otherwise");
}

static int check_reshard(struct change *change, const struct cluster_keyspace *keyspace)
{
    const uint16_t wanted = change->command->keyspace.shard_count;
    const size_t added =
        wanted > keyspace->shard_count ? (size_t)(wanted - keyspace->shard_count) : 0;
    if (keyspace->placement == CLUSTER_PLACEMENT_FULL) {
        change_print_keyspace(change, keyspace);
        return change_refuse(change,
                             " is in one shard for good, as its placement (full) says: create "
                             "another one and copy the data");
    }
    const bool has_successor = keyspace->engine == CLUSTER_ENGINE_LEADERLESS;
    struct cluster_keyspace next = *keyspace;
    next.shard_count = wanted;
    next.prefixes = change->command->keyspace.prefixes;
    int result = change_check_shards(change, &next, has_successor ? wanted : added);
    if (result == Q_OK && has_successor) {
        result = successor_check(change, keyspace);
    }
    if (result == Q_OK && has_successor && keyspace->replication == CLUSTER_RF_GIVEN) {
        result = change_check_placement(change, KEYSPACE_NONE);
    }
    return result == Q_OK ? check_splits(change, keyspace, added) : result;
}

/* --- Starting and cancelling ------------------------------------------------------------------ */

/* Ends a reshard: removes the shards from index `kept` on, last first, and resets the migration
 * progress of the others. */
static void end_reshard(struct cluster_map *map, keyspace_id id, uint16_t kept)
{
    for (size_t i = map->shard_count; i > 0; i--) {
        struct cluster_shard *shard = &map->shards[i - 1];
        if (shard->keyspace != id) {
            continue;
        }
        if (shard->index >= kept) {
            map_edit_let_go(map, CLUSTER_GONE_SHARD, shard->group);
        } else if (shard->is_giving) {
            shard->is_giving = false;
            shard->passed = 0;
            shard->changed = map->version;
        }
    }
    struct cluster_keyspace *keyspace = map_edit_keyspace(map, id);
    keyspace->shard_count = kept;
    keyspace->next_count = 0;
    keyspace->next_prefixes = (struct prefix_rules){0};
    keyspace->reshard = 0;
    keyspace->changed = map->version;
}

static int cancel_reshard(struct change *change, const struct cluster_keyspace *keyspace)
{
    if (cluster_reshard_has_begun(change->map, keyspace)) {
        change_print_keyspace(change, keyspace);
        return change_refuse(change,
                             " has moved keys to its new shards already: let it finish, and "
                             "reshard it back then");
    }
    (void)change_begin(change, keyspace->id);
    if (keyspace->engine == CLUSTER_ENGINE_LEADERLESS) {
        successor_end(change->map, keyspace->id);
    } else {
        end_reshard(change->map, keyspace->id, keyspace->shard_count);
    }
    return Q_OK;
}

static int begin_reshard(struct change *change, struct cluster_keyspace *keyspace)
{
    const int result = check_reshard(change, keyspace);
    if (result != Q_OK) {
        return result;
    }
    const uint16_t before = keyspace->shard_count;
    const uint16_t after = change->command->keyspace.shard_count;
    const bool has_successor = keyspace->engine == CLUSTER_ENGINE_LEADERLESS;
    bool is_dead[CLUSTER_NODES_MAX];
    if (!change_mark_dead(change, keyspace->replication, is_dead) &&
        (after > before || has_successor)) {
        return change_refuse(change,
                             "too few nodes are alive for the replicas of new shards: bring the "
                             "others back first");
    }
    if (after > before && change_check_live_zones(change, keyspace, is_dead) != Q_OK) {
        return Q_EINVAL;
    }
    keyspace->changed = change_begin(change, keyspace->id);
    keyspace->is_provisional = false;
    keyspace->reshard = keyspace->changed;
    keyspace->next_count = after;
    keyspace->next_prefixes = change->command->keyspace.prefixes;
    if (has_successor) {
        successor_begin(change, keyspace, is_dead);
    } else if (after > before) {
        map_edit_add_shards(change->map, keyspace, before, is_dead);
        change_set_splits(change, keyspace->id, before);
    }
    return Q_OK;
}

/* Given seats are derived from the old shards' members, so those must not have changed either. */
static bool is_outdated(const struct change *change, const struct cluster_keyspace *keyspace)
{
    const struct cluster_map *map = change->map;
    const uint64_t made_for = change->command->made_for;
    if (change->command->seats.size == 0 || map->cluster_version < CLUSTER_VERSION_8) {
        return keyspace->changed != made_for;
    }
    bool is = keyspace->changed > made_for;
    for (size_t i = 0; i < map->shard_count; i++) {
        is = is || (map->shards[i].keyspace == keyspace->id && map->shards[i].changed > made_for);
    }
    return is;
}

int change_reshard(struct change *change)
{
    const struct cluster_keyspace *wanted = &change->command->keyspace;
    int result = Q_OK;
    struct cluster_keyspace *keyspace = change_find_keyspace(change, &result);
    if (keyspace == NULL) {
        return result;
    }
    const bool is_under_way = keyspace->next_count > 0;
    const struct cluster_keyspace next = placement_after_reshard(keyspace);
    if (placement_is_same(wanted, &next)) {
        return change_none(change, keyspace->id);
    }
    if (is_outdated(change, keyspace)) {
        return change_stale(change, "keyspace", keyspace->id, keyspace->changed);
    }
    if (!is_under_way) {
        return begin_reshard(change, keyspace);
    }
    if (placement_is_same(wanted, keyspace)) {
        return cancel_reshard(change, keyspace);
    }
    change_print_keyspace(change, keyspace);
    text_word(&change->text, " is on its way from ");
    text_number(&change->text, keyspace->shard_count);
    text_word(&change->text, " to ");
    text_number(&change->text, keyspace->next_count);
    return change_refuse(change, " shards: wait until it is there");
}

/* --- Reports ---------------------------------------------------------------------------------- */

static bool all_have_passed(const struct cluster_map *map, const struct cluster_keyspace *keyspace)
{
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (shard->keyspace == keyspace->id && shard->index < keyspace->shard_count &&
            shard->passed < SLOT_COUNT) {
            return false;
        }
    }
    return true;
}

int change_passed(struct change *change)
{
    const struct cluster_command *command = change->command;
    struct cluster_shard *shard = map_edit_shard(change->map, command->group);
    struct cluster_keyspace *keyspace =
        shard == NULL ? NULL : map_edit_keyspace(change->map, shard->keyspace);
    if (keyspace == NULL || keyspace->reshard != command->epoch || command->epoch == 0 ||
        shard->index >= keyspace->shard_count || keyspace->engine != CLUSTER_ENGINE_RAFT) {
        text_word(&change->text, "shard ");
        text_number(&change->text, command->group);
        text_word(&change->text, " is not moving keys for that reshard, which may have ended");
        return Q_ESTALE;
    }
    if (shard->is_giving && shard->passed >= command->passed) {
        return change_none(change, shard->group);
    }
    shard->changed = change_begin(change, shard->group);
    shard->is_giving = true;
    shard->passed = command->passed;
    if (all_have_passed(change->map, keyspace)) {
        keyspace->prefixes = keyspace->next_prefixes;
        end_reshard(change->map, keyspace->id, keyspace->next_count);
    }
    return Q_OK;
}
