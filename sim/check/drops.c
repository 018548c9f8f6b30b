#include "sim/check/drops.h"

#include "base/check.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "node/groups/groups.h"
#include "node/leaderless/shards.h"

#define CHECKER    "drops"
#define GROUPS_MAX 8
#define HISTORY_MS 1024

/* A replica when it was last seen. */
struct seen {
    uint64_t at_ms;
    uint64_t reachable_at_ms;
    /* When the node asked to drop, as stated in the newest permission that it received. */
    uint64_t asked_at_ms;
    struct raft_hard_state hard; /* Durable, as is `last_index`. */
    raft_index last_index;
    bool has_data;
    bool is_dropped; /* Dropped, and its replacement has not started yet. */
};

struct group_history {
    raft_index committed;
    raft_index committed_at[HISTORY_MS]; /* A ring, indexed by millisecond. */
    struct raft_configuration members;   /* As of `committed`. */
    struct seen replicas[SIM_NODES_MAX + 1];
};

struct drops {
    const struct testnet *testnet;
    struct violation *violation;
    uint64_t count;
    node_id affected; /* The node that was demoted or dropped a replica in this step. */
    struct group_history groups[GROUPS_MAX];
};

static void fail(const struct drops *drops, node_id id, group_id group, const char *how)
{
    violation_report(drops->violation, CHECKER, "node %u drops its replica of shard %u %s", id,
                     group, how);
}

static size_t count_current(const struct drops *drops,
                            const struct group_history *history,
                            node_id asker)
{
    const uint64_t since_ms =
        max_u64(drops->testnet->now_ms - drops->testnet->options.election_max_ms,
                history->replicas[asker].asked_at_ms) -
        1;
    size_t count = 0;
    for (size_t i = 0; i < history->members.voter_count; i++) {
        const struct seen *voter = &history->replicas[history->members.voters[i]];
        count += voter->has_data && voter->reachable_at_ms >= since_ms &&
                 voter->last_index >= history->committed_at[since_ms % HISTORY_MS];
    }
    return count;
}

static void check_drop(struct drops *drops, node_id id, const struct cluster_shard *shard)
{
    const struct cluster_map *map = node_map(testnet_node(drops->testnet, id)->ctx);
    const struct group_history *history = &drops->groups[shard->group];
    if (raft_configuration_has_voter(&history->members, id)) {
        fail(drops, id, shard->group, "while it is a voter");
    } else if (history->members.voter_count + 1 < shard->replicas.count) {
        fail(drops, id, shard->group, "while another replica is no voter either");
    } else if (2 * count_current(drops, history, id) <=
               cluster_map_keyspace(map, shard->keyspace)->replication) {
        fail(drops, id, shard->group, "while no majority of the factor is current");
    }
    for (size_t group = 0; group < GROUPS_MAX; group++) {
        if (drops->groups[group].replicas[id].is_dropped) {
            fail(drops, id, shard->group, "together with another one");
        }
    }
    drops->count++;
    drops->affected = id;
}

static bool keeps_promises(const struct seen *before, const struct raft *raft)
{
    const bool keeps_vote = before->hard.vote == NODE_NONE || raft->hard.vote == before->hard.vote;
    return (raft->hard.term > before->hard.term ||
            (raft->hard.term == before->hard.term && keeps_vote)) &&
           (raft->log.last_index >= before->last_index ||
            raft->promised_index >= before->last_index);
}

static void note_commit(struct drops *drops, struct group_history *history, const struct raft *raft)
{
    if (raft->commit_index > history->committed) {
        const size_t learners = history->members.learner_count;
        history->committed = raft->commit_index;
        (void)raft_configuration_at(raft, raft->commit_index, &history->members);
        if (history->members.learner_count > learners) {
            drops->affected = history->members.learners[0];
        }
    }
}

