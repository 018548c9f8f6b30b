/* Apache Thrift's binary protocol for the one interface of docs/reference/quorate.thrift: it
 * converts between bytes and structs.
 *
 * DESIGN
 *
 * Strict TBinaryProtocol on an unframed transport: a message has no length prefix, so it is parsed
 * again from its start whenever more bytes arrive, until it is complete. That is cheap, because
 * strings are skipped by their length and everything else is bounded: a message may have
 * THRIFT_VALUES_MAX fields and skipped values, nested at most THRIFT_NESTING_MAX deep.
 *
 *   message   0x8001, 0, type u8 | name | sequence i32 | struct
 *   struct    (type u8, id i16, value)... 0        integers big endian, a string is i32 size, bytes
 *   call      a struct of the arguments            reply  {0: result} or {1: SystemException}
 *
 * As in generated code, a field that is unknown, or has another type than it should, is skipped;
 * the caller checks for missing fields.
 *
 * Both sides are here: servers read calls, and Quorate's shell and inspector read replies. The
 * functions are pure, and slices borrow from the input.
 */
#ifndef Q_COMPAT_RING_WIRE_THRIFT_H
#define Q_COMPAT_RING_WIRE_THRIFT_H

#include "base/bytes.h"
#include "base/cursor.h"
#include "base/limits.h"

#define THRIFT_VALUES_MAX  1024
#define THRIFT_NESTING_MAX 16
#define THRIFT_NAME_MAX    ((size_t)256)
/* The largest value, plus room for the rest of a message. */
#define THRIFT_MESSAGE_MAX (VALUE_SIZE_MAX + (size_t)64 * 1024)

enum thrift_method {
    THRIFT_UNKNOWN_METHOD,
    THRIFT_CLIENT_GET,
    THRIFT_CLIENT_PUT,
    THRIFT_SERVER_GET,
    THRIFT_SERVER_PUT,
    THRIFT_SERVER_DELETE,
    THRIFT_RESEND_HINTS,
    THRIFT_HELLO,
    THRIFT_GET_SERVER_ID,
    THRIFT_GET_INFO
};

struct thrift_kv {
    int32_t key;
    struct bytes value;
    int64_t time; /* Since 1970, in units of 10 microseconds. */
    bool has_key;
    bool has_value;
    bool has_time;
};

struct thrift_call {
    enum thrift_method method;
    struct bytes name;  /* As sent. */
    int32_t sequence;   /* The reply repeats it. */
    struct bytes level; /* clientGet, clientPut: constLevel; empty when missing. */
    struct thrift_kv kv;
    int32_t server; /* resendHints. */
};

enum thrift_reply_kind {
    THRIFT_NOTHING,  /* void */
    THRIFT_RESPONSE, /* ServerResponse: text = status, and kv if there is one. */
    THRIFT_TEXT,
    THRIFT_NUMBER,
    THRIFT_EXCEPTION, /* SystemException: text = message. */
    THRIFT_REFUSAL    /* TApplicationException, a protocol-level error: number = its type. */
};

#define THRIFT_REFUSAL_UNKNOWN_METHOD 1

struct thrift_reply {
    enum thrift_reply_kind kind;
    struct bytes text;
    int32_t number;
    bool has_kv;
    struct thrift_kv kv;
};

/* Parses the next call. Returns Q_OK with its size in `out_consumed`, Q_EAGAIN if it is incomplete,
 * or Q_EPROTO if it is malformed; the connection is then unusable. */
int thrift_read_call(struct bytes in, struct thrift_call *out_call, size_t *out_consumed);
/* Parses the next reply to `method`, with the same results as thrift_read_call. */
int thrift_read_reply(struct bytes in,
                      enum thrift_method method,
                      struct thrift_reply *out_reply,
                      size_t *out_consumed);

/* Returns an upper bound on the encoded size of a call or reply with this KV and text. */
size_t thrift_size_max(const struct thrift_kv *kv, struct bytes text);
void thrift_write_call(struct writer *w, const struct thrift_call *call);
/* Writes the reply to `call`, whose name and sequence number it repeats. */
void thrift_write_reply(struct writer *w,
                        const struct thrift_call *call,
                        const struct thrift_reply *reply);

#endif
