/* Simulated clients that test cross-shard transactions, in MULTI, scripts and single commands.
 * - They append to lists and read them, which sim/check/models/serial.h checks.
 * - They transfer amounts between accounts. Every read must find a sum of 0, including a read that
 *   finds the accounts with KEYS.
 * - They rename or copy a set of many pages, which must always be complete and under one key.
 *
 * One more client, the pauser, reads the accounts one by one while writes are paused, as a backup
 * reads shards.
 */
#ifndef Q_SIM_WORKLOAD_TRANSACTIONS_CROSS_SHARD_H
#define Q_SIM_WORKLOAD_TRANSACTIONS_CROSS_SHARD_H

#include "node/router/cross_shard/pause.h"
#include "sim/check/models/serial.h"
#include "sim/run/options.h"
#include "sim/workload/actor.h"
#include "sim/workload/transactions/deadlines.h"

#define CROSS_SHARD_ACCOUNTS 5

enum cross_kind {
    CROSS_MULTI,
    CROSS_SCRIPT,
    CROSS_PLAIN, /* One command on one list. */
    CROSS_TRANSFER,
    CROSS_AUDIT,
    CROSS_RENAME,
    CROSS_COUNT_SET
};

struct cross_client {
    enum cross_kind kind;
    uint32_t number; /* The transaction's number in `serial`. */
    uint32_t reads;  /* A bit for each list to read. */
    uint32_t appends;
    uint32_t repeat_count; /* Retries with the request id after an unknown outcome. */
    uint32_t hidden;       /* A script does not declare the lists below this index. */
    char request_id[48];   /* Empty = none. */
    bool is_closing;
    bool has_watch_failed; /* WATCH was refused, so EXEC must be refused too. */
};

enum pause_step { PAUSE_NONE, PAUSE_BEGINNING, PAUSE_READING, PAUSE_ENDING };

struct cross_clients {
    struct cross_client all[CROSSERS_MAX];
    struct serial serial;
    struct deadlines deadlines;
    uint32_t closing_list; /* The next list of the final reads, which cycle through all lists. */
    uint32_t closed_count; /* Final reads in a row that found nothing new; done at SERIAL_LISTS. */
    /* State of the pauser. */
    struct write_pause pause;
    enum pause_step step;
    struct actor *pauser;
    uint64_t pause_at_us;
    uint32_t read_count;
    int64_t sum;
};

void cross_clients_init(struct world *world);
void cross_clients_deinit(struct world *world);

#endif
