/* The counters and log position of a shard, which are stored with every batch. */
#ifndef Q_DB_MACHINE_SHARD_META_H
#define Q_DB_MACHINE_SHARD_META_H

#include "core/hlc/hlc.h"
#include "core/raft/configuration.h"
#include "db/machine/layout.h"

/* Stored in the shard's META row in this order, little endian, 8 bytes for each number. */
struct shard_meta {
    uint64_t applied_index;
    uint64_t applied_term;
    hlc_time shard_time; /* The largest entry timestamp applied. */
    uint64_t list_count; /* Number of collections in the layout of release 0.1.0. */
    uint64_t id_rows;
    uint64_t id_bytes;
    uint64_t id_evicted_ms; /* Request ids at or below this time may have been forgotten. */
    /* Number of rows in the expiry index; a shard that has none pays nothing for expiry. */
    uint64_t expiring_count;
    uint64_t expiring_from_ms; /* No such row is earlier; 0 while there are none. */
    /* Members of the group as of applied_index; none in a state that is older than this field. */
    struct raft_configuration members;
    struct layout layout; /* Stored after the members. */
};

#endif
