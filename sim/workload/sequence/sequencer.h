/* Simulated clients for the checker `sequence` (sim/check/sequence/sequence.h), called sequencers.
 *
 * They share a few keys in database 0, which has several shards, and in SEQUENCER_DATABASE. They
 * wake together, and send pipelines of writes, of reads and of both, over RESP or HTTP. Their bytes
 * arrive in pieces, and they sometimes hang up in the middle of a pipeline. After the faults, the
 * first one reads every key.
 */
#ifndef Q_SIM_WORKLOAD_SEQUENCE_SEQUENCER_H
#define Q_SIM_WORKLOAD_SEQUENCE_SEQUENCER_H

#include "sim/run/options.h"

#define SEQUENCER_DATABASE 13
#define SEQUENCER_KEYSPACE "db13"

/* The bits of the option `sequence_uses`: what is sent besides plain commands on one key. */
enum sequence_use {
    USES_DATABASES = 1,    /* SELECT. */
    USES_TRANSACTIONS = 2, /* MULTI, scripts, and commands on several keys. */
    USES_POPS = 4,
    USES_BLOCKING = 8,
    USES_IDS = 16,       /* Request ids, some of which are repeated. */
    USES_TRANSFERS = 32, /* MOVE and COPY between databases; with USES_DATABASES. */
    USES_LISTINGS = 64,  /* KEYS, DBSIZE and, with USES_HTTP, snapshots. */
    USES_FLUSH = 128,    /* FLUSHDB and FLUSHALL. */
    USES_WIDE = 256,     /* MSET and DEL of hundreds of keys. */
    USES_HTTP = 512,
    USES_SHARD_ORDER = 1024, /* Connections that are promised order only for each shard. */
    USES_ALL = 2047
};

struct sequencers;
struct world;

/* Returns NULL if the run has no such clients. The caller owns the result. */
struct sequencers *sequencers_new(struct world *world);
void sequencers_free(struct sequencers *sequencers);
/* Whether the run's sequencers use SEQUENCER_DATABASE. */
bool sequencers_have_database(const struct sim_options *options);
/* Checks the history at the end of the run. `sequencers` may be NULL. */
void sequencers_check(const struct sequencers *sequencers);

#endif
