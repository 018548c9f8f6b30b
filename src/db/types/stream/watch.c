#include "db/types/stream/watch.h"

#include "db/collection/collection.h"

hlc_time value_watch_version(const struct value *value)
{
    if (!value->exists || value->type != VALUE_STREAM_TREE) {
        return value->hlc;
    }
    const struct bytes header = collection_stored_header(value->contents);
    hlc_time version = 0;
    for (size_t i = header.size; i > STREAM_WATCH_AT; i--) {
        version = version << 8 | header.data[i - 1];
    }
    /* A recorded version that is not older than the row's is provisional: one cross-shard
     * transaction made both writes. */
    return version != 0 && version < value->hlc ? version : value->hlc;
}

bool value_fits_watch(const struct value *value, int64_t condition)
{
    return version_fits(value->hlc, condition) ||
           ((hlc_time)condition < value->hlc && (hlc_time)condition >= value_watch_version(value));
}

void stream_clear_watch_version(struct bytes contents, struct buf *out)
{
    const struct bytes header = collection_stored_header(contents);
    if (header.size <= STREAM_WATCH_AT) {
        buf_append(out, contents);
        return;
    }
    size_t size = STREAM_WATCH_AT;
    while (size > 0 && header.data[size - 1] == 0) {
        size--;
    }
    const size_t start = (size_t)(header.data - contents.data);
    buf_append(out, bytes_of(contents.data, start - 1));
    buf_append_uint(out, size, 1);
    buf_append(out, bytes_of(header.data, size));
    buf_append(out, bytes_of(header.data + header.size, contents.size - start - header.size));
}
