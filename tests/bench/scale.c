/* `make bench NAME=scale`: what the nodes of a large cluster say to each other, in simulated time.
 *
 * usage: scale [--seconds S] [--shards N]
 *
 * Production nodes in one process (tests/harness/crowd): 10, 30 and 100 of them with N shards of
 * three replicas, and with N shards for each 100 nodes; idle, and with one shard in ten written to
 * five times a second. Prints Markdown: messages and bytes that a node sends in a second, and how
 * often it wakes up. The same each time. */
#include "base/check.h"
#include "base/cursor.h"
#include "harness/crowd.h"

#include <stdio.h>
#include <stdlib.h>

#define SETTLE_MS       20000
#define WRITES_EVERY_MS 200
#define QUIET_AFTER_MS  500

struct row {
    size_t nodes;
    uint16_t shards;
    uint32_t quiet_after_ms;
    bool writes;
};

static uint64_t sum_of(const uint64_t *of, const enum peer_message_type *types, size_t count)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < count; i++) {
        sum += of[types[i]];
    }
    return sum;
}

static void measure(struct crowd *crowd, const struct row *row, uint64_t seconds)
{
    static const enum peer_message_type RAFT[] = {PEER_RAFT, PEER_RAFT_BATCH};
    static const enum peer_message_type MAP[] = {PEER_MAP_ASK, PEER_MAP};
    uint64_t writes = 0;
    crowd_clear(crowd);
    for (uint64_t ms = 0; ms < seconds * 1000; ms += WRITES_EVERY_MS / 10) {
        /* Spread over the time: a tenth of them each time. */
        const size_t tenth = ms / (WRITES_EVERY_MS / 10) % 10;
        for (size_t i = tenth * 10; row->writes && i < crowd->map->shard_count; i += 100) {
            crowd_write(crowd, i);
            writes++;
        }
        crowd_run(crowd, WRITES_EVERY_MS / 10);
    }
    const double per = (double)(crowd->count * seconds);
    const uint64_t *messages = crowd->traffic.messages;
    printf("| %zu | %zu | %s%s | %.0f | %.0f | %.0f | %.1f | %.1f | %.0f |", crowd->count,
           crowd->map->shard_count, row->writes ? "one in ten written to" : "idle",
           row->quiet_after_ms > 0 ? "" : ", never quiet", (double)crowd_messages(crowd) / per,
           (double)sum_of(messages, RAFT, 2) / per, (double)messages[PEER_ALIVE] / per,
           (double)sum_of(messages, MAP, 2) / per, (double)crowd_bytes(crowd) / per / 1000,
           (double)crowd->turns / per);
    if (writes > 0) {
        printf(" %.1f", (double)sum_of(messages, RAFT, 2) / (double)writes);
    }
    printf(" |\n");
    (void)fflush(stdout);
    Q_CHECK(crowd->writes_failed == 0);
}

static void run(const struct row *row, uint64_t seconds)
{
    struct crowd crowd;
    crowd_open(&crowd, row->nodes, row->shards, 3, row->quiet_after_ms);
    crowd_run(&crowd, SETTLE_MS);
    Q_CHECK(crowd_is_settled(&crowd));
    measure(&crowd, row, seconds);
    if (row->quiet_after_ms > 0) {
        struct row writes = *row;
        writes.writes = true;
        measure(&crowd, &writes, seconds);
    }
    crowd_close(&crowd);
}

int main(int argc, char **argv)
{
    int64_t seconds = 10;
    int64_t shards = 1000;
    for (int i = 1; i + 1 < argc; i += 2) {
        const struct bytes name = bytes_of_text(argv[i]);
        int64_t *out = bytes_equal(name, bytes_of_text("--seconds")) ? &seconds : &shards;
        Q_CHECK(bytes_to_int64(bytes_of_text(argv[i + 1]), out) && *out > 0);
    }
    Q_CHECK(shards <= CLUSTER_SHARDS_MAX);
    static const size_t NODES[] = {10, 30, 100};
    printf("| nodes | shards | | messages/s | of Raft | ALIVE | of the map | KB/s | turns/s |"
           " of Raft per write, all nodes |\n"
           "|---|---|---|---|---|---|---|---|---|---|\n");
    for (size_t i = 0; i < sizeof NODES / sizeof NODES[0]; i++) {
        const struct row same = {NODES[i], (uint16_t)shards, QUIET_AFTER_MS, false};
        run(&same, (uint64_t)seconds);
    }
    for (size_t i = 0; i + 1 < sizeof NODES / sizeof NODES[0]; i++) {
        const struct row fewer = {NODES[i], (uint16_t)((size_t)shards * NODES[i] / 100),
                                  QUIET_AFTER_MS, false};
        run(&fewer, (uint64_t)seconds);
    }
    const struct row awake = {100, (uint16_t)shards, 0, false};
    run(&awake, (uint64_t)seconds);
    return 0;
}
