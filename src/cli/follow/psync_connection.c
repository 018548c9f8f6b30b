#include "cli/follow/psync_connection.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "cli/connect/resp_batch.h"
#include "cli/connect/socket.h"

#include <errno.h>
#include <stdio.h>

#define READ_SIZE ((size_t)64 * 1024)
/* Reads per psync_receive, so that a fast master does not delay the others. */
#define READS_MAX 256
/* A link that is silent for this long has failed. By default a master sends PING every 10 s, and
 * uses the same limit for its replicas. */
#define SILENCE_MS 60000

static int set_error(struct psync_connection *link, int result, const char *problem)
{
    (void)snprintf(link->error, IMPORT_ERROR_SIZE, "%.300s: %s", link->redis->address, problem);
    return result;
}

static int fail_in_file(struct psync_connection *link)
{
    (void)snprintf(link->error, IMPORT_ERROR_SIZE,
                   "the temporary file for the source's snapshot and writes failed: %s. Set TMPDIR "
                   "to a directory with enough room",
                   strerror(errno));
    return Q_EIO;
}

int psync_open(struct psync_connection *link,
               const struct import_redis_options *options,
               const char *id,
               uint64_t offset)
{
    link->redis = redis_connect(options, link->error);
    if (link->redis == NULL) {
        return Q_EUNAVAILABLE;
    }
    uint8_t text[20];
    const bool is_full = id[0] == '\0';
    const struct bytes request[] = {bytes_of_text("PSYNC"), bytes_of_text(is_full ? "?" : id),
                                    resp_number(is_full ? -1 : (int64_t)offset + 1, text)};
    /* Either REPLCONF may be refused. Their replies are read first, because a master refuses PSYNC
     * while other replies are unsent. */
    resp_command_line(&link->redis->commands, "REPLCONF capa eof capa psync2");
    /* Valkey sends its newest snapshot format only to replicas that claim to read it. */
    resp_command_line(&link->redis->commands, "REPLCONF version 9.0.0");
    int result = redis_send(link->redis);
    result = result == Q_OK ? redis_next(link->redis) : result;
    result = result == Q_OK ? redis_next(link->redis) : result;
    resp_command(&link->redis->commands, request, 3);
    result = result == Q_OK ? redis_send(link->redis) : result;
    if (result != Q_OK) {
        memcpy(link->error, link->redis->source.error, IMPORT_ERROR_SIZE);
        return Q_EUNAVAILABLE;
    }
    link->parser.offset = offset;
    link->heard_at_ms = clock_monotonic_ms();
    return Q_OK;
}

void psync_close(struct psync_connection *link)
{
    redis_free(link->redis);
    heap_free(link->args);
    buf_deinit(&link->in);
    spool_deinit(&link->spool);
    *link = (struct psync_connection){0};
}

int psync_fd(const struct psync_connection *link)
{
    return link->failure == Q_OK ? link->redis->connection->transport.fd : -1;
}

void psync_receive(struct psync_connection *link)
{
    struct resp_connection *connection = link->redis->connection;
    struct buf *received = &connection->in; /* Sending also appends to this buffer. */
    for (size_t i = 0; i < READS_MAX && link->failure == Q_OK; i++) {
        const ssize_t size =
            transport_read(&connection->transport, buf_reserve(received, READ_SIZE), READ_SIZE);
        buf_added(received, size > 0 ? (size_t)size : 0);
        if (buf_size(received) > 0) {
            link->heard_at_ms = clock_monotonic_ms();
            link->failure =
                spool_append(&link->spool, buf_bytes(received)) ? Q_OK : fail_in_file(link);
            buf_clear(received);
        } else if (size < 0) {
            link->failure = set_error(link, Q_EUNAVAILABLE, "the replication link was closed");
        } else if (clock_monotonic_ms() > link->heard_at_ms + SILENCE_MS) {
            link->failure = set_error(link, Q_EUNAVAILABLE, "the replication link is silent");
        } else {
            return;
        }
    }
}

void psync_acknowledge(struct psync_connection *link, uint64_t offset)
{
    uint8_t text[20];
    const struct bytes words[] = {bytes_of_text("REPLCONF"), bytes_of_text("ACK"),
                                  resp_number(offset > 0 ? (int64_t)offset - 1 : 0, text)};
    struct redis *redis = link->redis;
    link->acknowledged_at_ms = clock_monotonic_ms();
    if (link->failure != Q_OK) {
        return;
    }
    resp_command(&redis->commands, words, 3);
    /* A failure is ignored: the master's last bytes are still to be read, and then reading fails
     * too. */
    (void)socket_send(&redis->connection->transport, buf_bytes(&redis->commands),
                      &redis->connection->in,
                      link->acknowledged_at_ms + (uint64_t)redis->options.timeout_ms);
    buf_clear(&redis->commands);
}

uint64_t psync_backlog(const struct psync_connection *link)
{
    return buf_size(&link->in) - link->consumed + spool_size(&link->spool) - link->spool_read;
}

/* Moves the next bytes from the spool to `in`. Returns Q_OK, Q_EAGAIN or Q_EIO. */
static int refill(struct psync_connection *link)
{
    struct spool *spool = &link->spool;
    const uint64_t end = link->spool_read < spool->file_size ? spool->file_size : spool_size(spool);
    const uint64_t left = end - link->spool_read;
    const size_t size = left < READ_SIZE ? (size_t)left : READ_SIZE;
    if (size == 0) {
        return Q_EAGAIN;
    }
    if (!spool_read(spool, link->spool_read, buf_reserve(&link->in, size), size)) {
        return fail_in_file(link);
    }
    buf_added(&link->in, size);
    link->spool_read += size;
    if (link->spool_read == spool_size(spool)) {
        spool_deinit(spool);
        link->spool_read = 0;
    }
    return Q_OK;
}

static int parse(struct psync_connection *link, struct replication_event *out_event)
{
    for (;;) {
        const int result =
            link->in.data == NULL
                ? Q_EAGAIN
                : replication_parse(&link->parser, link->in.data + link->in.start,
                                    buf_size(&link->in), link->args, link->args_room, out_event);
        if (result != Q_ENOMEM) {
            return result;
        }
        link->args_room = link->parser.commands.arg_count;
        link->args = heap_realloc(link->args, link->args_room * sizeof *link->args);
    }
}

static int find_event(struct psync_connection *link, struct replication_event *out_event)
{
    buf_trim(&link->in, link->consumed);
    link->consumed = 0;
    int result = parse(link, out_event);
    while (result == Q_EAGAIN) {
        result = refill(link);
        if (result != Q_OK) {
            return result == Q_EAGAIN && link->failure != Q_OK ? link->failure : result;
        }
        result = parse(link, out_event);
    }
    if (result != Q_OK) {
        return set_error(link, result,
                         result == Q_ETOOBIG ? "a command in the replication stream is too large"
                                             : "the replication stream is malformed");
    }
    link->consumed = out_event->consumed;
    return Q_OK;
}

int psync_next(struct psync_connection *link, struct replication_event *out_event)
{
    const int result = link->ending != Q_OK ? link->ending : find_event(link, out_event);
    link->is_drained = result != Q_OK;
    link->ending = result == Q_EAGAIN ? Q_OK : result;
    return result;
}
