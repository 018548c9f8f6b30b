/* A server's reply, parsed into a tree in a single allocation. The elements of an array are
 * contiguous. The strings follow all elements, each terminated by a NUL. */
#ifndef Q_CLIENT_REPLY_H
#define Q_CLIENT_REPLY_H

#include "wire/resp_reply.h"

#include <quorate/quorate.h>

struct quorate_reply {
    int type; /* enum quorate_reply_type. */
    int64_t integer;
    struct quorate_bytes bytes;
    size_t count;
    struct quorate_reply *elements;
};

/* Builds the tree for the complete reply that the scanner has found at the front of `in`. The
 * caller frees it with quorate_reply_free. Returns NULL if out of memory. */
struct quorate_reply *reply_of(struct bytes in, const struct resp_reply_scanner *found);

/* Returns the reply's text as a struct bytes. */
struct bytes reply_text(const struct quorate_reply *reply);
/* Returns whether the reply is an error that begins with the whole word or words `prefix`. */
bool reply_has_prefix(const struct quorate_reply *reply, const char *prefix);

#endif
