/* server/memory/memory_host: the ledger holds compactions back only while it ticks. */
#include "base/err.h"
#include "harness/temporary_directory.h"
#include "harness/test.h"
#include "server/server_private.h"
#include "store/rocks/compaction_gate.h"

#define MIB ((uint64_t)1024 * 1024)

/* The start of the next cell may compact. So may the ingestion for which a stopping node waits,
 * and that node ends requests of any size. */
TEST(no_request_holds_compactions_back_after_a_start_or_once_the_node_is_stopping)
{
    static struct server server;
    struct temporary_directory directory;
    temporary_directory_make(&directory);
    char error[512];
    const struct rocks_settings settings = {.urgency = &server.flush_thread.urgency,
                                            .cache_size = MIB};
    REQUIRE(rocks_open_below_cache(directory.path, &settings, &server.rocks, error, sizeof error) ==
            Q_OK);
    const struct write_cache_options options = {.memory_max = 4 * MIB,
                                                .flusher = flush_thread_init(&server.flush_thread)};
    server.write_cache = write_cache_new(server.rocks, &options);
    server.config.cell_count = 1;
    server.config.table_memory = options.memory_max;
    server.config.memory =
        (struct memory_budget){.size = 80 * MIB, .rows = options.memory_max, .command = 40 * MIB};
    row_limit_init(&server);
    memory_host_init(&server);
    const struct compaction_gate *gate = rocks_compaction_gate(server.rocks);

    ledger_take(&server.memory.ledger, 30 * MIB);
    EXPECT(gate->terms.start_max < 80 * MIB);
    memory_host_started(&server);
    EXPECT(gate->terms.start_max == UINT64_MAX && gate->terms.growth_max == UINT64_MAX);

    ledger_take(&server.memory.ledger, 35 * MIB);
    EXPECT(gate->terms.start_max < 80 * MIB);
    memory_host_stop(&server);
    ledger_take(&server.memory.ledger, 40 * MIB);
    EXPECT(gate->terms.start_max == UINT64_MAX && gate->terms.growth_max == UINT64_MAX);

    server.write_cache->ops->close(server.write_cache);
    server.rocks->ops->close(server.rocks);
    temporary_directory_remove(&directory);
}
