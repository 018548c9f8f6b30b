#include "front/http/admin/keyspace.h"

#include "base/check.h"
#include "base/err.h"
#include "base/text/text.h"
#include "front/dead_nodes.h"
#include "front/http/json_text.h"
#include "front/session/session.h"

/* Defaults for settings that the request omits. */
#define DEFAULT_SHARDS        16
#define DEFAULT_VIRTUAL_NODES 64

#define QUOTA_MAX      (UINT64_C(1) << 50) /* All JSON readers keep numbers this small exact. */
#define RESTORE_ID_MAX ((UINT64_C(1) << 53) - 1) /* The largest exact one. */

#define ONLY_EXISTING "only a keyspace that exists takes this field"

void http_keyspace_deinit(struct http_keyspace *keyspace)
{
    json_decref(keyspace->given);
    buf_deinit(&keyspace->splits);
    *keyspace = (struct http_keyspace){0};
}

/* --- Fields ----------------------------------------------------------------------------------- */

static bool take_number(const json_t *value, uint64_t min, uint64_t max, uint64_t *out_number)
{
    int64_t number = 0;
    if (!http_fields_integer(value, &number) || number < 0) {
        return false;
    }
    *out_number = (uint64_t)number;
    return *out_number >= min && *out_number <= max;
}

static bool is_word(const json_t *value, const char *word)
{
    return json_is_string(value) && strcmp(json_string_value(value), word) == 0;
}

static bool take_name(const json_t *value, void *out)
{
    struct http_keyspace *keyspace = out;
    return json_is_string(value) && json_string_length(value) > 0 &&
           cluster_name_set(&keyspace->said.name, json_text_bytes(value)) == Q_OK;
}

static bool take_select_number(const json_t *value, void *out)
{
    struct http_keyspace *keyspace = out;
    uint64_t number = CLUSTER_NUMBER_NONE;
    const bool is_fine = json_is_null(value) || take_number(value, 0, CLUSTER_NUMBER_MAX, &number);
    keyspace->said.number = (uint16_t)number;
    return is_fine;
}

static bool take_engine(const json_t *value, void *out)
{
    struct http_keyspace *keyspace = out;
    return json_is_string(value) &&
           cluster_engine_parse(json_text_bytes(value), &keyspace->said.engine);
}

static bool take_conflicts(const json_t *value, void *out)
{
    struct http_keyspace *keyspace = out;
    keyspace->said.keeps_siblings = is_word(value, "siblings");
    return keyspace->said.keeps_siblings || is_word(value, "lww");
}

static bool take_cross_shard(const json_t *value, void *out)
{
    struct http_keyspace *keyspace = out;
    keyspace->said.refuses_cross_shard = is_word(value, "refuse");
    return keyspace->said.refuses_cross_shard || is_word(value, "allow");
}

static bool take_script_numbers(const json_t *value, void *out)
{
    struct http_keyspace *keyspace = out;
    keyspace->said.has_legacy_numbers = is_word(value, "legacy");
    return keyspace->said.has_legacy_numbers || is_word(value, "shortest");
}

static bool take_restore_id(const json_t *value, void *out)
{
    struct http_keyspace *keyspace = out;
    return take_number(value, 1, RESTORE_ID_MAX, &keyspace->said.restore_id);
}

static bool take_unchanged_since(const json_t *value, void *out)
{
    struct http_keyspace *keyspace = out;
    return take_number(value, 1, INT64_MAX, &keyspace->unchanged_since);
}

static bool take_leader_zone(const json_t *value, void *out)
{
    struct http_keyspace *keyspace = out;
    return (json_is_null(value) || json_string_length(value) > 0) &&
           cluster_name_set(&keyspace->said.leader_zone, json_text_bytes(value)) == Q_OK;
}

static bool take_span_zones(const json_t *value, void *out)
{
    struct http_keyspace *keyspace = out;
    keyspace->said.must_span_zones = json_is_true(value);
    return json_is_boolean(value);
}