static void observe_raft(struct drops *drops, node_id id, const struct cluster_shard *shard)
{
    const struct node *node = testnet_node(drops->testnet, id);
    const struct replica *replica = groups_replica(node->groups, shard->group);
    const struct raft *raft = replica != NULL ? &replica->raft : NULL;
    struct seen *seen = &drops->groups[shard->group].replicas[id];
    const bool has_data = raft != NULL && raft->log.last_index > 0;
    if (seen->has_data && !has_data && seen->at_ms + 1 == drops->testnet->now_ms) {
        check_drop(drops, id, shard);
        seen->is_dropped = true;
    }
    seen->has_data = has_data;
    seen->at_ms = drops->testnet->now_ms;
    if (raft == NULL) {
        return;
    }
    if (seen->is_dropped && !keeps_promises(seen, raft)) {
        fail(drops, id, shard->group, "and forgets its term, its vote or the end of its log");
    }
    seen->is_dropped = false;
    seen->hard = raft->save_count == 0 ? raft->saved_hard : seen->hard;
    seen->last_index = raft->stable_index;
    if (!drops->testnet->places[id].is_isolated) {
        seen->reachable_at_ms = drops->testnet->now_ms;
    }
    note_commit(drops, &drops->groups[shard->group], raft);
}

static void observe_leaderless(struct drops *drops, node_id id, group_id group)
{
    const struct leaderless_replica *replica =
        groups_leaderless(testnet_node(drops->testnet, id)->groups, group);
    struct seen *seen = &drops->groups[group].replicas[id];
    const bool has_data = replica != NULL && leaderless_has_state(replica);
    if (seen->has_data && !has_data) {
        fail(drops, id, group, "although it is leaderless");
    }
    seen->has_data = has_data;
}

static void before_message(void *context, node_id from, node_id to, struct bytes body)
{
    (void)from;
    struct drops *drops = context;
    struct reader r = reader_of(body);
    struct peer_header header;
    struct drop_message message;
    peer_header_read(&r, &header);
    drop_message_read(&r, &message);
    if (r.failed || header.type != PEER_DROP || message.index == 0) {
        return;
    }
    /* Ignore a permission that arrives after the replica was dropped. */
    if (groups_replica(testnet_node(drops->testnet, to)->groups, message.group) != NULL) {
        drops->groups[message.group].replicas[to].asked_at_ms = message.asked_at_ms;
    }
}

static uint64_t after_turn(void *context, node_id id)
{
    (void)context, (void)id;
    return UINT64_MAX;
}

struct drops *drops_new(struct testnet *testnet, struct violation *violation)
{
    Q_CHECK(testnet->options.election_max_ms + 1 < HISTORY_MS);
    struct drops *drops = heap_alloc(sizeof *drops);
    testnet->hooks = (struct testnet_hooks){drops, after_turn, before_message};
    drops->testnet = testnet;
    drops->violation = violation;
    return drops;
}

void drops_free(struct drops *drops)
{
    heap_free(drops);
}

node_id drops_observe(struct drops *drops)
{
    drops->affected = NODE_NONE;
    for (node_id id = 1; id <= SIM_NODES_MAX; id++) {
        const struct node *node = testnet_node(drops->testnet, id);
        const struct cluster_map *map = node != NULL ? node_map(node->ctx) : NULL;
        for (size_t i = 0; map != NULL && i < map->shard_count; i++) {
            Q_CHECK(map->shards[i].group < GROUPS_MAX && node_self(node->ctx) == id);
            if (cluster_shard_is_leaderless(map, &map->shards[i])) {
                observe_leaderless(drops, id, map->shards[i].group);
            } else {
                observe_raft(drops, id, &map->shards[i]);
            }
        }
    }
    for (size_t i = 0; i < GROUPS_MAX; i++) {
        drops->groups[i].committed_at[drops->testnet->now_ms % HISTORY_MS] =
            drops->groups[i].committed;
    }
    return drops->affected;
}

uint64_t drops_count(const struct drops *drops)
{
    return drops->count;
}
