#include "node/memory_turn.h"

#include "node/background/bulk_scan.h"
#include "node/context/context.h"
#include "node/control/backup/backup_snapshot.h"
#include "node/control/lifecycle/lifecycle.h"
#include "node/node.h"
#include "node/raft/apply/memory_limits.h"
#include "node/raft/stall_keepalive.h"
#include "node/router/read/async_read.h"
#include "node/router/request/requests.h"
#include "node/router/scatter/gather_memory.h"

/* Once requests have waited this long for memory, the node announces a stall, which extends request
 * deadlines. */
#define BUSY_MS 100

void node_memory_turn(struct node *node)
{
    struct node_context *ctx = node->ctx;
    struct memory_ledger *ledger = ctx->ledger;
    if (ledger->capacity == 0 || ctx->now_ms < ledger->tick_at_ms || ctx->failure != Q_OK) {
        return;
    }
    log_compaction_follow_ledger(node->control);
    ledger->accounts[LEDGER_BULK].used =
        bulk_scans_memory(ctx->scans) + memory_of_snapshots(node->groups);
    ledger->accounts[LEDGER_BULK].is_draining = backup_snapshots_follow_ledger(node->control);
    ledger->accounts[LEDGER_LOG].used = ctx->log_memory;
    /* The log is truncated before a ledger tick, so it shrinks one tick after the flush or the
     * compaction. */
    ledger->accounts[LEDGER_LOG].is_draining = ledger->accounts[LEDGER_WRITE_CACHE].is_draining ||
                                               ledger->accounts[LEDGER_COMPACTION].is_draining;
    const struct request_load load = requests_load(node->router);
    ledger->accounts[LEDGER_REQUESTS].used =
        load.bytes + load.result_bytes + (wal_appended(ctx->wal) - wal_durable(ctx->wal));
    ledger->accounts[LEDGER_HISTORIES].used = memory_of_histories(node->groups);
    ledger_tick(ledger, ctx->now_ms);
    if (ledger->claim_count == 0) {
        ctx->claims_from_ms = 0;
    } else if (ctx->claims_from_ms == 0) {
        ctx->claims_from_ms = ctx->now_ms;
    } else if (ctx->now_ms >= ctx->claims_from_ms + BUSY_MS) {
        stall_announce(node->groups);
    }
    async_read_poll_memory(node->router);
    gather_memory_poll(node->router);
}

uint64_t node_memory_deadline(const struct node *node)
{
    const struct memory_ledger *ledger = node->ctx->ledger;
    return ledger->capacity != 0 && gather_memory_is_used(node->router) ? ledger->tick_at_ms
                                                                        : ledger_deadline(ledger);
}
