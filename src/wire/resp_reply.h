/* RESP replies: cuts the answers of a server out of a byte stream without copying them.
 *
 * DESIGN
 *
 * A reply is a flat list of items: an array is an item with its count, and what it holds follows.
 * The scanner finds where a reply ends and how many items it has; then the caller, who by now knows
 * how much memory it takes, reads the items one by one. As in wire/resp.h only offsets are
 * remembered between calls, and nothing is looked at twice while a long reply arrives.
 *
 * A server may be broken or hostile: every announced length is judged when it is read. RESP2 alone,
 * which is what a connection speaks unless it asks for more.
 *
 * Pure; nothing is allocated. */
#ifndef Q_WIRE_RESP_REPLY_H
#define Q_WIRE_RESP_REPLY_H

#include "base/bytes.h"

/* An array inside an array and so on: EXEC of a command with nested arrays needs 4, COMMAND 6. */
#define RESP_DEPTH_MAX 16
/* Longer replies than those that a node sends (64 MiB). */
#define RESP_REPLY_SIZE_MAX ((size_t)80 * 1024 * 1024)
/* A status or an error; a node's have at most 512 bytes. */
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
    int64_t number;     /* INTEGER; ARRAY: its count. */
    struct bytes bytes; /* STATUS, ERROR, BULK: borrowed from the input. */
};

/* All zero = ready for the next reply. */
struct resp_reply_scanner {
    size_t size;       /* Q_OK: of the reply, for the caller to drop. */
    size_t item_count; /* Q_OK: items in it, at least 1. */

    /* Private. */
    size_t left[RESP_DEPTH_MAX]; /* Items missing in each array that is open. */
    size_t depth;
};

/* Looks for one whole reply at the front of `in`. Until it returns Q_OK or an error, each call must
 * pass the same bytes again, perhaps elsewhere in memory and with more behind them.
 *
 * Q_EAGAIN: more bytes are needed. Q_EPROTO: not RESP2. Q_ETOOBIG: past a limit above. After these
 * two the connection is of no more use. */
int resp_reply_scan(struct resp_reply_scanner *scanner, struct bytes in);

/* How many items the reply has at least, by what was scanned of it. */
size_t resp_reply_announced(const struct resp_reply_scanner *scanner);

/* The item at `*at` of a reply that was found, and moves `*at` behind it. As resp_reply_scan, for
 * one item. */
int resp_reply_item(struct bytes in, size_t *at, struct resp_reply_item *out_item);

#endif