static bool take_order(const json_t *value, void *out)
{
    struct http_keyspace *keyspace = out;
    keyspace->said.order = is_word(value, "full")    ? CLUSTER_ORDER_FULL
                           : is_word(value, "shard") ? CLUSTER_ORDER_SHARD
                                                     : CLUSTER_ORDER_PARTIAL;
    return is_word(value, cluster_order_text(keyspace->said.order));
}

static bool take_force(const json_t *value, void *out)
{
    struct http_keyspace *keyspace = out;
    keyspace->is_forced = json_is_true(value);
    return json_is_boolean(value);
}

static bool take_cross_slot(const json_t *value, void *out)
{
    struct http_keyspace *keyspace = out;
    keyspace->said.has_cross_slot = json_is_true(value);
    return keyspace->said.has_cross_slot;
}

static bool take_replication(const json_t *value, void *out)
{
    struct http_keyspace *keyspace = out;
    uint64_t number = CLUSTER_RF_ALL;
    const bool is_fine =
        is_word(value, "all") || take_number(value, 1, CLUSTER_REPLICAS_MAX, &number);
    keyspace->said.replication = (uint8_t)number;
    return is_fine;
}

static bool take_goal(const json_t *value, void *out)
{
    struct http_keyspace *keyspace = out;
    uint64_t number = 0;
    const bool is_fine = take_number(value, 1, CLUSTER_REPLICAS_MAX, &number);
    keyspace->said.replication_goal = (uint8_t)number;
    return is_fine;
}

static bool take_placement(const json_t *value, void *out)
{
    struct http_keyspace *keyspace = out;
    return json_is_string(value) &&
           cluster_placement_parse(json_text_bytes(value), &keyspace->said.placement);
}

static bool take_shards(const json_t *value, void *out)
{
    struct http_keyspace *keyspace = out;
    uint64_t number = 0;
    const bool is_fine = take_number(value, 1, CLUSTER_SHARDS_MAX, &number);
    keyspace->said.shard_count = (uint16_t)number;
    return is_fine;
}

static bool take_virtual_nodes(const json_t *value, void *out)
{
    struct http_keyspace *keyspace = out;
    uint64_t number = 0;
    const bool is_fine = take_number(value, 0, UINT16_MAX, &number);
    keyspace->said.virtual_nodes = (uint16_t)number;
    return is_fine;
}

static bool take_level_word(const json_t *value, enum cluster_level *out_level)
{
    return json_is_string(value) && cluster_level_parse(json_text_bytes(value), out_level) &&
           is_word(value, cluster_level_text(*out_level));
}

static bool take_level(const json_t *value, void *out)
{
    struct http_keyspace *keyspace = out;
    return take_level_word(value, &keyspace->said.level);
}

static bool take_floor(const json_t *value, void *out)
{
    struct http_keyspace *keyspace = out;
    return take_level_word(value, &keyspace->said.floor);
}

static bool take_value_size(const json_t *value, void *out)
{
    struct http_keyspace *keyspace = out;
    uint64_t number = 0;
    const bool is_fine = take_number(value, 1, VALUE_SIZE_MAX, &number);
    keyspace->said.value_size_max = (uint32_t)number;
    return is_fine;
}

static bool take_quota(const json_t *value, void *out)
{
    struct http_keyspace *keyspace = out;
    return take_number(value, 0, QUOTA_MAX, &keyspace->said.quota);
}

static bool take_eviction(const json_t *value, void *out)
{
    struct http_keyspace *keyspace = out;
    return json_is_string(value) &&
           eviction_policy_parse(json_text_bytes(value), &keyspace->said.eviction) &&
           is_word(value, eviction_policy_name(keyspace->said.eviction));
}

static bool take_splits(const json_t *value, void *out)
{
    struct http_keyspace *keyspace = out;
    if (!json_is_array(value) || json_array_size(value) >= CLUSTER_SHARDS_MAX) {
        return false;
    }
    const size_t count = json_array_size(value);
    const size_t size = count * CLUSTER_COMMAND_SPLIT_MAX;
    struct writer w = writer_of(buf_reserve(&keyspace->splits, size), size);
    for (size_t i = 0; i < count; i++) {
        const json_t *split = json_array_get(value, i);
        if (!json_is_string(split) || !cluster_command_add_split(&w, json_text_bytes(split))) {
            return false;
        }
    }
    Q_CHECK(!w.failed);
    buf_added(&keyspace->splits, writer_size(&w));
    keyspace->split_count = count;
    return true;
}

