/* An idle leaderless replica must not keep the node's log from being cut. */
#include "base/err.h"
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "node/leaderless/shards.h"

static struct leaderless_replica *the_replica(void)
{
    return groups_leaderless(loose_node(1)->groups, loose_shard());
}

static void flush_engine(void)
{
    struct engine *engine = loose_node(1)->ctx->engine;
    REQUIRE(engine->ops->flush(engine, true) == Q_OK);
}

/* Begins a new segment first, because nobody holds the newest one. */
static bool holds_a_segment(void)
{
    struct wal_holder holders[8];
    struct wal *wal = loose_node(1)->ctx->wal;
    wal_shrink(wal, 0);
    root_run_for(&world, 100);
    const size_t count = wal_holders(wal, wal_stats(wal).segments, holders, 8);
    bool holds = false;
    for (size_t i = 0; i < count; i++) {
        holds |= holders[i].stream == loose_shard();
    }
    return holds;
}

/* The log's last entry changes no key, and is not flushed. */
static void open_with_idle_entry(void)
{
    loose_open(1, 1, 1);
    loose_set(1, LEVEL_ALL, "k", "v");
    flush_engine();
    const struct vector vector = *leaderless_replica_vector(the_replica());
    leaderless_log_jump(the_replica(), &vector);
    root_run_for(&world, 100);
    REQUIRE(the_replica()->machine.meta.applied_index == the_replica()->last);
}

TEST(a_replayed_entry_that_changes_no_key_can_be_dropped)
{
    open_with_idle_entry();
    world_crash(&world, 1, 0);
    root_start(&world, 1);
    root_run_for(&world, 3000);
    flush_engine();
    leaderless_log_release(the_replica(), the_replica()->last);
    EXPECT(the_replica()->first > the_replica()->last && !holds_a_segment());
    loose_close();
}

TEST(entries_are_released_although_the_state_was_saved_for_another_reason)
{
    open_with_idle_entry();
    flush_engine();
    the_replica()->release_at_ms = UINT64_MAX;
    leaderless_log_trim(the_replica(), 0);
    leaderless_save_state(the_replica());
    leaderless_log_release(the_replica(), the_replica()->last);
    EXPECT(the_replica()->first > the_replica()->last && !holds_a_segment());
    loose_close();
}
