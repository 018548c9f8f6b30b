/* Connects the server's consumers of memory to the memory ledger (base/resources/ledger.h). Each
 * has an *account* there. A *claim* is a command's request for memory, and an account *drains* when
 * it frees memory for a claim that waits. */
#include "server/memory/memory_host.h"

#include "base/min_max.h"
#include "net/listener/connection_memory.h"
#include "server/memory/allocator.h"
#include "server/server_private.h"
#include "store/rocks/compaction_gate.h"

#include <inttypes.h>

/* 1/HEADROOM_PART of the budget is left for the program's own pages and for other threads. */
#define HEADROOM_PART 16
/* The least that a cell uses outside its accounts. */
#define OTHER_MIN ((uint64_t)6 * 1024 * 1024)
/* For this long after the process was near its budget, it keeps no free pages. */
#define NEAR_MS 5000
/* The ledger keeps some memory free for commands (its "room"). A large write-back cache may fill
 * that room, except for 1/ROOM_PART of it, or ROOM_MIN bytes if that is more. */
#define ROOM_PART 12
#define ROOM_MIN  ((uint64_t)16 * 1024 * 1024)

static bool is_over(const struct memory_ledger *ledger, enum ledger_account_id id)
{
    return ledger->accounts[id].used > ledger_limit(ledger, id, UINT64_MAX);
}

/* Flushes the write-back cache for a waiting claim, and returns true while the rows that it had
 * when the claim began to wait are still being flushed. Later rows do not count, or steady writes
 * would starve the claim. */
static bool drain_write_cache(struct server *server)
{
    struct memory_host *host = &server->memory;
    const struct memory_ledger *ledger = &host->ledger;
    if (ledger->accounts[LEDGER_COMPACTION].is_draining) {
        /* The claim waits for a compaction to free memory. The cache shrinks only after that, so
         * its flush begins anew then. */
        host->flush_drain = 0;
        return false;
    }
    if (ledger->draining_for == 0 ||
        !(is_over(ledger, LEDGER_WRITE_CACHE) || is_over(ledger, LEDGER_LOG))) {
        return false;
    }
    const struct write_cache_stats stats = write_cache_stats(server->write_cache);
    if (host->flush_drain != ledger->drain_number) {
        host->flush_drain = ledger->drain_number;
        host->flush_goal = stats.flushes + stats.dirty_layers;
        (void)server->write_cache->ops->flush(server->write_cache,
                                              false); /* A failure is reported later. */
    }
    atomic_store(&server->flush_thread.urgency.is_urgent, true);
    return stats.flushes < host->flush_goal && stats.dirty_layers > 0;
}

/* Startup applies entries before the event loop runs, so it blocks here until memory is freed. */
static void drain_for_start(struct server *server)
{
    const struct memory_ledger *ledger = &server->memory.ledger;
    compaction_gate_drain(rocks_compaction_gate(server->rocks),
                          ledger->accounts[LEDGER_COMPACTION].limit);
    if (write_cache_stats(server->write_cache).unflushed >
        ledger->accounts[LEDGER_WRITE_CACHE].limit) {
        (void)server->write_cache->ops->flush(server->write_cache,
                                              true); /* A failure is reported later. */
    }
    allocator_release();
}

static void sync_accounts(void *context)
{
    struct server *server = context;
    struct memory_host *host = &server->memory;
    struct memory_ledger *ledger = &host->ledger;
    struct ledger_account *accounts = ledger->accounts;
    const bool is_short = ledger->terms.is_urgent || ledger->tick_at_ms < host->near_until_ms;
    if (host->is_short != is_short) {
        host->is_short = is_short;
        allocator_set_short(host->is_short);
    }
    if (server->node == NULL) {
        drain_for_start(server);
    }
    const struct compaction_memory compaction =
        compaction_gate_update(rocks_compaction_gate(server->rocks), ledger->terms);
    accounts[LEDGER_COMPACTION].used = compaction.held;
    ledger->compaction_wanted = compaction.wanted;
    row_limit_apply(server);
    accounts[LEDGER_WRITE_CACHE].used = write_cache_stats(server->write_cache).memory;
    accounts[LEDGER_WRITE_CACHE].is_draining =
        drain_write_cache(server) ||
        (is_over(ledger, LEDGER_WRITE_CACHE) && server->row_limit.is_shrinking);
    accounts[LEDGER_CLIENTS].used = server->client_memory.used;
    accounts[LEDGER_CLIENTS].is_draining = ledger->draining_for != 0 &&
                                           is_over(ledger, LEDGER_CLIENTS) &&
                                           host->clients_drain != ledger->drain_number;
}

