/* The owner's side of the write-ahead log: appending, jobs, releasing. */
#include "store/wal/wal.h"

#include "base/check.h"
#include "base/err.h"
#include "base/inline.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "store/wal/internal.h"

/* A buffer that a huge batch has grown beyond this size is freed after that batch. */
#define BUFFER_KEPT ((size_t)8 * 1024 * 1024)

/* Keeps the first segment number low enough that WAL_SEGMENT_LAST is never reached. */
#define SEED_MASK (WAL_SEGMENT_LAST >> 1)

int wal_open(struct files *files,
             const struct wal_options *options,
             const struct wal_visitor *visitor,
             struct wal **out_wal,
             char *error,
             size_t error_size)
{
    Q_CHECK(error_size > 0);
    error[0] = '\0';
    struct wal *wal = heap_alloc(sizeof *wal);
    struct wal_device *device = &wal->device;
    device->files = files;
    device->segment_size =
        options->segment_size > 0 ? options->segment_size : WAL_SEGMENT_SIZE_DEFAULT;
    if (device->segment_size < WAL_SEGMENT_MINIMUM) {
        device->segment_size = WAL_SEGMENT_MINIMUM;
    }
    device->segment_size -= device->segment_size % WAL_ALIGN;
    device->spare_max = options->spare_max > 0 ? options->spare_max : WAL_SPARE_MAX;
    device->spares = heap_alloc(device->spare_max * sizeof *device->spares);
    wal->stream_table = heap_alloc(WAL_STREAM_SLOTS * sizeof *wal->stream_table);
    wal->touched = heap_alloc(WAL_STREAMS_MAX * sizeof *wal->touched);
    wal->number_next = (options->seed & SEED_MASK) > 0 ? options->seed & SEED_MASK : 1;
    const int result = wal_recover(wal, visitor, error, error_size);
    if (result != Q_OK) {
        wal_close(wal);
        return result;
    }
    *out_wal = wal;
    return Q_OK;
}

bool wal_is_cut(const struct wal *wal)
{
    return wal->is_cut;
}

int wal_forget_cut(struct wal *wal)
{
    const struct files *files = wal->device.files;
    const int err = files->remove(files->context, WAL_DIRECTORY "/" WAL_CUT_NAME);
    wal->is_cut = err != Q_OK && err != Q_ENOTFOUND;
    return wal->is_cut ? err : Q_OK;
}

void wal_close(struct wal *wal)
{
    if (wal == NULL) {
        return;
    }
    wal_device_deinit(&wal->device);
    wal_index_deinit(wal);
    buf_deinit(&wal->pending);
    buf_deinit(&wal->job.buffer);
    buf_deinit(&wal->job.trailers);
    heap_free(wal->job.retired);
    heap_free(wal);
}

static void write_record(struct buf *buffer, const struct wal_record *record)
{
    const struct bytes payload = record->entry.payload;
    const size_t size = WAL_RECORD_HEADER_SIZE + payload.size;
    uint8_t *room = buf_reserve(buffer, size);
    wal_record_encode(record, room);
    if (payload.size > 0) {
        memcpy(room + WAL_RECORD_HEADER_SIZE, payload.data, payload.size);
    }
    buf_added(buffer, size);
}

static void start_batch(struct buf *buffer)
{
    memset(buf_reserve(buffer, WAL_BATCH_HEADER_SIZE), 0, WAL_BATCH_HEADER_SIZE);
    buf_added(buffer, WAL_BATCH_HEADER_SIZE);
}

static wal_lsn append_record(struct wal *wal, const struct wal_record *record)
{
    const size_t size = WAL_RECORD_HEADER_SIZE + record->entry.payload.size;
    wal->appended += size;
    if (wal->failed) {
        return wal->appended; /* Never durable; the node is about to stop. */
    }
    Q_CHECK(buf_size(&wal->pending) + size <= WAL_BATCH_BODY_MAX);
    if (buf_size(&wal->pending) == 0) {
        start_batch(&wal->pending);
    }
    write_record(&wal->pending, record);
    wal->pending_count++;
    return wal->appended;
}

