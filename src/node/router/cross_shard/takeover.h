/* Limits takeovers: plain commands that become transactions in order to queue for a lock. Only a
 * cluster of version 3 has them.
 *
 * A takeover holds the lock itself and turns other commands away. Those would become takeovers too,
 * so without a limit, one stall would leave a hot key with a queue of transactions that never
 * empties. So a gate admits one command, and stays closed until a gap after that command has ended;
 * the other commands retry during the gap. If they are still turned away after it, the key is in
 * constant use by transactions, and the gate admits them all as one batch.
 */
#ifndef Q_NODE_ROUTER_CROSS_SHARD_TAKEOVER_H
#define Q_NODE_ROUTER_CROSS_SHARD_TAKEOVER_H

#include <stdbool.h>
#include <stdint.h>

/* Zeroed = open. */
struct takeover_gate {
    uint64_t opens_ms;       /* The end of the gap. */
    uint64_t batch_until_ms; /* 0 = a batch may come next. */
    uint32_t running;
};

bool takeover_gate_admit(struct takeover_gate *gate, uint64_t now_ms);
/* Call these when the transaction of an admitted command begins and ends. */
void takeover_gate_enter(struct takeover_gate *gate);
void takeover_gate_leave(struct takeover_gate *gate, uint64_t now_ms);
/* Call it when that transaction has failed, which suggests a stall: no batch follows. */
void takeover_gate_fail(struct takeover_gate *gate, uint64_t now_ms);

#endif
