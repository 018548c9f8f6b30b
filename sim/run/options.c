#include "sim/run/options.h"

#include "base/check.h"
#include "sim/fault/benign.h"
#include "sim/fault/catch_up.h"
#include "sim/run/partitions.h"

const char *fault_name(enum fault_class class)
{
    static const char *const NAMES[] = {
#define X(name, text) text,
        FAULT_MAP(X)
#undef X
    };
    return NAMES[class];
}

bool fault_is_damage(enum fault_class class)
{
    return class >= FAULT_ROT && class <= FAULT_SWAP;
}

/* ---- plain (simplest) values ---- */

void sim_options_plain(struct sim_options *out, uint64_t seed)
{
    *out = (struct sim_options){
        .seed = seed,
        .verbose = out->verbose,
#define X(type, field, name, min, max, plain, text) .field = (plain),
        OPTION_MAP(X)
#undef X
            .network =
            {
#define X(type, field, name, min, max, plain, text) .field = (plain),
                NETWORK_OPTION_MAP(X)
#undef X
            },
    };
}

/* ---- consistency of options ---- */

static bool partition_fits(const struct sim_options *options)
{
    const uint32_t nodes = options->partition_nodes;
    return nodes == 0 || (partitions_nodes_are_enumerated(nodes) && options->node_count == nodes &&
                          options->partition_pattern < partitions_pattern_count(nodes) &&
                          options->partition_leader >= 1 && options->partition_leader <= nodes);
}

bool sim_options_fit(const struct sim_options *options, const char **out_error)
{
    *out_error = "";
    if (options->election_min_ms > options->election_max_ms) {
        *out_error = "election_min_ms must be at most election_max_ms";
    } else if (options->heartbeat_ms >= options->election_min_ms) {
        *out_error = "heartbeat_ms must be below election_min_ms";
    } else if (options->node_count + options->joiner_count > SIM_NODES_MAX) {
        *out_error = "nodes and joiners together are too many";
    } else if (options->benign != BENIGN_OFF && options->node_count < 3) {
        *out_error = "benign needs at least 3 nodes";
    } else if (options->evicts && options->steward_every_us == 0) {
        *out_error = "evicts needs steward_every_us";
    } else if (catch_up_misfit(options) != NULL) {
        *out_error = catch_up_misfit(options);
    } else if (!partition_fits(options)) {
        *out_error = "partition_nodes must be 0, 3 or 5 and equal to nodes, with a pattern and a "
                     "leader of these";
    }
    return **out_error == '\0';
}

/* ---- sets of faults ---- */

bool fault_set_has(const struct fault_set *set, enum fault_class class, uint64_t number)
{
    Q_CHECK(number > 0);
    if (!set->is_limited) {
        return true;
    }
    const uint64_t bit = number - 1;
    return number <= FAULTS_NAMED_MAX && (set->bits[class][bit / 64] >> bit % 64 & 1) != 0;
}

void fault_set_add(struct fault_set *set, enum fault_class class, uint64_t number)
{
    Q_CHECK(number > 0 && number <= FAULTS_NAMED_MAX);
    const uint64_t bit = number - 1;
    set->is_limited = true;
    set->bits[class][bit / 64] |= UINT64_C(1) << bit % 64;
}
