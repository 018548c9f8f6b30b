#include "sim/audit/timekeeping.h"

#include "base/min_max.h"
#include "core/hlc/clock_vote.h"
#include "sim/fault/budget.h"
#include "sim/world/world.h"

/* This threshold lies between the permanent clock steps, which add up to a minute or two, and a
 * jump of an hour. */
#define FAR_AHEAD_MS ((uint64_t)30 * 60 * 1000)
/* The error allowed at the end of a run: the tolerance for rewinding a shard's time, plus drift
 * since the last sample. */
#define OFF_MAX_MS 3000
/* Time allowed for shards to follow a corrected clock. */
#define FOLLOW_US (3 * SECOND)

void timekeeping_set_ahead(struct world *world, node_id id)
{
    struct timekeeping *timekeeping = &world->timekeeping;
    timekeeping->may_be_ahead |= timekeeping->ahead != NODE_NONE && timekeeping->ahead != id;
    timekeeping->ahead = id;
}

static void note_lone_start(const struct host *host,
                            const struct node_clock_status *clock,
                            uint64_t right_ms)
{
    struct timekeeping *timekeeping = &host->world->timekeeping;
    const uint32_t bit = UINT32_C(1) << host->id;
    if (clock->has_leaderless && !clock->is_confirmed && (timekeeping->misled & bit) != 0) {
        const uint64_t time_ms = clock->now_ms + (uint64_t)clock->leaderless_ahead_ms;
        timekeeping->lone_lead_us =
            max_u64(timekeeping->lone_lead_us, minus_u64(time_ms, right_ms) * MILLISECOND);
    }
    if (clock->has_leaderless || clock->is_confirmed) {
        timekeeping->misled &= ~bit;
    } else if (host->clock.wall_hour_ms > 0) {
        timekeeping->misled |= bit;
    }
}

void timekeeping_check(struct host *host)
{
    struct world *world = host->world;
    const uint64_t right_ms = SIM_WALL_BASE_MS + world->now_us / MILLISECOND;
    struct node_clock_status clock;
    node_clock_status(host->node, &clock);
    if (clock.sample_count > 0) {
        /* Report cluster time separately: it advances by a drifting monotonic clock, so it may
         * differ from every wall clock. */
        expiring_read_clock(&world->expiring, right_ms, clock.now_ms);
    }
    note_lone_start(host, &clock, right_ms);
    world->timekeeping.may_be_ahead |=
        host->clock.wall_hour_ms > 0 && clock.is_settled && clock.sample_count < 3;
    if (world->timekeeping.ahead == NODE_NONE || world->timekeeping.may_be_ahead) {
        return;
    }
    for (size_t place = 0; place < node_group_count(host->node->groups); place++) {
        const group_id group = node_group_at(host->node->groups, place);
        const uint64_t shard_ms = node_shard_ms(host->node->groups, group);
        if (shard_ms > right_ms + FAR_AHEAD_MS) {
            violation_report(&world->violation, "time",
                             "group %u is %llu ms ahead at node %u, though only the clock of node "
                             "%u was",
                             group, (unsigned long long)(shard_ms - right_ms), host->id,
                             world->timekeeping.ahead);
        }
    }
}

static void check_leaders(struct host *host, uint64_t now_ms)
{
    for (size_t place = 0; place < node_group_count(host->node->groups); place++) {
        struct node_group_status group;
        node_group_status(host->node->groups, place, &group);
        if (group.role == RAFT_LEADER && group.commit_index == group.last_index &&
            group.time_ms > now_ms + OFF_MAX_MS) {
            violation_report(&host->world->violation, "time",
                             "node %u leaves group %u %llu ms ahead of cluster time", host->id,
                             group.group, (unsigned long long)(group.time_ms - now_ms));
        }
    }
}

/* Whether the host counts as a process (it is not an additional cell of one), and its wall clock
 * agrees with `now_ms`. */
static bool votes_for(const struct host *host, uint64_t now_ms)
{
    const struct cluster_map *map = node_map(host->node->ctx);
    const struct cluster_node *member = cluster_map_node(map, node_self(host->node->ctx));
    struct prng jitter = host->world->prng; /* A copy: a check must not change the run. */
    const uint64_t wall_ms = sim_clock_wall_ms(&host->clock, &jitter, host->world->now_us);
    return member != NULL && member->first_cell == 0 && wall_ms <= now_ms + CLOCK_TOLERANCE_MS &&
           now_ms <= wall_ms + CLOCK_TOLERANCE_MS;
}

static size_t count_processes(const struct cluster_map *map)
{
    size_t count = 0;
    for (size_t i = 0; i < map->node_count; i++) {
        count += map->nodes[i].first_cell == 0;
    }
    return count;
}

void timekeeping_final_check(struct world *world)
{
    if (world->now_us < world->timekeeping.corrected_at_us + FOLLOW_US) {
        return;
    }
    /* Before cluster version 8, a node that is ahead waits for the others, and cannot go back. */
    const bool goes_back = world->maps.map->cluster_version >= CLUSTER_VERSION_8;
    int64_t least_ahead_ms = INT64_MAX;
    int64_t most_ahead_ms = 0;
    size_t votes = 0;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        struct host *host = &world->hosts[id];
        if (host->node == NULL || !budget_is_in_core(world, id)) {
            continue;
        }
        struct node_clock_status clock;
        node_clock_status(host->node, &clock);
        if (!clock.is_confirmed) {
            return;
        }
        check_leaders(host, clock.now_ms);
        votes += votes_for(host, clock.now_ms);
        if (clock.has_leaderless && clock.leaderless_ahead_ms < least_ahead_ms) {
            least_ahead_ms = clock.leaderless_ahead_ms;
        }
        if (goes_back && clock.leaderless_ahead_ms > most_ahead_ms) {
            most_ahead_ms = clock.leaderless_ahead_ms;
        }
    }
    /* The last sample of a node that has gone still confirms cluster time for a minute, but only
     * new samples of a majority move the time of leaderless shards (seed 103000032). */
    const bool is_provable = 2 * votes > count_processes(world->maps.map);
    if (is_provable && least_ahead_ms != INT64_MAX &&
        (least_ahead_ms > OFF_MAX_MS || least_ahead_ms < -OFF_MAX_MS ||
         most_ahead_ms > OFF_MAX_MS)) {
        violation_report(&world->violation, "time",
                         "leaderless shards are left %lld to %lld ms ahead of cluster time",
                         (long long)least_ahead_ms, (long long)most_ahead_ms);
    }
}
