/* core/cluster, all together: any sequence of commands, sensible, stale, repeated and absurd, keeps
 * the invariants of the map, and a node that follows by deltas holds the same map as one that takes
 * the whole.
 *
 * After each command: every point of every keyspace has exactly one owner; ids are never given
 * twice; epochs and versions never go back; a shard's replicas change only with its epoch.
 * QUORATE_SEED=<n> replays one life; QUORATE_RUNS=<n> makes it a campaign.
 */
#include "base/err.h"
#include "base/prng.h"
#include "core/cluster/change/change.h"
#include "core/cluster/planner/planner.h"
#include "harness/cluster_maps.h"
#include "harness/test.h"

#include <stdio.h>

#define RUNS_DEFAULT 60
#define STEPS        400
#define OLD          16 /* Commands that may come once more. */

struct life {
    struct prng prng;
    struct cluster_map map;      /* Applies the commands. */
    struct cluster_map twin;     /* Likewise: applying is deterministic. */
    struct cluster_map follower; /* Pulls deltas, now and then. */
    struct cluster_map before;
    struct cluster_map scratch;
    struct cluster_command old[OLD];
    size_t applied;
    size_t refused;
    size_t stale;
    size_t nothing;
};

static struct life life;
static uint64_t seed_now; /* 0 = no life is under way. */

static uint64_t below(uint64_t bound)
{
    return prng_below(&life.prng, bound);
}

static uint64_t number_of(const char *name, uint64_t fallback)
{
    const char *text = getenv(name);
    int64_t value = 0;
    if (text == NULL || !bytes_to_int64(bytes_of_text(text), &value) || value < 0) {
        return fallback;
    }
    return (uint64_t)value;
}

/* --- Commands --------------------------------------------------------------------------------- */

static node_id some_node(void)
{
    return below(8) == 0 ? (node_id)below(life.map.next_node + 2)
                         : life.map.nodes[below(life.map.node_count)].id;
}

/* What a sender with an up-to-date map would say, most of the time. */
static uint64_t seen(uint64_t changed)
{
    return below(10) == 0 ? changed - below(2) : changed;
}

static void set_places(struct cluster_node *node)
{
    char text[32];
    (void)snprintf(text, sizeof text, "h%u:%u", (unsigned)below(30), 1 + (unsigned)below(2));
    REQUIRE(cluster_address_set(&node->peer, bytes_of_text(text)) == Q_OK);
    (void)snprintf(text, sizeof text, "z%u", (unsigned)below(3));
    REQUIRE(cluster_name_set(&node->zone, bytes_of_text(text)) == Q_OK);
}

static struct cluster_command draw_node(void)
{
    struct cluster_command command = {0};
    const node_id id = some_node();
    const struct cluster_node *node = cluster_map_node(&life.map, id);
    const uint64_t changed = node == NULL ? 1 : node->changed;
    switch (below(4)) {
    case 0:
        command.kind = CLUSTER_COMMAND_JOIN;
        command.node.nonce = 1 + below(60);
        set_places(&command.node);
        break;
    case 1:
        command.kind = CLUSTER_COMMAND_UPDATE;
        command.made_for = seen(changed);
        command.node.id = id == NODE_NONE ? 1 : id;
        command.node.nonce = node == NULL ? 1 : node->nonce;
        set_places(&command.node);
        break;
    case 2:
        command.kind = CLUSTER_COMMAND_REPLACE;
        command.made_for = seen(changed);
        command.old = id == NODE_NONE ? 1 : id;
        command.node.nonce = 1 + below(60);
        set_places(&command.node);
        if (node != NULL && below(2) == 0) {
            command.node.peer = node->peer;
        }
        break;
    default:
        command.kind = CLUSTER_COMMAND_STATE;
        command.made_for = seen(changed);
        command.node.id = id;
        command.node.state = (enum cluster_node_state)(1 + below(CLUSTER_NODE_LEFT));
        command.node.is_given_up = below(4) == 0;
        command.node.is_removed_by_client = below(3) == 0;
        break;
    }
    return command;
}

static struct cluster_command draw_keyspace(void)
{
    const struct cluster_keyspace *there = &life.map.keyspaces[below(life.map.keyspace_count)];
    struct cluster_command command = {.made_for = seen(there->changed), .keyspace = *there};
    switch (below(3)) {
    case 0:
        command.kind = CLUSTER_COMMAND_CREATE;
        command.made_for = seen(life.map.version);
        command.keyspace = maps_keyspace(
            (uint16_t)below(12), (enum cluster_placement)(1 + below(CLUSTER_PLACEMENT_FULL)),
            (uint16_t)(1 + below(5)));
        command.keyspace.replication = (uint8_t)(1 + below(4));
        command.dead_count = (uint8_t)below(2);
        command.dead[0] = some_node();
        if (command.keyspace.placement == CLUSTER_PLACEMENT_RANGES) {
            command.splits = bytes_of("\1b\2ca\1d\1e", 2 * (command.keyspace.shard_count - 1u) +
                                                           (command.keyspace.shard_count > 2));
        }
        if (command.keyspace.placement == CLUSTER_PLACEMENT_FULL) {
            command.keyspace.shard_count = 1;
        }
        break;
    case 1:
        command.kind = CLUSTER_COMMAND_ALTER;
        command.keyspace.replication = below(8) == 0 ? CLUSTER_RF_ALL : (uint8_t)(1 + below(4));
        break;
    default:
        command.kind = CLUSTER_COMMAND_DROP;
        command.key_count = below(2);
        command.is_forced = below(2) == 0;
        break;
    }
    return command;
}

