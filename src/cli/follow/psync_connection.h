/* A connection to a master as its replica.
 *
 * A master drops a replica that reads too slowly, and a snapshot takes longer to load than to send.
 * So everything is received as it comes, and waits in memory or in a temporary file.
 */
#ifndef Q_CLI_FOLLOW_PSYNC_CONNECTION_H
#define Q_CLI_FOLLOW_PSYNC_CONNECTION_H

#include "cli/follow/masters.h"
#include "cli/spool.h"

struct psync_connection {
    struct redis *redis; /* Owned; NULL = it is not open. */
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
    size_t consumed;    /* Of `in`, by the last event. */
    struct spool spool; /* What follows `in`. */
    uint64_t spool_read;
};

/* Asks for the history `id` after `offset`, or for a snapshot if `id` is empty; the answer is the
 * first event. `link` is all zero. Q_OK, or Q_EUNAVAILABLE with `error`. Either way call
 * psync_close.
 */
int psync_open(struct psync_connection *link,
               const struct import_redis_options *options,
               const char *id,
               uint64_t offset);
/* Leaves it all zero. */
void psync_close(struct psync_connection *link);

/* Receives what has arrived, without waiting. It does not invalidate the last event. */
void psync_receive(struct psync_connection *link);
/* For poll(2); -1 after a failure. */
int psync_fd(const struct psync_connection *link);
/* Tells the master which offset is safe here, less one byte: FAILOVER promotes the first replica
 * that has acknowledged everything. WAIT still counts the importer, because its GETACK follows. */
void psync_acknowledge(struct psync_connection *link, uint64_t offset);
/* Bytes that were received and not parsed yet. */
uint64_t psync_backlog(const struct psync_connection *link);

/* The next event among the received bytes; it is borrowed until the next call. Q_OK; Q_EAGAIN: none
 * is complete. With `error`: Q_EUNAVAILABLE, the connection has ended; Q_EIO, the temporary file
 * has failed; Q_EPROTO or Q_ETOOBIG from the parser. */
int psync_next(struct psync_connection *link, struct replication_event *out_event);

#endif
