/* RESP replies: prints values in RESP2 or RESP3, whichever the connection speaks.
 *
 * RESP3 adds types for null, map, set and boolean. In RESP2 they are printed as Redis prints them
 * (null bulk, flat array, array, integer), so a caller writes each reply once. To keep the framing
 * intact, CR and LF in statuses and errors are printed as \r and \n.
 */
#ifndef Q_FRONT_RESP_PRINT_H
#define Q_FRONT_RESP_PRINT_H

#include "base/os/buf.h"
#include "db/reply.h"

#define RESP2 2
#define RESP3 3

void resp_print_status(struct buf *out, struct bytes text);
/* `text` begins with its prefix: "ERR ...". */
void resp_print_error(struct buf *out, struct bytes text);
/* Prints the prefix, a space and the formatted text, truncated to 512 bytes. */
void resp_print_error_format(struct buf *out, const char *prefix, const char *format, ...)
    __attribute__((cold, format(printf, 3, 4)));
void resp_print_integer(struct buf *out, int64_t value);
void resp_print_bulk(struct buf *out, struct bytes value);
void resp_print_text(struct buf *out, const char *value); /* A C string as a bulk string. */
void resp_print_array(struct buf *out, size_t count);
/* The head of a push with at most 9 elements; an array in RESP2. */
void resp_print_push(struct buf *out, int protocol, size_t count);

/* These differ between the protocols. */
void resp_print_nil(struct buf *out, int protocol);
void resp_print_nil_array(struct buf *out, int protocol);
void resp_print_map(struct buf *out, int protocol, size_t pair_count);
void resp_print_set(struct buf *out, int protocol, size_t count);
void resp_print_boolean(struct buf *out, int protocol, bool value);

/* Prints a reply that is encoded as in db/reply.h. `adapt`, if not NULL, first adjusts its top
 * item. A malformed reply is printed as an error, so that a client always gets exactly one
 * reply. */
void resp_print_reply(struct buf *out, int protocol, reply_adapter_fn adapt, struct bytes reply);
/* Prints EXEC's array of `count` replies, each with its command's adapter. If `printed` is not
 * NULL, each non-empty element of it replaces the reply with the same index. */
void resp_print_exec(struct buf *out,
                     int protocol,
                     const reply_adapter_fn *adapters,
                     const struct buf *printed,
                     size_t count,
                     struct bytes reply);

static inline void resp_print_ok(struct buf *out)
{
    resp_print_status(out, bytes_of_text("OK"));
}

/* These print one pair of a map. */
static inline void resp_print_text_field(struct buf *out, const char *name, const char *value)
{
    resp_print_text(out, name);
    resp_print_text(out, value);
}

static inline void resp_print_bulk_field(struct buf *out, const char *name, struct bytes value)
{
    resp_print_text(out, name);
    resp_print_bulk(out, value);
}

static inline void resp_print_integer_field(struct buf *out, const char *name, int64_t value)
{
    resp_print_text(out, name);
    resp_print_integer(out, value);
}

#endif
