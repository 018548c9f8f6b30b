/* Compares what the client has read in the two conversations of session_fuzz.c. */
#ifndef Q_TESTS_FUZZ_SESSION_OUTPUT_H
#define Q_TESTS_FUZZ_SESSION_OUTPUT_H

#include "base/check.h"
#include "base/err.h"
#include "base/os/buf.h"
#include "wire/resp_reply.h"

#include <string.h>

static bool tells_sizes(struct bytes written)
{
    if (written.size == 0) {
        return false;
    }
    return memmem(written.data, written.size, "qbuf=", 5) != NULL ||
           memmem(written.data, written.size, "max_output_buffer", 17) != NULL ||
           memmem(written.data, written.size, "clients.normal", 14) != NULL ||
           memmem(written.data, written.size, "invalidate", 10) != NULL ||
           memmem(written.data, written.size, "quorate_version", 15) != NULL;
}

/* The size of the RESP3 push of a published message at the front of `in`; 0 = there is none. */
static size_t message_size(struct bytes in)
{
    static const char *const heads[] = {">3\r\n$7\r\nmessage\r\n", ">3\r\n$8\r\nsmessage\r\n",
                                        ">4\r\n$8\r\npmessage\r\n"};
    for (size_t i = 0; i < sizeof heads / sizeof heads[0]; i++) {
        if (bytes_has_prefix(in, bytes_of_text(heads[i]))) {
            size_t at = strlen(heads[i]);
            struct resp_reply_item item;
            int left = heads[i][1] - '1';
            while (left > 0 && resp_reply_item(in, &at, &item) == Q_OK) {
                left--;
            }
            return left == 0 ? at : 0;
        }
    }
    return 0;
}

/* A message that the client publishes to itself may overtake the replies that are still due. So
 * the messages are moved to the end, in their order. */
static void move_messages_last(struct buf *written)
{
    const struct bytes all = buf_bytes(written);
    struct buf replies = {0};
    struct buf messages = {0};
    for (size_t at = 0; at < all.size;) {
        const uint8_t *next = memchr(all.data + at + 1, '>', all.size - at - 1);
        const size_t message = message_size(bytes_of(all.data + at, all.size - at));
        const size_t other = (next != NULL ? (size_t)(next - all.data) : all.size) - at;
        const struct bytes piece = bytes_of(all.data + at, message > 0 ? message : other);
        buf_append(message > 0 ? &messages : &replies, piece);
        at += piece.size;
    }
    buf_append(&replies, buf_bytes(&messages));
    buf_deinit(&messages);
    buf_deinit(written);
    *written = replies;
}

static void check_same_output(struct buf *at_once, struct buf *late)
{
    move_messages_last(at_once);
    move_messages_last(late);
    Q_CHECK(bytes_equal(buf_bytes(at_once), buf_bytes(late)) || tells_sizes(buf_bytes(at_once)) ||
            tells_sizes(buf_bytes(late)));
}

#endif