static size_t slot_of(struct wal *wal, group_id stream)
{
    const size_t slot = wal_slot_get(wal, stream);
    Q_CHECK(slot != WAL_SLOT_NONE);
    return slot;
}

Q_FLATTEN wal_lsn wal_append_entry(struct wal *wal, const struct wal_entry *entry)
{
    Q_CHECK(entry->index > 0);
    const struct wal_record record = {.kind = WAL_RECORD_ENTRY, .entry = *entry};
    const wal_lsn ticket = append_record(wal, &record);
    wal_index_entry(wal, slot_of(wal, entry->stream), entry->index, entry->term);
    return ticket;
}

wal_lsn wal_append_state(struct wal *wal, group_id stream, struct bytes state)
{
    Q_CHECK(state.size <= WAL_STATE_SIZE_MAX);
    const struct wal_record record = {.kind = WAL_RECORD_STATE,
                                      .entry = {.stream = stream, .payload = state}};
    const wal_lsn ticket = append_record(wal, &record);
    wal_index_state(wal, slot_of(wal, stream), state);
    return ticket;
}

wal_lsn wal_append_reset(struct wal *wal, group_id stream)
{
    const struct wal_record record = {.kind = WAL_RECORD_RESET, .entry = {.stream = stream}};
    const wal_lsn ticket = append_record(wal, &record);
    wal_index_reset(wal, slot_of(wal, stream));
    return ticket;
}

wal_lsn wal_append_forget(struct wal *wal, group_id stream)
{
    const struct wal_record record = {.kind = WAL_RECORD_FORGET, .entry = {.stream = stream}};
    const wal_lsn ticket = append_record(wal, &record);
    wal_index_forget(wal, slot_of(wal, stream));
    return ticket;
}

void wal_release(struct wal *wal, group_id stream, uint64_t upto)
{
    const size_t slot = wal_slot_find(wal, stream);
    if (slot != WAL_SLOT_NONE && wal->streams[slot].released < upto) {
        wal->streams[slot].released = upto;
    }
}

/* True if the newest segment takes more than `tail_max` bytes: by its records, or by the unused
 * part of a file that was a spare. */
static bool has_long_tail(const struct wal *wal, uint64_t tail_max)
{
    const uint64_t end = wal->write_at.offset;
    const uint64_t size = wal->segments[wal->segment_count - 1].size;
    const uint64_t unused = size > end + 2 * WAL_ZERO_AHEAD ? size - end - 2 * WAL_ZERO_AHEAD : 0;
    return end > 0 && end - wal->head_size + unused > tail_max;
}

void wal_shrink(struct wal *wal, uint64_t tail_max)
{
    if (wal->segment_count == 0) {
        return;
    }
    wal->wants_roll = has_long_tail(wal, tail_max);
    wal->wants_shrink = true;
    if (wal->wants_roll || wal->spare_count > 0 || wal_segments_free_count(wal) > 0) {
        wal_request_job(wal);
    }
}

void wal_request_job(struct wal *wal)
{
    for (size_t i = 0; i < wal->stream_count && !wal_has_pending(wal); i++) {
        const struct wal_stream *stream = &wal->streams[i];
        if (stream->has_state) {
            uint8_t state[WAL_STATE_SIZE_MAX];
            memcpy(state, stream->state, stream->state_size);
            (void)wal_append_state(wal, stream->id, bytes_of(state, stream->state_size));
        }
    }
}

wal_lsn wal_appended(const struct wal *wal)
{
    return wal->appended;
}

wal_lsn wal_durable(const struct wal *wal)
{
    return wal->durable;
}

bool wal_has_pending(const struct wal *wal)
{
    return buf_size(&wal->pending) > 0;
}

bool wal_in_flight(const struct wal *wal)
{
    return wal->in_flight;
}

bool wal_has_failed(const struct wal *wal)
{
    return wal->failed;
}

static void repeat_state(struct buf *batch, const struct wal_stream *stream)
{
    const struct wal_record record = {
        .kind = WAL_RECORD_STATE,
        .entry = {.stream = stream->id, .payload = bytes_of(stream->state, stream->state_size)}};
    write_record(batch, &record);
}

