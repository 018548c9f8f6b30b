/* Finds and queries the masters behind a Redis address: the server itself, the master of a replica,
 * the replica that has replaced a failed master, or all masters of a Redis Cluster. A "history" is
 * a Redis replication id. */
#ifndef Q_CLI_FOLLOW_MASTERS_H
#define Q_CLI_FOLLOW_MASTERS_H

#include "cli/import/redis/connection.h"
#include "wire/replication.h"

#define MASTERS_MAX    256
#define KNOWN_MAX      512
#define MASTER_ID_SIZE (REPLICATION_ID_SIZE + 1)

/* A master, with the values from its latest INFO. */
struct master {
    char address[IMPORT_NAME_SIZE];
    struct redis *redis; /* Owned; NULL after a failure. */
    char id[MASTER_ID_SIZE];
    uint64_t offset;
    char former_id[MASTER_ID_SIZE]; /* The history that the master had before `id`. */
    uint64_t former_offset;         /* The offset up to which the master shares `former_id`. */
    uint64_t backlog_offset;        /* A replica at this offset or later can continue. */
    bool has_importer;              /* One of the master's replicas is a Quorate importer. */
    uint16_t first_slot;
    uint64_t slots_digest;
};

/* The caller sets `options` and zeroes the rest. The struct is large, so keep it on the heap. */
struct masters {
    const struct import_redis_options *options; /* Borrowed. */
    struct master items[MASTERS_MAX];           /* In the order of their slots. */
    size_t count;
    /* A hash of how slots are divided among the masters; 0 = not a cluster. */
    uint64_t slots_digest;
    /* Servers that were named by the user or by other servers. */
    char known[KNOWN_MAX][IMPORT_NAME_SIZE];
    size_t known_count;
    char error[IMPORT_ERROR_SIZE];
};

/* Closes the connections, and remembers the known servers. */
void masters_close(struct masters *masters);
/* Discovers the masters again. Outside a cluster, one that continues the history `id` is preferred;
 * `id` may be empty. Returns Q_OK, or Q_EUNAVAILABLE with `error` set. */
int masters_find(struct masters *masters, const char *id);
/* Reads INFO of each master again. Returns Q_OK or, with `error` set, Q_ESTALE if one is no longer
 * a master or slots have moved, or Q_EUNAVAILABLE. */
int masters_refresh(struct masters *masters);
/* Sends a command, as resp_command_line takes it, to one master. After Q_OK, the reply is
 * redis_reply(master->redis). Otherwise sets `error`, and returns Q_EINVAL for an error reply, or
 * Q_EUNAVAILABLE. */
int masters_ask(struct masters *masters, struct master *master, const char *line);
/* Reads the next replica's address from the text of INFO; an importer's address is empty. Returns
 * false if there are no more. */
bool masters_next_replica(struct bytes *info, char out_address[IMPORT_NAME_SIZE]);
/* Whether the master has executed the history `id` up to `offset`. */
bool master_has_history(const struct master *master, const char *id, uint64_t offset);

#endif
