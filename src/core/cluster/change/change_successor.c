/* Reshards a leaderless keyspace: a successor keyspace with the new shards is filled alongside it,
 * and then takes over (docs/decisions/0025). The commands
 * are:
 *   RESHARD   creates the successor, whose replicas begin to copy their keys.
 *   FILLED    from each replica. The last report seals the old keyspace: it refuses writes.
 *   FILLED    again from each replica, once it has all writes from before the seal. The last
 *             report gives the successor's shards to the keyspace, and removes the old ones.
 *
 * UNSEAL lifts the seal and discards the reports. So does a new target for a shard of either
 * keyspace.
 */
#include "base/check.h"
#include "base/err.h"
#include "core/cluster/change/change_private.h"
#include "core/cluster/change/map_edit.h"
#include "core/cluster/placement.h"

/* Limit on old shards times new shards, because each replica of the successor keeps two vectors for
 * each old shard. */
#define PAIRS_MAX 16384

/* --- Starting and cancelling ------------------------------------------------------------------ */

int successor_check(struct change *change, const struct cluster_keyspace *keyspace)
{
    const uint32_t pairs = (uint32_t)keyspace->shard_count * change->command->keyspace.shard_count;
    if (pairs <= PAIRS_MAX) {
        return change_check_keyspace_count(change);
    }
    change_print_keyspace(change, keyspace);
    text_word(&change->text, " is leaderless and has ");
    text_number(&change->text, keyspace->shard_count);
    text_word(&change->text, " shards: it can have at most ");
    text_number(&change->text, PAIRS_MAX / keyspace->shard_count);
    return change_refuse(change, " after one reshard; go there in several steps");
}

/* New shards inherit the split point or label of the old shard with the same index. */
static void copy_splits(struct cluster_map *map, keyspace_id from, keyspace_id to)
{
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *old = &map->shards[i];
        for (size_t k = i + 1; k < map->shard_count && old->keyspace == from; k++) {
            if (map->shards[k].keyspace == to && map->shards[k].index == old->index) {
                map->shards[k].split = old->split;
            }
        }
    }
}

/* Shards from index `first` on get the lowest labels that the earlier ones do not have. */
static void label_new_shards(struct cluster_map *map, keyspace_id id, uint16_t first)
{
    bool is_used[PLACEMENT_LABELS] = {false};
    size_t lowest = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        struct cluster_shard *shard = &map->shards[i];
        if (shard->keyspace != id) {
            continue;
        }
        if (shard->index >= first) {
            while (is_used[lowest]) {
                lowest++;
            }
            shard->split = (struct cluster_split){.size = 1, .bytes = {(uint8_t)lowest}};
        }
        is_used[placement_label(&shard->split, shard->index)] = true;
    }
}

void successor_begin(struct change *change,
                     const struct cluster_keyspace *keyspace,
                     const bool *is_dead)
{
    struct cluster_map *map = change->map;
    const keyspace_id id = keyspace->id;
    const uint16_t shard_count = keyspace->shard_count;
    struct cluster_keyspace successor = *keyspace;
    successor.id = map->next_keyspace++;
    successor.number = CLUSTER_NUMBER_NONE;
    successor.name = (struct cluster_name){{0}};
    successor.created = map->version;
    successor.changed = map->version;
    successor.shard_count = keyspace->next_count;
    successor.next_count = 0;
    successor.reshard = 0;
    successor.succeeds = id;
    successor.filled = 0;
    successor.since = 0;
    const bool put = map_edit_put_keyspace(map, &successor);
    Q_CHECK(put);
    map_edit_add_shards(map, &successor, 0, is_dead);
    copy_splits(map, id, successor.id);
    const bool has_labels = successor.placement == CLUSTER_PLACEMENT_RENDEZVOUS;
    if (has_labels) {
        label_new_shards(map, successor.id, shard_count);
    }
    change_set_splits(change, successor.id, has_labels ? 0 : shard_count);
    if (successor.replication == CLUSTER_RF_GIVEN) {
        change_set_placement(change, successor.id);
    }
}

void successor_end(struct cluster_map *map, keyspace_id id)
{
    const struct cluster_keyspace *successor = cluster_map_successor(map, id);
    if (successor != NULL) {
        map_edit_let_go(map, CLUSTER_GONE_KEYSPACE, successor->id);
    }
    struct cluster_keyspace *keyspace = map_edit_keyspace(map, id);
    keyspace->next_count = 0;
    keyspace->reshard = 0;
    keyspace->changed = map->version;
}

/* --- Starting again --------------------------------------------------------------------------- */

static bool is_removed_from(const struct cluster_map *map, keyspace_id id, node_id node)
{
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (shard->keyspace == id && (cluster_members_have(&shard->replicas, node) ||
                                      cluster_members_have(&shard->abandoned, node))) {
            return false;
        }
    }
    return cluster_map_node(map, node)->state == CLUSTER_NODE_REMOVING;
}

/* Gives each shard of the keyspace a new group on the same nodes. */
static void renew_shards(struct cluster_map *map, keyspace_id id)
{
    const group_id first_new = map->next_group;
    size_t i = 0;
    while (i < map->shard_count && map->shards[i].group < first_new) {
        struct cluster_shard shard = map->shards[i];
        if (shard.keyspace != id) {
            i++;
            continue;
        }
        map_edit_let_go(map, CLUSTER_GONE_SHARD, shard.group);
        shard.group = map->next_group++;
        shard.changed = map->version;
        shard.epoch = 1;
        shard.first = shard.replicas;
        shard.passed = 0;
        const bool put = map_edit_put_shard(map, &shard);
        Q_CHECK(put);
    }
}

