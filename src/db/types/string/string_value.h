/* A string opened for reading or editing, whether it is flat (stored in its key's row) or in
 * chunks.
 *
 * Edits are collected in memory, seen by later reads, and stored once by string_save. An edit
 * converts a long string to chunks (chunks.h), provided that the shard supports tree-based
 * collections. Replacing the whole string makes it flat again.
 */
#ifndef Q_DB_TYPES_STRING_STRING_VALUE_H
#define Q_DB_TYPES_STRING_STRING_VALUE_H

#include "db/types/string/chunks.h"

/* The longest string that stays in one row when it is edited. A dense HyperLogLog fits. */
#define STRING_FLAT_MAX    ((size_t)16 * 1024)
#define COMMAND_CHUNKS_MAX (TRANSACTION_WRITES_MAX / CHUNK_SIZE)
#define DIGEST_TEXT_SIZE   16

struct string {
    struct machine *machine;
    struct bytes key;
    struct value value;    /* The key's row. */
    size_t size;           /* Including the edits; 0 if the key is missing. */
    struct chunks *chunks; /* Owned; NULL while the string is flat. */
    struct buf bytes;      /* If flat: the edited string. If chunked: the last string_view. */
    size_t patch_offset;   /* Offset of the edit if `has_only_patch`. */
    bool has_only_patch;   /* The string is flat, and `bytes` holds only its single edit. */
    bool is_wrong_type;    /* The key holds another type, and the string is empty. */
    bool is_edited;
};

/* Opens a string; a missing key opens as an empty one. Call string_close afterwards, even on
 * failure. */
int string_open(struct machine *machine, struct bytes key, struct string *out_string);
void string_close(struct string *string);

/* The part of [offset, offset + size) that is inside the string. Borrowed until the next call. */
int string_view(struct string *string, size_t offset, size_t size, struct bytes *out_part);
/* Computes the number that DIGEST prints. */
int string_hash(struct string *string, uint64_t *out_hash);
/* Whether string_meets can compare the string with `operand`. If not, appends an error reply. */
bool string_can_compare(const struct string *string,
                        int64_t condition,
                        struct bytes operand,
                        struct buf *reply);
/* Compares the string with `operand` by the CONDITION_* bits of `condition`. A missing key is not
 * equal to anything. */
int string_meets(struct string *string, int64_t condition, struct bytes operand, bool *out_meets);
/* Finds the first stored bytes at or after `offset`, up to the end of their chunk. All bytes
 * between `offset` and the piece are zero. If nothing more is stored, the piece is empty and at the
 * string's end. The piece is borrowed until the next call. The string must have no edits. */
int string_next_piece(struct string *string, size_t offset, struct string_piece *out_piece);

/* The slow path of string_fits_reply. */
bool large_bitmap_fits_reply(const struct machine *machine, size_t size, struct buf *reply);
/* Whether one reply can hold `size` bytes of the string. If not, replies TOOBIG. */
static inline bool string_fits_reply(const struct string *string, size_t size, struct buf *reply)
{
    return !is_large_bitmap(size) || large_bitmap_fits_reply(string->machine, size, reply);
}
/* Replies with a part that is inside the string, and that string_fits_reply has accepted. */
int reply_string_part(struct string *string, size_t offset, size_t size, struct buf *reply);
/* Like reply_string_part for the whole string. Replies nil for a missing key or another type. */
int reply_string(struct string *string, struct buf *reply);

/* Makes later edits store the string in chunks, however short it is. */
void string_use_chunks(struct string *string);
/* Overwrites the bytes at `offset` with `part`, padding the string with zeros up to `offset`. The
 * patch must end within BITMAP_SIZE_MAX. */
int string_patch(struct string *string, size_t offset, struct bytes part);
/* Stores the edits, if there are any. The key keeps its expiry. */
int string_save(struct string *string);
/* Replaces the whole string with `contents` and stores it. The key keeps its expiry. */
int string_replace(struct string *string, struct bytes contents);
/* Like string_replace, and points `contents` at the stored bytes, which overlay_edit may then
 * change. Large contents that the current write batch already holds are not copied. */
int string_store_to_edit(struct string *string, struct bytes *contents);

/* Runs a command on an open string. `parsed` is the command's own context. */
typedef int (*string_fn)(struct string *string, const void *parsed, struct buf *reply);
/* Opens the string, replies WRONGTYPE or runs `work`, saves and closes. */
int string_run(struct machine *machine,
               struct bytes key,
               string_fn work,
               const void *parsed,
               struct buf *reply);
/* Checks `size` against VALUE_SIZE_MAX. Returns false after replying TOOBIG. */
bool string_size_fits(const struct machine *machine, uint64_t size, struct buf *reply);
/* Like string_size_fits, for a bit command. request->a is the limit; it is 0 before cluster version
 * 5, and then VALUE_SIZE_MAX applies. */
bool bitmap_size_fits(const struct machine *machine,
                      const struct request *request,
                      uint64_t size,
                      struct buf *reply);
/* Whether one command may edit `chunk_count` chunks, all of which it holds in memory. If not,
 * replies TOOBIG. */
bool bitmap_edits_fit(size_t chunk_count, struct buf *reply);

#endif
