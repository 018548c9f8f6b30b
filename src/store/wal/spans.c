/* The index of the log's history: for each stream, which entries are in which segment. */
#include "base/array.h"
#include "base/inline.h"
#include "base/os/heap.h"
#include "store/wal/internal.h"

static struct wal_span *last_span(const struct wal_stream *stream)
{
    return stream->span_count > 0 ? &stream->spans[stream->span_count - 1] : NULL;
}

size_t wal_span_find(const struct wal_stream *stream, uint64_t index)
{
    return LOWER_BOUND(i, stream->span_count, stream->spans[i].last < index);
}

static void drop_oldest(struct wal_stream *stream, size_t count)
{
    if (count > 0) {
        ARRAY_REMOVE(stream->spans, stream->span_count, 0, count);
    }
}

void wal_spans_trim_before(struct wal_stream *stream, uint64_t segment)
{
    size_t count = 0;
    while (count < stream->span_count && stream->spans[count].at.segment < segment) {
        count++;
    }
    drop_oldest(stream, count);
}

Q_NOINLINE void wal_spans_append(struct wal_stream *stream, struct wal_span span)
{
    while (stream->span_count > 0 && last_span(stream)->first >= span.first) {
        stream->span_count--;
    }
    struct wal_span *previous = last_span(stream);
    if (previous != NULL && previous->last + 1 >= span.first) {
        previous->last = span.first - 1;
        span.previous_term = previous->term;
    }
    if (stream->span_count == stream->span_capacity) {
        stream->span_capacity = stream->span_capacity * 2 + 2;
        stream->spans = heap_realloc(stream->spans, stream->span_capacity * sizeof *stream->spans);
    }
    stream->spans[stream->span_count++] = span;
}

void wal_spans_add_entry(struct wal_stream *stream, uint64_t index, uint64_t term)
{
    struct wal_span *span = last_span(stream);
    if (span != NULL && span->at.segment == WAL_SEGMENT_PENDING && span->last + 1 == index &&
        span->term == term) {
        span->last = index;
        return;
    }
    wal_spans_append(stream, (struct wal_span){.first = index,
                                               .last = index,
                                               .term = term,
                                               .at.segment = WAL_SEGMENT_PENDING});
}

void wal_spans_place_pending(struct wal_stream *stream, struct wal_position batch)
{
    const size_t end = stream->span_count;
    while (stream->span_count > 0 && last_span(stream)->at.segment == WAL_SEGMENT_PENDING) {
        stream->span_count--;
    }
    for (size_t i = stream->span_count; i < end; i++) {
        struct wal_span *previous = last_span(stream);
        struct wal_span span = stream->spans[i];
        span.at = batch;
        if (previous != NULL && previous->at.segment == batch.segment &&
            previous->term == span.term && previous->last + 1 == span.first) {
            previous->last = span.last;
        } else {
            stream->spans[stream->span_count++] = span;
        }
    }
}

const struct wal_span *wal_span_from(struct wal *wal, group_id stream, uint64_t index)
{
    const struct wal_stream *found = wal_stream_find(wal, stream);
    if (found == NULL) {
        return NULL;
    }
    const size_t place = wal_span_find(found, index);
    return place < found->span_count ? &found->spans[place] : NULL;
}

void wal_history_discard(struct wal *wal, group_id stream, uint64_t index)
{
    struct wal_stream *found = wal_stream_find(wal, stream);
    while (found != NULL && found->span_count > 0 && found->spans[0].first <= index) {
        drop_oldest(found, 1);
    }
}

uint64_t wal_history_start(struct wal *wal, group_id stream)
{
    const struct wal_stream *found = wal_stream_find(wal, stream);
    const struct wal_span *oldest = found != NULL ? last_span(found) : NULL;
    if (oldest == NULL) {
        return WAL_INDEX_NONE;
    }
    while (oldest > found->spans && oldest[-1].last + 1 == oldest->first) {
        oldest--;
    }
    return oldest->previous_term > 0 ? oldest->first - 1 : oldest->first;
}

uint64_t wal_history_term(struct wal *wal, group_id stream, uint64_t index)
{
    const struct wal_span *span = wal_span_from(wal, stream, index);
    if (span == NULL || index + 1 < span->first) {
        return 0;
    }
    return index < span->first ? span->previous_term : span->term;
}

void wal_history_note_term(struct wal *wal, group_id stream, uint64_t index, uint64_t term)
{
    const struct wal_stream *found = wal_stream_find(wal, stream);
    if (found != NULL && found->span_count > 0 && found->spans[0].first == index + 1) {
        found->spans[0].previous_term = term;
    }
}

uint64_t wal_history_floor(struct wal *wal, group_id stream, uint64_t index, uint64_t term)
{
    const struct wal_span *span = wal_span_from(wal, stream, index);
    while (span != NULL && span->first <= index && span->term > term) {
        index = span->first - 1;
        span = wal_span_from(wal, stream, index);
    }
    return index;
}
