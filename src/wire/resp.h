/* Parses RESP requests (Redis commands) from a byte stream without copying them.
 *
 * Clients send a command as an array of bulk strings (GET a is the lines `*2`, `$3`, `GET`, `$1`,
 * `a`, each ending in CR LF) or, by hand, as an inline command: a line of words with Redis' quoting
 * rules. The parser returns slices of the caller's contiguous buffer.
 *
 * A command may arrive in pieces of any size. The parser remembers how far it got, so a 16 MiB
 * value that comes in 1,000 reads is scanned once, not 1,000 times. Only offsets are kept, so the
 * caller may move or grow its buffer between calls.
 *
 * Every announced length is validated as soon as it is read, before any memory is reserved for it,
 * so a client that announces 2 GiB costs nothing.
 *
 * The parser is stricter than Redis in two ways that correct clients never notice. Line ends must
 * be CR LF, also after each argument (Redis skips two bytes unchecked). And a line with a count may
 * have at most RESP_COUNT_LINE_MAX bytes.
 *
 * Nothing is allocated. Quoted words of inline commands are decoded in place, so the buffer must be
 * writable.
 */
#ifndef Q_WIRE_RESP_H
#define Q_WIRE_RESP_H

#include "base/bytes.h"
#include "base/limits.h"

/* "*1048576" is 8 bytes; 32 leaves room for any int64 and refuses endless digits early. */
#define RESP_COUNT_LINE_MAX ((size_t)32)
#define RESP_ERROR_SIZE     80

/* All zero = ready for the first command. One per connection. */
struct resp_parser {
    /* Outputs, by the result of resp_parse_command. */
    size_t arg_count;            /* Q_OK: arguments found; Q_ENOMEM: room needed. */
    size_t consumed;             /* Q_OK: bytes of the command, for the caller to drop. */
    char error[RESP_ERROR_SIZE]; /* Q_EPROTO, Q_ETOOBIG: "PREFIX text" to tell the client. */

    /* Private. */
    size_t at;            /* Offset in the command of the first byte not yet parsed. */
    size_t args_expected; /* The array's count; valid while in_array. */
    size_t args_seen;
    size_t args_size; /* Sum of announced sizes. */
    size_t bulk_size; /* Size of the argument at `at`; valid while in_bulk. */
    bool in_array;    /* The array's count was read. */
    bool in_bulk;     /* The current argument's size was read. */
    bool is_resumed;  /* Earlier slices may be stale: they are collected again at the end. */
};

/* Parses one whole command at the front of `data`. Until this returns Q_OK or an error, each call
 * must pass the same bytes again; they may have moved, and more may follow.
 *
 * On Q_OK, `args` holds parser->arg_count slices borrowed from `data`; drop parser->consumed bytes.
 * arg_count is 0 for an empty line or array, which is legal and gets no reply.
 *
 * Q_EAGAIN means that more bytes are needed. Q_ENOMEM means that the command is complete but has
 * more than args_max arguments (at most REQUEST_ARGS_MAX): call again with room for
 * parser->arg_count.
 *
 * Q_EPROTO means that the input is not RESP, and Q_ETOOBIG that a limit of base/limits.h is
 * exceeded. After either, the start of the next command is unknown: send parser->error and close
 * the connection.
 */
int resp_parse_command(
    struct resp_parser *parser, uint8_t *data, size_t size, struct bytes *args, size_t args_max);

#endif
