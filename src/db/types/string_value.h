/* A string opened for reading or editing parts of it.
 *
 * Edits are collected in memory, seen by later reads, and stored once by string_save.
 */
#ifndef Q_DB_TYPES_STRING_VALUE_H
#define Q_DB_TYPES_STRING_VALUE_H

#include "db/machine/machine_private.h"

struct string {
    struct machine *machine;
    struct bytes key;
    struct value value;
    bool is_wrong_type; /* The key holds another type; nothing but string_close may follow. */
    size_t size;        /* With the edits; 0 when there is no key. */
    bool is_edited;
    struct buf edited;
};

/* A missing key is an empty string. string_close follows whatever the result is. */
int string_open(struct machine *machine, struct bytes key, struct string *out_string);
void string_close(struct string *string);

/* The part of [offset, offset + size) that is inside the string. Borrowed until the next call. */
int string_view(struct string *string, size_t offset, size_t size, struct bytes *out_part);
/* Overwrites bytes, padding with zeros up to `offset`. They end within VALUE_SIZE_MAX. */
int string_patch(struct string *string, size_t offset, struct bytes part);
/* Stores the edits, if there are any. The key keeps its expiry. */
int string_save(struct string *string);
/* Stores other contents instead. The key keeps its expiry. */
int string_replace(struct string *string, struct bytes contents);

/* The work of a command on the string at its first argument; `parsed` is the command's own. */
typedef int (*string_fn)(struct string *string, const void *parsed, struct buf *reply);
/* Opens the string, replies WRONGTYPE or runs `work`, saves and closes. */
int string_run(struct machine *machine,
               struct bytes key,
               string_fn work,
               const void *parsed,
               struct buf *reply);
/* False after replying TOOBIG. */
bool string_size_fits(uint64_t size, struct buf *reply);

#endif
