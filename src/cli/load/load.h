/* The load generator of `quorate bench` and of `make bench`: one thread, epoll, any protocol.
 *
 * It often shares processors with what it measures, so it must be cheap: one read and one write for
 * each connection that is ready, and no allocation once its buffers have grown.
 *
 * At most clients x pipeline requests are in flight; each occupies a "place". A closed loop fills a
 * place as soon as it is free, which finds the highest rate. But it stops sending while the server
 * stalls, so a stall hardly shows in its percentiles (coordinated omission).
 *
 * An open loop has a schedule: a request takes any free place when it is due, or waits for one, and
 * its latency counts from when it was due. The generator sleeps until then on a timer without
 * slack, because spinning would take a processor from the server. The generator's own lateness is
 * measured and shown.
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
    load_slot_fn slot_of; /* If not NULL, requests go to the leader of their key's hash slot. */
    const char *keyspace; /* The keyspace's name or number. */
    const char *level;    /* Consistency level. Empty means the keyspace's default. */

    size_t client_count;
    size_t pipeline;
    uint64_t rate; /* Requests per second; 0 = a closed loop. */
    uint64_t warm_up_us;
    uint64_t duration_us;
    int timeout_ms;

    bool fills; /* Writes each key once, without a warm-up and however long it takes. */
    uint64_t read_percent;
    uint64_t key_count;
    bool is_zipf;
    size_t value_size;

    uint64_t interval_us; /* If not 0, a line of statistics is printed at this interval. */
    enum cli_output output;
    FILE *out;
};

struct load_result {
    uint64_t measured_us;
    uint64_t operations;     /* Completed within `measured_us`. */
    uint64_t all_operations; /* Including those completed before and after that time. */
    uint64_t misses;         /* Reads that found no key, among all operations. */
    uint64_t errors;         /* Error replies, which count as neither operations nor latencies. */
    uint64_t unsent; /* Requests that were due but found no free place; they count as latencies. */
    struct latencies latencies;
    /* The delay from when a request was due and had a place until it was sent. */
    struct latencies lag;
    char error[LOAD_ERROR_SIZE]; /* The first error reply, or why the run failed. */
};

/* Runs the load to its end, or until SIGINT, and fills `result`, which must be zeroed. Returns
 * false if a node was unreachable, disconnected or stayed silent; then only result->error is
 * valid. */
bool load_run(const struct load_plan *plan, struct load_result *result);

#endif
