/* Validates and applies the map commands that create, alter and drop keyspaces. */
#include "base/check.h"
#include "base/err.h"
#include "base/min_max.h"
#include "core/cluster/change/change_private.h"
#include "core/cluster/change/map_edit.h"
#include "core/cluster/leadership.h"
#include "core/cluster/map_codec.h"
#include "core/cluster/placement.h"
#include "core/cluster/processes.h"
#include "core/cluster/replication.h"
#include "core/cluster/zones.h"

void change_print_keyspace(struct change *change, const struct cluster_keyspace *keyspace)
{
    text_word(&change->text, "keyspace ");
    text_bytes(&change->text, cluster_name_bytes(&keyspace->name));
}

/* --- Validation ------------------------------------------------------------------------------- */

/* The name is part of paths: /v1/<name>/<key> beside /v1/cluster/... */
static int check_name(struct change *change, keyspace_id self)
{
    const struct cluster_keyspace *asked = &change->command->keyspace;
    const struct bytes name = cluster_name_bytes(&asked->name);
    if (name.size == 0) {
        return change_refuse(change, "a keyspace needs a name");
    }
    if (bytes_equal(name, bytes_of_text("cluster"))) {
        return change_refuse(change,
                             "cluster is not a name for a keyspace, because /v1/cluster is the "
                             "path of administration: choose another one");
    }
    const struct cluster_keyspace *holder = cluster_map_keyspace_by_name(change->map, name);
    if (holder != NULL && holder->id != self && !holder->is_provisional) {
        change_print_keyspace(change, holder);
        return change_refuse(change,
                             " exists already: choose another name, or drop that one first");
    }
    return Q_OK;
}

static int check_number(struct change *change, keyspace_id self)
{
    const struct cluster_keyspace *asked = &change->command->keyspace;
    if (asked->number != CLUSTER_NUMBER_NONE && asked->number > CLUSTER_NUMBER_MAX) {
        return change_refuse_about(change, "the number of a keyspace is at most ",
                                   CLUSTER_NUMBER_MAX, ": it is what clients give to SELECT");
    }
    const struct cluster_keyspace *holder =
        cluster_map_keyspace_by_number(change->map, asked->number);
    if (holder == NULL || holder->id == self || holder->is_provisional) {
        return Q_OK;
    }
    text_word(&change->text, "number ");
    text_number(&change->text, asked->number);
    text_word(&change->text, " is that of ");
    change_print_keyspace(change, holder);
    return change_refuse(change, ": choose another number, or none");
}

/* Reads the next shard's replicas from a command's `seats`. Returns false at the end, or on
 * malformed input (r->failed). */
static bool next_seats(struct reader *r,
                       struct cluster_members *out_seats,
                       struct cluster_members *out_guests)
{
    if (reader_left(r) == 0) {
        return false;
    }
    *out_seats = (struct cluster_members){0};
    *out_guests = (struct cluster_members){0};
    map_read_members(r, out_seats);
    if (reader_left(r) > 0 && *r->at == CLUSTER_COMMAND_SEATS_GUESTS) {
        r->at++;
        map_read_members(r, out_guests);
    }
    return !r->failed;
}

/* Whether `seats` has at least one node, and all are normal nodes of different processes. */
static bool seats_are_fine(const struct cluster_map *map, const struct cluster_members *seats)
{
    bool is_fine = seats->count > 0;
    for (size_t i = 0; i < seats->count; i++) {
        const struct cluster_node *node = cluster_map_node(map, seats->nodes[i]);
        is_fine = is_fine && node != NULL && node->state == CLUSTER_NODE_NORMAL;
    }
    return is_fine && cluster_members_are_apart(map, seats);
}

/* With CLUSTER_RF_GIVEN, a new keyspace gets its replicas from the command, and an existing one
 * must already use that mode. */