/* Repeats STATE records until the batch's padding has room for a lookahead. Returns their count. */
static uint32_t make_padding(const struct wal *wal, struct buf *batch)
{
    uint32_t count = 0;
    for (size_t i = 0;
         i < wal->stream_count && !wal_lookahead_fits(buf_size(batch) - WAL_BATCH_HEADER_SIZE);
         i++) {
        if (wal->streams[i].has_state) {
            repeat_state(batch, &wal->streams[i]);
            count++;
        }
    }
    return count;
}

/* Moves the pending records to the job. The first batch of a segment begins with the latest STATE
 * of each stream, unless the batch holds a newer one anyway. */
static void fill_job(struct wal *wal, bool is_first)
{
    struct wal_job *job = &wal->job;
    Q_MARK_IF(WAL_BATCH_LARGE, wal->pending_count >= 64);
    job->batch.record_count = wal->pending_count;
    wal->pending_count = 0;
    if (!is_first) {
        const struct buf swapped = job->buffer;
        job->buffer = wal->pending;
        wal->pending = swapped;
        buf_clear(&wal->pending);
        return;
    }
    buf_clear(&job->buffer);
    start_batch(&job->buffer);
    for (size_t i = 0; i < wal->stream_count; i++) {
        const struct wal_stream *stream = &wal->streams[i];
        if (stream->has_state && stream->state_ticket <= job->ticket) {
            Q_MARK(WAL_STATE_CARRIED);
            repeat_state(&job->buffer, stream);
            job->batch.record_count++;
        }
    }
    const struct bytes pending = buf_bytes(&wal->pending);
    buf_append(&job->buffer, bytes_of(pending.data + WAL_BATCH_HEADER_SIZE,
                                      pending.size - WAL_BATCH_HEADER_SIZE));
    job->batch.record_count += make_padding(wal, &job->buffer);
    buf_clear(&wal->pending);
}

/* Chooses the segments to retire once this job is synced. The records that made them unneeded
 * (replacements, resets, the STATE records of the newest segment) are then durable.
 *
 * A job that writes a segment's first batch defers this to the next job. Until a second batch
 * proves that the first was synced, recovery would take a damaged first batch for a torn one and
 * drop it, and all STATE records with it. The next job retires the deferred segments even if it
 * also begins a segment; otherwise a series of large batches would never retire any.
 */
static void choose_retired(struct wal *wal, bool is_first)
{
    struct wal_job *job = &wal->job;
    const size_t free_count = wal_segments_free_count(wal);
    Q_MARK_IF(WAL_FIRST_BATCH_FREES_NONE, is_first && free_count > 0);
    job->retired_count =
        is_first && wal->deferred_count < free_count ? wal->deferred_count : free_count;
    wal->deferred_count = free_count - job->retired_count;
    if (job->retired_count == 0) {
        return;
    }
    job->retired = heap_realloc(job->retired, job->retired_count * sizeof *job->retired);
    buf_clear(&job->trailers);
    for (size_t i = 0; i < job->retired_count; i++) {
        job->retired[i] = (struct wal_retired){
            .number = wal->segments[i].number,
            .is_removed = job->shrinks || wal->segments[i].size > wal->device.segment_size};
        wal_retention_decide(wal, &wal->segments[i], &job->retired[i]);
    }
    wal_segments_drop(wal, job->retired_count);
}

