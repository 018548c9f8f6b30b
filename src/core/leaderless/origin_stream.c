#include "core/leaderless/origin_stream.h"

#include "base/array.h"
#include "base/check.h"

size_t origin_stream_room(const struct origin_stream *stream)
{
    return stream->capacity - stream->count;
}

const struct origin_operation *origin_stream_at(const struct origin_stream *stream, size_t index)
{
    Q_CHECK(index < stream->count);
    return &stream->slots[(stream->first + index) & (stream->capacity - 1)];
}

struct origin_operation *origin_stream_grow(struct origin_stream *stream,
                                            struct origin_operation *slots,
                                            size_t capacity)
{
    Q_CHECK(capacity > stream->count && (capacity & (capacity - 1)) == 0);
    for (size_t i = 0; i < stream->count; i++) {
        slots[i] = *origin_stream_at(stream, i);
    }
    struct origin_operation *old = stream->slots;
    stream->slots = slots;
    stream->capacity = capacity;
    stream->first = 0;
    return old;
}

static hlc_time newest_time(const struct origin_stream *stream)
{
    return stream->count == 0 ? stream->start : origin_stream_at(stream, stream->count - 1)->hlc;
}

void origin_stream_append(struct origin_stream *stream, const struct origin_operation *operation)
{
    Q_CHECK(origin_stream_room(stream) > 0);
    Q_CHECK(operation->hlc > newest_time(stream));
    const size_t place = (stream->first + stream->count) & (stream->capacity - 1);
    stream->slots[place] = *operation;
    stream->count++;
    stream->bytes += origin_operation_size(operation);
}

void origin_stream_trim(struct origin_stream *stream, hlc_time upto)
{
    while (stream->count > 0 && origin_stream_at(stream, 0)->hlc <= upto) {
        const struct origin_operation *oldest = origin_stream_at(stream, 0);
        stream->start = oldest->hlc;
        stream->bytes -= origin_operation_size(oldest);
        stream->first++;
        stream->count--;
    }
}

/* Counts the operations at or before `time`. */
static size_t count_upto(const struct origin_stream *stream, hlc_time time)
{
    return LOWER_BOUND(i, stream->count, origin_stream_at(stream, i)->hlc <= time);
}

enum origin_lookup origin_stream_after(const struct origin_stream *stream,
                                       hlc_time cursor,
                                       hlc_time applied,
                                       size_t bytes_max,
                                       struct origin_range *out_range)
{
    if (cursor >= applied) {
        return ORIGIN_LOOKUP_NOTHING;
    }
    if (cursor < stream->start) {
        return ORIGIN_LOOKUP_GONE;
    }
    struct origin_range range = {.first = count_upto(stream, cursor), .until = applied};
    range.prev = range.first == 0 ? stream->start : origin_stream_at(stream, range.first - 1)->hlc;
    const size_t end = count_upto(stream, applied);
    size_t bytes = 0;
    for (size_t i = range.first; i < end; i++) {
        bytes += origin_operation_size(origin_stream_at(stream, i));
        if (range.count > 0 && bytes > bytes_max) {
            range.until = origin_stream_at(stream, i - 1)->hlc;
            break;
        }
        range.count++;
    }
    *out_range = range;
    return ORIGIN_LOOKUP_RANGE;
}

bool origin_range_is_valid(const struct origin_range *range,
                           const struct origin_operation *operations)
{
    hlc_time last = range->prev;
    for (size_t i = 0; i < range->count; i++) {
        if (operations[i].hlc <= last) {
            return false;
        }
        last = operations[i].hlc;
    }
    return range->until >= last && range->until > range->prev;
}