int change_check_placement(struct change *change, keyspace_id self)
{
    const struct cluster_keyspace *old = cluster_map_keyspace(change->map, self);
    if (old != NULL) {
        return old->replication == CLUSTER_RF_GIVEN
                   ? Q_OK
                   : change_refuse(change, "only a new keyspace can be told where its replicas "
                                           "are to be: ask for a number of them");
    }
    struct reader r = reader_of(change->command->seats);
    struct cluster_members seats;
    struct cluster_members guests;
    size_t count = 0;
    while (next_seats(&r, &seats, &guests)) {
        count++;
        if (!seats_are_fine(change->map, &seats)) {
            return change_refuse(change, "the replicas of each shard are to be on at least one "
                                         "node, each on another one that may hold data");
        }
    }
    if (!reader_is_done(&r) || count != change->command->keyspace.shard_count) {
        return change_refuse(change, "the replicas of every shard must be given, or a number");
    }
    return Q_OK;
}

static int check_replication(struct change *change, keyspace_id self)
{
    const uint8_t wanted = change->command->keyspace.replication;
    const uint8_t goal = change->command->keyspace.replication_goal;
    const size_t nodes = cluster_map_normal_count(change->map);
    const bool has_goals = change->map->cluster_version >= CLUSTER_VERSION_8;
    if (goal != 0 && (!has_goals || goal <= wanted)) {
        return change_refuse(change, "a goal needs cluster version 8, and more replicas than now");
    }
    if (wanted == CLUSTER_RF_GIVEN) {
        return change_check_placement(change, self);
    }
    if (wanted == CLUSTER_RF_ALL && nodes > 0) {
        return Q_OK;
    }
    if (wanted == 0 || wanted > CLUSTER_REPLICAS_MAX) {
        return change_refuse_about(change, "a shard has 1 to ", CLUSTER_REPLICAS_MAX, " replicas");
    }
    if (wanted <= nodes) {
        return Q_OK;
    }
    text_number(&change->text, wanted);
    const bool has_cells = cluster_count_processes(change->map, NULL) < change->map->node_count;
    text_word(&change->text, " replicas need as many ");
    text_word(&change->text, has_cells ? "processes" : "nodes");
    text_word(&change->text, ", and the cluster has ");
    text_number(&change->text, nodes);
    text_word(&change->text, " that may hold data: add nodes, or ask for --rf ");
    /* Lower advice would keep the keyspace from growing with the cluster. */
    const bool may_grow = has_goals && nodes < CLUSTER_RF_DEFAULT && wanted > CLUSTER_RF_DEFAULT;
    text_number(&change->text, may_grow ? CLUSTER_RF_DEFAULT : nodes);
    text_word(&change->text, nodes == 1 ? "" : " or less");
    return Q_EINVAL;
}

/* Keyspace 0 must use Raft: connections begin there, and clients expect MULTI, counters and
 * lists. */
static int check_engine(struct change *change)
{
    const struct cluster_keyspace *asked = &change->command->keyspace;
    const enum cluster_level levels[] = {asked->level, asked->floor};
    if (asked->engine == CLUSTER_ENGINE_LEADERLESS && asked->number == 0) {
        return change_refuse(change, "the keyspace of number 0 is a raft one: choose another "
                                     "number for a leaderless one");
    }
    for (size_t i = 0; i < 2; i++) {
        if (!cluster_engine_serves(asked->engine, levels[i])) {
            text_word(&change->text, "a ");
            text_word(&change->text, cluster_engine_text(asked->engine));
            text_word(&change->text, " keyspace does not know level ");
            text_word(&change->text, cluster_level_text(levels[i]));
            return change_refuse(change, asked->engine == CLUSTER_ENGINE_RAFT
                                             ? ": it has linearizable, causal and local"
                                             : ": it has one, causal, quorum and all");
        }
    }
    return Q_OK;
}

