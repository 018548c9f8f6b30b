/* The fake node's leaderless shards. Part of fake_node.h. */
#ifndef Q_TESTS_UNIT_FRONT_FAKE_COPIES_H
#define Q_TESTS_UNIT_FRONT_FAKE_COPIES_H

#include "node/leaderless/inspect/replica_status.h"
#include "node/leaderless/storage/conflicts.h"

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

void node_leaderless_summary(const struct leaderless_shards *shards,
                             struct leaderless_summary *out_summary)
{
    (void)shards;
    *out_summary = (struct leaderless_summary){
        .count = 4,
        .forgettable = 2,
        .comparisons = 8,
        .repairs = 1,
        .differing = 5,
        .waits_for = 3,
        .peer_count = 1,
        .peers = {{.node = 3, .operations = 12, .bytes = 3456, .age_ms = 7890}}};
}

#endif
