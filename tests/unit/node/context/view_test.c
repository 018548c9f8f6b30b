/* node/context/view: where a node takes keys to be while they are handed over. */
#include "base/err.h"
#include "core/cluster/change/change.h"
#include "core/cluster/slot.h"
#include "harness/cluster_maps.h"
#include "harness/test.h"
#include "node/context/view.h"

#define KEYS 200

static struct cluster_map map;

/* Keyspace 1 goes from two shards to four. Returns the reshard's number. */
static uint64_t begin(void)
{
    struct cluster_answer answer;
    maps_init(&map, 3, 0, 2, 3);
    struct cluster_command command = {.kind = CLUSTER_COMMAND_RESHARD,
                                      .made_for = cluster_map_keyspace(&map, 1)->changed,
                                      .keyspace = *cluster_map_keyspace(&map, 1)};
    command.keyspace.shard_count = 4;
    REQUIRE(cluster_map_apply(&map, &command, &answer) == Q_OK);
    return cluster_map_keyspace(&map, 1)->reshard;
}

static size_t count_keys(const struct view *view, group_id group)
{
    size_t count = 0;
    for (uint32_t i = 0; i < KEYS; i++) {
        count += view_group_of_key(view, 1, bytes_of(&i, sizeof i)) == group;
    }
    return count;
}

TEST(a_shard_is_believed_of_the_reshard_that_it_speaks_of)
{
    struct view view;
    const uint64_t job = begin();
    const group_id group = map.shards[0].group;
    view_init(&view);
    view_replace(&view, &map);
    const size_t before = count_keys(&view, group);
    view_learn(&view, group, job - 1, SLOT_COUNT);
    EXPECT(count_keys(&view, group) == before);
    view_learn(&view, group, job, SLOT_COUNT);
    EXPECT(count_keys(&view, group) < before);
    view_deinit(&view);
}
