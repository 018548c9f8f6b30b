/* The cluster map as the profile `replicas` reads and changes it, over the nodes' HTTP pages. */
#include "compat/replicas/front/manager/manager.h"
#include "node/context/facts.h"

/* Generous, so that a node that stalls for a few seconds is not mistaken for a lost quorum. */
#define MAP_TIMEOUT_MS 5000
/* With fewer shards, planner_ranks.c may leave a node without any. */
#define SHARDS_FOR_ALL_NODES 16

int64_t replicas_json_number(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

bool replicas_json_has(const json_t *array, int64_t number)
{
    bool has = false;
    for (size_t i = 0; i < json_array_size(array) && !has; i++) {
        has = json_integer_value(json_array_get(array, i)) == number;
    }
    return has;
}

/* NULL if the map has no such member. */
static const json_t *find_member(const json_t *map, int64_t number)
{
    const json_t *members = json_object_get(map, "nodes");
    size_t i = 0;
    while (i < json_array_size(members) &&
           replicas_json_number(json_array_get(members, i), "number") != number) {
        i++;
    }
    return json_array_get(members, i);
}

bool replicas_is_own_shard(const json_t *shard)
{
    const char *keyspace = json_string_value(json_object_get(shard, "keyspace"));
    return keyspace != NULL && strcmp(keyspace, REPLICAS_KEYSPACE) == 0;
}

static bool has_text(const json_t *object, const char *name, const char *text)
{
    const char *found = json_string_value(json_object_get(object, name));
    return found != NULL && strcmp(found, text) == 0;
}

static bool has_state(const json_t *map, int64_t member, const char *state)
{
    return has_text(find_member(map, member), "state", state);
}

static const json_t *find_keyspace(const json_t *map, const char *name)
{
    const json_t *keyspaces = json_object_get(map, "keyspaces");
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        if (has_text(json_array_get(keyspaces, i), "name", name)) {
            return json_array_get(keyspaces, i);
        }
    }
    return NULL;
}

uint32_t replicas_view_member_at(const struct replicas_view *view, const char *peer)
{
    const json_t *members = json_object_get(view->map, "nodes");
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        if (has_text(member, "address", peer) && has_text(member, "state", "normal")) {
            return (uint32_t)replicas_json_number(member, "number");
        }
    }
    return 0;
}

/* Keeps the newest map of the live nodes. Each of them also tells its own member number. */
static void fetch_maps(struct replicas_view *view, struct replicas *replicas)
{
    for (size_t i = 0; i < replicas->count; i++) {
        json_t *map = replicas_get(replicas, i, "/v1/cluster", MAP_TIMEOUT_MS);
        if (map != NULL) {
            replicas->nodes[i].member = (uint32_t)replicas_json_number(map, "self");
        }
        if (replicas_json_number(map, "version") > replicas_json_number(view->map, "version")) {
            json_decref(view->map);
            view->map = map;
        } else {
            json_decref(map);
        }
    }
}

void replicas_view_init(struct replicas_view *view, struct replicas *replicas)
{
    *view = (struct replicas_view){0};
    fetch_maps(view, replicas);
    for (size_t i = 0; i < replicas->count; i++) {
        struct replicas_node *node = &replicas->nodes[i];
        if (node->member == 0 && replicas_has_data(replicas, i)) {
            node->member = replicas_view_member_at(view, node->peer);
        }
        if (replicas_is_member(replicas, i) && has_state(view->map, node->member, "normal")) {
            view->live[view->live_count++] = node->member;
            view->live_places |= 1U << i;
        }
    }
    view->has_all = view->live_count == replicas->count;
    const json_t *keyspace = find_keyspace(view->map, REPLICAS_KEYSPACE);
    view->is_default_everywhere = has_text(find_keyspace(view->map, "default"), "rf", "all");
    view->has_keyspace = keyspace != NULL;
    view->factor = (uint32_t)replicas_json_number(keyspace, "rf"); /* 0 for "all". */
    const int64_t version = replicas_json_number(view->map, "version");
    replicas_lock(replicas, REPLICAS_LOCK_STATE);
    if (view->has_keyspace && version > replicas->map_version) {
        replicas->map_version = version;
        replicas->is_full = view->factor == 0;
    }
    replicas_unlock(replicas, REPLICAS_LOCK_STATE);
}

void replicas_view_deinit(struct replicas_view *view)
{
    json_decref(view->map);
    view->map = NULL;
}

static size_t count_live(const struct replicas_view *view, const json_t *members)
{
    size_t count = 0;
    for (size_t i = 0; i < view->live_count; i++) {
        count += replicas_json_has(members, view->live[i]) ? 1 : 0;
    }
    return count;
}

bool replicas_view_has_quorum(const struct replicas_view *view)
{
    const json_t *voters = json_object_get(json_object_get(view->map, "map_group"), "replicas");
    return 2 * count_live(view, voters) > json_array_size(voters);
}

/* A move needs half of the replicas, or all that have not lost their disks. */
static bool can_move(const struct replicas_view *view, const json_t *shard)
{
    const json_t *members = json_object_get(shard, "replicas");
    const size_t live = count_live(view, members);
    size_t lost = 0;
    for (size_t i = 0; i < json_array_size(members); i++) {
        const int64_t member = json_integer_value(json_array_get(members, i));
        lost += has_state(view->map, member, "removing") ? 1 : 0;
    }
    return 2 * live >= json_array_size(members) || live + lost == json_array_size(members);
}

