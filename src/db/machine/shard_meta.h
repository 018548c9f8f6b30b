/* The counters and log position of a shard, which are stored with every batch. */
#ifndef Q_DB_MACHINE_SHARD_META_H
#define Q_DB_MACHINE_SHARD_META_H

#include "core/hlc/hlc.h"
#include "core/raft/configuration.h"
#include "db/machine/layout.h"

/* What is stored under META, little endian in this order, 8 bytes each but the members. */
struct shard_meta {
    uint64_t applied_index;
    uint64_t applied_term;
    hlc_time shard_time; /* Largest leader stamp applied. */
    uint64_t list_count; /* Collections in the layout of 0.1.0. */
    uint64_t id_rows;
    uint64_t id_bytes;
    uint64_t id_evicted_ms; /* Ids at or below this time may have been forgotten. */
    /* Rows of EXPIRY: a shard that has none pays nothing for expiry. */
    uint64_t expiring_count;
    uint64_t expiring_from_ms; /* None of them before; 0 while there are none. */
    /* Members of the group as of applied_index; none in a state that is older than this field. */
    struct raft_configuration members;
    struct layout layout; /* Behind the members. */
};

#endif
