#include "node/raft/checksum/checksum_compare.h"

void checksum_compare_begin(struct checksum_compare *comparison, raft_term term, raft_index index)
{
    if (comparison->term != term || comparison->index != index) {
        *comparison = (struct checksum_compare){.term = term, .index = index};
    }
}

static const struct checksum_compare_result *find_result(const struct checksum_compare *comparison,
                                                         node_id node)
{
    for (size_t i = 0; i < comparison->count; i++) {
        if (comparison->results[i].node == node) {
            return &comparison->results[i];
        }
    }
    return NULL;
}

struct checksum_compare_result *checksum_compare_add(struct checksum_compare *comparison,
                                                     node_id node,
                                                     uint64_t hash)
{
    const struct checksum_compare_result *known = find_result(comparison, node);
    if (known != NULL) {
        return &comparison->results[known - comparison->results];
    }
    if (comparison->count == REPLICAS_MAX) {
        return NULL;
    }
    struct checksum_compare_result *result = &comparison->results[comparison->count++];
    *result = (struct checksum_compare_result){.node = node, .hash = hash};
    return result;
}

/* Whether a majority of the voters has reported `hash`. */
static bool is_majority(const struct checksum_compare *comparison,
                        const struct raft_configuration *configuration,
                        uint64_t hash)
{
    struct raft_tally tallies[REPLICAS_MAX];
    for (size_t i = 0; i < comparison->count; i++) {
        const struct checksum_compare_result *result = &comparison->results[i];
        tallies[i] = (struct raft_tally){.id = result->node, .value = result->hash == hash};
    }
    return raft_configuration_agreed(configuration, tallies, comparison->count) > 0;
}

enum checksum_compare_answer checksum_compare_decide(const struct checksum_compare *comparison,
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
            find_result(comparison, members[i]) == NULL) {
            return COMPARISON_OPEN;
        }
    }
    return count > 0 ? COMPARISON_SPLIT : COMPARISON_OPEN;
}

bool checksum_compare_is_unanimous(const struct checksum_compare *comparison,
                                   const struct raft_configuration *configuration)
{
    node_id members[REPLICAS_MAX];
    const size_t count = raft_configuration_members(configuration, members);
    for (size_t i = 0; i < count; i++) {
        const struct checksum_compare_result *result = find_result(comparison, members[i]);
        if (result == NULL || result->hash != comparison->results[0].hash) {
            return false;
        }
    }
    return count > 0;
}
