/* When the entries of a leaderless replica leave memory and the disk. An idle replica must not keep
 * the node's log from being cut. */
#include "base/err.h"
#include "base/min_max.h"
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "node/leaderless/shards.h"

#include <stdio.h>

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

static void open_with_unflushed_write(void)
{
    loose_open(3, 3, 1);
    loose_set(1, LEVEL_ALL, "old", "flushed");
    root_run_for(&world, 1500);
    flush_engine();
    leaderless_log_release(the_replica(), the_replica()->last);
    loose_set(1, LEVEL_ALL, "k", "v");
    root_run_for(&world, 1500);
}

TEST(a_stable_write_leaves_memory_before_it_is_flushed_and_survives_a_crash)
{
    open_with_unflushed_write();
    uint64_t persisted = 0;
    REQUIRE(machine_persisted(&the_replica()->machine, &persisted) == Q_OK);
    EXPECT(persisted < the_replica()->last && the_replica()->bytes == 0);
    leaderless_save_state(the_replica());
    root_run_for(&world, 100);
    world_crash(&world, 1, 0);
    root_start(&world, 1);
    root_run_for(&world, 3000);
    EXPECT(loose_holds(1, LEVEL_ONE, "k", "v"));
    loose_close();
}

TEST(a_write_that_has_left_memory_is_flushed_when_its_segment_is_wanted)
{
    open_with_unflushed_write();
    EXPECT(holds_a_segment());
    for (int i = 0; i < 2; i++) {
        leaderless_log_release(the_replica(), the_replica()->last);
        root_run_for(&world, 100);
    }
    EXPECT(!holds_a_segment());
    loose_close();
}

TEST(a_write_stays_in_memory_while_a_replica_lacks_it)
{
    open_with_unflushed_write();
    loose_cut_off(3, true);
    loose_set(1, LEVEL_QUORUM, "k", "new");
    root_run_for(&world, 1500);
    EXPECT(the_replica()->first == the_replica()->last);
    loose_close();
}

TEST(steady_writes_leave_a_bounded_log_on_disk)
{
    loose_open(3, 3, 1);
    loose_node(1)->ctx->options.log_keep_bytes = 4000;
    uint64_t most_bytes = 0;
    uint64_t most_entries = 0;
    for (int i = 0; i < 600; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%d", i);
        loose_set(1, LEVEL_ONE, key, "value");
        root_run_for(&world, 30);
        const struct leaderless_replica *replica = the_replica();
        most_bytes = max_u64(most_bytes, replica->bytes);
        most_entries = max_u64(most_entries, replica->last - replica->released);
    }
    EXPECT(most_bytes < 2000);
    EXPECT(most_entries > 60 && most_entries < 200);
    loose_close();
}
