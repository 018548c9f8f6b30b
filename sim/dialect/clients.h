/* The simulated clients of a dialect run. They record their requests in bed->order, the history of
 * the current round. */
#ifndef Q_SIM_DIALECT_CLIENTS_H
#define Q_SIM_DIALECT_CLIENTS_H

#include "sim/dialect/testbed.h"

#define DIALECT_CLIENTS 4

struct dialect_client {
    struct dialect_clients *all;
    uint32_t session;
    struct buf metadata; /* Causal metadata; kept across rounds, view changes and reshards. */
};

struct dialect_clients {
    struct dialect_client each[DIALECT_CLIENTS];
    size_t running;
    uint32_t last_value;
};

/* Sends one request to the host at `place`, and records it in the round's history. */
enum history_outcome dialect_client_send(struct testbed *bed,
                                         struct dialect_client *client,
                                         enum order_verb verb,
                                         uint32_t key,
                                         node_id place);

void dialect_clients_init(struct dialect_clients *clients);
void dialect_clients_deinit(struct dialect_clients *clients);
/* Writes the keys that `values` has as absent. The writes must succeed. Blocks. */
void dialect_clients_fill(struct testbed *bed,
                          struct dialect_clients *clients,
                          const uint32_t values[ROUND_KEYS]);
/* Sends random requests to random hosts until the round's disturbances have ended. Blocks. */
void dialect_clients_work(struct testbed *bed, struct dialect_clients *clients);
/* Reads every key at every member of a converged cluster. They must answer, and agree. Blocks. */
void dialect_clients_read_all(struct testbed *bed,
                              struct dialect_clients *clients,
                              uint32_t out_values[ROUND_KEYS]);

#endif
