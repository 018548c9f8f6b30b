/* The fake node's leaderless shards. Part of fake_node.h. */
#ifndef Q_TESTS_UNIT_FRONT_FAKE_COPIES_H
#define Q_TESTS_UNIT_FRONT_FAKE_COPIES_H

#include "node/leaderless/inspect/replica_status.h"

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
