#include "sim/run/partition_failures.h"

#include "sim/world/world.h"

enum leader_fate { LEADER_STAYS, LEADER_EXITS, LEADER_PAUSES };

static const struct failure {
    bool has_dead_node;
    enum leader_fate fate;
    uint64_t after_us; /* From the cut to the leader's failure. */
} FAILURES[PARTITION_FAILURE_COUNT] = {
    [PARTITION_LEADER_EXITS] = {false, LEADER_EXITS, 2 * SECOND},
    [PARTITION_LEADER_IS_SILENT] = {false, LEADER_PAUSES, 2 * SECOND},
    [PARTITION_NODE_IS_DEAD] = {true, LEADER_STAYS, 0},
    [PARTITION_DEAD_NODE_AND_EXIT] = {true, LEADER_EXITS, 2 * SECOND},
    [PARTITION_UNEQUAL_LOGS] = {false, LEADER_EXITS, 200 * MILLISECOND},
};

/* The node's replica of the shard under test; NULL while the node is stopped or silent. */
static const struct raft *running_raft(const struct world *world, node_id id)
{
    const struct host *host = &world->hosts[id];
    return host_is_paused(host) ? NULL : host_raft(host, GROUP_FIRST);
}

/* The cut may have deposed the first leader. Returns that one if the shard has no leader. */
static node_id current_leader(const struct world *world)
{
    node_id leader = world->options.partition_leader;
    raft_term term = 0;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const struct raft *raft = running_raft(world, id);
        if (raft != NULL && raft->role == RAFT_LEADER && raft->hard.term > term) {
            leader = id;
            term = raft->hard.term;
        }
    }
    return leader;
}

void partition_failures_step(struct world *world)
{
    struct partition_watch *watch = &world->partition_watch;
    const struct failure *failure = &FAILURES[world->options.partition_failure];
    if (failure->has_dead_node) {
        const node_id dead = world->options.partition_leader % world->options.node_count + 1;
        host_crash(&world->hosts[dead], false, FOREVER);
    }
    if (failure->fate == LEADER_STAYS || watch->has_leader_failed ||
        world->now_us < watch->cut_at_us + failure->after_us) {
        return;
    }
    watch->has_leader_failed = true;
    struct host *leader = &world->hosts[current_leader(world)];
    if (failure->fate == LEADER_EXITS) {
        host_crash(leader, false, FOREVER);
    } else {
        world_trace(world, "node %u falls silent", leader->id);
        host_pause(leader, world->phase_until_us + SECOND - world->now_us);
    }
}

void partition_failures_cut(const struct world *world, struct link_map *links)
{
    for (node_id id = 1; id <= world->options.node_count; id++) {
        if (running_raft(world, id) != NULL) {
            continue;
        }
        for (node_id other = 1; other <= world->options.node_count; other++) {
            links->up[id][other] = false;
            links->up[other][id] = false;
        }
    }
}

typedef bool supports_fn(const struct raft *voter, const struct raft *node);

static bool follows(const struct raft *voter, const struct raft *leader)
{
    return leader->role == RAFT_LEADER && leader->commit_index >= leader->term_start_index &&
           voter->hard.term == leader->hard.term && voter->leader == leader->config.self;
}

static bool could_vote_for(const struct raft *voter, const struct raft *candidate)
{
    const raft_term own = raft_log_last_term(&voter->log);
    const raft_term other = raft_log_last_term(&candidate->log);
    return other > own || (other == own && candidate->log.last_index >= voter->log.last_index);
}

/* Whether some node has the support of a majority, counting itself and its neighbours. */
static bool has_majority(const struct world *world,
                         const struct link_map *links,
                         supports_fn *supports)
{
    const node_id count = world->options.node_count;
    for (node_id id = 1; id <= count; id++) {
        const struct raft *node = running_raft(world, id);
        uint32_t supporters = 0;
        for (node_id other = 1; node != NULL && other <= count; other++) {
            const struct raft *voter = running_raft(world, other);
            const bool is_linked = other == id || (links->up[id][other] && links->up[other][id]);
            supporters += voter != NULL && is_linked && supports(voter, node);
        }
        if (supporters > count / 2) {
            return true;
        }
    }
    return false;
}

bool partition_has_leader(const struct world *world, const struct link_map *links)
{
    return has_majority(world, links, follows);
}

bool partition_allows_leader(const struct world *world, const struct link_map *links)
{
    return has_majority(world, links, could_vote_for);
}
