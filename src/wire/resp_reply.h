/* Parses a server's RESP replies from a byte stream without copying them.
 *
 * A reply is read as a flat list of items: an array is one item with its count, followed by its
 * elements. First the scanner finds where a reply ends and how many items it has. Then the caller,
 * which now knows how much memory it needs, reads the items one by one. As in wire/resp.h, only
 * offsets are kept between calls, and complete items are not scanned again while a long reply
 * arrives.
 *
 * A server may be broken or hostile, so every announced length is validated when it is read. Only
 * RESP2 is supported, which is the default protocol of a connection.
 *
 * Nothing is allocated.
 */
#ifndef Q_WIRE_RESP_REPLY_H
#define Q_WIRE_RESP_REPLY_H

#include "base/bytes.h"

/* Limit on the nesting of arrays. EXEC of a command with nested arrays needs 4, and COMMAND needs
 * 6. */
#define RESP_DEPTH_MAX 16
/* Limit on a reply. It is above the largest reply that a node sends (64 MiB). */
#define RESP_REPLY_SIZE_MAX ((size_t)80 * 1024 * 1024)
/* Limit on a status or error line. Those of a node have at most 512 bytes. */
#define RESP_LINE_SIZE_MAX ((size_t)64 * 1024)

enum resp_type {
    RESP_TYPE_STATUS,
    RESP_TYPE_ERROR,
    RESP_TYPE_INTEGER,
    RESP_TYPE_BULK,
    RESP_TYPE_ARRAY,
    RESP_TYPE_NIL
};

struct resp_reply_item {
    enum resp_type type;
    int64_t number;     /* INTEGER: the value. ARRAY: the element count. */
    struct bytes bytes; /* STATUS, ERROR, BULK: borrowed from the input. */
};

/* All zero = ready for the next reply. */
struct resp_reply_scanner {
    size_t size;       /* After Q_OK: size of the reply, for the caller to drop. */
    size_t item_count; /* After Q_OK: items in the reply, at least 1. */

    /* Private. */
    size_t left[RESP_DEPTH_MAX]; /* Items missing in each array that is open. */
    size_t depth;
};

/* Scans for one whole reply at the front of `in`. Until this returns Q_OK or an error, each call
 * must pass the same bytes again; they may have moved, and more may follow.
 *
 * Returns Q_EAGAIN if more bytes are needed, Q_EPROTO if the input is not RESP2, and Q_ETOOBIG if a
 * limit above is exceeded. After Q_EPROTO or Q_ETOOBIG the connection is unusable.
 */
int resp_reply_scan(struct resp_reply_scanner *scanner, struct bytes in);

/* Returns a lower bound on the reply's item count, from the part scanned so far. */
size_t resp_reply_announced(const struct resp_reply_scanner *scanner);

/* Reads the item at offset `*at` of a reply, and advances `*at` past it. Returns the same codes as
 * resp_reply_scan. */
int resp_reply_item(struct bytes in, size_t *at, struct resp_reply_item *out_item);

#endif