static struct cluster_command draw_shard(void)
{
    const group_id group = (group_id)below(life.map.next_group + 1);
    const struct cluster_shard *shard = cluster_map_shard(&life.map, group);
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_TARGET, .group = group, .made_for = 1, .epoch = 1};
    if (shard != NULL) {
        command.made_for = seen(shard->changed);
        command.epoch = seen(shard->epoch);
        command.members = shard->target;
    }
    if (shard != NULL && below(3) > 0) {
        command.kind = CLUSTER_COMMAND_PLACED;
        return command;
    }
    command.members = (struct cluster_members){0};
    const size_t count = group == CLUSTER_GROUP_ROOT ? 1 + 2 * below(3) : 1 + below(4);
    while (command.members.count < count) {
        const node_id id = some_node();
        if (cluster_members_have(&command.members, id)) {
            break;
        }
        command.members.nodes[command.members.count++] = id;
    }
    return command;
}

/* --- Judges ----------------------------------------------------------------------------------- */

/* Every point has one owner, which is a shard of that keyspace: the router finds it. */
static void judge_owners(const struct cluster_keyspace *keyspace)
{
    struct placement placement = maps_placement(&life.map, keyspace);
    uint64_t next = 0;
    for (size_t i = 0; i < placement.count; i++) {
        const struct placement_range range = placement_range(&placement, i);
        REQUIRE(range.first == next && range.last >= range.first);
        const struct cluster_shard *owner = cluster_map_shard(&life.map, range.group);
        REQUIRE(owner != NULL && owner->keyspace == keyspace->id);
        next = range.last + 1;
    }
    for (unsigned i = 0; i < 20; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "%c%u", 'a' + (char)(i % 6), i);
        const group_id group = placement_of_key(&placement, bytes_of_text(key));
        REQUIRE(cluster_map_shard(&life.map, group)->keyspace == keyspace->id);
    }
    maps_placement_free(&placement);
}

static void judge_shard(const struct cluster_shard *was)
{
    const struct cluster_shard *is = cluster_map_shard(&life.map, was->group);
    if (is == NULL) {
        REQUIRE(cluster_map_is_gone(&life.map, CLUSTER_GONE_SHARD, was->group));
        return;
    }
    REQUIRE(is->epoch == was->epoch || is->epoch == was->epoch + 1);
    REQUIRE(is->keyspace == was->keyspace && is->index == was->index);
    if (is->epoch == was->epoch) {
        REQUIRE(cluster_members_same(&is->replicas, &was->replicas));
    }
    /* Whoever was told to take it and may have begun is not forgotten before it is placed. */
    for (size_t i = 0; i < was->target.count && is->epoch == was->epoch; i++) {
        REQUIRE(cluster_members_have(&is->target, was->target.nodes[i]) ||
                cluster_members_have(&is->replicas, was->target.nodes[i]) ||
                cluster_members_have(&is->abandoned, was->target.nodes[i]));
    }
}

static void judge(int result, const struct cluster_answer *answer)
{
    const struct cluster_map *was = &life.before;
    REQUIRE(cluster_map_is_valid(&life.map));
    REQUIRE(maps_equal(&life.map, &life.twin));
    REQUIRE(life.map.version == was->version + (answer->changed ? 1 : 0));
    REQUIRE((result == Q_OK) == (answer->text[0] == '\0'));
    if (!answer->changed) {
        REQUIRE(maps_equal(&life.map, was));
        return;
    }
    REQUIRE(life.map.next_node >= was->next_node);
    REQUIRE(life.map.next_group >= was->next_group);
    REQUIRE(life.map.next_keyspace >= was->next_keyspace);
    for (size_t i = 0; i < life.map.node_count; i++) {
        const struct cluster_node *node = &life.map.nodes[i];
        const struct cluster_node *same = cluster_map_node(was, node->id);
        REQUIRE(same != NULL ? same->nonce == node->nonce : node->id >= was->next_node);
        REQUIRE(!node->is_given_up || life.map.cluster_version >= CLUSTER_VERSION_5);
        REQUIRE(!node->is_removed_by_client || life.map.cluster_version >= CLUSTER_VERSION_6);
    }
    judge_shard(&was->root);
    for (size_t i = 0; i < was->shard_count; i++) {
        judge_shard(&was->shards[i]);
    }
    for (size_t i = 0; i < life.map.keyspace_count; i++) {
        judge_owners(&life.map.keyspaces[i]);
    }
    REQUIRE(life.map.root.replicas.count % 2 == 1);
}