static int check_levels(struct change *change)
{
    const struct cluster_keyspace *asked = &change->command->keyspace;
    if (cluster_level_is_below(asked->level, asked->floor)) {
        text_word(&change->text, "the default level (");
        text_word(&change->text, cluster_level_text(asked->level));
        text_word(&change->text, ") is below the floor (");
        text_word(&change->text, cluster_level_text(asked->floor));
        return change_refuse(change, "): raise the one or lower the other");
    }
    if (asked->value_size_max == 0 || asked->value_size_max > VALUE_SIZE_MAX) {
        return change_refuse_about(change, "the largest value of a keyspace has 1 to ",
                                   VALUE_SIZE_MAX, " bytes");
    }
    return Q_OK;
}

/* Returns keyspace 0 if the command creates a database that inherits its settings, and may
 * therefore have those for which nodes are lacking now. Else NULL. */
static const struct cluster_keyspace *find_model(const struct change *change)
{
    const bool inherits = change->command->kind == CLUSTER_COMMAND_CREATE &&
                          change->command->keyspace.is_provisional &&
                          change->map->cluster_version >= CLUSTER_VERSION_8;
    return inherits ? cluster_map_keyspace_by_number(change->map, 0) : NULL;
}

/* Whether a new database inherits --span-zones while a zone is lost. Like keyspace 0, it then
 * serves on the nodes that there are, and gets its other replicas when the zone returns. */
static bool inherits_lost_zone(const struct change *change)
{
    const struct cluster_map *map = change->map;
    const struct cluster_keyspace *asked = &change->command->keyspace;
    const struct cluster_keyspace *model = find_model(change);
    if (model == NULL || !model->must_span_zones || zones_rule_is_in_force(map, model)) {
        return false;
    }
    bool is_normal[CLUSTER_NODES_MAX] = {false};
    for (size_t i = 0; i < map->node_count; i++) {
        is_normal[i] = map->nodes[i].state == CLUSTER_NODE_NORMAL;
    }
    struct zone_sizes sizes;
    zone_sizes_count(map, is_normal, &sizes);
    return asked->must_span_zones && asked->engine == model->engine &&
           asked->replication == model->replication &&
           asked->replication_goal == model->replication_goal &&
           !zone_sizes_fit(&sizes, asked->replication);
}

/* A keyspace may keep or inherit a zone whose last node has left. */
static int check_leader_zone(struct change *change, keyspace_id self)
{
    const struct cluster_map *map = change->map;
    const struct cluster_keyspace *asked = &change->command->keyspace;
    const struct cluster_keyspace *present =
        self == KEYSPACE_NONE ? find_model(change) : cluster_map_keyspace(map, self);
    const struct cluster_name *zone = &asked->leader_zone;
    if (zone->text[0] == '\0' ||
        (present != NULL && memcmp(zone, &present->leader_zone, sizeof *zone) == 0)) {
        return Q_OK;
    }
    if (asked->engine != CLUSTER_ENGINE_RAFT) {
        return change_refuse(change, "a leaderless keyspace has no leaders, and so no leader zone");
    }
    for (size_t i = 0; i < map->node_count; i++) {
        if (cluster_is_in_leader_zone(map, asked, map->nodes[i].id)) {
            return Q_OK;
        }
    }
    text_word(&change->text, "no node is in zone ");
    text_word(&change->text, zone->text);
    return change_refuse(change, ": see quorate member list");
}

static int check_eviction(struct change *change, keyspace_id self)
{
    const struct cluster_keyspace *asked = &change->command->keyspace;
    const struct cluster_keyspace *present = cluster_map_keyspace(change->map, self);
    if (asked->eviction == EVICTION_NONE) {
        return Q_OK;
    }
    if (change->map->cluster_version < CLUSTER_VERSION_6) {
        return change_refuse_on_old_map(change);
    }
    if (asked->engine != CLUSTER_ENGINE_RAFT) {
        return change_refuse(change, "a leaderless keyspace cannot have an eviction policy: use a "
                                     "raft keyspace for a cache");
    }
    if (asked->quota > 0) {
        return Q_OK;
    }
    if (present == NULL || present->eviction == EVICTION_NONE) {
        return change_refuse(change, "an eviction policy needs a quota: set one with --quota");
    }
    change_print_keyspace(change, present);
    return change_refuse(change, " has an eviction policy, which needs a quota: add --eviction "
                                 "noeviction to remove both");
}

