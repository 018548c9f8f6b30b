/* Simulated clients that each own one key and compare every reply with a model of its value
 * (sim/check/models/value_model.h).
 *
 * Most writes have a request id and are repeated until their outcome is known. If the outcome stays
 * unknown, the client starts over with another key. With the option `database` the clients SELECT
 * that database number. This creates a provisional keyspace, which may be replaced until the first
 * write claims it.
 */
#ifndef Q_SIM_WORKLOAD_COMMANDS_MODEL_CLIENT_H
#define Q_SIM_WORKLOAD_COMMANDS_MODEL_CLIENT_H

#include "sim/check/models/value_model.h"

struct world;

struct model_client {
    struct value_model model; /* The current value of the key. */
    struct value_model next;  /* The value after `step` has taken effect. */
    struct model_step step;
    char request_id[64]; /* Request id of `step`; empty = none. */
    uint32_t steps;
    uint32_t keys;     /* Number of keys used so far. */
    uint32_t attempts; /* Attempts since the outcome of `step` became unknown; 0 = not unknown. */
    bool is_closed;
};

void model_clients_init(struct world *world);
void model_clients_deinit(struct world *world);

#endif
