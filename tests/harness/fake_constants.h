/* For tests of the front with a fake node: the answers that depend on no state of the fake. */
#ifndef Q_TESTS_HARNESS_FAKE_CONSTANTS_H
#define Q_TESTS_HARNESS_FAKE_CONSTANTS_H

#include "compat/common/node/force_single_node.h"
#include "front/session/session.h"
#include "harness/fake_parts.h"
#include "node/control/health/local_status.h"
#include "node/control/membership/join/joining.h"
#include "node/leaderless/inspect/replica_status.h"
#include "node/leaderless/storage/conflicts.h"
#include "node/router/blocking/unblock.h"
#include "node/router/cross_shard/stats.h"
#include "node/router/scan/scan.h"

int64_t node_random_cursor(const struct node_context *ctx, keyspace_id keyspace, uint64_t random)
{
    (void)ctx;
    (void)keyspace;
    return (int64_t)(random >> 2);
}

bool node_can_force_single(const struct node_context *ctx, node_id lost)
{
    (void)ctx;
    (void)lost;
    return false;
}

uint64_t node_former_cluster(const struct control *control)
{
    (void)control;
    return 0;
}

node_id node_absent_member(struct control *control, uint64_t since_ms, bool pings)
{
    (void)control;
    (void)since_ms;
    (void)pings;
    return NODE_NONE;
}

bool node_is_outside(const struct control *control)
{
    (void)control;
    return false;
}

bool node_is_cut_off(const struct control *control, node_id id)
{
    (void)control;
    (void)id;
    return false;
}

size_t node_broken_links(const struct control *control, const struct broken_link **out_links)
{
    (void)control;
    *out_links = NULL;
    return 0;
}

void node_load(const struct node *node, struct node_load *out_load)
{
    (void)node;
    *out_load = (struct node_load){0};
}

uint64_t node_conflict_total(const struct leaderless_shards *shards)
{
    (void)shards;
    return 2;
}

size_t node_conflict_count(const struct leaderless_shards *shards)
{
    (void)shards;
    return 1;
}

const struct node_conflict *node_conflict_at(const struct leaderless_shards *shards, size_t place)
{
    static const struct node_conflict conflict = {.keyspace = 1,
                                                  .wall_ms = 1700000000000,
                                                  .won_by = 2,
                                                  .won_ms = 1699999999999,
                                                  .lost_by = 3,
                                                  .lost_ms = 1699999999998,
                                                  .key_size = 1,
                                                  .value_size = 3,
                                                  .key = "k",
                                                  .value = "old"};
    (void)shards;
    (void)place;
    return &conflict;
}

void node_leaderless_status(const struct leaderless_shards *shards,
                            size_t place,
                            struct leaderless_status *out_status)
{
    (void)shards;
    *out_status =
        (struct leaderless_status){.group = (group_id)(place + 2),
                                   .is_whole = place == 0,
                                   .applied = {.count = 1, .entries = {{.hlc = 9, .origin = 3}}},
                                   .last_writes = {7}};
}

size_t router_hold_pops(struct router *router, bool is_held)
{
    (void)router;
    (void)is_held;
    return 0;
}

void router_resume_pipeline(struct router *router, struct pipeline *pipeline)
{
    (void)router;
    (void)pipeline;
}

uint64_t node_command_memory(const struct node_context *ctx)
{
    (void)ctx;
    return 0;
}

uint32_t node_request_timeout_ms(const struct node_context *ctx)
{
    (void)ctx;
    return 5000;
}

/* The slot rule is the front's part; transactions across shards are the node's. */
bool keyspace_crosses_shards(const struct cluster_keyspace *keyspace)
{
    (void)keyspace;
    return false;
}

bool keyspace_has_slot_rule(const struct cluster_keyspace *keyspace)
{
    return keyspace_has_several_shards(keyspace);
}

struct cross_shard_stats node_cross_shard_stats(const struct router *router)
{
    (void)router;
    return (struct cross_shard_stats){0};
}

void keyspace_note_cross_slot(struct router *router, keyspace_id id)
{
    (void)router;
    (void)id;
}

#endif