/* A lost replica may have given writes to only some replicas of the successor. After the takeover
 * all their vectors would cover those writes, so nothing would ever make them equal. */
void successor_note_drained(struct cluster_map *map,
                            const struct cluster_keyspace *successor,
                            const struct cluster_members *drained)
{
    for (size_t i = 0; i < drained->count && map->cluster_version >= CLUSTER_VERSION_5; i++) {
        if (is_removed_from(map, successor->succeeds, drained->nodes[i])) {
            renew_shards(map, successor->id);
            return;
        }
    }
}

/* --- Filling ---------------------------------------------------------------------------------- */

static void forget_reports(struct cluster_map *map, keyspace_id id)
{
    for (size_t i = 0; i < map->shard_count; i++) {
        struct cluster_shard *shard = &map->shards[i];
        if (shard->keyspace == id && shard->passed != 0) {
            shard->passed = 0;
            shard->changed = map->version;
        }
    }
}

static void set_sealed(struct cluster_map *map, struct cluster_keyspace *successor, uint64_t sealed)
{
    successor->sealed = sealed;
    successor->changed = map->version;
    forget_reports(map, successor->id);
}

void successor_retarget(struct cluster_map *map, struct cluster_shard *shard)
{
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(map, shard->keyspace);
    if (keyspace == NULL) {
        return; /* Group 0. */
    }
    const bool is_successor = keyspace->succeeds != KEYSPACE_NONE;
    const struct cluster_keyspace *successor =
        is_successor ? keyspace : cluster_map_successor(map, keyspace->id);
    if (is_successor) {
        shard->replicas = shard->target;
        shard->abandoned = (struct cluster_members){0};
        shard->passed = 0;
        shard->epoch++;
    }
    if (successor != NULL && successor->sealed != 0) {
        set_sealed(map, map_edit_keyspace(map, successor->id), 0);
    }
}

static bool all_have_filled(const struct cluster_map *map, keyspace_id id)
{
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (shard->keyspace == id && shard->passed != (1u << shard->replicas.count) - 1) {
            return false;
        }
    }
    return true;
}

static bool any_is_moving(const struct cluster_map *map, keyspace_id id)
{
    for (size_t i = 0; i < map->shard_count; i++) {
        if (map->shards[i].keyspace == id && cluster_shard_is_moving(&map->shards[i])) {
            return true;
        }
    }
    return false;
}

void map_edit_take_over(struct cluster_map *map, const struct cluster_keyspace *successor)
{
    const keyspace_id from = successor->id;
    struct cluster_keyspace *keyspace = map_edit_keyspace(map, successor->succeeds);
    keyspace->filled = successor->sealed;
    keyspace->since = successor->since;
    keyspace->shard_count = successor->shard_count;
    keyspace->next_count = 0;
    keyspace->reshard = 0;
    keyspace->changed = map->version;
    for (size_t i = map->shard_count; i > 0; i--) {
        if (map->shards[i - 1].keyspace == keyspace->id) {
            map_edit_let_go(map, CLUSTER_GONE_SHARD, map->shards[i - 1].group);
        }
    }
    for (size_t i = 0; i < map->shard_count; i++) {
        if (map->shards[i].keyspace == from) {
            map->shards[i].keyspace = keyspace->id;
            map->shards[i].passed = 0;
            map->shards[i].changed = map->version;
        }
    }
    map_edit_let_go(map, CLUSTER_GONE_KEYSPACE, from);
}

void successor_advance(struct cluster_map *map, keyspace_id id)
{
    struct cluster_keyspace *successor = map_edit_keyspace(map, id);
    if (!all_have_filled(map, id)) {
        return;
    }
    if (successor->sealed != 0) {
        map_edit_take_over(map, successor);
    } else if (!any_is_moving(map, successor->succeeds)) {
        set_sealed(map, successor, map->version);
    }
}

int change_filled(struct change *change)
{
    const struct cluster_command *command = change->command;
    struct cluster_shard *shard = map_edit_shard(change->map, command->group);
    struct cluster_keyspace *successor =
        shard == NULL ? NULL : map_edit_keyspace(change->map, shard->keyspace);
    size_t place = 0;
    while (shard != NULL && place < shard->replicas.count &&
           shard->replicas.nodes[place] != command->filler) {
        place++;
    }
    if (successor == NULL || successor->succeeds == KEYSPACE_NONE ||
        successor->sealed != command->sealed || shard->epoch != command->epoch ||
        place == shard->replicas.count) {
        text_word(&change->text, "shard ");
        text_number(&change->text, command->group);
        text_word(&change->text, " is not being filled by that reshard, which may have ended");
        return Q_ESTALE;
    }
    if ((shard->passed >> place & 1) != 0) {
        return change_none(change, shard->group);
    }
    shard->changed = change_begin(change, shard->group);
    shard->passed |= (uint16_t)(1u << place);
    if (command->time > successor->since) {
        successor->since = command->time;
        successor->changed = change->map->version;
    }
    successor_advance(change->map, successor->id);
    return Q_OK;
}

int change_unseal(struct change *change)
{
    const keyspace_id id = change->command->keyspace.id;
    struct cluster_keyspace *successor = map_edit_keyspace(change->map, id);
    if (successor == NULL || successor->sealed == 0) {
        /* The successor has taken over, was cancelled, or is not sealed. */
        return change_none(change, id);
    }
    if (successor->sealed != change->command->made_for) {
        return change_stale(change, "keyspace", id, successor->changed);
    }
    (void)change_begin(change, id);
    set_sealed(change->map, successor, 0);
    return Q_OK;
}
