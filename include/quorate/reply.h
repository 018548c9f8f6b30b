/* Any command of Quorate, and what it answers. Included by quorate/quorate.h.
 *
 * A reply is a tree: the elements of arrays are replies. It does not change, and is valid as a
 * whole until quorate_reply_free.
 */
#ifndef QUORATE_REPLY_H
#define QUORATE_REPLY_H

#include <quorate/quorate.h>

#ifdef __cplusplus
extern "C" {
#endif

enum quorate_reply_type {
    QUORATE_NIL = 0,
    QUORATE_STATUS = 1, /* Text, mostly "OK". */
    QUORATE_BYTES = 2,
    QUORATE_INTEGER = 3,
    QUORATE_ARRAY = 4,
    QUORATE_ERROR = 5 /* Inside of arrays only: text that begins with its prefix. */
};

/* Sends a command of docs/reference/commands.md and waits for its answer: words[0] is its name. The
 * library adds level and request id from `options`, so leave LEVEL, MAXSTALE and REQID out. A list
 * of keys, elements or pairs is all data; other options go first, after the word Q.WITH.
 * Commands that change a connection are refused with QUORATE_MISUSE (SELECT, MULTI, WATCH, CLIENT
 * REPLY ...): the library has several. QUORATE_OK: *out_reply is the caller's; out_reply may be
 * NULL. */
QUORATE_API int quorate_command(struct quorate *db,
                                const struct quorate_bytes *words,
                                size_t count,
                                const struct quorate_options *options,
                                struct quorate_reply **out_reply);

/* Has 1 to 500 commands done as one: others see all of it or nothing, with nothing in between. It
 * needs a raft keyspace, and is fastest in one hash slot ({user7}a, {user7}b). QUORATE_OK:
 * *out_reply, which may be NULL, is an array with the answer to each; one that fails
 * (QUORATE_ERROR) does not undo the others. QUORATE_REFUSED: nothing was done. */
QUORATE_API int quorate_transaction(struct quorate *db,
                                    const struct quorate_words *commands,
                                    size_t count,
                                    const struct quorate_options *options,
                                    struct quorate_reply **out_reply);

/* Gives a reply back; NULL is fine. Not for elements, nor in callbacks. */
QUORATE_API void quorate_reply_free(struct quorate_reply *reply);

/* enum quorate_reply_type. A reply of NULL is nil. */
QUORATE_API int quorate_reply_type(const struct quorate_reply *reply);
/* Of QUORATE_INTEGER, else 0. */
QUORATE_API int64_t quorate_reply_integer(const struct quorate_reply *reply);
/* Of QUORATE_BYTES, QUORATE_STATUS and QUORATE_ERROR; else empty. Followed by a 0 that is not
 * counted, and never NULL. Borrowed from the reply. */
QUORATE_API struct quorate_bytes quorate_reply_bytes(const struct quorate_reply *reply);
/* Elements of QUORATE_ARRAY, else 0. */
QUORATE_API size_t quorate_reply_count(const struct quorate_reply *reply);
/* The element at `index`, from 0; NULL when there is none. Borrowed from the reply. */
QUORATE_API const struct quorate_reply *quorate_reply_at(const struct quorate_reply *reply,
                                                         size_t index);

#ifdef __cplusplus
}
#endif

#endif