static bool take_prefixes(const json_t *value, void *out)
{
    struct http_keyspace *keyspace = out;
    bool is_fine = json_is_array(value) && json_array_size(value) <= PREFIX_RULES_SIZE_MAX;
    for (size_t i = 0; is_fine && i < json_array_size(value); i++) {
        is_fine =
            prefix_rules_add(&keyspace->said.prefixes, json_text_bytes(json_array_get(value, i)));
    }
    return is_fine;
}

#define LEVELS                                                                                     \
    "\"linearizable\", \"causal\" or \"local\", or for a leaderless keyspace \"one\", "            \
    "\"causal\", \"quorum\" or \"all\""

static const struct http_field fields[] = {
    {"splits", "a list of at most 4095 texts of 1 to 63 bytes", take_splits},
    {"name", "a text of 1 to 63 letters, digits, '.', '_' or '-' that begins with neither . nor -",
     take_name},
    {"number", "a number from 0 to 9999, or null for none", take_select_number},
    {"engine", "\"raft\" or \"leaderless\"", take_engine},
    {"conflicts", "\"lww\" or \"siblings\"", take_conflicts},
    {"order", "\"partial\", \"full\" or \"shard\"", take_order},
    {"cross_shard", "\"allow\" or \"refuse\"", take_cross_shard},
    {"rf", "a number from 1 to 7, or \"all\"", take_replication},
    {"rf_wanted", "a number from 1 to 7", take_goal},
    {"placement", "\"slots\", \"ring\", \"mod\", \"ranges\", \"full\" or \"rendezvous\"",
     take_placement},
    {"shards", "a number from 1 to 4096", take_shards},
    {"virtual_nodes", "a number from 0 to 65535", take_virtual_nodes},
    {"level", LEVELS, take_level},
    {"floor", LEVELS, take_floor},
    {"value_size_max", "a number of bytes from 1 to 16777216", take_value_size},
    {"quota", "a number of bytes up to 2^50, or 0 for none", take_quota},
    {"eviction",
     "\"noeviction\", \"volatile-ttl\", or \"allkeys-\" or \"volatile-\" followed by lru, lfu or "
     "random",
     take_eviction},
    {"leader_zone", "the name of a zone, or null for none", take_leader_zone},
    {"span_zones", "true or false", take_span_zones},
    {"script_numbers", "\"shortest\" or \"legacy\"", take_script_numbers},
    {"restore_id", "a number from 1 to 2^53 - 1", take_restore_id},
    {"cross_slot", "true: the mark cannot be taken back", take_cross_slot},
    {"prefixes",
     "a list of texts of 1 to 63 printable ASCII characters without '{', 510 bytes in all",
     take_prefixes},
    {"unchanged_since", "a version of the cluster map", take_unchanged_since},
    {"force", "true or false", take_force},
};

#define FIELD_COUNT (sizeof fields / sizeof fields[0])

_Static_assert(CLUSTER_SHARDS_MAX == 4096 && CLUSTER_NUMBER_MAX == 9999 &&
                   CLUSTER_REPLICAS_MAX == 7 && CLUSTER_SPLIT_SIZE_MAX == 63 &&
                   CLUSTER_NAME_SIZE_MAX == 64 && VALUE_SIZE_MAX == 16777216,
               "the texts of the fields name these limits");
_Static_assert(PREFIX_SIZE_MAX == 63 && PREFIX_RULES_SIZE_MAX == 510,
               "the text of the prefix rules names these limits");

bool http_keyspace_has(const struct http_keyspace *wanted, const char *field)
{
    return json_object_get(wanted->given, field) != NULL;
}

bool http_keyspace_is_reshard(const struct http_keyspace *wanted)
{
    return http_keyspace_has(wanted, "shards") || wanted->split_count > 0 ||
           http_keyspace_has(wanted, "prefixes");
}