/* The checks that create and alter share. `self` is KEYSPACE_NONE for a new keyspace. */
static int check_description(struct change *change, keyspace_id self)
{
    const bool needs_nodes = !inherits_lost_zone(change);
    int result = check_name(change, self);
    if (result == Q_OK) {
        result = check_number(change, self);
    }
    if (result == Q_OK && needs_nodes) {
        result = change_check_span_zones(change, self);
    }
    if (result == Q_OK && needs_nodes) {
        result = check_replication(change, self);
    }
    if (result == Q_OK) {
        result = check_engine(change);
    }
    if (result == Q_OK) {
        result = check_levels(change);
    }
    if (result == Q_OK && change->command->keyspace.order == CLUSTER_ORDER_SHARD &&
        change->map->cluster_version < CLUSTER_VERSION_8) {
        result = change_refuse(change, "--order shard needs a finalized upgrade");
    }
    if (result == Q_OK) {
        result = check_eviction(change, self);
    }
    return result == Q_OK ? check_leader_zone(change, self) : result;
}

/* --- Creating --------------------------------------------------------------------------------- */

/* Prefix rules need cross-shard operations, because the keys of a prefix are in two shards while
 * they move. */
static int refuse_slot_rule(struct change *change)
{
    return change_refuse(
        change,
        "a keyspace with prefix rules must allow operations across shards (--cross-shard allow)");
}

int change_check_shards(struct change *change, const struct cluster_keyspace *wanted, size_t added)
{
    if (wanted->prefixes.size > 0 &&
        (wanted->engine != CLUSTER_ENGINE_RAFT || wanted->placement != CLUSTER_PLACEMENT_SLOTS)) {
        return change_refuse(change, "prefix rules need engine raft and placement slots");
    }
    if (wanted->prefixes.size > 0 && wanted->refuses_cross_shard) {
        return refuse_slot_rule(change);
    }
    if (!placement_fits(wanted)) {
        text_word(&change->text, "placement ");
        text_word(&change->text, cluster_placement_text(wanted->placement));
        if (wanted->placement == CLUSTER_PLACEMENT_FULL) {
            return change_refuse(change, " has exactly one shard and no virtual nodes");
        }
        const bool has_labels = wanted->placement == CLUSTER_PLACEMENT_RENDEZVOUS;
        text_word(&change->text, has_labels ? " is leaderless, and has 1 to " : " has 1 to ");
        text_number(&change->text, has_labels ? PLACEMENT_LABELS : CLUSTER_SHARDS_MAX);
        text_word(&change->text, " shards and ");
        if (wanted->placement != CLUSTER_PLACEMENT_RING) {
            return change_refuse(change, "no virtual nodes");
        }
        text_word(&change->text, "1 to ");
        text_number(&change->text, PLACEMENT_VIRTUAL_NODES_MAX);
        text_word(&change->text, " virtual nodes for each, at most ");
        text_number(&change->text, PLACEMENT_TOKENS_MAX);
        return change_refuse(change, " in all");
    }
    const size_t free = CLUSTER_SHARDS_MAX - change->map->shard_count;
    if (added > free) {
        text_number(&change->text, added);
        text_word(&change->text, " more shards are too many: a cluster has at most ");
        text_number(&change->text, CLUSTER_SHARDS_MAX);
        text_word(&change->text, ", and ");
        text_number(&change->text, free);
        return change_refuse(change, " are left");
    }
    return Q_OK;
}

int change_check_keyspace_count(struct change *change)
{
    if (change->map->keyspace_count < CLUSTER_KEYSPACES_MAX) {
        return Q_OK;
    }
    return change_refuse_about(change, "the cluster has ", CLUSTER_KEYSPACES_MAX,
                               " keyspaces, which is the most it can have: drop one first");
}