bool replicas_view_can_move(const struct replicas_view *view)
{
    const json_t *shards = json_object_get(view->map, "shards");
    for (size_t i = 0; i < json_array_size(shards); i++) {
        const json_t *shard = json_array_get(shards, i);
        if (replicas_is_own_shard(shard) && !can_move(view, shard)) {
            return false;
        }
    }
    return true;
}

/* Returns whether the shard is at its target, with at most `wanted` replicas and as many of them
 * live as possible. */
static bool is_placed(const struct replicas_view *view, const json_t *shard, size_t wanted)
{
    const json_t *members = json_object_get(shard, "replicas");
    const json_t *target = json_object_get(shard, "target");
    bool is_at_target = json_array_size(members) == json_array_size(target);
    for (size_t i = 0; i < json_array_size(target) && is_at_target; i++) {
        is_at_target = replicas_json_has(members, json_integer_value(json_array_get(target, i)));
    }
    const size_t possible = wanted < view->live_count ? wanted : view->live_count;
    return is_at_target && json_array_size(members) <= wanted &&
           count_live(view, members) >= possible;
}

static bool holds_keys(const struct replicas_view *view, uint32_t member)
{
    const json_t *shards = json_object_get(view->map, "shards");
    for (size_t i = 0; i < json_array_size(shards); i++) {
        const json_t *shard = json_array_get(shards, i);
        if (replicas_is_own_shard(shard) &&
            replicas_json_has(json_object_get(shard, "replicas"), member)) {
            return true;
        }
    }
    return false;
}

/* With --span-zones the number of the map's voters depends on the zones, and on which nodes are
 * alive. So any number that the planner has chosen counts. */
static bool is_placed_over_zones(const struct replicas_view *view, const json_t *voters)
{
    const json_t *keyspaces = json_object_get(view->map, "keyspaces");
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        if (json_is_true(json_object_get(json_array_get(keyspaces, i), "span_zones"))) {
            return is_placed(view, voters, json_array_size(json_object_get(voters, "target")));
        }
    }
    return false;
}

bool replicas_view_is_placed(const struct replicas_view *view)
{
    const json_t *members = json_object_get(view->map, "nodes");
    size_t normal = 0;
    for (size_t i = 0; i < json_array_size(members); i++) {
        normal += has_text(json_array_get(members, i), "state", "normal") ? 1 : 0;
    }
    /* The voters of a rebuilt map do not grow back onto failed nodes. */
    const json_t *voters = json_object_get(view->map, "map_group");
    bool is_done = view->has_keyspace && view->live_count > 0 &&
                   (is_placed(view, voters, cluster_voters_wanted(normal)) ||
                    is_placed(view, voters, cluster_voters_wanted(view->live_count)) ||
                    is_placed_over_zones(view, voters));
    const json_t *shards = json_object_get(view->map, "shards");
    size_t own_count = 0;
    for (size_t i = 0; i < json_array_size(shards) && is_done; i++) {
        const json_t *shard = json_array_get(shards, i);
        own_count += replicas_is_own_shard(shard);
        is_done = !replicas_is_own_shard(shard) || !can_move(view, shard) ||
                  is_placed(view, shard, view->factor != 0 ? view->factor : normal);
    }
    /* While a node is down, shards that wait for its last writes are not rebalanced. */
    const bool uses_all = view->has_all && own_count >= SHARDS_FOR_ALL_NODES;
    for (size_t i = 0; i < view->live_count && uses_all && is_done; i++) {
        is_done = holds_keys(view, view->live[i]);
    }
    return is_done;
}

/* Returns whether `members` includes `member`, or a predecessor at the same address. */
static bool has_address_of(const struct replicas_view *view, const json_t *members, uint32_t member)
{
    const json_t *address = json_object_get(find_member(view->map, member), "address");
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *other =
            find_member(view->map, json_integer_value(json_array_get(members, i)));
        if (json_equal(json_object_get(other, "address"), address)) {
            return true;
        }
    }
    return false;
}

static bool has_its_shards(const struct replicas_view *view, uint32_t member)
{
    const json_t *shards = json_object_get(view->map, "shards");
    for (size_t i = 0; i < json_array_size(shards); i++) {
        const json_t *shard = json_array_get(shards, i);
        const bool is_due =
            view->factor == 0 || has_address_of(view, json_object_get(shard, "target"), member);
        if (replicas_is_own_shard(shard) && is_due &&
            !replicas_json_has(json_object_get(shard, "replicas"), member)) {
            return false;
        }
    }
    return view->has_keyspace;
}

bool replicas_is_restored(struct replicas *replicas, size_t place)
{
    struct replicas_node *node = &replicas->nodes[place];
    if (node->is_refilling && replicas_is_member(replicas, place)) {
        struct replicas_view view;
        replicas_view_init(&view, replicas);
        if ((view.live_places >> place & 1) != 0 && has_its_shards(&view, node->member)) {
            replicas_note_refilled(replicas, place);
        }
        replicas_view_deinit(&view);
    }
    return !node->is_refilling && replicas_is_alive(replicas, place);
}

int replicas_change_map(struct replicas *replicas,
                        const char *method,
                        const char *path,
                        const char *body)
{
    const struct replicas_http_call call = {method, path, body, REPLICAS_PATIENCE_MS};
    for (size_t i = 0; i < replicas->count; i++) {
        struct buf answer = {0};
        const int status = replicas_is_member(replicas, i)
                               ? replicas->env.http(replicas->env.context, i, &call, &answer)
                               : 0;
        buf_deinit(&answer);
        if (status != 0 && status < 500) {
            return status;
        }
    }
    return 503;
}