/* --- Life ------------------------------------------------------------------------------------- */

static void apply(const struct cluster_command *command)
{
    static uint8_t memory[CLUSTER_COMMAND_ENCODED_MAX];
    static struct cluster_command read;
    struct writer w = writer_of(memory, sizeof memory);
    cluster_command_write(&w, command);
    REQUIRE(!w.failed);
    if (cluster_command_read(bytes_of(memory, writer_size(&w)), &read) != Q_OK) {
        return; /* Absurd: it would not have come into the log. */
    }
    REQUIRE(read.kind != CLUSTER_COMMAND_STATE || read.node.state == command->node.state);
    struct cluster_answer answer;
    struct cluster_answer twin;
    cluster_map_copy(&life.before, &life.map);
    const int result = cluster_map_apply(&life.map, &read, &answer);
    REQUIRE(cluster_map_apply(&life.twin, &read, &twin) == result);
    REQUIRE(answer.changed == twin.changed && answer.id == twin.id &&
            strcmp(answer.text, twin.text) == 0);
    life.applied += answer.changed;
    life.refused += result == Q_EINVAL;
    life.stale += result == Q_ESTALE;
    life.nothing += result == Q_OK && !answer.changed;
    judge(result, &answer);
}

static void follow(void)
{
    const struct bytes delta = maps_delta(&life.map, life.follower.version);
    REQUIRE(cluster_map_merge(&life.follower, delta, &life.scratch) == Q_OK);
    REQUIRE(maps_equal(&life.follower, &life.map));
    maps_delta_free(delta);
}

static void plan(void)
{
    static struct planner_plan plan;
    static struct planner_view view;
    view = (struct planner_view){.dead_after_ms = 10, .moves_max = 1 + below(4)};
    view.replace_after_ms = below(3) == 0 ? 20 : 0;
    for (size_t i = 0; i < life.map.node_count; i++) {
        view.silent_ms[i] = below(4) == 0 ? below(30) : 0;
    }
    planner_plan(&life.map, &view, &plan);
    for (size_t i = 0; i < plan.target_count; i++) {
        struct cluster_command command;
        planner_target_command(&plan, i, &command);
        apply(&command);
    }
}

static void live(uint64_t seed)
{
    memset(&life, 0, sizeof life);
    prng_init(&life.prng, seed);
    const size_t nodes = 1 + below(7);
    maps_init(&life.map, nodes, below(3), (uint16_t)(1 + below(8)), 1);
    if (seed % 2 == 0) {
        life.map.cluster_version = (uint16_t)(CLUSTER_VERSION_4 + below(3));
    }
    cluster_map_copy(&life.twin, &life.map);
    for (size_t step = 0; step < STEPS; step++) {
        struct cluster_command command = {0};
        const uint64_t what = below(20);
        if (what < 5) {
            command = draw_node();
        } else if (what < 8) {
            command = draw_keyspace();
        } else if (what < 16) {
            command = draw_shard();
        } else if (what < 18) {
            command = life.old[below(OLD)]; /* Once more, late. */
        } else {
            plan();
        }
        if (command.kind != 0) {
            life.old[step % OLD] = command;
            apply(&command);
        }
        if (below(5) == 0) {
            follow();
        }
    }
    follow();
}

/* Prints the seed of a failed case, which cannot do so itself: a failure does not return. */
static int say_seed(void **state_)
{
    (void)state_;
    if (seed_now != 0) {
        printf("# QUORATE_SEED=%u\n", (unsigned)seed_now);
    }
    return 0;
}

TEST_WITH_FIXTURE(any_sequence_of_commands_keeps_the_invariants, NULL, say_seed)
{
    const uint64_t only = number_of("QUORATE_SEED", 0);
    const uint64_t runs = number_of("QUORATE_RUNS", RUNS_DEFAULT);
    size_t applied = 0;
    size_t refused = 0;
    size_t stale = 0;
    size_t nothing = 0;
    for (uint64_t seed = 1; seed <= runs; seed++) {
        if (only == 0 || only == seed) {
            seed_now = seed;
            live(seed);
            applied += life.applied;
            refused += life.refused;
            stale += life.stale;
            nothing += life.nothing;
        }
    }
    seed_now = 0;
    printf("# %zu applied, %zu refused, %zu stale, %zu changed nothing\n", applied, refused, stale,
           nothing);
    EXPECT(only != 0 || (applied > 1000 && refused > 1000 && stale > 500 && nothing > 500));
}