bool change_next_split(struct reader *r, struct bytes *out_split)
{
    if (reader_left(r) == 0) {
        return false;
    }
    const size_t size = read_u8(r);
    *out_split = read_bytes(r, size);
    if (size == 0 || size > CLUSTER_SPLIT_SIZE_MAX) {
        r->failed = true;
    }
    return !r->failed;
}

static int check_splits(struct change *change)
{
    const struct cluster_keyspace *wanted = &change->command->keyspace;
    const bool has_ranges = wanted->placement == CLUSTER_PLACEMENT_RANGES;
    struct reader r = reader_of(change->command->splits);
    struct bytes before = {0};
    struct bytes split;
    size_t count = 0;
    while (change_next_split(&r, &split)) {
        if (bytes_compare(before, split) >= 0) {
            return change_refuse(change, "split points must ascend, and none may be empty");
        }
        before = split;
        count++;
    }
    if (!reader_is_done(&r)) {
        return change_refuse_about(change, "a split point has 1 to ", CLUSTER_SPLIT_SIZE_MAX,
                                   " bytes");
    }
    if (count == (has_ranges ? wanted->shard_count - 1u : 0u)) {
        return Q_OK;
    }
    if (!has_ranges) {
        return change_refuse(change, "split points are for placement ranges only");
    }
    text_number(&change->text, wanted->shard_count);
    text_word(&change->text, " ranges have ");
    text_number(&change->text, wanted->shard_count - 1u);
    text_word(&change->text, " split points between them, not ");
    text_number(&change->text, count);
    return Q_EINVAL;
}

bool change_mark_dead(const struct change *change, uint8_t replication, bool *out_dead)
{
    const struct cluster_command *command = change->command;
    bool may_take[CLUSTER_NODES_MAX] = {false};
    for (size_t i = 0; i < change->map->node_count; i++) {
        out_dead[i] = false;
        for (size_t j = 0; j < command->dead_count; j++) {
            out_dead[i] = out_dead[i] || command->dead[j] == change->map->nodes[i].id;
        }
        may_take[i] = change->map->nodes[i].state == CLUSTER_NODE_NORMAL && !out_dead[i];
    }
    const size_t takers = cluster_count_processes(change->map, may_take);
    return takers > 0 && (replication > CLUSTER_REPLICAS_MAX || takers >= replication);
}

/* Compares the settings that a command gives, ignoring ids, versions and other derived fields. */
static bool is_same(const struct cluster_keyspace *a, const struct cluster_keyspace *b)
{
    return a->number == b->number && memcmp(&a->name, &b->name, sizeof a->name) == 0 &&
           a->engine == b->engine && a->keeps_siblings == b->keeps_siblings &&
           a->placement == b->placement && a->level == b->level && a->floor == b->floor &&
           replication_wanted(a) == replication_wanted(b) && placement_is_same(a, b) &&
           a->order == b->order && a->virtual_nodes == b->virtual_nodes &&
           a->value_size_max == b->value_size_max && a->quota == b->quota &&
           a->eviction == b->eviction && a->refuses_cross_shard == b->refuses_cross_shard &&
           memcmp(&a->leader_zone, &b->leader_zone, sizeof a->leader_zone) == 0 &&
           a->must_span_zones == b->must_span_zones && a->is_provisional == b->is_provisional;
}

void change_set_splits(struct change *change, keyspace_id id, size_t first)
{
    struct reader r = reader_of(change->command->splits);
    for (size_t i = 0; i < change->map->shard_count; i++) {
        struct cluster_shard *shard = &change->map->shards[i];
        struct bytes split;
        if (shard->keyspace == id && shard->index >= first && change_next_split(&r, &split)) {
            shard->split.size = (uint8_t)split.size;
            memcpy(shard->split.bytes, split.data, split.size);
        }
    }
}

