/* Loads an RDB file into a cluster while it is read, in bounded memory: from disk, or as the
 * snapshot of a replication stream.
 *
 * Keys are written in pipelined batches by the writer of `quorate restore`, which repeats commands
 * across elections and lost connections without duplicating an element. Functions are loaded with
 * FUNCTION LOAD REPLACE. The file's checksum comes last, so keys may already have been written when
 * it turns out to be wrong.
 */
#ifndef Q_CLI_RDB_LOADER_H
#define Q_CLI_RDB_LOADER_H

#include "cli/connect/cluster_session.h"
#include "cli/rdb/input.h"

struct rdb_loader {
    /* Fills `out` with exactly `size` bytes, and may block. Called for a few bytes at a time, and
     * never for bytes beyond the end of the file. Returns Q_OK, or Q_EAGAIN if the input ends
     * first. Any other error is passed on. */
    int (*read)(void *context, uint8_t *out, size_t size);
    /* Returns the number or name of the keyspace that a database fills, valid until the next call,
     * or NULL to leave the database out. Called before the database's first key. */
    const char *(*keyspace_of)(void *context, uint64_t database);
    /* May be NULL. Called for each auxiliary field, such as "aof-base". */
    void (*take_aux)(void *context, struct bytes name, struct bytes value);
    /* May be NULL. Called for each key that is written, or would be in a dry run. */
    void (*take_key)(void *context, uint64_t database, struct bytes key);
    /* May be NULL. Called with the code of each library that is about to be loaded. */
    void (*take_library)(void *context, struct bytes code);
    void *context;
    struct locator *locator; /* Borrowed. */
    bool replaces;           /* Keys may exist already, so each collection is deleted first. */
    bool skips_modules; /* Keys of modules are counted and left out, instead of failing the load. */
    bool skips_functions; /* Function libraries are counted and left out. */
    bool keeps_expired;   /* Keys and fields whose time has passed are written, too. */
    bool is_dry;          /* Reads, checks and counts, and connects to nothing. */
    /* Output; also up to date during a callback. */
    uint64_t keys;    /* Keys written. */
    uint64_t expired; /* Keys left out because they had expired. */
    uint64_t module_keys;
    uint64_t functions;
    uint64_t size;     /* Bytes of the file; set at its end. */
    bool has_checksum; /* Set at the file's end. */
    /* The file says that it is from a Redis Cluster node. Older files never do. */
    bool is_of_cluster;
    /* The load failed because Valkey saved the file during a slot migration. */
    bool was_importing_slots;
    char error[RDB_ERROR_SIZE];
};

/* Reads one file to its end, and closes the connection. Q_OK means that the file is intact and the
 * cluster has acknowledged all of it.
 *
 * Otherwise `error` names the key or the offset, and the result is Q_EPROTO (damaged, truncated or
 * unsupported), Q_ETOOBIG, Q_EINVAL (the cluster refuses), Q_EUNAVAILABLE (no progress within the
 * timeout), or the error of `read`.
 */
int rdb_loader_run(struct rdb_loader *loader);

#endif
