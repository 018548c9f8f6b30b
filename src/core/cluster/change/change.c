/* Applies commands to the cluster map (change.h): dispatch, shard targets and placements, and the
 * cluster version. */
#include "core/cluster/change/change.h"

#include "base/array.h"
#include "base/check.h"
#include "base/err.h"
#include "core/cluster/abandoned.h"
#include "core/cluster/change/change_private.h"
#include "core/cluster/change/map_edit.h"
#include "core/cluster/processes.h"
#include "core/cluster/replication.h"
#include "core/cluster/zones.h"

int change_none(struct change *change, uint32_t id)
{
    change->answer->id = id;
    return Q_OK;
}

uint64_t change_begin(struct change *change, uint32_t id)
{
    change->answer->id = id;
    change->answer->changed = true;
    return ++change->map->version;
}

int change_refuse(struct change *change, const char *text)
{
    text_word(&change->text, text);
    return Q_EINVAL;
}

int change_refuse_about(struct change *change,
                        const char *before,
                        uint64_t number,
                        const char *after)
{
    text_word(&change->text, before);
    text_number(&change->text, number);
    return change_refuse(change, after);
}

int change_refuse_on_old_map(struct change *change)
{
    return change_refuse(change, "the cluster's version is too old for this change");
}

int change_stale(struct change *change, const char *what, uint32_t id, uint64_t changed)
{
    text_word(&change->text, what);
    text_word(&change->text, " ");
    text_number(&change->text, id);
    text_word(&change->text, " changed in version ");
    text_number(&change->text, changed);
    text_word(&change->text, " of the cluster map, but this was asked for version ");
    text_number(&change->text, change->command->made_for);
    text_word(&change->text, ": nothing was done; look at it again and repeat what is still right");
    return Q_ESTALE;
}

const struct cluster_keyspace *change_find_short_keyspace(const struct cluster_map *map,
                                                          size_t normal)
{
    for (size_t i = 0; i < map->keyspace_count; i++) {
        if (!replication_allows(&map->keyspaces[i], normal)) {
            return &map->keyspaces[i];
        }
    }
    return NULL;
}

/* --- Shards ----------------------------------------------------------------------------------- */

/* Returns the command's shard. If it does not exist, writes the refusal, sets *out_result and
 * returns NULL. */
static struct cluster_shard *find_shard(struct change *change, int *out_result)
{
    const group_id group = change->command->group;
    struct cluster_shard *shard = map_edit_shard(change->map, group);
    if (shard != NULL) {
        return shard;
    }
    text_word(&change->text, "there is no shard ");
    text_number(&change->text, group);
    const bool is_gone = cluster_map_is_gone(change->map, CLUSTER_GONE_SHARD, group);
    text_word(&change->text, is_gone ? " any more" : "");
    *out_result = is_gone ? Q_ESTALE : Q_EINVAL;
    return NULL;
}

static bool members_identical(const struct cluster_members *a, const struct cluster_members *b)
{
    return a->count == b->count && memcmp(a->nodes, b->nodes, a->count * sizeof a->nodes[0]) == 0;
}

/* Nodes that are new to the shard must be in the normal state. Its current nodes may be leaving. */
static int check_target(struct change *change, const struct cluster_shard *shard)
{
    const struct cluster_members *wanted = &change->command->members;
    for (size_t i = 0; i < wanted->count; i++) {
        const node_id id = wanted->nodes[i];
        const struct cluster_node *node = cluster_map_node(change->map, id);
        const bool is_new = !cluster_members_have(&shard->replicas, id) &&
                            !cluster_members_have(&shard->target, id);
        if (node == NULL || (is_new && node->state != CLUSTER_NODE_NORMAL)) {
            text_word(&change->text, "node ");
            text_number(&change->text, id);
            text_word(&change->text, " is ");
            text_word(&change->text,
                      node == NULL ? "no member" : cluster_node_state_text(node->state));
            return change_refuse(change, " and cannot be given a replica");
        }
    }
    if (!cluster_members_are_apart(change->map, wanted)) {
        return change_refuse(change, "two of these nodes are cells of one process, and would fail "
                                     "together: choose nodes of different processes");
    }
    if (shard->group == CLUSTER_GROUP_ROOT && wanted->count % 2 == 0 &&
        wanted->count != shard->replicas.count && !zones_rule_is_required(change->map, shard)) {
        return change_refuse(change, "the cluster map has an odd number of voters");
    }
    if (zones_rule_binds(change->map, shard) && !zones_are_spanned(change->map, wanted)) {
        return change_refuse(change, "with --span-zones, each of these nodes needs a zone, and no "
                                     "zone may have more than half of them");
    }
    return Q_OK;
}