/* Replaces the automatically chosen replicas with those that the command gives. */
void change_set_placement(struct change *change, keyspace_id id)
{
    struct reader r = reader_of(change->command->seats);
    for (size_t i = 0; i < change->map->shard_count; i++) {
        struct cluster_shard *shard = &change->map->shards[i];
        struct cluster_members seats;
        if (shard->keyspace == id && next_seats(&r, &seats, &shard->guests)) {
            shard->replicas = seats;
            shard->target = seats;
            shard->first = seats;
        }
    }
}

static void let_go(struct cluster_map *map, const struct cluster_keyspace *keyspace)
{
    const keyspace_id id = keyspace->id;
    const bool had_rule = keyspace->must_span_zones;
    successor_end(map, id);
    map_edit_let_go(map, CLUSTER_GONE_KEYSPACE, id);
    if (had_rule) {
        change_note_span_zones(map, id);
    }
}

/* Drops the provisional keyspaces that have the name or the number of `wanted`. Pointers into the
 * map's keyspaces are not valid afterwards. */
static void drop_provisional(struct cluster_map *map, const struct cluster_keyspace *wanted)
{
    for (size_t i = map->keyspace_count; i-- > 0;) {
        const struct cluster_keyspace *other = &map->keyspaces[i];
        if (other->is_provisional && other->id != wanted->id &&
            (other->number == wanted->number ||
             memcmp(&other->name, &wanted->name, sizeof other->name) == 0)) {
            let_go(map, other);
        }
    }
}

/* Sets the fields of a new keyspace that its creator does not choose. */
static void derive_fields(const struct cluster_map *map, struct cluster_keyspace *wanted)
{
    const struct cluster_keyspace *first = cluster_map_keyspace_by_number(map, 0);
    wanted->has_legacy_numbers = first != NULL && first->has_legacy_numbers;
    wanted->is_provisional =
        wanted->is_provisional && wanted->eviction == EVICTION_NONE &&
        (!wanted->must_span_zones || map->cluster_version >= CLUSTER_VERSION_8);
    wanted->has_cross_slot = false;
    wanted->held = 0;
    wanted->restore_id = 0;
    wanted->import = (struct import_record){0};
    wanted->first_count =
        wanted->placement == CLUSTER_PLACEMENT_SLOTS ? wanted->shard_count : (uint16_t)0;
    wanted->next_count = 0;
    wanted->next_prefixes = (struct prefix_rules){0};
    wanted->reshard = 0;
    wanted->succeeds = KEYSPACE_NONE;
    wanted->sealed = 0;
    wanted->filled = 0;
    wanted->since = 0;
}

int change_create(struct change *change)
{
    const struct cluster_command *command = change->command;
    struct cluster_keyspace wanted = command->keyspace;
    const struct cluster_keyspace *there =
        cluster_map_keyspace_by_name(change->map, cluster_name_bytes(&wanted.name));
    /* The keyspace was created after the sender read the map, with the same settings: this is a
     * repeated command. */
    if (there != NULL && there->created > command->made_for && is_same(there, &wanted)) {
        return change_none(change, there->id);
    }
    there = cluster_map_keyspace_by_number(change->map, wanted.number);
    if (wanted.is_provisional && there != NULL) {
        return change_none(change, there->id);
    }
    derive_fields(change->map, &wanted);
    int result = check_description(change, KEYSPACE_NONE);
    if (result == Q_OK) {
        result = change_check_shards(change, &wanted, wanted.shard_count);
    }
    if (result == Q_OK) {
        result = change_check_keyspace_count(change);
    }
    if (result == Q_OK) {
        result = check_splits(change);
    }
    if (result != Q_OK) {
        return result;
    }
    struct cluster_keyspace placed = wanted; /* What the first replicas must satisfy. */
    if (inherits_lost_zone(change)) {
        placed.must_span_zones = false;
        placed.replication =
            (uint8_t)min_u64(wanted.replication, cluster_map_normal_count(change->map));
    }
    bool is_dead[CLUSTER_NODES_MAX];
    if (!change_mark_dead(change, placed.replication, is_dead)) {
        return change_refuse(change,
                             "too few nodes are alive for the replicas: bring the others back "
                             "first, or ask for fewer replicas");
    }
    result = change_check_live_zones(change, &placed, is_dead);
    if (result != Q_OK) {
        return result;
    }
    wanted.id = change->map->next_keyspace++;
    placed.id = wanted.id;
    wanted.created = change_begin(change, wanted.id);
    wanted.changed = wanted.created;
    drop_provisional(change->map, &wanted);
    const bool put = map_edit_put_keyspace(change->map, &wanted);
    Q_CHECK(put);
    map_edit_add_shards(change->map, &placed, 0, is_dead);
    change_set_splits(change, wanted.id, 1);
    if (wanted.replication == CLUSTER_RF_GIVEN) {
        change_set_placement(change, wanted.id);
    }
    if (wanted.must_span_zones) {
        change_note_span_zones(change->map, wanted.id);
    }
    return Q_OK;
}