/* Returns whether the request has settings other than the number of shards, split points and prefix
 * rules. */
static bool has_other_settings(const struct http_keyspace *wanted)
{
    static const char *const no_others[] = {"shards",     "splits",          "prefixes",
                                            "cross_slot", "unchanged_since", "force"};
    size_t count = json_object_size(wanted->given);
    for (size_t i = 0; i < sizeof no_others / sizeof no_others[0]; i++) {
        count -= http_keyspace_has(wanted, no_others[i]);
    }
    return count > 0;
}

bool http_keyspace_read(struct bytes body,
                        bool is_new,
                        struct http_keyspace *out_keyspace,
                        struct http_fields_error *out_error)
{
    *out_keyspace = (struct http_keyspace){0};
    if (!http_fields_read(body, fields, FIELD_COUNT, out_keyspace, out_error)) {
        return false;
    }
    out_keyspace->given = json_text_load(text_skip_mark(body), 0); /* NULL if the body is empty. */
    if (is_new && !http_keyspace_has(out_keyspace, "name")) {
        *out_error = (struct http_fields_error){"a keyspace needs a name", "name"};
        return false;
    }
    if (is_new && out_keyspace->unchanged_since != 0) {
        *out_error = (struct http_fields_error){ONLY_EXISTING, "unchanged_since"};
        return false;
    }
    if (is_new && out_keyspace->said.restore_id != 0) {
        *out_error = (struct http_fields_error){ONLY_EXISTING, "restore_id"};
        return false;
    }
    if (http_keyspace_has(out_keyspace, "rf") && out_keyspace->said.replication_goal != 0) {
        *out_error = (struct http_fields_error){"give either this field or rf", "rf_wanted"};
        return false;
    }
    if (is_new && http_keyspace_has(out_keyspace, "script_numbers")) {
        *out_error = (struct http_fields_error){
            "a new keyspace takes this setting from database 0: change it afterwards",
            "script_numbers"};
        return false;
    }
    if (out_keyspace->said.keeps_siblings && http_keyspace_has(out_keyspace, "engine") &&
        out_keyspace->said.engine == CLUSTER_ENGINE_RAFT) {
        *out_error = (struct http_fields_error){
            "only leaderless keyspaces have conflicts, and may keep siblings", "conflicts"};
        return false;
    }
    if (out_keyspace->said.has_cross_slot &&
        (has_other_settings(out_keyspace) || http_keyspace_is_reshard(out_keyspace))) {
        *out_error = (struct http_fields_error){
            "this mark is set by itself, on a keyspace that exists", "cross_slot"};
        return false;
    }
    if (!is_new && http_keyspace_is_reshard(out_keyspace) && has_other_settings(out_keyspace)) {
        *out_error = (struct http_fields_error){
            "the number of shards is changed by itself: ask for the rest in another request",
            "shards"};
        return false;
    }
    return true;
}

/* --- Commands --------------------------------------------------------------------------------- */

static uint16_t default_shards(const struct http_keyspace *wanted, enum cluster_placement placement)
{
    if (placement == CLUSTER_PLACEMENT_RANGES) {
        return (uint16_t)(wanted->split_count + 1);
    }
    return placement == CLUSTER_PLACEMENT_FULL ? 1 : DEFAULT_SHARDS;
}

/* `rf` waits for nodes only as far as the default does. Whoever asks for more relies on them, so
 * the cluster map refuses a number that it cannot give now. */
static void set_replication(const struct http_keyspace *wanted,
                            const struct cluster_map *map,
                            struct cluster_keyspace *keyspace)
{
    const struct cluster_keyspace *said = &wanted->said;
    if (said->replication_goal != 0) {
        replication_ask(map, keyspace, said->replication_goal);
    } else if (http_keyspace_has(wanted, "rf") && said->replication <= CLUSTER_RF_DEFAULT &&
               map->cluster_version >= CLUSTER_VERSION_8) {
        replication_ask(map, keyspace, said->replication);
    } else if (http_keyspace_has(wanted, "rf")) {
        keyspace->replication = said->replication;
        keyspace->replication_goal = 0;
    } else if (keyspace->replication == 0) {
        replication_ask(map, keyspace, CLUSTER_RF_DEFAULT);
    }
}

