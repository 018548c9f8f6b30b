/* node/raft/log/log_sender and retention: a follower that was away is served from the log on disk.
 */
#include "harness/fake_disk.h"
#include "harness/node_inside.h"
#include "harness/node_world.h"
#include "harness/test.h"
#include "node/groups/disk_admission.h"
#include "node/groups/disk_space.h"
#include "node/raft/log/log_sender.h"
#include "node/raft/retention/retention.h"
#include "node/raft/snapshot/snapshot.h"
#include "node/raft/snapshot/snapshot_private.h"
#include "store/wal/history.h"

#define KEEP       4096
#define SEGMENT    ((uint64_t)16384)
#define VALUE_SIZE 2000
#define MISSED     150 /* Values; many times KEEP and SEGMENT. */

static struct world world;
static struct {
    node_id leader;
    node_id away;
    node_id third;
    bool has_seen_snapshot;
    uint64_t disk_size; /* What the log may take in all. */
} rig;

static struct replica *replica_at(node_id id)
{
    return groups_replica(world.places[id].node->groups, GROUP_FIRST);
}

static uint64_t retained(node_id id)
{
    return wal_stats(replica_at(id)->ctx->wal).retained_bytes;
}

static void run_for(uint64_t ms)
{
    for (uint64_t i = 0; i < ms; i++) {
        world_step(&world);
        for (node_id id = 1; id <= 3; id++) {
            const struct node *node = world.places[id].node;
            rig.has_seen_snapshot |=
                node != NULL && snapshot_log_needed_after(replica_at(id)) != UINT64_MAX;
        }
    }
}

static void write_values(size_t count)
{
    static char value[VALUE_SIZE + 1];
    memset(value, 'v', VALUE_SIZE);
    for (size_t i = 0; i < count; i++) {
        struct answer answer = {0};
        answer_set(&world, rig.leader, &answer, "key", value);
        run_for(20);
        REQUIRE(answer_starts(&answer, "OK"));
        answer_deinit(&answer);
    }
}

static void start(uint64_t log_retain_min)
{
    memset(&rig, 0, sizeof rig);
    temporary_directory_prefer_memory();
    world_prepare(&world, 3);
    world.options.log_keep_bytes = KEEP;
    world.options.log_retain_min = log_retain_min;
    world.options.wal_segment_size = SEGMENT;
    for (node_id id = 1; id <= 3; id++) {
        world_start(&world, id);
    }
    rig.leader = world_settle(&world);
    rig.away = world_other(&world, rig.leader, rig.leader);
    rig.third = world_other(&world, rig.leader, rig.away);
    write_values(MISSED);
    run_for(500);
    REQUIRE(retained(1) + retained(2) + retained(3) == 0);
    world_crash(&world, rig.away, 0);
}

static bool catches_up(void)
{
    run_for(8000);
    const raft_index committed = replica_at(world_settle(&world))->raft.commit_index;
    return replica_at(rig.away)->raft.applied_index == committed;
}

TEST(a_follower_gets_what_it_missed_once_and_the_disk_is_then_given_back)
{
    start(UINT32_MAX);
    write_values(MISSED);
    EXPECT(replica_at(rig.leader)->raft.log.bytes < (uint64_t)8 * KEEP);
    world_start(&world, rig.away);
    EXPECT(catches_up() && !rig.has_seen_snapshot);
    const uint64_t values = log_sender_sent_bytes(replica_at(rig.leader)->groups) / VALUE_SIZE;
    EXPECT(values > MISSED * 9 / 10 && values < MISSED * 11 / 10);
    EXPECT(retained(1) + retained(2) + retained(3) == 0);
    world_close(&world);
}

TEST(a_former_follower_serves_the_log_after_its_own_restart)
{
    start(UINT32_MAX);
    write_values(MISSED);
    world_crash(&world, rig.third, 0);
    world_start(&world, rig.third);
    run_for(5000);
    world_crash(&world, rig.leader, 0);
    world_start(&world, rig.away);
    EXPECT(catches_up() && !rig.has_seen_snapshot);
    world_close(&world);
}

TEST(a_log_that_cannot_be_read_is_replaced_by_a_snapshot)
{
    start(UINT32_MAX);
    write_values(MISSED);
    world.log_reads_fail = true;
    world_start(&world, rig.away);
    EXPECT(catches_up() && rig.has_seen_snapshot);
    world_close(&world);
}

TEST(a_read_error_that_passes_costs_no_snapshot)
{
    start(UINT32_MAX);
    write_values(MISSED);
    world.log_reads_fail = true;
    world_start(&world, rig.away);
    for (int i = 0; i < 8000 && world.places[rig.leader].log_scan == NULL; i++) {
        run_for(1);
    }
    run_for(300);
    world.log_reads_fail = false;
    EXPECT(catches_up() && !rig.has_seen_snapshot);
    world_close(&world);
}

static struct disk_usage measure(void *context)
{
    (void)context;
    const struct wal_stats log = wal_stats(replica_at(rig.leader)->ctx->wal);
    REQUIRE(log.disk_bytes + log.retained_bytes <= rig.disk_size);
    return (struct disk_usage){.free = rig.disk_size - log.disk_bytes - log.retained_bytes,
                               .reserve = 4 * SEGMENT,
                               .data = 8 * SEGMENT};
}

