/* A string opened for reading or editing, whether it is stored in its key's row or in chunks.
 *
 * Edits are collected in memory, seen by later reads, and stored once by string_save. An edit turns
 * a long string into chunks (chunks.h), once the shard has the collection layout. Replacing the
 * whole string makes it one row again.
 */
#ifndef Q_DB_TYPES_STRING_STRING_VALUE_H
#define Q_DB_TYPES_STRING_STRING_VALUE_H

#include "db/types/string/chunks.h"

/* The longest string that stays in one row when it is edited. A dense HyperLogLog fits. */
#define STRING_FLAT_MAX    ((size_t)16 * 1024)
#define COMMAND_CHUNKS_MAX (TRANSACTION_WRITES_MAX / CHUNK_SIZE)

struct string {
    struct machine *machine;
    struct bytes key;
    struct value value;    /* The key's row. */
    size_t size;           /* With the edits; 0 when there is no key. */
    struct chunks *chunks; /* Owned; NULL while it is flat. */
    struct buf bytes;      /* Flat: the edited string. In chunks: the last view. */
    size_t patch_offset;   /* With `has_only_patch`. */
    bool has_only_patch;   /* It is flat, and `bytes` holds only its one edit. */
    bool is_wrong_type;    /* The key holds another type, and the string is empty. */
    bool is_edited;
};

static inline bool value_is_string(uint8_t tag)
{
    return tag == VALUE_STRING || tag == VALUE_STRING_TREE;
}

/* A missing key is an empty string. string_close follows whatever the result is. */
int string_open(struct machine *machine, struct bytes key, struct string *out_string);
void string_close(struct string *string);

/* The part of [offset, offset + size) that is inside the string. Borrowed until the next call. */
int string_view(struct string *string, size_t offset, size_t size, struct bytes *out_part);
/* A missing key equals nothing. */
int string_equals(struct string *string, struct bytes other, bool *out_is_equal);
/* The first stored bytes from `offset` on, up to the end of their chunk; all bytes in between are
 * zero. If there are none, the piece is empty and at the string's end. It is borrowed until the
 * next call. The string must have no edits. */
int string_next_piece(struct string *string, size_t offset, struct string_piece *out_piece);

/* For string_fits_reply. */
bool large_bitmap_fits_reply(const struct machine *machine, size_t size, struct buf *reply);
/* Whether one reply can hold `size` bytes of the string. False after replying TOOBIG. */
static inline bool string_fits_reply(const struct string *string, size_t size, struct buf *reply)
{
    return !is_large_bitmap(size) || large_bitmap_fits_reply(string->machine, size, reply);
}
/* Replies with a part that is inside the string, and that string_fits_reply has accepted. */
int reply_string_part(struct string *string, size_t offset, size_t size, struct buf *reply);
/* Likewise with all of it, or with nil for a missing key or another type. */
int reply_string(struct string *string, struct buf *reply);

/* Makes later edits store the string in chunks, however short it is. */
void string_use_chunks(struct string *string);
/* Overwrites bytes, padding with zeros up to `offset`. They end within BITMAP_SIZE_MAX. */
int string_patch(struct string *string, size_t offset, struct bytes part);
/* Stores the edits, if there are any. The key keeps its expiry. */
int string_save(struct string *string);
/* Stores other contents instead. The key keeps its expiry. */
int string_replace(struct string *string, struct bytes contents);
/* As string_replace, and points `contents` at the stored bytes, which overlay_edit may change.
 * Large contents that the batch has written before are not copied. */
int string_store_to_edit(struct string *string, struct bytes *contents);

/* The work of a command on a string; `parsed` is the command's own. */
typedef int (*string_fn)(struct string *string, const void *parsed, struct buf *reply);
/* Opens the string, replies WRONGTYPE or runs `work`, saves and closes. */
int string_run(struct machine *machine,
               struct bytes key,
               string_fn work,
               const void *parsed,
               struct buf *reply);
/* False after replying TOOBIG. */
bool string_size_fits(const struct machine *machine, uint64_t size, struct buf *reply);
/* The same for a bit command. Its `a` is the limit, or 0 in a request before cluster version 5. */
bool bitmap_size_fits(const struct machine *machine,
                      const struct request *request,
                      uint64_t size,
                      struct buf *reply);
/* Whether one command may edit so many chunks, which it holds in memory. False after TOOBIG. */
bool bitmap_edits_fit(size_t chunk_count, struct buf *reply);

#endif
