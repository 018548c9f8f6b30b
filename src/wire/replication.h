/* Parses what a Redis or Valkey master sends after PSYNC into events, without copying. The forms
 * are:
 *
 *   +CONTINUE [id] CRLF                                   then commands
 *   +FULLRESYNC id offset CRLF  $size CRLF  snapshot      then commands
 *   +FULLRESYNC id offset CRLF  $EOF:mark CRLF  snapshot  mark   then commands
 *   -error CRLF
 *
 * A busy master sends single LFs as keepalives before the first or the second line. An id and a
 * mark each have 40 characters. Commands are RESP arrays, and the replication offset counts their
 * bytes.
 *
 * Nothing is allocated.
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
    REPLICATION_FULL,     /* `bytes` is the master's id; parser->offset is the snapshot's offset. */
    REPLICATION_SNAPSHOT, /* `bytes` is the next piece of the RDB file; it may be empty. */
    REPLICATION_SNAPSHOT_END,
    REPLICATION_COMMAND /* `bytes` is the whole command; parser->offset is its end. */
};

struct replication_event {
    enum replication_kind kind;
    size_t consumed;    /* Bytes for the caller to drop. */
    struct bytes bytes; /* Borrowed from the input. */
    size_t arg_count;   /* Words in a command; at least 1. */
};

enum replication_phase {
    REPLICATION_AT_ANSWER,
    REPLICATION_AT_SIZE,
    REPLICATION_IN_SIZED,
    REPLICATION_IN_MARKED,
    REPLICATION_AT_COMMANDS
};

/* Initialize to zero, except for `offset`. */
struct replication_parser {
    uint64_t offset; /* Replication offset of the last command byte received. */
    enum replication_phase phase;
    struct resp_parser commands; /* After Q_ENOMEM, its arg_count is the args_max needed. */
    uint64_t snapshot_size;      /* 0 if the master does not announce it. */
    uint64_t snapshot_done;
    uint8_t mark[REPLICATION_ID_SIZE];
};

/* Parses one event at the front of `data`. Until this returns Q_OK or an error, each call must pass
 * the same bytes again; they may have moved, and more may follow. Returns:
 * - Q_OK: *out_event is filled. The words of a command are in `args`.
 * - Q_EAGAIN: more bytes are needed.
 * - Q_ENOMEM: call again with a larger `args`.
 * - Q_EPROTO: the input is malformed.
 * - Q_ETOOBIG: a command exceeds the limits of a request. */
int replication_parse(struct replication_parser *parser,
                      uint8_t *data,
                      size_t size,
                      struct bytes *args,
                      size_t args_max,
                      struct replication_event *out_event);

#endif
