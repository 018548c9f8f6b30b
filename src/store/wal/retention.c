/* Decides which segments are retained for lagging replicas after they leave the log, and when they
 * are dropped (store/wal/history.h). */
#include "base/mark.h"
#include "base/os/heap_array.h"
#include "store/wal/internal.h"

/* Limit on the spans (runs of consecutive entries) in the index, which bounds its memory at about
 * 24 MiB. With 16 GiB of segments of the default size, it takes 1,000 busy shards to reach it. */
#define SPANS_MAX ((size_t)256 * 1024)
/* Deleting a segment delays the job's acknowledgements, so a job deletes only a few. */
#define DELETED_BYTES_MAX ((uint64_t)128 * 1024 * 1024)

/* The oldest segment with an entry that is kept, or that its stream asks to retain. */
static uint64_t first_wanted(const struct wal *wal)
{
    uint64_t first = wal_kept_oldest(&wal->kept);
    for (size_t i = 0; i < wal->stream_count; i++) {
        const struct wal_stream *stream = &wal->streams[i];
        const size_t place = wal_span_find(stream, stream->retained_from);
        if (stream->retained_from > 0 && place < stream->span_count &&
            stream->spans[place].at.segment < first) {
            first = stream->spans[place].at.segment;
        }
    }
    return first;
}

/* Forgets the entries in all segments before `segment`. Returns the number of spans left. */
static size_t trim_spans(struct wal *wal, uint64_t segment)
{
    wal_kept_trim_before(&wal->kept, segment);
    size_t count = wal->kept.count;
    for (size_t i = 0; i < wal->stream_count; i++) {
        wal_spans_trim_before(&wal->streams[i], segment);
        count += wal->streams[i].span_count;
    }
    return count;
}

const struct wal_retained *wal_retained_find(const struct wal *wal, uint64_t segment)
{
    const struct wal_history *history = &wal->history;
    for (size_t i = history->dropped_count; i < history->count; i++) {
        if (history->segments[i].number == segment) {
            return &history->segments[i];
        }
    }
    return NULL;
}

void wal_retained_add(struct wal *wal, struct wal_retained segment)
{
    struct wal_history *history = &wal->history;
    ARRAY_APPEND(history->segments, history->count, segment);
    history->size += segment.end;
}

void wal_retention_decide(struct wal *wal,
                          const struct wal_segment *segment,
                          struct wal_retired *retired)
{
    const struct wal_history *history = &wal->history;
    if (history->count == history->dropped_count && segment->number < first_wanted(wal)) {
        (void)trim_spans(wal, segment->number + 1); /* The count is not needed. */
        return;
    }
    Q_MARK(WAL_SEGMENT_RETAINED);
    retired->retained = (struct wal_retained){
        .number = segment->number, .end = segment->end, .spare = wal->device.spare_next++};
    wal_retained_add(wal, retired->retained);
    const size_t before = buf_size(&wal->job.trailers);
    wal_trailer_encode(wal, &retired->retained, &wal->job.trailers);
    retired->trailer_size = buf_size(&wal->job.trailers) - before;
}

void wal_retention_choose_deleted(struct wal *wal)
{
    struct wal_history *history = &wal->history;
    struct wal_job *job = &wal->job;
    uint64_t size = 0;
    job->deleted_count = 0;
    while (job->deleted_count < history->dropped_count && job->deleted_count < WAL_DELETED_MAX &&
           size < DELETED_BYTES_MAX) {
        const struct wal_retained *segment = &history->segments[job->deleted_count];
        job->deleted[job->deleted_count++] = segment->spare;
        size += segment->end;
    }
    if (job->deleted_count > 0) {
        history->dropped_count -= job->deleted_count;
        ARRAY_REMOVE(history->segments, history->count, 0, job->deleted_count);
    }
    job->deleted_size = size;
}

void wal_retain(struct wal *wal, group_id stream, uint64_t index)
{
    struct wal_stream *found = wal_stream_find(wal, stream);
    if (found != NULL) {
        found->retained_from = index == WAL_INDEX_NONE ? 0 : index + 1;
    }
}

uint64_t wal_retained_size_from(const struct wal_history *history, uint64_t segment)
{
    uint64_t size = 0;
    for (size_t i = history->dropped_count; i < history->count; i++) {
        size += history->segments[i].number >= segment ? history->segments[i].end : 0;
    }
    return size;
}

uint64_t wal_history_wanted_size(const struct wal *wal)
{
    return wal_retained_size_from(&wal->history, first_wanted(wal));
}

void wal_history_trim(struct wal *wal, uint64_t size_max)
{
    struct wal_history *history = &wal->history;
    uint64_t size = wal_retained_size_from(history, 0);
    size_t span_count = trim_spans(wal, 0);
    while (history->dropped_count < history->count) {
        const struct wal_retained *oldest = &history->segments[history->dropped_count];
        if (size <= size_max && span_count <= SPANS_MAX) {
            break;
        }
        size -= oldest->end;
        span_count = trim_spans(wal, oldest->number + 1);
        history->dropped_count++;
    }
    if (history->dropped_count > 0) {
        wal_request_job(wal);
    }
}

uint64_t wal_history_size_after(struct wal *wal, group_id stream, uint64_t index)
{
    const struct wal_span *span = wal_span_from(wal, stream, index + 1);
    return span != NULL ? wal_retained_size_from(&wal->history, span->at.segment) : 0;
}
