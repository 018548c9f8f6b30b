/* The masters behind a Redis address: the server itself, the master of a replica, the replica that
 * has replaced it, or all masters of a Redis Cluster. */
#ifndef Q_CLI_FOLLOW_MASTERS_H
#define Q_CLI_FOLLOW_MASTERS_H

#include "cli/import/redis/connection.h"
#include "wire/replication.h"

#define MASTERS_MAX    256
#define KNOWN_MAX      512
#define MASTER_ID_SIZE (REPLICATION_ID_SIZE + 1)

/* With what its INFO said last. */
struct master {
    char address[IMPORT_NAME_SIZE];
    struct redis *redis; /* Owned; NULL after a failure. */
    char id[MASTER_ID_SIZE];
    uint64_t offset;
    char former_id[MASTER_ID_SIZE]; /* It shares that history ... */
    uint64_t former_offset;         /* ... up to here. */
    uint64_t backlog_offset;        /* A replica at this offset or later can continue. */
    bool has_importer;              /* One of its replicas is an importer. */
    uint16_t first_slot;
    uint64_t slots_digest;
};

/* The caller sets `options` and zeroes the rest. It is large: keep it on the heap. */
struct masters {
    const struct import_redis_options *options; /* Borrowed. */
    struct master items[MASTERS_MAX];           /* In the order of their slots. */
    size_t count;
    uint64_t slots_digest; /* Of how slots are divided among the masters; 0 = it is no cluster. */
    /* Servers that were named by the user or by other servers. */
    char known[KNOWN_MAX][IMPORT_NAME_SIZE];
    size_t known_count;
    char error[IMPORT_ERROR_SIZE];
};

/* Closes the connections, and remembers the known servers. */
void masters_close(struct masters *masters);
/* Finds the masters anew. Outside a cluster, one that continues the history `id` is preferred; `id`
 * may be empty. Q_OK, or Q_EUNAVAILABLE with `error`. */
int masters_find(struct masters *masters, const char *id);
/* Reads INFO of each master again. Q_OK; Q_ESTALE: one is no master any more, or slots have moved;
 * Q_EUNAVAILABLE. Both with `error`. */
int masters_refresh(struct masters *masters);
/* Sends a command to one master. Q_OK: it is redis_reply(master->redis). Q_EINVAL: the reply is an
 * error; Q_EUNAVAILABLE. Both with `error`. */
int masters_ask(struct masters *masters,
                struct master *master,
                const struct bytes *words,
                size_t count);
/* Takes the next replica from the text of INFO. An importer's address is empty. False: no more. */
bool masters_next_replica(struct bytes *info, char out_address[IMPORT_NAME_SIZE]);
/* Whether the master has executed the history `id` up to `offset`. */
bool master_has_history(const struct master *master, const char *id, uint64_t offset);

#endif
