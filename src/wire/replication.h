/* What a Redis or Valkey master sends after PSYNC: cuts it into events without copying.
 *
 *   +CONTINUE [id] CRLF                                   then commands
 *   +FULLRESYNC id offset CRLF  $size CRLF  snapshot      then commands
 *   +FULLRESYNC id offset CRLF  $EOF:mark CRLF  snapshot  mark   then commands
 *   -error CRLF
 *
 * A master that is busy sends single LFs before either line. An id and a mark have 40 characters.
 * Commands are RESP arrays, and the replication offset counts their bytes.
 *
 * Pure; nothing is allocated.
 */
#ifndef Q_WIRE_REPLICATION_H
#define Q_WIRE_REPLICATION_H

#include "wire/resp.h"

#define REPLICATION_ID_SIZE  40
#define REPLICATION_LINE_MAX 1024

enum replication_kind {
    REPLICATION_IDLE,     /* The master is still preparing its answer or its snapshot. */
    REPLICATION_REFUSED,  /* `bytes` is the error. Nothing follows. */
    REPLICATION_CONTINUE, /* `bytes` is the master's id, or empty if it has not changed. */
    REPLICATION_FULL,     /* `bytes` is the master's id; parser->offset is that of the snapshot. */
    REPLICATION_SNAPSHOT, /* `bytes` is the next piece of the RDB file; it may be empty. */
    REPLICATION_SNAPSHOT_END,
    REPLICATION_COMMAND /* `bytes` is all of it, and parser->offset is behind it. */
};

struct replication_event {
    enum replication_kind kind;
    size_t consumed;    /* Bytes for the caller to drop. */
    struct bytes bytes; /* Borrowed from the input. */
    size_t arg_count;   /* Of a command; at least 1. */
};

enum replication_phase {
    REPLICATION_AT_ANSWER,
    REPLICATION_AT_SIZE,
    REPLICATION_IN_SIZED,
    REPLICATION_IN_MARKED,
    REPLICATION_AT_COMMANDS
};

/* Begins all zero, but for `offset`. */
struct replication_parser {
    uint64_t offset; /* Of the last byte of commands that the replica has. */
    enum replication_phase phase;
    struct resp_parser commands; /* After Q_ENOMEM, its arg_count is the room that is needed. */
    uint64_t snapshot_size;      /* 0 if the master does not announce it. */
    uint64_t snapshot_done;
    uint8_t mark[REPLICATION_ID_SIZE];
};

/* Looks for one event at the front of `data`. Until it returns Q_OK or an error, each call must
 * pass the same bytes again, perhaps elsewhere in memory and with more behind them.
 *
 * Q_OK; the words of a command are in `args`. Q_EAGAIN: more bytes are needed. Q_ENOMEM: call again
 * with more room for words. Q_EPROTO; Q_ETOOBIG: a command is past the limits of a request. */
int replication_parse(struct replication_parser *parser,
                      uint8_t *data,
                      size_t size,
                      struct bytes *args,
                      size_t args_max,
                      struct replication_event *out_event);

#endif