static void watch_disk(uint64_t size)
{
    static struct fake_disk disk;
    struct disk_probe probe = fake_disk_probe(&disk);
    probe.measure = measure;
    probe.log_shrink_min = 8 * SEGMENT;
    probe.idle_after_ms = 60000;
    rig.disk_size = size;
    node_watch_disk(replica_at(rig.leader)->groups, &probe);
}

TEST(the_log_for_an_absent_member_follows_the_data_and_the_free_space)
{
    start(SEGMENT);
    watch_disk(1000 * SEGMENT);
    write_values(MISSED);
    run_for(200);
    EXPECT(retained(rig.leader) > 7 * SEGMENT && retained(rig.leader) <= 8 * SEGMENT);
    rig.disk_size = 16 * SEGMENT;
    run_for(1000);
    EXPECT(retained(rig.leader) > 4 * SEGMENT && retained(rig.leader) <= 7 * SEGMENT);
    world_start(&world, rig.away);
    EXPECT(catches_up() && rig.has_seen_snapshot);
    world_close(&world);
}

TEST(the_retained_log_counts_as_space_for_an_incoming_snapshot)
{
    start(UINT32_MAX);
    watch_disk(60 * SEGMENT);
    write_values(MISSED);
    run_for(1000);
    struct groups *groups = replica_at(rig.leader)->groups;
    const struct disk_status disk = node_disk_status(groups);
    const uint64_t room = disk.room - disk.usage.floor;
    EXPECT(retained(rig.leader) > 10 * SEGMENT);
    const uint64_t half = retained(rig.leader) / 2;
    EXPECT(disk_admission_takes_snapshot(groups, GROUP_FIRST, room + half, 0));
    EXPECT(!disk_admission_takes_snapshot(groups, GROUP_FIRST, room + 3 * half, 0));
    world_close(&world);
}

TEST(the_retained_log_is_deleted_gradually_unless_the_disk_needs_its_space)
{
    const uint64_t large = (uint64_t)1 << 30;
    struct retention_limit limit = {0};
    retention_limit_update(&limit, large, UINT64_MAX, 0);
    retention_limit_update(&limit, 0, UINT64_MAX, 60000);
    EXPECT(limit.size < large && limit.size > large - WAL_SEGMENT_SIZE_DEFAULT);
    retention_limit_update(&limit, 0, SEGMENT, 60000);
    EXPECT(limit.size == SEGMENT);
    retention_limit_update(&limit, 0, UINT64_MAX, 60100);
    EXPECT(limit.size == 0);
}

static void start_stalled_snapshot(void)
{
    start(1);
    watch_disk(40 * SEGMENT);
    write_values(MISSED);
    world_start(&world, rig.away);
    for (int i = 0; i < 8000 && !rig.has_seen_snapshot; i++) {
        run_for(1);
    }
    world_cut(&world, rig.away, rig.leader, true);
}

/* Returns the failure that is reported. */
static enum snapshot_failure lose_log_after_snapshot(bool is_all_lost)
{
    start_stalled_snapshot();
    const struct replica *leader = replica_at(rig.leader);
    const raft_index index = snapshot_send_index(leader);
    write_values(MISSED / 2);
    REQUIRE(snapshot_send_index(leader) == index);
    if (is_all_lost) {
        run_for(500);
        wal_history_trim(leader->ctx->wal, 0);
    } else {
        wal_history_discard(leader->ctx->wal, GROUP_FIRST, index + 1);
    }
    run_for(500);
    REQUIRE(snapshot_send_index(leader) > index);
    const struct transfer_record *record = transfer_find(leader->groups, GROUP_FIRST, rig.away);
    REQUIRE(record != NULL);
    const enum snapshot_failure failure = record->transfer.failure;
    world_cut(&world, rig.away, rig.leader, false);
    REQUIRE(catches_up());
    world_close(&world);
    return failure;
}

TEST(a_snapshot_ends_when_the_log_after_it_is_lost)
{
    EXPECT(lose_log_after_snapshot(false) == SNAPSHOT_FAILURE_READ);
}

TEST(a_snapshot_ends_when_no_log_is_retained_any_more)
{
    EXPECT(lose_log_after_snapshot(true) == SNAPSHOT_FAILURE_READ);
}

TEST(a_failed_offer_leaves_the_log_that_another_sender_needs)
{
    start_stalled_snapshot();
    struct replica *leader = replica_at(rig.leader);
    const struct snapshot_transfer other = {.group = GROUP_FIRST,
                                            .from = rig.third,
                                            .to = rig.away,
                                            .phase = SNAPSHOT_PHASE_COPYING,
                                            .index = snapshot_send_index(leader) - 1};
    (void)transfer_update(leader->groups, &other);
    snapshot_send_abort(leader, SNAPSHOT_FAILURE_SILENCE);
    EXPECT(snapshot_log_needed_after(leader) == other.index);
    world_close(&world);
}

TEST(a_stalled_snapshot_keeps_its_log_until_the_reserve_is_near_and_never_stops_writes)
{
    start_stalled_snapshot();
    const struct replica *leader = replica_at(rig.leader);
    const raft_index index = snapshot_log_needed_after(leader);
    write_values(MISSED / 2);
    EXPECT(wal_history_start(leader->ctx->wal, GROUP_FIRST) <= index);
    EXPECT(leader->raft.log.start_index > index);
    write_values(MISSED);
    EXPECT(snapshot_log_needed_after(leader) == UINT64_MAX);
    EXPECT(node_disk_status(leader->groups).level == DISK_OK);
    world_close(&world);
}
