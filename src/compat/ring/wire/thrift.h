/* Apache Thrift's binary protocol for the one interface of docs/reference/quorate.thrift: bytes <->
 * structs.
 *
 * DESIGN
 *
 * Strict TBinaryProtocol on an unframed transport: a message says nowhere how long it is, so it is
 * read from its start until its last byte is there, and again when more bytes have come. That is
 * cheap, because strings are stepped over by their length and everything else is small: of what
 * this interface does not know, a message may have THRIFT_VALUES_MAX values, THRIFT_NESTING_MAX
 * deep.
 *
 *   message   0x8001, 0, type u8 | name | sequence i32 | struct
 *   struct    (type u8, id i16, value)... 0        integers big endian, a string is i32 size, bytes
 *   call      a struct of the arguments            reply  {0: result} or {1: SystemException}
 *
 * As in generated code, a field that is unknown, or has another type than it should, is skipped;
 * one that is missing is the method's business.
 *
 * Both sides are here: servers read calls, our own shell and inspector read replies. Pure; slices
 * borrow from the input.
 */
#ifndef Q_COMPAT_RING_WIRE_THRIFT_H
#define Q_COMPAT_RING_WIRE_THRIFT_H

#include "base/bytes.h"
#include "base/cursor.h"
#include "base/limits.h"

#define THRIFT_VALUES_MAX  1024
#define THRIFT_NESTING_MAX 16
#define THRIFT_NAME_MAX    ((size_t)256)
/* A value, and what is around it. */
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
    THRIFT_REFUSAL    /* TApplicationException, number = its type: not a matter of the interface. */
};

#define THRIFT_REFUSAL_UNKNOWN_METHOD 1

struct thrift_reply {
    enum thrift_reply_kind kind;
    struct bytes text;
    int32_t number;
    bool has_kv;
    struct thrift_kv kv;
};

/* Q_OK: the next message is a call, of `*out_consumed` bytes. Q_EAGAIN: it is not whole yet.
 * Q_EPROTO: it is none, and the connection is of no more use. */
int thrift_read_call(struct bytes in, struct thrift_call *out_call, size_t *out_consumed);
/* Likewise of a reply to that method. */
int thrift_read_reply(struct bytes in,
                      enum thrift_method method,
                      struct thrift_reply *out_reply,
                      size_t *out_consumed);

/* Room that is enough for either. */
size_t thrift_size_max(const struct thrift_kv *kv, struct bytes text);
void thrift_write_call(struct writer *w, const struct thrift_call *call);
/* The answer to `call`, of which name and sequence count. */
void thrift_write_reply(struct writer *w,
                        const struct thrift_call *call,
                        const struct thrift_reply *reply);

#endif