/* --- Altering and dropping -------------------------------------------------------------------- */

struct cluster_keyspace *change_find_keyspace(struct change *change, int *out_result)
{
    const keyspace_id id = change->command->keyspace.id;
    struct cluster_keyspace *keyspace = map_edit_keyspace(change->map, id);
    if (keyspace != NULL && keyspace->succeeds == KEYSPACE_NONE) {
        return keyspace;
    }
    text_word(&change->text, "there is no keyspace with id ");
    text_number(&change->text, id);
    if (cluster_map_is_gone(change->map, CLUSTER_GONE_KEYSPACE, id)) {
        text_word(&change->text, " any more");
    }
    *out_result = change_refuse(change, ": see quorate keyspace list");
    return NULL;
}

/* Refuses changes to the settings that decide where keys are stored. */
static int check_unalterable(struct change *change, const struct cluster_keyspace *keyspace)
{
    const struct cluster_keyspace *asked = &change->command->keyspace;
    if (asked->engine != keyspace->engine || asked->keeps_siblings != keyspace->keeps_siblings ||
        asked->placement != keyspace->placement ||
        asked->virtual_nodes != keyspace->virtual_nodes || !placement_is_same(asked, keyspace)) {
        change_print_keyspace(change, keyspace);
        return change_refuse(change,
                             " keeps its engine and placement: create another one and copy the "
                             "data; its number of shards is changed by quorate reshard");
    }
    if (asked->refuses_cross_shard && placement_has_prefixes(keyspace)) {
        return refuse_slot_rule(change);
    }
    if (keyspace->number == 0 && asked->number != 0) {
        change_print_keyspace(change, keyspace);
        return change_refuse(change, " keeps number 0, because connections begin in it");
    }
    return Q_OK;
}

int change_alter(struct change *change)
{
    const struct cluster_command *command = change->command;
    int result = Q_OK;
    struct cluster_keyspace *keyspace = change_find_keyspace(change, &result);
    if (keyspace == NULL) {
        return result;
    }
    if (is_same(keyspace, &command->keyspace) &&
        keyspace->restore_id == command->keyspace.restore_id &&
        keyspace->has_legacy_numbers == command->keyspace.has_legacy_numbers) {
        return change_none(change, keyspace->id);
    }
    if (keyspace->changed != command->made_for) {
        return change_stale(change, "keyspace", keyspace->id, keyspace->changed);
    }
    result = check_unalterable(change, keyspace);
    if (result == Q_OK) {
        result = check_description(change, keyspace->id);
    }
    if (result != Q_OK) {
        return result;
    }
    const uint64_t version = change_begin(change, keyspace->id);
    drop_provisional(change->map, &command->keyspace);
    keyspace = map_edit_keyspace(change->map, command->keyspace.id);
    keyspace->changed = version;
    keyspace->is_provisional = false;
    keyspace->number = command->keyspace.number;
    keyspace->name = command->keyspace.name;
    keyspace->level = command->keyspace.level;
    keyspace->floor = command->keyspace.floor;
    keyspace->order = command->keyspace.order;
    keyspace->replication = command->keyspace.replication;
    keyspace->replication_goal = command->keyspace.replication_goal;
    keyspace->value_size_max = command->keyspace.value_size_max;
    keyspace->refuses_cross_shard = command->keyspace.refuses_cross_shard;
    keyspace->has_legacy_numbers = command->keyspace.has_legacy_numbers;
    keyspace->leader_zone = command->keyspace.leader_zone;
    keyspace->quota = command->keyspace.quota;
    keyspace->eviction = command->keyspace.eviction;
    keyspace->restore_id = command->keyspace.restore_id;
    if (keyspace->must_span_zones != command->keyspace.must_span_zones) {
        keyspace->must_span_zones = command->keyspace.must_span_zones;
        change_note_span_zones(change->map, keyspace->id);
    }
    const struct cluster_keyspace *successor = cluster_map_successor(change->map, keyspace->id);
    if (successor != NULL) {
        struct cluster_keyspace *too = map_edit_keyspace(change->map, successor->id);
        too->replication = keyspace->replication;
        too->replication_goal = keyspace->replication_goal;
        too->changed = keyspace->changed;
    }
    return Q_OK;
}

