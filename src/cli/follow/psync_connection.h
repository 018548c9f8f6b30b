/* A connection to a Redis master as its replica (PSYNC), which yields the snapshot and then the
 * stream of commands.
 *
 * A master drops a replica that reads too slowly, and a snapshot takes longer to load than to send.
 * So everything is received as it comes, and waits in memory or in a temporary file.
 */
#ifndef Q_CLI_FOLLOW_PSYNC_CONNECTION_H
#define Q_CLI_FOLLOW_PSYNC_CONNECTION_H

#include "cli/follow/masters.h"
#include "cli/spool.h"

struct psync_connection {
    struct redis *redis; /* Owned; NULL if the connection is not open. */
    struct replication_parser parser;
    struct bytes *args; /* Owned: the words of the last command, until the next call. */
    uint64_t heard_at_ms;
    uint64_t acknowledged_at_ms;
    bool is_drained; /* The last psync_next found no event. */
    int ending;      /* Q_OK, or the error with which psync_next has failed. */
    char error[IMPORT_ERROR_SIZE];
    /* Private. */
    int failure; /* Q_OK, or why nothing more is received. */
    size_t args_room;
    struct buf in;
    size_t consumed;    /* Bytes of `in` that the last event used. */
    struct spool spool; /* The received bytes that follow `in`. */
    uint64_t spool_read;
};

/* Connects and asks for the stream with replication id `id` after `offset`, or for a snapshot if
 * `id` is empty. The answer is the first event. `link` must be zeroed. Returns Q_OK, or
 * Q_EUNAVAILABLE with `error` set. Call psync_close in either case. */
int psync_open(struct psync_connection *link,
               const struct import_redis_options *options,
               const char *id,
               uint64_t offset);
/* Closes the connection, and zeroes `link`. */
void psync_close(struct psync_connection *link);

/* Receives what has arrived, without waiting. The last event stays valid. */
void psync_receive(struct psync_connection *link);
/* Returns the socket for poll(2), or -1 after a failure. */
int psync_fd(const struct psync_connection *link);
/* Acknowledges `offset` minus one byte to the master. Redis's FAILOVER promotes the first replica
 * that has acknowledged everything, and must not pick the importer. WAIT still counts the importer,
 * because the GETACK command that WAIT sends advances the offset past the awaited writes. */
void psync_acknowledge(struct psync_connection *link, uint64_t offset);
/* Returns the number of bytes received and not parsed yet. */
uint64_t psync_backlog(const struct psync_connection *link);

/* Parses the next event from the received bytes; it is valid until the next call. Returns Q_OK, or
 * Q_EAGAIN if no event is complete. Otherwise sets `error`, and returns Q_EUNAVAILABLE if the
 * connection has ended, Q_EIO if the temporary file has failed, or Q_EPROTO or Q_ETOOBIG from the
 * parser. */
int psync_next(struct psync_connection *link, struct replication_event *out_event);

#endif
