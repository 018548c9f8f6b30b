/* Parses a server's RESP frame as a strict client library does, independently of wire/resp.
 *
 * The result is one line that keeps every type and count, such as "*3 $tag :7 _". Both protocols'
 * nulls read "_". Doubles, sets and other types that no mixed client asks for are errors.
 */
#ifndef Q_SIM_WORKLOAD_MIXED_STRICT_FRAME_H
#define Q_SIM_WORKLOAD_MIXED_STRICT_FRAME_H

#include "base/os/buf.h"

/* Must be zeroed before its first use, and can then be reused. */
struct strict_frame {
    struct buf line;  /* Owned. */
    const char *text; /* `line` as a NUL-terminated string. */
    size_t size;      /* Size of the frame on the wire. */
    bool needs_resp2; /* The frame has a RESP2 null (length -1). */
    bool needs_resp3;
};

/* Reads the first frame of `in`. Returns Q_OK, Q_EAGAIN if the frame is incomplete, or Q_EPROTO. */
int strict_frame_read(struct strict_frame *frame, struct bytes in);
/* If *text begins with the pattern, advances *text past the match and returns true. The pattern may
 * have one '#', which matches a number of up to nine digits. `out_number` may be NULL. */
bool strict_frame_take(const char **text, const char *pattern, uint32_t *out_number);
/* Whether the pattern, in the syntax of strict_frame_take, matches all of `text`. */
bool strict_frame_is(const char *text, const char *pattern, uint32_t *out_number);
bool strict_frame_begins(const char *text, const char *pattern);

#endif
