#include "node/raft/checksum/checksum_compare.h"

void comparison_begin(struct comparison *comparison, raft_term term, raft_index index)
{
    if (comparison->term != term || comparison->index != index) {
        *comparison = (struct comparison){.term = term, .index = index};
    }
}

static const struct comparison_result *find(const struct comparison *comparison, node_id node)
{
    for (size_t i = 0; i < comparison->count; i++) {
        if (comparison->results[i].node == node) {
            return &comparison->results[i];
        }
    }
    return NULL;
}

struct comparison_result *comparison_add(struct comparison *comparison, node_id node, uint64_t hash)
{
    const struct comparison_result *known = find(comparison, node);
    if (known != NULL) {
        return &comparison->results[known - comparison->results];
    }
    if (comparison->count == REPLICAS_MAX) {
        return NULL;
    }
    struct comparison_result *result = &comparison->results[comparison->count++];
    *result = (struct comparison_result){.node = node, .hash = hash};
    return result;
}

/* Does a majority of the voters have this? */
static bool is_majority(const struct comparison *comparison,
                        const struct raft_configuration *configuration,
                        uint64_t hash)
{
    struct raft_tally tallies[REPLICAS_MAX];
    for (size_t i = 0; i < comparison->count; i++) {
        const struct comparison_result *result = &comparison->results[i];
        tallies[i] = (struct raft_tally){.id = result->node, .value = result->hash == hash};
    }
    return raft_configuration_agreed(configuration, tallies, comparison->count) > 0;
}

enum comparison_answer comparison_judge(const struct comparison *comparison,
                                        const struct raft_configuration *configuration,
                                        uint64_t *out_hash)
{
    for (size_t i = 0; i < comparison->count; i++) {
        if (is_majority(comparison, configuration, comparison->results[i].hash)) {
            *out_hash = comparison->results[i].hash;
            return COMPARISON_DECIDED;
        }
    }
    node_id members[REPLICAS_MAX];
    const size_t count = raft_configuration_members(configuration, members);
    for (size_t i = 0; i < count; i++) {
        if (raft_configuration_has_voter(configuration, members[i]) &&
            find(comparison, members[i]) == NULL) {
            return COMPARISON_OPEN;
        }
    }
    return count > 0 ? COMPARISON_SPLIT : COMPARISON_OPEN;
}

bool comparison_is_unanimous(const struct comparison *comparison,
                             const struct raft_configuration *configuration)
{
    node_id members[REPLICAS_MAX];
    const size_t count = raft_configuration_members(configuration, members);
    for (size_t i = 0; i < count; i++) {
        const struct comparison_result *result = find(comparison, members[i]);
        if (result == NULL || result->hash != comparison->results[0].hash) {
            return false;
        }
    }
    return count > 0;
}
