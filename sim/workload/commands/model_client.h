/* Simulated clients that each own one value and compare every reply with its model
 * (sim/check/models/value_model.h).
 *
 * Most writes have a request id and are repeated until their outcome is known. If it stays unknown,
 * the client starts over with another key. With the option `database` they SELECT that number,
 * which creates a provisional keyspace that their first write claims.
 */
#ifndef Q_SIM_WORKLOAD_COMMANDS_MODEL_CLIENT_H
#define Q_SIM_WORKLOAD_COMMANDS_MODEL_CLIENT_H

#include "sim/check/models/value_model.h"

struct world;

struct model_client {
    struct value_model model; /* What the key holds. */
    struct value_model next;  /* What it holds once the step is done. */
    struct model_step step;
    char request_id[64]; /* Of the step; empty = none. */
    uint32_t steps;
    uint32_t keys;     /* That it has used. */
    uint32_t attempts; /* Of the step since its outcome became unknown; 0 = it is not. */
    bool is_closed;
};

void model_clients_init(struct world *world);
void model_clients_deinit(struct world *world);

#endif
