#include "store/cache/fetched_rows.h"

#include "base/cursor.h"

/* The version, and the sizes of the key and the value. */
#define HEAD_SIZE 16

bool fetched_rows_add(struct fetched_rows *rows, struct write_cache_offer row)
{
    const size_t size = HEAD_SIZE + row.key.size + row.value.size;
    if (row.value.size > FETCHED_VALUE_SIZE_MAX ||
        buf_size(&rows->encoded) + size > FETCHED_ROWS_SIZE_MAX) {
        return false;
    }
    buf_append_uint(&rows->encoded, row.version, sizeof row.version);
    buf_append_sized(&rows->encoded, row.key);
    buf_append_sized(&rows->encoded, row.value);
    return true;
}

void fetched_rows_deliver(struct fetched_rows *rows, struct engine *write_cache)
{
    for (struct reader r = reader_of(buf_bytes(&rows->encoded)); reader_left(&r) > 0;) {
        struct write_cache_offer row = {.version = read_u64(&r)};
        row.key = read_sized(&r);
        row.value = read_sized(&r);
        write_cache_offer(write_cache, row);
    }
    fetched_rows_deinit(rows);
}

void fetched_rows_deinit(struct fetched_rows *rows)
{
    buf_deinit(&rows->encoded);
}