static bool has_guest_at(const struct cluster_map *map,
                         const struct cluster_shard *shard,
                         node_id id)
{
    const struct cluster_address *address = &cluster_map_node(map, id)->peer;
    for (size_t i = 0; i < shard->guests.count; i++) {
        const struct cluster_node *guest = cluster_map_node(map, shard->guests.nodes[i]);
        if (guest != NULL && cluster_address_compare(&guest->peer, address) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns the shard's guests under the command's target. Those that it drops stay listed until the
 * move ends, because it may be cancelled. */
static struct cluster_members guests_after(const struct change *change,
                                           const struct cluster_shard *shard)
{
    const struct cluster_command *command = change->command;
    const bool sets_guests = command->kind == CLUSTER_COMMAND_TARGET && command->has_marked;
    struct cluster_members guests = {0};
    for (size_t i = 0; i < command->members.count; i++) {
        const node_id id = command->members.nodes[i];
        if (sets_guests ? cluster_members_have(&command->marked, id)
                        : has_guest_at(change->map, shard, id)) {
            guests.nodes[guests.count++] = id;
        }
    }
    for (size_t i = 0; i < shard->guests.count && guests.count < CLUSTER_REPLICAS_MAX; i++) {
        const node_id id = shard->guests.nodes[i];
        if (cluster_members_have(&shard->replicas, id) &&
            !cluster_members_have(&command->members, id)) {
            guests.nodes[guests.count++] = id;
        }
    }
    return guests;
}

static bool has_target(const struct change *change, const struct cluster_shard *shard)
{
    if (!members_identical(&shard->target, &change->command->members)) {
        return false;
    }
    const struct cluster_members guests = guests_after(change, shard);
    return !change->command->has_marked || cluster_members_same(&guests, &shard->guests);
}

static int change_target(struct change *change)
{
    const struct cluster_command *command = change->command;
    int result = Q_OK;
    struct cluster_shard *shard = find_shard(change, &result);
    if (shard == NULL) {
        return result;
    }
    if (has_target(change, shard)) {
        return change_none(change, shard->group);
    }
    if (shard->epoch != command->epoch || shard->changed != command->made_for) {
        return change_stale(change, "shard", shard->group, shard->changed);
    }
    result = check_target(change, shard);
    if (result != Q_OK) {
        return result;
    }
    struct cluster_members abandoned;
    /* Nodes that leave a leaderless shard are on the list too, until they have drained. */
    if (!abandoned_after_retarget(shard, &command->members, &abandoned) ||
        (cluster_shard_is_leaderless(change->map, shard) &&
         !abandoned_has_room(&abandoned, &shard->replicas, &command->members))) {
        return change_refuse(change,
                             "too many targets of this shard were given up: wait until it has "
                             "reached the present one");
    }
    shard->changed = change_begin(change, shard->group);
    shard->guests = guests_after(change, shard);
    shard->target = command->members;
    shard->abandoned = abandoned;
    if (!cluster_shard_is_moving(shard)) {
        shard->replicas = shard->target; /* Only the order differs, so nothing has to move. */
    }
    successor_retarget(change->map, shard);
    return Q_OK;
}

/* Returns the nodes that stay abandoned after a placement. A leaderless replica may have writes
 * that no other has, so a leaving replica stays listed until a second PLACED report confirms that
 * it has handed them over. A marked one is dropped at once, and awaited. */
static struct cluster_members who_must_drain(const struct change *change,
                                             const struct cluster_shard *shard)
{
    struct cluster_members left = {0};
    const bool is_drained = cluster_members_same(&shard->replicas, &shard->target);
    const struct cluster_members *from[] = {&shard->replicas, &shard->abandoned};
    if (is_drained || !cluster_shard_is_leaderless(change->map, shard)) {
        return left;
    }
    for (size_t i = 0; i < 2; i++) {
        for (size_t j = 0; j < from[i]->count; j++) {
            const node_id id = from[i]->nodes[j];
            if (!cluster_members_have(&shard->target, id) && !cluster_members_have(&left, id) &&
                !cluster_members_have(&change->command->marked, id) &&
                left.count < CLUSTER_REPLICAS_MAX) {
                left.nodes[left.count++] = id;
            }
        }
    }
    return left;
}

static int change_placed(struct change *change)
{
    const struct cluster_command *command = change->command;
    int result = Q_OK;
    struct cluster_shard *shard = find_shard(change, &result);
    if (shard == NULL) {
        return result;
    }
    if (shard->epoch == command->epoch + 1 &&
        cluster_members_same(&shard->replicas, &command->members)) {
        return change_none(change, shard->group);
    }
    const bool is_of_now = shard->epoch == command->epoch && shard->changed == command->made_for;
    if (!is_of_now || !cluster_members_same(&shard->target, &command->members)) {
        return change_stale(change, "shard", shard->group, shard->changed);
    }
    const bool begins_to_span = zones_rule_awaits_report(change->map, shard);
    if (!cluster_shard_is_moving(shard) && !begins_to_span) {
        return change_none(change, shard->group);
    }
    shard->changed = change_begin(change, shard->group);
    shard->spans_zones = shard->spans_zones || begins_to_span;
    const struct cluster_shard before = *shard;
    shard->abandoned = who_must_drain(change, shard);
    shard->replicas = shard->target;
    shard->guests = guests_after(change, shard);
    shard->epoch++;
    for (size_t i = 0; i < command->marked.count; i++) {
        const node_id id = command->marked.nodes[i];
        if (cluster_shard_names(&before, id) && !cluster_shard_names(shard, id)) {
            cluster_map_await(change->map, id);
        }
    }
    if (!cluster_members_have(&shard->replicas, shard->master)) {
        shard->master = NODE_NONE;
    }
    const struct cluster_keyspace *successor = cluster_map_successor(change->map, shard->keyspace);
    if (successor != NULL) {
        const bool is_drain = cluster_members_same(&before.replicas, &before.target);
        successor_note_drained(change->map, successor,
                               is_drain ? &before.abandoned : &command->marked);
        successor_advance(change->map, successor->id); /* A reshard may be waiting for this move. */
    }
    return Q_OK;
}

static int change_await(struct change *change)
{
    struct cluster_map *map = change->map;
    const struct cluster_command *command = change->command;
    const struct cluster_awaited *awaited = cluster_map_awaited(map, command->node.nonce);
    if (awaited == NULL || (command->time != 0 && command->time <= awaited->waited_ms)) {
        return change_none(change, 0);
    }
    const size_t place = (size_t)(awaited - map->awaited);
    if (awaited->changed > command->made_for) {
        return change_stale(change, "awaited node", (uint32_t)place, awaited->changed);
    }
    (void)change_begin(change, 0);
    map->awaited[place].waited_ms = command->time;
    if (command->time == 0) {
        ARRAY_REMOVE(map->awaited, map->awaited_count, place, 1);
    }
    return Q_OK;
}

/* --- The cluster version ---------------------------------------------------------------------- */

/* The successor in a leaderless reshard has the factor of the keyspace that it succeeds. */
static bool is_kept(const struct cluster_keyspace_ids *kept,
                    const struct cluster_keyspace *keyspace)
{
    bool is = false;
    for (size_t i = 0; i < kept->count; i++) {
        is = is || kept->ids[i] ==
                       (keyspace->succeeds != KEYSPACE_NONE ? keyspace->succeeds : keyspace->id);
    }
    return is;
}

static int change_finalize(struct change *change)
{
    struct cluster_map *map = change->map;
    const struct cluster_command *command = change->command;
    if (map->cluster_version >= command->cluster_version) {
        return change_none(change, map->cluster_version);
    }
    for (size_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].changed > command->made_for) {
            return change_stale(change, "node", map->nodes[i].id, map->nodes[i].changed);
        }
    }
    const uint64_t version = change_begin(change, command->cluster_version);
    /* Cluster version 4 changed how scripts format numbers, and stored names may use the old
     * format. */
    if (map->cluster_version < CLUSTER_VERSION_4 && command->cluster_version >= CLUSTER_VERSION_5) {
        for (size_t i = 0; i < map->keyspace_count; i++) {
            map->keyspaces[i].has_legacy_numbers = true;
            map->keyspaces[i].changed = version;
        }
    }
    for (size_t i = 0; i < map->keyspace_count; i++) {
        struct cluster_keyspace *keyspace = &map->keyspaces[i];
        if (command->cluster_version >= CLUSTER_VERSION_8 &&
            replication_is_raised_by_finalize(map, keyspace) &&
            !is_kept(&command->kept, keyspace)) {
            keyspace->replication_goal = CLUSTER_RF_DEFAULT;
            keyspace->changed = version;
        }
    }
    map->cluster_version = command->cluster_version;
    return Q_OK;
}

/* --- Dispatch --------------------------------------------------------------------------------- */

static int apply_command(struct change *change)
{
    switch (change->command->kind) {
    case CLUSTER_COMMAND_JOIN: return change_join(change);
    case CLUSTER_COMMAND_UPDATE: return change_update(change);
    case CLUSTER_COMMAND_STATE: return change_state(change);
    case CLUSTER_COMMAND_REPLACE: return change_replace(change);
    case CLUSTER_COMMAND_DISPLACE: return change_displace(change);
    case CLUSTER_COMMAND_CREATE: return change_create(change);
    case CLUSTER_COMMAND_ALTER: return change_alter(change);
    case CLUSTER_COMMAND_DROP: return change_drop(change);
    case CLUSTER_COMMAND_USE: return change_use(change);
    case CLUSTER_COMMAND_IMPORT: return change_import(change);
    case CLUSTER_COMMAND_HOLD: return change_hold(change);
    case CLUSTER_COMMAND_SWAP: return change_swap(change);
    case CLUSTER_COMMAND_RELEASE: return change_release(change);
    case CLUSTER_COMMAND_TARGET: return change_target(change);
    case CLUSTER_COMMAND_PLACED: return change_placed(change);
    case CLUSTER_COMMAND_RESHARD: return change_reshard(change);
    case CLUSTER_COMMAND_PASSED: return change_passed(change);
    case CLUSTER_COMMAND_FILLED: return change_filled(change);
    case CLUSTER_COMMAND_UNSEAL: return change_unseal(change);
    case CLUSTER_COMMAND_PIN_LEADER: return change_pin_leader(change);
    case CLUSTER_COMMAND_EVICT_LEADERS: return change_evict_leaders(change);
    case CLUSTER_COMMAND_MASTERS: return change_masters(change);
    case CLUSTER_COMMAND_AWAIT: return change_await(change);
    case CLUSTER_COMMAND_SET_USER: return change_set_user(change);
    case CLUSTER_COMMAND_DELETE_USER: return change_delete_user(change);
    case CLUSTER_COMMAND_FINALIZE: return change_finalize(change);
    }
    Q_CHECK(false);
    return Q_EINVAL;
}

int cluster_map_apply(struct cluster_map *map,
                      const struct cluster_command *command,
                      struct cluster_answer *out_answer)
{
    Q_CHECK(map->version > 0);
    *out_answer = (struct cluster_answer){0};
    struct change change = {.map = map,
                            .command = command,
                            .answer = out_answer,
                            .text = text_of(out_answer->text, sizeof out_answer->text)};
    const uint64_t version = map->version;
    const int result = apply_command(&change);
    if (out_answer->changed) {
        replication_follow_nodes(map);
    }
    Q_CHECK((result == Q_OK) == (out_answer->text[0] == '\0'));
    Q_CHECK(map->version == version + (out_answer->changed ? 1 : 0));
    Q_CHECK(result == Q_OK || !out_answer->changed);
    return result;
}