/* Returns this cell's part of the process's resident memory: its own cached rows and logs, plus an
 * equal share of what is not rows or logs of any cell. */
static uint64_t own_resident_size(struct server *server)
{
    const uint64_t size = allocator_anonymous_size();
    const size_t cells = server->config.cell_count;
    if (cells == 1) {
        return size;
    }
    const uint64_t of_all_cells = row_limit_shrinkable(server);
    return server->row_limit.shrinkable + minus_u64(size, of_all_cells) / cells;
}

/* Measures the cell's resident memory for the ledger. If the process is near its budget or a
 * command wants memory, free pages are first returned to the kernel, so that they do not count. */
static uint64_t measure_resident(void *context)
{
    struct server *server = context;
    const struct memory_ledger *ledger = &server->memory.ledger;
    const uint64_t size = own_resident_size(server);
    if (size >= allocator_near_size(ledger->capacity)) {
        server->memory.near_until_ms = ledger->tick_at_ms + NEAR_MS;
    } else if (ledger->claim_count == 0 && !server->memory.is_short) {
        return size;
    }
    allocator_release();
    return own_resident_size(server);
}

void memory_host_init(struct server *server)
{
    const struct config *config = &server->config;
    const struct memory_budget *budget = &config->memory;
    struct memory_ledger *ledger = &server->memory.ledger;
    if (budget->size == 0) {
        return;
    }
    server->memory = (struct memory_host){.is_short = server->memory.is_short};
    ledger_open(ledger, (budget->size - budget->size / HEADROOM_PART) / config->cell_count,
                budget->command, (struct ledger_host){server, sync_accounts, measure_resident});
    ledger->accounts[LEDGER_CLIENTS].max = config->client_memory_max;
    ledger->accounts[LEDGER_BULK].max = budget->bulk;
    ledger->accounts[LEDGER_LOG].max = budget->log;
    ledger->accounts[LEDGER_WRITE_CACHE].max = budget->rows;
    if (budget->rows > config->table_memory) {
        ledger->room_min =
            min_u64(ledger->room_max, max_u64(ledger->room_max / ROOM_PART, ROOM_MIN));
    }
    ledger->accounts[LEDGER_BLOCK_CACHE].used = budget->block_cache;
    ledger->accounts[LEDGER_OTHER].max = OTHER_MIN;
    /* Until the first tick, the log counts as full. */
    ledger->accounts[LEDGER_OTHER].used = OTHER_MIN + budget->log;
    server->client_memory.ledger = ledger;
}

static void release_compactions(struct server *server)
{
    (void)compaction_gate_update(rocks_compaction_gate(server->rocks), COMPACTION_UNLIMITED);
}

void memory_host_started(struct server *server)
{
    release_compactions(server);
}

void memory_host_turn(struct server *server)
{
    struct memory_host *host = &server->memory;
    const struct memory_ledger *ledger = &host->ledger;
    if (host->polled_tick_ms == ledger->tick_at_ms) {
        return;
    }
    host->polled_tick_ms = ledger->tick_at_ms;
    connections_poll_claims(&server->client_memory);
    /* Runs even after the claim has stopped waiting for clients, because more clients may stall. */
    if (ledger->draining_for != 0 && is_over(ledger, LEDGER_CLIENTS) &&
        !connections_drain(&server->client_memory, &host->flooded_drain)) {
        host->clients_drain = ledger->drain_number;
    }
}

static void sync_nothing(void *context)
{
    (void)context;
}

void memory_host_stop(struct server *server)
{
    /* Requests that end during shutdown still call it. */
    server->memory.ledger.host.sync = sync_nothing;
    if (server->write_cache != NULL) {
        release_compactions(server);
    }
}

void memory_host_print(const struct server *server, struct buf *out)
{
    const struct memory_ledger *ledger = &server->memory.ledger;
    buf_append_text(out, "# HELP quorate_memory_used_bytes Memory by account of the ledger; 0 "
                         "without a budget.\n# TYPE quorate_memory_used_bytes gauge\n");
    for (enum ledger_account_id id = 0; id < LEDGER_ACCOUNT_COUNT; id++) {
        buf_append_format(out, "quorate_memory_used_bytes{account=\"%s\"} %" PRIu64 "\n",
                          ledger_account_name(id), ledger->accounts[id].used);
    }
    metrics_number(out, "quorate_memory_waits_total", "counter",
                   "Times that a large command had to wait for memory.",
                   (double)ledger->waits_total);
}
