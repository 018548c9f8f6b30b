/* Loads an RDB file into a cluster while it is read, in bounded memory: from disk, or as the
 * snapshot of a replication stream.
 *
 * Keys are written in pipelined batches by the writer of `quorate restore`, which repeats commands
 * across elections and lost connections without doubling an element. Functions are loaded with
 * FUNCTION LOAD REPLACE. The checksum comes last, so keys may have been written when it fails.
 */
#ifndef Q_CLI_RDB_LOADER_H
#define Q_CLI_RDB_LOADER_H

#include "cli/connect/cluster_session.h"
#include "cli/rdb/input.h"

struct rdb_loader {
    /* Fills `out` with exactly `size` bytes, and may block. It is called for a few bytes at a time,
     * and never for one beyond the end of the file. Q_OK; Q_EAGAIN if the input ends first; any
     * other error is passed on. */
    int (*read)(void *context, uint8_t *out, size_t size);
    /* The number or name of the keyspace that a database fills, valid until the next call; NULL
     * leaves the database out. Called before the database's first key. */
    const char *(*keyspace_of)(void *context, uint64_t database);
    /* May be NULL. An auxiliary field, such as "aof-base". */
    void (*take_aux)(void *context, struct bytes name, struct bytes value);
    /* May be NULL. A key that is written, or would be in a dry run. */
    void (*take_key)(void *context, uint64_t database, struct bytes key);
    /* May be NULL. The code of a library that is about to be loaded. */
    void (*take_library)(void *context, struct bytes code);
    void *context;
    struct locator *locator; /* Borrowed. */
    bool replaces;           /* Keys may exist already, so each collection is deleted first. */
    bool skips_modules;      /* Keys of modules are counted and left out. Otherwise they fail. */
    bool skips_functions;    /* They are counted and left out. */
    bool keeps_expired;      /* Keys and fields whose time has passed are written, too. */
    bool is_dry;             /* Reads, checks and counts, and connects to nothing. */
    /* Out; also current during a callback. */
    uint64_t keys;    /* Written. */
    uint64_t expired; /* Left out because their time had passed. */
    uint64_t module_keys;
    uint64_t functions;
    uint64_t size;      /* Bytes of the file; set at its end. */
    bool has_checksum;  /* Likewise. */
    bool is_of_cluster; /* The file says that it is of a cluster's node. Older ones never do. */
    bool was_importing_slots; /* It failed because Valkey saved it during a slot migration. */
    char error[RDB_ERROR_SIZE];
};

/* Reads one file to its end and closes the connection. Q_OK: the file is sound and the cluster has
 * acknowledged all of it. Otherwise `error` names the key or the offset, with Q_EPROTO (damaged,
 * truncated or unsupported), Q_ETOOBIG, Q_EINVAL (the cluster refuses), Q_EUNAVAILABLE (no progress
 * for timeout_ms), or the error of `read`. */
int rdb_loader_run(struct rdb_loader *loader);

#endif
