/* Fuzz: deltas of the cluster map and commands that change it, at a node with a map and without.
 *
 * Also judges: what is refused changes nothing, and what is taken makes a valid map whose router
 * finds an owner for every key.
 */
#include "base/check.h"
#include "base/err.h"
#include "core/cluster/change/change.h"
#include "core/cluster/masters.h"
#include "core/cluster/planner/planner.h"
#include "harness/cluster_maps.h"

static struct cluster_map full;
static struct cluster_map map;
static struct cluster_map scratch;

/* The first node is down, and the last one plans. */
static void plan_masters(void)
{
    static struct masters_scratch memory;
    static uint8_t list[CLUSTER_COMMAND_MASTERS_MAX];
    struct masters_view view = {.self = map.nodes[map.node_count - 1].id, .is_used = {true}};
    for (size_t i = 0; i < map.node_count; i++) {
        view.nodes[i] = i == 0 ? MASTER_DOWN : MASTER_STEADY;
    }
    struct writer w = writer_of(list, sizeof list);
    if (masters_plan(&map, &view, &memory, &w) > 0) {
        const struct cluster_command command = {.kind = CLUSTER_COMMAND_MASTERS,
                                                .made_for = map.version,
                                                .masters = bytes_of(list, writer_size(&w))};
        struct cluster_answer answer;
        (void)cluster_map_apply(&map, &command, &answer);
        Q_CHECK(answer.changed == (map.cluster_version >= CLUSTER_VERSION_6));
    }
}

static void use(void)
{
    static struct planner_plan plan;
    const struct planner_view view = {.dead_after_ms = 1, .moves_max = 4};
    Q_CHECK(cluster_map_is_valid(&map));
    for (size_t i = 0; i < map.keyspace_count; i++) {
        struct placement placement = maps_placement(&map, &map.keyspaces[i]);
        Q_CHECK(placement_of_key(&placement, bytes_of_text("key")) != CLUSTER_GROUP_ROOT);
        maps_placement_free(&placement);
    }
    planner_plan(&map, &view, &plan);
    for (size_t i = 0; i < plan.target_count; i++) {
        struct cluster_command command;
        struct cluster_answer answer;
        planner_target_command(&plan, i, &command);
        (void)cluster_map_apply(&map, &command, &answer);
    }
    plan_masters();
    Q_CHECK(cluster_map_is_valid(&map));
}

static void merge(struct bytes input)
{
    const uint64_t version = map.version;
    const int result = cluster_map_merge(&map, input, &scratch);
    Q_CHECK(result == Q_OK || result == Q_EAGAIN || result == Q_EINVAL || result == Q_EPROTO);
    Q_CHECK(result == Q_OK || map.version == version);
    if (map.version > 0) {
        use();
    }
}

static void change(struct bytes input)
{
    static struct cluster_command command;
    struct cluster_answer answer;
    if (cluster_command_read(input, &command) != Q_OK) {
        return;
    }
    const uint64_t version = map.version;
    const int result = cluster_map_apply(&map, &command, &answer);
    Q_CHECK(result == Q_OK || map.version == version);
    use();
}

/* Lets a single command meet the hold of a SWAPDB. */
static void hold_keyspaces(void)
{
    const struct cluster_command command = {
        .kind = CLUSTER_COMMAND_HOLD,
        .made_for = map.keyspaces[1].changed,
        .keyspace = {.id = map.keyspaces[0].id, .number = map.keyspaces[1].number},
        .partner = map.keyspaces[1].id};
    struct cluster_answer answer;
    Q_CHECK(cluster_map_apply(&map, &command, &answer) == Q_OK);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The first byte says what the rest is. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) {
        return 0;
    }
    if (full.version == 0) {
        maps_init(&full, 4, 2, 6, 3);
        const struct cluster_split splits[] = {maps_split("m")};
        (void)maps_add_keyspace(&full, maps_keyspace(1, CLUSTER_PLACEMENT_RANGES, 2), splits);
    }
    const struct bytes input = bytes_of(data + 1, size - 1);
    if (data[0] % 3 == 0) {
        map.version = 0;
        map.cluster_id = 0;
        map.next_node = 0;
        map.next_keyspace = 0;
        map.next_group = 0;
        map.forgotten = 0;
        map.node_count = 0;
        map.keyspace_count = 0;
        map.shard_count = 0;
        map.gone_count = 0;
        map.user_count = 0;
        map.users_changed = 0;
        merge(input);
        return 0;
    }
    cluster_map_copy(&map, &full);
    if (data[0] % 3 == 1) {
        merge(input);
    } else {
        map.cluster_version = data[0] > 2 ? CLUSTER_VERSION_MAX : map.cluster_version;
        if (data[0] >= 128) {
            hold_keyspaces();
        }
        change(input);
    }
    return 0;
}