/* Returns `base` with the settings that the client gave. */
static struct cluster_keyspace with_settings(const struct http_keyspace *wanted,
                                             const struct cluster_map *map,
                                             const struct cluster_keyspace *base)
{
    struct http_keyspace changed = {.said = *base};
    struct http_fields_error unused;
    const bool is_valid = http_fields_take(wanted->given, fields, FIELD_COUNT, &changed, &unused);
    Q_CHECK(is_valid);
    buf_deinit(&changed.splits);
    /* These are not taken as they were given. */
    changed.said.has_cross_slot = base->has_cross_slot;
    changed.said.replication = base->replication;
    changed.said.replication_goal = base->replication_goal;
    set_replication(wanted, map, &changed.said);
    return changed.said;
}

void http_keyspace_create(const struct http_keyspace *wanted,
                          const struct front *front,
                          const struct cluster_map *map,
                          struct cluster_command *out_command)
{
    const struct cluster_keyspace *said = &wanted->said;
    const bool is_raft = http_keyspace_has(wanted, "engine") ? said->engine == CLUSTER_ENGINE_RAFT
                                                             : !said->keeps_siblings;
    const enum cluster_placement placement = http_keyspace_has(wanted, "placement")
                                                 ? said->placement
                                             : wanted->split_count > 0 ? CLUSTER_PLACEMENT_RANGES
                                                                       : CLUSTER_PLACEMENT_SLOTS;
    const struct cluster_keyspace defaults = {
        .number = CLUSTER_NUMBER_NONE,
        .engine = is_raft ? CLUSTER_ENGINE_RAFT : CLUSTER_ENGINE_LEADERLESS,
        .placement = placement,
        .shard_count = default_shards(wanted, placement),
        .virtual_nodes = placement == CLUSTER_PLACEMENT_RING ? DEFAULT_VIRTUAL_NODES : 0,
        .level = is_raft ? CLUSTER_LEVEL_LINEARIZABLE : CLUSTER_LEVEL_CAUSAL,
        .floor = is_raft ? CLUSTER_LEVEL_LOCAL : CLUSTER_LEVEL_ONE,
        .value_size_max = is_raft ? VALUE_SIZE_MAX : VALUE_SIZE_DEFAULT};
    *out_command = (struct cluster_command){.kind = CLUSTER_COMMAND_CREATE,
                                            .made_for = map->version,
                                            .keyspace = with_settings(wanted, map, &defaults),
                                            .splits = buf_bytes(&wanted->splits)};
    dead_nodes_name(front->node->control, map, out_command);
}

void http_keyspace_alter(const struct http_keyspace *wanted,
                         const struct cluster_map *map,
                         const struct cluster_keyspace *present,
                         struct cluster_command *out_command)
{
    *out_command = (struct cluster_command){.kind = CLUSTER_COMMAND_ALTER,
                                            .made_for = present->changed,
                                            .keyspace = with_settings(wanted, map, present)};
}

void http_keyspace_reshard(const struct http_keyspace *wanted,
                           const struct front *front,
                           const struct cluster_map *map,
                           const struct cluster_keyspace *present,
                           struct cluster_command *out_command)
{
    *out_command = (struct cluster_command){.kind = CLUSTER_COMMAND_RESHARD,
                                            .made_for = present->changed,
                                            .keyspace = *present,
                                            .splits = buf_bytes(&wanted->splits)};
    out_command->keyspace.shard_count =
        http_keyspace_has(wanted, "shards")
            ? wanted->said.shard_count
            : (uint16_t)(present->shard_count + wanted->split_count);
    const uint16_t count = out_command->keyspace.shard_count;
    if (http_keyspace_has(wanted, "prefixes")) {
        out_command->keyspace.prefixes = wanted->said.prefixes;
    } else if (count == present->next_count && count != present->shard_count) {
        out_command->keyspace.prefixes = present->next_prefixes; /* Joins the running reshard. */
    }
    dead_nodes_name(front->node->control, map, out_command);
}
