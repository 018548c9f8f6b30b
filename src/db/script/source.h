/* Parses the text of a script: its SHA-1, and the flags or the library name in its first line. */
#ifndef Q_DB_SCRIPT_SOURCE_H
#define Q_DB_SCRIPT_SOURCE_H

#include "base/os/buf.h"

#define SCRIPT_SHA_SIZE 40

/* In lower-case hexadecimal digits. */
struct script_sha {
    uint8_t digits[SCRIPT_SHA_SIZE];
};

struct script_sha script_sha_of(struct bytes text);
/* Accepts either case. Returns false if the text is not a SHA-1. */
bool script_sha_read(struct bytes text, struct script_sha *out_sha);

static inline struct bytes script_sha_bytes(const struct script_sha *sha)
{
    return bytes_of(sha->digits, sizeof sha->digits);
}

struct script_source {
    struct bytes code; /* Borrowed. Starts at the shebang's newline, to keep line numbers. */
    bool allows_oom;
    bool has_shebang;
    bool is_read_only; /* flags=no-writes. */
};

/* Returns false after appending an error reply. */
bool script_source_read(struct bytes body, struct script_source *out_source, struct buf *error);

/* ---- function libraries ---- */

#define SCRIPT_NAME_RULE                                                                           \
    "Library names can only contain letters, numbers, or underscores(_) and must be at least one " \
    "character long"

/* Whether `name` is valid for a library or a function. */
bool script_name_is_valid(struct bytes name);
/* As bytes_compare, without regard to case. */
int script_names_compare(struct bytes a, struct bytes b);

static inline uint8_t script_name_lower(uint8_t c)
{
    return c >= 'A' && c <= 'Z' ? (uint8_t)(c - 'A' + 'a') : c;
}

/* Both are borrowed from the text. */
struct library_source {
    struct bytes name;
    struct bytes code; /* As in struct script_source. */
};

/* Reads "#!lua name=...". False after appending an error reply. */
bool library_source_read(struct bytes text, struct library_source *out_source, struct buf *error);

#endif
