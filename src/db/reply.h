/* The protocol-neutral encoding of a reply, which every front end can print and every node can
 * forward.
 *
 * Items are written one after the other: a tag byte and its contents. An array of n is the tag, n,
 * and then n items. A front end walks a reply with reply_read.
 *   'N' nil
 *   'I' i64
 *   'B' u32 size, bytes
 *   'S' u32 size, text (status)
 *   'E' u32 size, text (error: "PREFIX message"; the prefix is part of the API)
 *   'R' as 'E', but made by a script: the node must not act on its prefix
 *   'A' u32 count (array)
 *
 * The next kinds carry the types of RESP3. The operations of release 0.1.0 never reply with them:
 *   'Z' nil array
 *   'D' u32 size, text (double)
 *   'T' u32 count (set)
 *   'M' u32 count, then twice as many items (map)
 *   'P' as 'M' (array of pairs of scalars, which RESP2 flattens)
 *   'O' u8 (boolean)
 *   'V' u32 size, format, ':', text (verbatim)
 *   'G' u32 size, digits (big number)
 *   'K' u32 count, then `count` times 'Y' and two items (a map; nested arrays in RESP2)
 *
 * Two kinds carry Pub/Sub messages and never reach clients. The node that has the client's
 * connection publishes the messages and removes them from the reply (db/pubsub/publication.h):
 *   'U' u32 size, bytes (publication)
 *   'W' u32 count, then `count` 'U' items and the actual reply
 */
#ifndef Q_DB_REPLY_H
#define Q_DB_REPLY_H

#include "base/bytes.h"
#include "base/cursor.h"
#include "base/os/buf.h"

enum reply_kind {
    REPLY_NIL = 'N',
    REPLY_INTEGER = 'I',
    REPLY_BULK = 'B',
    REPLY_STATUS = 'S',
    REPLY_ERROR = 'E',
    REPLY_ARRAY = 'A',
    REPLY_NIL_ARRAY = 'Z',
    REPLY_DOUBLE = 'D',
    REPLY_SET = 'T',
    REPLY_MAP = 'M',
    REPLY_PAIRS = 'P',
    REPLY_BOOLEAN = 'O',
    REPLY_VERBATIM = 'V',
    REPLY_BIG_NUMBER = 'G',
    REPLY_ENTRIES = 'K',
    REPLY_ENTRY = 'Y',
    REPLY_PUBLICATION = 'U',
    REPLY_SCRIPT_ERROR = 'R',
    REPLY_PUBLISHING = 'W'
};

struct reply_item {
    enum reply_kind kind;
    int64_t integer;    /* An integer, a boolean, or the count of an aggregate. */
    struct bytes bytes; /* The contents of a kind that has a size. Borrowed. */
};

/* Converts a reply to the form that a command returns: changes its first item, and may consume
 * items that follow it (db/parse.h). */
typedef void (*reply_adapter_fn)(struct reply_item *head, struct reader *rest);

void reply_nil(struct buf *out);
void reply_integer(struct buf *out, int64_t value);
void reply_bulk(struct buf *out, struct bytes value);
/* Begins a bulk, and reserves room for the `size` bytes that the caller then appends. */
void reply_bulk_head(struct buf *out, size_t size);
void reply_status(struct buf *out, const char *text);
/* `prefix` is one word of docs/reference/errors.md: ERR, WRONGTYPE, OUTCOMEUNKNOWN ... */
void reply_error(struct buf *out, const char *prefix, const char *format, ...)
    __attribute__((cold, format(printf, 3, 4)));
/* Whether `reply` is an error with this prefix. */
bool reply_is_error(struct bytes reply, const char *prefix);
/* Returns the prefix and message of an error reply, borrowed from `reply`; empty for any other
 * reply. */
struct bytes reply_error_text(struct bytes reply);
void reply_array(struct buf *out, size_t count);
/* The reply of SCAN and its variants: the next cursor, and the `count` items in `items`, which it
 * frees. */
void reply_scan_page(struct buf *out, uint64_t cursor, size_t count, struct buf *items);
void reply_nil_array(struct buf *out);
void reply_set(struct buf *out, size_t count);
void reply_map(struct buf *out, size_t pair_count);
void reply_pairs(struct buf *out, size_t pair_count);
/* To be followed `count` times by reply_entry, a key and a value. */
void reply_entries(struct buf *out, size_t count);
void reply_entry(struct buf *out);
void reply_boolean(struct buf *out, bool value);
/* `text` begins with its format, as in "txt:". */
void reply_verbatim(struct buf *out, struct bytes text);
/* Appends an item of any kind. */
void reply_write(struct buf *out, struct reply_item item);
/* A redirect is an internal error reply that clients never see. It means that nothing was done,
 * because the shard does not own the keys, is migrating them to another shard, or has them locked.
 *
 * For REDIRECT_MOVED, `job` is the newest reshard that the shard knows, and the shard has migrated
 * the slots below `passed` in that reshard.
 */
enum redirect_cause {
    REDIRECT_MOVED,
    /* The next causes have no `job` and no `passed`. */
    REDIRECT_LOCKED, /* A transaction holds a key. */
    REDIRECT_PAUSED, /* A transaction holds the whole shard. */
    REDIRECT_SPANS   /* A script has named a key of another shard. */
};
struct reply_redirect {
    enum redirect_cause cause;
    uint64_t job;
    uint16_t passed;
    struct bytes key; /* REDIRECT_LOCKED: the locked key, borrowed. */
};
void reply_redirect(struct buf *out, struct reply_redirect redirect);
bool reply_is_redirect(struct bytes reply, struct reply_redirect *out_redirect);

/* Reads the next item. Returns false at the end, or if the item is malformed (then r->failed is
 * set). */
bool reply_read(struct reader *r, struct reply_item *out_item);
/* Returns how many items follow as the direct children of `item`. */
uint64_t reply_child_count(const struct reply_item *item);

#endif
