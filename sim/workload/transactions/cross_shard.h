/* Clients that use keys of different shards together, in MULTI, scripts and single commands.
 *
 * They append to lists and read them, which sim/check/models/serial.h judges. They transfer amounts
 * between accounts, whose sum every read must find to be 0, also one that lists them with KEYS.
 * They rename or copy a set of many pages, which must always be whole and in one place. One more
 * client reads the accounts one by one while writes are paused, as a backup reads shards.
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
    uint32_t number; /* In the history of the lists. */
    uint32_t reads;  /* A bit for each list. */
    uint32_t appends;
    uint32_t repeat_count; /* With a request id, after an outcome that was unknown. */
    uint32_t hidden;       /* How many of a script's keys it does not declare. */
    char request_id[48];   /* Empty = none. */
    bool is_closing;
    bool has_watch_failed; /* It was refused, so EXEC is too. */
};

enum pause_step { PAUSE_NONE, PAUSE_BEGINNING, PAUSE_READING, PAUSE_ENDING };

struct cross_clients {
    struct cross_client all[CROSSERS_MAX];
    struct serial serial;
    struct deadlines deadlines;
    uint32_t closing_list; /* At the end the lists are read in turn, ... */
    uint32_t closed_count; /* ... until as many reads in a row have found nothing new. */
    /* Of the one that pauses. */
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
