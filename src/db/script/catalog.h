/* The catalog of function libraries: the name and SHA-1 of each, and the functions that it
 * registers. docs/formats/storage.md has its bytes.
 */
#ifndef Q_DB_SCRIPT_CATALOG_H
#define Q_DB_SCRIPT_CATALOG_H

#include "base/cursor.h"
#include "db/script/source.h"

/* Every replica must have the same limits, because they decide the result of log entries. */
#define CATALOG_LIBRARIES_MAX 4096
#define CATALOG_SIZE_MAX      ((size_t)1024 * 1024)
#define CATALOG_TEXTS_MAX     ((size_t)15 * 1024 * 1024) /* So their dump fits into one argument. */

/* Bit i of a function's flags has the name function_flag_names[i]. */
#define FUNCTION_FLAG_COUNT      5
#define FUNCTION_NO_WRITES       0x01U
#define FUNCTION_ALLOWS_OOM      0x02U
#define FUNCTION_HAS_DESCRIPTION 0x80U
extern const char *const function_flag_names[FUNCTION_FLAG_COUNT];

/* A library and a function both borrow from the catalog. */
struct catalog_library {
    struct bytes name;
    struct bytes sha;
    uint32_t text_size;
    struct bytes functions; /* For catalog_read_function. */
};

struct catalog_function {
    struct bytes name;
    struct bytes description;
    uint8_t flags;
};

void catalog_write_library(struct buf *out, const struct catalog_library *library);
void catalog_write_function(struct buf *out, const struct catalog_function *function);
/* Both return false at the end, and if the input is malformed (then r->failed is set). */
bool catalog_read_library(struct reader *r, struct catalog_library *out_library);
bool catalog_read_function(struct reader *r, struct catalog_function *out_function);
/* False when there is no library with exactly that name. */
bool catalog_find_library(struct bytes catalog,
                          struct bytes name,
                          struct catalog_library *out_library);

/* Appends the error that names the limits above, and returns false. */
bool catalog_refuse_size(struct buf *error);

struct function_entry {
    struct bytes name;
    struct bytes sha; /* The SHA-1 of the function's library. */
    uint8_t flags;
};

/* The functions of a catalog, sorted by name without regard to case. Zeroed = empty. */
struct function_index {
    struct function_entry *entries; /* Owned; they borrow from the catalog. */
    size_t count;
    size_t library_count;
};

void function_index_init(struct function_index *index, struct bytes catalog);
void function_index_deinit(struct function_index *index);
/* NULL = there is none. */
const struct function_entry *function_index_find(const struct function_index *index,
                                                 struct bytes name);
/* Returns a function with the same name as an earlier one in the catalog; NULL = there is none. */
const struct function_entry *function_index_duplicate(const struct function_index *index);

#endif
