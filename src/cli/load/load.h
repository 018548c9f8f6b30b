/* The load generator of `quorate bench` and of `make bench`: one thread, epoll, any protocol.
 *
 * DESIGN
 *
 * It often shares processors with what it measures, so it must cost little: one read and one write
 * for each connection that is ready, and no allocation once its buffers have grown.
 *
 * There are clients x pipeline places for a request in flight. A closed loop fills a place as soon
 * as it is free, which finds the highest rate. But it stops asking while the server stalls, so that
 * a stall is hardly seen in its percentiles (coordinated omission). An open loop has a schedule:
 * a request takes any free place when it is due, or waits for one, and its latency counts from when
 * it was due. The generator sleeps until then on a timer without slack; spinning would take a
 * processor from the server. How late it still was is measured and shown.
 */
#ifndef Q_CLI_LOAD_LOAD_H
#define Q_CLI_LOAD_LOAD_H

#include "base/bytes.h"
#include "cli/load/latencies.h"
#include "cli/text/output.h"

#define LOAD_KEY_SIZE   16
#define LOAD_KEYS_MAX   10000000000 /* A key has ten digits. */
#define LOAD_ERROR_SIZE 400

typedef uint16_t (*load_slot_fn)(struct bytes key);

struct load_plan {
    const struct load_protocol *protocol;
    const char *nodes;    /* HOST:PORT,... */
    load_slot_fn slot_of; /* Not NULL: requests go to the leader of their key's hash slot. */
    const char *keyspace; /* Its name or number. */
    const char *level;    /* Empty: the keyspace's. */

    size_t client_count;
    size_t pipeline;
    uint64_t rate; /* Requests a second; 0: a closed loop. */
    uint64_t warm_up_us;
    uint64_t duration_us;
    int timeout_ms;

    bool fills; /* Writes each key once, without a warm-up and however long it takes. */
    uint64_t read_percent;
    uint64_t key_count;
    bool is_zipf;
    size_t value_size;

    uint64_t interval_us; /* Not 0: a line is printed so often. */
    enum cli_output output;
    FILE *out;
};

struct load_result {
    uint64_t measured_us;
    uint64_t operations;     /* Done within that time. */
    uint64_t all_operations; /* With those before and after it. */
    uint64_t misses;         /* Of all operations: reads that found no key. */
    uint64_t errors;         /* Replies that count as neither operations nor latencies. */
    uint64_t unsent;         /* Were due, and found no place; they count as latencies. */
    struct latencies latencies;
    struct latencies lag;        /* From when a request was due and had a place, until sent. */
    char error[LOAD_ERROR_SIZE]; /* The first error reply, or why the run failed. */
};

/* Runs the load to its end, or until SIGINT, into a zeroed `result`. False: a node could not be
 * reached, went away or stayed silent, and only result->error means anything. */
bool load_run(const struct load_plan *plan, struct load_result *result);

#endif
