/* The clients of a run with failovers. They use every running node, whichever cluster it is in.
 *
 * RESP clients run transactions on lists in the shards of `default`, which must be strictly
 * serializable (sim/check/models/serial.h), and load function libraries. One more client changes a
 * user. A "history" is what they do between load_open and load_close, on keys of its own.
 */
#ifndef Q_SIM_OPERATOR_LOAD_H
#define Q_SIM_OPERATOR_LOAD_H

#include "sim/check/violation.h"
#include "sim/world/testnet.h"

#define FAILOVER_CHECKER "failover"

/* For load_set_pause. A slow load changes no user, so that the cluster map comes to rest. */
#define LOAD_BUSY_MS 30
#define LOAD_SLOW_MS 1000

struct load;

/* The caller frees the result after all nodes have stopped. */
struct load *load_new(struct testnet *testnet, uint64_t seed, struct violation *violation);
void load_free(struct load *load);
/* The hooks that the testnet needs to run the front ends. */
struct testnet_hooks load_hooks(struct load *load);
/* Call after a node has started, and before it is freed. */
void load_attach(struct load *load, node_id place);
void load_detach(struct load *load, node_id place);
/* Call after each step of the testnet. */
void load_step(struct load *load);

void load_open(struct load *load);
/* A client waits for up to this long between two requests. */
void load_set_pause(struct load *load, uint64_t pause_ms);
/* Whether a transaction that writes to two shards is in flight. */
bool load_is_crossing_shards(const struct load *load);
/* A failover has made the cluster of `map`, and promises that the old one's writes are kept, and
 * that it acknowledges no more. */
void load_note_failover(struct load *load, uint64_t old_cluster_id, const struct cluster_map *map);
/* A recovery may have lost writes. This history's keys must then only be readable. */
void load_excuse(struct load *load);
/* Ends the history with reads of all that was written, and checks it. That is done once
 * load_is_closed. */
void load_close(struct load *load);
bool load_is_closed(const struct load *load);
/* The requests that have succeeded in all histories. */
uint64_t load_success_count(const struct load *load);

#endif
