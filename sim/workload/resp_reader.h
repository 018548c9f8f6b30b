/* Reads RESP2, and the maps, nulls and pushes of RESP3, as a client does. It is independent of
 * wire/resp, which it helps to test. */
#ifndef Q_SIM_WORKLOAD_RESP_READER_H
#define Q_SIM_WORKLOAD_RESP_READER_H

#include "base/bytes.h"
#include "base/os/buf.h"

enum resp_kind { RESP_STATUS, RESP_ERROR, RESP_INTEGER, RESP_BULK, RESP_NIL, RESP_ARRAY };

struct resp_reply {
    enum resp_kind kind;
    int64_t integer;
    /* For STATUS, ERROR, INTEGER and BULK: the text, borrowed from the input. For ARRAY: its
     * elements, including those of nested arrays, joined by ',' and borrowed from the `joined`
     * buffer. A nil element is "(nil)". */
    struct bytes text;
    bool is_push; /* An ARRAY that RESP3 marks as a push, not a reply. */
};

/* Reads the reply at the front of `in`. Returns Q_OK, Q_EAGAIN if more bytes are needed, or
 * Q_EPROTO. */
int resp_read(struct bytes in, struct buf *joined, struct resp_reply *out, size_t *out_consumed);

/* Whether the reply is an error that begins with `prefix`. */
bool resp_is_error(const struct resp_reply *reply, const char *prefix);
/* Whether the reply is an error that any request may get, and that promises that nothing was
 * done. */
bool resp_is_refusal(const struct resp_reply *reply);

/* Encodes a request: appends the command whose words `text` separates by single spaces. */
void resp_append_words(struct buf *out, const char *text);

#endif