int change_drop(struct change *change)
{
    const struct cluster_command *command = change->command;
    const keyspace_id id = command->keyspace.id;
    if (cluster_map_is_gone(change->map, CLUSTER_GONE_KEYSPACE, id)) {
        return change_none(change, id);
    }
    int result = Q_OK;
    const struct cluster_keyspace *keyspace = change_find_keyspace(change, &result);
    if (keyspace == NULL) {
        return result;
    }
    if (keyspace->changed != command->made_for) {
        return change_stale(change, "keyspace", id, keyspace->changed);
    }
    if (keyspace->number == 0) {
        change_print_keyspace(change, keyspace);
        return change_refuse(change, " cannot be dropped, because connections begin in it");
    }
    if (command->key_count > 0 && !command->is_forced) {
        change_print_keyspace(change, keyspace);
        text_word(&change->text, " is not empty: it holds ");
        text_number(&change->text, command->key_count);
        text_word(&change->text, command->key_count == 1 ? " key" : " keys");
        return change_refuse(change, "; delete them first, or drop it with --force");
    }
    (void)change_begin(change, id);
    let_go(change->map, keyspace);
    return Q_OK;
}

int change_use(struct change *change)
{
    int result = Q_OK;
    struct cluster_keyspace *keyspace = change_find_keyspace(change, &result);
    if (keyspace == NULL) {
        return result;
    }
    const bool has_cross_slot =
        keyspace->has_cross_slot || change->command->keyspace.has_cross_slot;
    if (!keyspace->is_provisional && keyspace->has_cross_slot == has_cross_slot) {
        return change_none(change, keyspace->id);
    }
    keyspace->changed = change_begin(change, keyspace->id);
    keyspace->is_provisional = false;
    keyspace->has_cross_slot = has_cross_slot;
    return Q_OK;
}

int change_import(struct change *change)
{
    const struct import_record *wanted = &change->command->keyspace.import;
    int result = Q_OK;
    struct cluster_keyspace *keyspace = change_find_keyspace(change, &result);
    if (keyspace == NULL) {
        return result;
    }
    if (change->map->cluster_version < CLUSTER_VERSION_4) {
        return change_refuse_on_old_map(change);
    }
    if (keyspace->import.state == wanted->state && keyspace->import.database == wanted->database &&
        keyspace->import.is_all == wanted->is_all &&
        keyspace->import.write_digest == wanted->write_digest) {
        return change_none(change, keyspace->id);
    }
    if (keyspace->changed != change->command->made_for) {
        return change_stale(change, "keyspace", keyspace->id, keyspace->changed);
    }
    keyspace->changed = change_begin(change, keyspace->id);
    keyspace->is_provisional = false;
    keyspace->import = *wanted;
    return Q_OK;
}
