#include "db/script/catalog.h"

#include "base/os/heap_array.h"
#include "db/reply.h"

#include <stdlib.h>

const char *const function_flag_names[FUNCTION_FLAG_COUNT] = {
    "no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"};

void catalog_write_library(struct buf *out, const struct catalog_library *library)
{
    buf_append_sized(out, library->name);
    buf_append(out, library->sha);
    buf_append_uint(out, library->text_size, 4);
    buf_append_sized(out, library->functions);
}

void catalog_write_function(struct buf *out, const struct catalog_function *function)
{
    buf_append_sized(out, function->name);
    buf_append_uint(out, function->flags, 1);
    buf_append_sized(out, function->description);
}

bool catalog_read_library(struct reader *r, struct catalog_library *out_library)
{
    if (reader_left(r) == 0) {
        return false;
    }
    out_library->name = read_sized(r);
    out_library->sha = read_bytes(r, SCRIPT_SHA_SIZE);
    out_library->text_size = read_u32(r);
    out_library->functions = read_sized(r);
    return !r->failed;
}

bool catalog_read_function(struct reader *r, struct catalog_function *out_function)
{
    if (reader_left(r) == 0) {
        return false;
    }
    out_function->name = read_sized(r);
    out_function->flags = read_u8(r);
    out_function->description = read_sized(r);
    return !r->failed;
}

bool catalog_find_library(struct bytes catalog,
                          struct bytes name,
                          struct catalog_library *out_library)
{
    struct reader r = reader_of(catalog);
    struct catalog_library library;
    while (catalog_read_library(&r, &library)) {
        if (bytes_equal(library.name, name)) {
            *out_library = library;
            return true;
        }
    }
    return false;
}

bool catalog_refuse_size(struct buf *error)
{
    reply_error(error, "TOOBIG",
                "the cluster keeps at most %d function libraries, with 15 MiB of code and 1 MiB of "
                "names and descriptions in all",
                CATALOG_LIBRARIES_MAX);
    return false;
}

/* ---- the index ---- */

static int compare_names(const void *left, const void *right)
{
    return script_names_compare(((const struct function_entry *)left)->name,
                                ((const struct function_entry *)right)->name);
}

/* Equal names keep the order of the catalog, so that every replica reports the same duplicate. */
static int compare_entries(const void *left, const void *right)
{
    const int order = compare_names(left, right);
    const uint8_t *a = ((const struct function_entry *)left)->name.data;
    const uint8_t *b = ((const struct function_entry *)right)->name.data;
    return order != 0 ? order : (a > b) - (a < b);
}

static void add_entry(struct function_index *index, size_t *capacity, struct function_entry entry)
{
    ARRAY_RESERVE(index->entries, index->count, *capacity, 1);
    index->entries[index->count++] = entry;
}

void function_index_init(struct function_index *index, struct bytes catalog)
{
    struct reader libraries = reader_of(catalog);
    struct catalog_library library;
    size_t capacity = 0;
    *index = (struct function_index){0};
    while (catalog_read_library(&libraries, &library)) {
        struct reader functions = reader_of(library.functions);
        struct catalog_function function;
        index->library_count++;
        while (catalog_read_function(&functions, &function)) {
            add_entry(index, &capacity,
                      (struct function_entry){function.name, library.sha, function.flags});
        }
    }
    if (index->count > 0) {
        qsort(index->entries, index->count, sizeof *index->entries, compare_entries);
    }
}

void function_index_deinit(struct function_index *index)
{
    heap_free(index->entries);
    *index = (struct function_index){0};
}

const struct function_entry *function_index_find(const struct function_index *index,
                                                 struct bytes name)
{
    const struct function_entry key = {.name = name};
    return index->count > 0 ? bsearch(&key, index->entries, index->count, sizeof key, compare_names)
                            : NULL;
}

const struct function_entry *function_index_duplicate(const struct function_index *index)
{
    for (size_t i = 1; i < index->count; i++) {
        if (compare_names(&index->entries[i - 1], &index->entries[i]) == 0) {
            return &index->entries[i];
        }
    }
    return NULL;
}
