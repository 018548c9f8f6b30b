/* Validates JSON (RFC 8259) without building a tree, and finds members as spans of the text.
 *
 * DESIGN
 *
 * Dialects store a client's JSON value as its original bytes. A tree would round its numbers, and
 * costs about 100 times the text in memory; jansson can neither validate without one nor report
 * where a value begins and ends. The scan is one pass that allocates nothing, so its only limit is
 * the nesting depth. Numbers of any size and unpaired surrogate escapes are valid, as in the RFC.
 */
#ifndef Q_FRONT_HTTP_JSON_SCAN_H
#define Q_FRONT_HTTP_JSON_SCAN_H

#include "base/os/buf.h"

/* Deepest nesting of arrays and objects. It equals jansson's limit, so both accept the same
 * texts. */
#define JSON_DEPTH_MAX 2048

/* Why a text was refused. */
struct json_fault {
    bool is_limit;  /* It may be JSON, but exceeds a limit. Otherwise it is not JSON. */
    char text[128]; /* ASCII, without any of the input: "expected ':' at byte 7". */
    size_t at;      /* Offset of the offending byte. */
};

struct json_member {
    const char *name; /* In: ASCII. */
    /* Out: borrowed from the text, without surrounding white space. Size 0 if absent; the last one
     * if repeated. */
    struct bytes value;
};

/* Returns true if `text` is one JSON value of any type. If it is an object, fills in the values of
 * `members`, which may be NULL with a count of 0; otherwise all members are absent. On false, fills
 * in `out_fault`. */
bool json_scan(struct bytes text,
               struct json_member *members,
               size_t member_count,
               struct json_fault *out_fault);

/* The functions below take a `value` that json_scan has found, which may be absent. */

/* The number of elements of an array; 0 for any other value. */
size_t json_scan_array_size(struct bytes value);

/* Appends the characters of a string as UTF-8. False, with nothing appended, for another type and
 * for a string with an unpaired surrogate. */
bool json_scan_string(struct bytes value, struct buf *out);

/* Appends the value unchanged if it has at most `size_max` bytes, or else without white space and
 * needless escapes if that makes it fit. Otherwise appends nothing and returns false. */
bool json_scan_fit(struct bytes value, size_t size_max, struct buf *out);

#endif