bool wal_job_begin(struct wal *wal)
{
    if (wal->failed || wal->in_flight || !wal_has_pending(wal)) {
        return false;
    }
    struct wal_job *job = &wal->job;
    wal->pending_count += make_padding(wal, &wal->pending);
    const uint64_t wanted = wal_batch_size(buf_size(&wal->pending) - WAL_BATCH_HEADER_SIZE);
    const bool is_full =
        wal->write_at.offset > 0 && wal->write_at.offset + wanted > wal->device.segment_size;
    job->rolls = wal->segment_count == 0 || is_full || wal->wants_roll;
    job->shrinks = wal->wants_shrink;
    wal->wants_roll = false;
    wal->wants_shrink = false;
    Q_MARK_IF(WAL_ROLLED, is_full);
    if (job->rolls) {
        wal->write_at = (struct wal_position){.segment = wal->number_next++};
        (void)wal_segment_add(wal, wal->write_at.segment);
    }
    const bool is_first = wal->write_at.offset == 0;
    fill_job(wal, is_first);
    job->batch.at = wal->write_at;
    job->batch.durable = wal->durable_at;
    job->batch.body_size = (uint32_t)(buf_size(&job->buffer) - WAL_BATCH_HEADER_SIZE);
    const uint64_t size = wal_batch_size(job->batch.body_size);
    const size_t padding = (size_t)(size - buf_size(&job->buffer));
    if (padding > 0) {
        memset(buf_reserve(&job->buffer, padding), 0, padding);
        buf_added(&job->buffer, padding);
    }
    job->ticket = wal->appended;
    wal_index_place_pending(wal, wal->write_at);
    wal_retention_choose_deleted(wal);
    choose_retired(wal, is_first);
    wal->head_size = is_first ? size : wal->head_size;
    wal->write_at.offset += size;
    wal->in_flight = true;
    return true;
}

int wal_job_write(struct wal *wal)
{
    return wal_device_write(&wal->device, &wal->job);
}

int wal_job_sync(struct wal *wal)
{
    return wal_device_sync(&wal->device, &wal->job);
}

void wal_job_end(struct wal *wal, int result)
{
    Q_CHECK(wal->in_flight);
    wal->in_flight = false;
    struct wal_job *job = &wal->job;
    if (result != Q_OK) {
        wal->failed = true;
        buf_deinit(&wal->pending);
        buf_deinit(&job->buffer);
        return;
    }
    wal->durable = job->ticket;
    wal->durable_at = wal->write_at;
    wal->syncs++;
    wal->batches_bytes += buf_size(&job->buffer);
    wal->segments[wal->segment_count - 1].size = wal->device.file_size;
    wal->segments[wal->segment_count - 1].end = wal->write_at.offset;
    wal->history.size -= job->deleted_size;
    wal->spare_count = wal->device.spare_count;
    buf_recycle(&job->buffer, BUFFER_KEPT);
}

struct wal_stats wal_stats(const struct wal *wal)
{
    struct wal_stats stats = {.syncs = wal->syncs,
                              .batches_bytes = wal->batches_bytes,
                              .segments = (uint32_t)wal->segment_count,
                              .spares = wal->spare_count,
                              .retained_bytes = wal->history.size};
    /* A spare file has about the size of a whole segment. */
    stats.disk_bytes = stats.spares * wal->device.segment_size;
    for (size_t i = 0; i < wal->segment_count; i++) {
        stats.disk_bytes += wal->segments[i].size;
    }
    return stats;
}

uint64_t wal_segment_size(const struct wal *wal)
{
    return wal->device.segment_size;
}

/* The stream's last needed entry in the `segments` oldest segments; 0 = none. */
static uint64_t last_held(const struct wal *wal, size_t slot, size_t segments)
{
    uint64_t last = 0;
    for (size_t i = 0; i < segments && i + 1 < wal->segment_count; i++) {
        const struct wal_segment *segment = &wal->segments[i];
        if (slot < segment->newest_count && segment->newest[slot] > last) {
            last = segment->newest[slot];
        }
    }
    return last > wal->streams[slot].released ? last : 0;
}

size_t wal_holders(const struct wal *wal,
                   size_t segments,
                   struct wal_holder *out_holders,
                   size_t max)
{
    size_t count = 0;
    /* Holders of the oldest segment come first, so that releasing the listed streams makes progress
     * even if `max` cuts the list short. */
    for (int round = 0; round < 2; round++) {
        for (size_t slot = 0; slot < wal->stream_count && count < max; slot++) {
            const uint64_t last = last_held(wal, slot, segments);
            const bool is_first = last_held(wal, slot, 1) > 0;
            if (last > 0 && is_first == (round == 0)) {
                out_holders[count++] =
                    (struct wal_holder){.stream = wal->streams[slot].id, .index = last};
            }
        }
    }
    return count;
}
