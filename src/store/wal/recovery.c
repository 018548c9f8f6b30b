/* Recovers the write-ahead log at startup: replays its segments, detects damage, and repairs a torn
 * end. docs/formats/wal.md describes the algorithm. */
#include "base/err.h"
#include "base/mark.h"
#include "base/os/heap_array.h"
#include "store/wal/internal.h"
#include "store/wal/reader.h"

#include <inttypes.h>
#include <stdio.h>

#define REPAIR_CHUNK ((size_t)64 * 1024)
/* Far above the size of any segment. A larger file counts as damaged. */
#define SEGMENT_FILE_MAX ((uint64_t)8 << 30)

#define ADVICE                                                                                     \
    "do not delete anything by hand: leave this node stopped, keep its directory, and let the "    \
    "others go on; started on an empty one it comes back as a new member"

/* Everything `wal/` holds. */
struct listing {
    uint64_t *segments; /* Owned. Ascending, as names are listed in order. */
    size_t segment_count;
    uint32_t *spares; /* Owned. */
    size_t spare_count;
    bool is_cut; /* The file WAL_CUT_NAME exists. */
};

struct recovery {
    struct wal *wal;
    const struct wal_visitor *visitor;
    struct listing listing;
    char *error;
    size_t error_size;
    /* The remains of a batch follow the last valid one, which may be in an earlier segment. */
    bool has_remains;

    /* The segment being read. */
    size_t at; /* Its index in the listing. */
    struct wal_reader reader;
    uint64_t last;   /* Offset of its last valid batch, when `end` > 0. */
    uint64_t end;    /* One past its last valid batch. */
    bool is_started; /* `end` has a header or the remains of one, but no whole batch. */
    struct wal_position promised_durable; /* The `durable` of that header, if it is valid. */
    bool is_untouched;  /* The sector at `end` still has what an earlier use has left there. */
    bool rest_is_batch; /* Any byte behind `end` that is not zero is from a batch. */
};

static bool parse_spare_name(const char *name, uint32_t *out_number)
{
    int64_t number = 0;
    if (strncmp(name, "spare-", 6) != 0 || !bytes_to_int64(bytes_of_text(name + 6), &number) ||
        number < 0 || number >= UINT32_MAX) {
        return false;
    }
    *out_number = (uint32_t)number;
    return true;
}

static void visit_name(void *context, const char *name)
{
    struct listing *listing = context;
    uint64_t segment = 0;
    uint32_t spare = 0;
    if (wal_segment_name_parse(name, &segment)) {
        ARRAY_APPEND(listing->segments, listing->segment_count, segment);
    } else if (parse_spare_name(name, &spare)) {
        ARRAY_APPEND(listing->spares, listing->spare_count, spare);
    }
    listing->is_cut |= strcmp(name, WAL_CUT_NAME) == 0;
}

/* Describes the damage in r->error, and returns Q_ECORRUPT. */
static int report_damage(const struct recovery *r,
                         uint64_t segment,
                         uint64_t offset,
                         const char *what)
{
    char path[WAL_PATH_SIZE];
    wal_segment_path(segment, path);
    (void)snprintf(r->error, r->error_size, "%s: offset %" PRIu64 ": %s; " ADVICE, path, offset,
                   what);
    return Q_ECORRUPT;
}

static int report_io_error(const struct recovery *r, const char *path, const char *what, int err)
{
    (void)snprintf(r->error, r->error_size, "%s: cannot %s: %s", path, what, err_text(err));
    return err;
}

static uint64_t number_of(const struct recovery *r)
{
    return r->listing.segments[r->at];
}

static struct wal_position position_at(const struct recovery *r, uint64_t offset)
{
    return (struct wal_position){.segment = number_of(r), .offset = offset};
}

/* Returns the error of a failed read in place of `err`, since the failure explains any apparent
 * damage after it. */
static int check_reads(const struct recovery *r, int err)
{
    char path[WAL_PATH_SIZE];
    wal_segment_path(r->reader.segment, path);
    return r->reader.failure == Q_OK ? err
                                     : report_io_error(r, path, "read all of", r->reader.failure);
}

/* Opens segment r->at; the file stays open as the device's. */
static int open_segment(struct recovery *r)
{
    struct wal_device *device = &r->wal->device;
    const struct files *files = device->files;
    char path[WAL_PATH_SIZE];
    wal_segment_path(number_of(r), path);
    if (device->file != NULL) {
        files->close(files->context, device->file);
        device->file = NULL;
    }
    int err = files->open(files->context, path, false, &device->file);
    if (err != Q_OK) {
        return report_io_error(r, path, "open", err);
    }
    err = files->size(files->context, device->file, &device->file_size);
    if (err != Q_OK) {
        return report_io_error(r, path, "get the size", err);
    }
    if (device->file_size > SEGMENT_FILE_MAX) {
        return report_damage(r, number_of(r), 0, "the file is too large for a segment");
    }
    wal_reader_start(&r->reader, files, device->file, number_of(r), device->file_size);
    return Q_OK;
}

static int replay_record(struct recovery *r, const struct wal_record *record)
{
    struct wal *wal = r->wal;
    const struct wal_entry *entry = &record->entry;
    const size_t slot = wal_slot_get(wal, entry->stream);
    if (slot == WAL_SLOT_NONE) {
        return Q_ECORRUPT;
    }
    switch (record->kind) {
    case WAL_RECORD_ENTRY:
        wal_index_entry(wal, slot, entry->index, entry->term);
        r->visitor->entry(r->visitor->context, entry);
        break;
    case WAL_RECORD_STATE:
        wal_index_state(wal, slot, entry->payload);
        r->visitor->state(r->visitor->context, entry->stream, entry->payload);
        break;
    case WAL_RECORD_RESET:
        wal_index_reset(wal, slot);
        r->visitor->reset(r->visitor->context, entry->stream);
        break;
    case WAL_RECORD_FORGET:
        wal_index_forget(wal, slot);
        r->visitor->forget(r->visitor->context, entry->stream);
        break;
    }
    return Q_OK;
}

/* A body whose checksum is right but which does not parse was written by other software. */
static int replay_body(struct recovery *r, const struct wal_batch *batch)
{
    uint64_t offset = r->end + WAL_BATCH_HEADER_SIZE;
    const uint64_t end = offset + batch->body_size;
    for (uint32_t i = 0; i < batch->record_count; i++) {
        struct wal_record record;
        if (!wal_reader_record(&r->reader, &offset, end, &record) ||
            replay_record(r, &record) != Q_OK) {
            return report_damage(r, number_of(r), r->end, "a record of an unknown form");
        }
    }
    if (offset != end) {
        return report_damage(r, number_of(r), r->end,
                             "extra bytes after the last record of a batch");
    }
    wal_index_place_pending(r->wal, batch->at);
    return Q_OK;
}

/* The lookahead of the last valid batch (format.h). A segment without a batch is a new file, unless
 * it still begins as in an earlier use. */
static uint32_t last_lookahead(struct recovery *r)
{
    struct wal_batch last;
    if (r->end == 0) {
        const struct bytes first = wal_reader_bytes(&r->reader, 0, WAL_ALIGN);
        return wal_batch_begins_older(first, number_of(r)) ? wal_lookahead_of(first)
                                                           : WAL_LOOKAHEAD_BLANK;
    }
    if (!wal_reader_header(&r->reader, r->last, &last) || !wal_lookahead_fits(last.body_size)) {
        return WAL_LOOKAHEAD_UNKNOWN;
    }
    struct reader padding =
        reader_of(wal_reader_bytes(&r->reader, r->end - WAL_LOOKAHEAD_SIZE, WAL_LOOKAHEAD_SIZE));
    return read_u32(&padding);
}

/* Finds out whether a batch was written at the end of the loaded segment, even without a header. */
static void judge_rest(struct recovery *r)
{
    const uint32_t lookahead = last_lookahead(r);
    r->is_untouched =
        !r->is_started &&
        lookahead == wal_lookahead_of(wal_reader_bytes(&r->reader, r->end, WAL_ALIGN));
    r->rest_is_batch = r->is_started || (lookahead != WAL_LOOKAHEAD_UNKNOWN && !r->is_untouched);
    if (r->end > 0) {
        r->has_remains =
            r->rest_is_batch && !bytes_are_zero(wal_reader_bytes(&r->reader, r->end, REPAIR_CHUNK));
    }
}

/* Replays the valid batches of the loaded segment and finds its end. */
static int replay_segment(struct recovery *r)
{
    r->end = 0;
    r->last = 0;
    struct wal_batch batch = {.body_size = 0};
    enum wal_found found = wal_reader_batch(&r->reader, 0, &batch);
    while (found == WAL_FOUND_BATCH) {
        const uint64_t next = r->end + wal_batch_size(batch.body_size);
        const int err = replay_body(r, &batch);
        if (err != Q_OK) {
            return err;
        }
        r->last = r->end;
        r->end = next;
        batch = (struct wal_batch){.body_size = 0};
        found = wal_reader_batch(&r->reader, next, &batch);
    }
    const struct wal_position end = position_at(r, r->end);
    r->is_started = wal_batch_resembles(wal_reader_bytes(&r->reader, r->end, WAL_BATCH_HEADER_SIZE),
                                        end, r->end > 0 ? end : r->wal->durable_at);
    Q_MARK_IF(WAL_TORN_BATCH, r->is_started);
    r->promised_durable = batch.durable;
    judge_rest(r);
    return Q_OK;
}

/* True if a batch header beyond the end of the valid batches reports a durable position past that
 * end, so that synced data is damaged. The header is proof enough, because it was written only
 * after the sync that it reports. */
static bool knows_more(struct recovery *r)
{
    const struct wal_position end = position_at(r, r->end);
    for (uint64_t offset = r->end + WAL_ALIGN; offset < r->reader.size; offset += WAL_ALIGN) {
        struct wal_batch batch;
        if (wal_reader_header(&r->reader, offset, &batch) &&
            wal_position_compare(batch.durable, end) > 0) {
            return true;
        }
    }
    return false;
}

/* Checks that the loaded segment continues the previous one. Its first batch header records where
 * the previous segment ended, which must equal `before`, the end that replay found there. */
static int check_joint(struct recovery *r, struct wal_position before)
{
    struct wal_batch batch;
    if (!wal_reader_header(&r->reader, 0, &batch)) {
        return Q_OK; /* check_end deals with a missing header. */
    }
    if (batch.durable.segment == before.segment && batch.durable.offset == before.offset) {
        return Q_OK;
    }
    if (batch.durable.segment == before.segment) {
        return report_damage(r, before.segment, before.offset,
                             "a batch known to be durable is damaged");
    }
    return report_damage(r, number_of(r), 0, "the segment before this one is missing");
}

/* Checks whether the valid batches of the loaded segment end because of damage. */
static int check_end(struct recovery *r)
{
    const bool is_last = r->at + 1 == r->listing.segment_count;
    if (knows_more(r) || (!is_last && (r->is_started || r->end == 0))) {
        Q_MARK(WAL_DAMAGE_FOUND);
        return report_damage(r, number_of(r), r->end, "a batch known to be durable is damaged");
    }
    /* An older segment is retired only after the first batch of the next one is durable. So if the
     * oldest segment had a predecessor, a bad first batch is damage, not a torn write. */
    if (r->at == 0 && r->end == 0 && r->is_started && r->promised_durable.segment != 0) {
        return report_damage(r, number_of(r), 0, "the first batch of the log is damaged");
    }
    return Q_OK;
}

static int replay_all(struct recovery *r)
{
    struct wal *wal = r->wal;
    for (r->at = 0; r->at < r->listing.segment_count; r->at++) {
        const uint64_t number = number_of(r);
        if (number == 0 || number > WAL_SEGMENT_LAST) {
            return report_damage(r, number, 0, "the segment number is invalid");
        }
        int err = open_segment(r);
        if (err == Q_OK && r->at > 0) {
            err = check_joint(r, wal->durable_at);
        }
        if (err != Q_OK) {
            return err;
        }
        struct wal_segment *segment = wal_segment_add(wal, number);
        segment->size = r->reader.size;
        err = replay_segment(r);
        if (err == Q_OK) {
            err = check_end(r);
        }
        err = check_reads(r, err);
        if (err != Q_OK) {
            return err;
        }
        segment->end = r->end;
        if (r->end > 0) {
            wal->durable_at = position_at(r, r->end);
        } else {
            Q_MARK(WAL_LAST_EMPTY);
        }
        wal->write_at = position_at(r, r->end);
        wal->number_next = number + 1;
    }
    r->at = r->listing.segment_count > 0 ? r->listing.segment_count - 1 : 0;
    return Q_OK;
}

/* Records durably that the log is cut. */
static int note_cut(struct wal *wal)
{
    const struct files *files = wal->device.files;
    struct file *file = NULL;
    const int err = files->open(files->context, WAL_DIRECTORY "/" WAL_CUT_NAME, true, &file);
    if (err == Q_OK) {
        files->close(files->context, file);
    }
    wal->is_cut = true;
    return err == Q_OK || err == Q_EEXIST ? files->sync_directory(files->context, WAL_DIRECTORY)
                                          : err;
}

/* Zeroes everything after the end that is not zero yet. Otherwise the remains of a torn batch could
 * look valid when a later batch happens to end where they begin. Those remains are the only sign
 * that the log is cut, so that is recorded first. A sector that proves the opposite is kept. */
static int zero_rest(struct recovery *r)
{
    static const uint8_t zeros[REPAIR_CHUNK];
    const struct wal_device *device = &r->wal->device;
    int err = r->has_remains ? note_cut(r->wal) : Q_OK;
    for (uint64_t offset = r->end + (r->is_untouched ? WAL_ALIGN : 0);
         offset < r->reader.size && err == Q_OK; offset += REPAIR_CHUNK) {
        const struct bytes chunk = wal_reader_bytes(&r->reader, offset, REPAIR_CHUNK);
        if (bytes_are_zero(chunk)) {
            continue;
        }
        Q_MARK(WAL_TORN_CUT);
        err = r->rest_is_batch && !r->wal->is_cut ? note_cut(r->wal) : Q_OK;
        if (err == Q_OK) {
            err = device->files->write(device->files->context, device->file, offset,
                                       bytes_of(zeros, chunk.size));
        }
    }
    return err != Q_OK ? err : r->reader.failure;
}

static int rewrite_last(struct recovery *r)
{
    const struct wal_device *device = &r->wal->device;
    uint64_t offset = r->last;
    int err = Q_OK;
    do {
        const size_t size =
            r->end - offset < WAL_WINDOW_SIZE ? (size_t)(r->end - offset) : WAL_WINDOW_SIZE;
        const struct bytes part = wal_reader_bytes(&r->reader, offset, size);
        err = r->reader.failure != Q_OK
                  ? r->reader.failure
                  : device->files->write(device->files->context, device->file, offset, part);
        offset += size;
    } while (offset < r->end && err == Q_OK);
    return err;
}

/* Makes the recovered log durable. The last batch may be only in the page cache, and after a failed
 * sync its pages may even be marked clean, so it is written again and synced. Every step may be
 * interrupted and repeated. */
static int repair_end(struct recovery *r)
{
    const struct wal_device *device = &r->wal->device;
    const struct files *files = device->files;
    int err = Q_OK;
    if (device->file != NULL) {
        err = rewrite_last(r);
        if (err == Q_OK) {
            err = zero_rest(r);
        }
        if (err == Q_OK) {
            err = files->sync(files->context, device->file);
        }
    }
    /* A segment's name may have survived a crash of the process without being durable. */
    if (err == Q_OK) {
        err = files->sync_directory(files->context, WAL_DIRECTORY);
    }
    return err == Q_OK ? Q_OK : report_io_error(r, WAL_DIRECTORY, "repair the end of the log", err);
}

static bool is_retained(const struct wal_history *history, uint32_t spare)
{
    for (size_t i = 0; i < history->count; i++) {
        if (history->segments[i].spare == spare) {
            return true;
        }
    }
    return false;
}

static int adopt_spares(struct recovery *r)
{
    struct wal_device *device = &r->wal->device;
    for (size_t i = 0; i < r->listing.spare_count; i++) {
        const uint32_t number = r->listing.spares[i];
        if (device->spare_next <= number) {
            device->spare_next = number + 1;
        }
        if (is_retained(&r->wal->history, number)) {
            continue;
        }
        if (device->spare_count < device->spare_max) {
            Q_MARK(WAL_SPARE_ADOPTED);
            device->spares[device->spare_count++] = number;
            continue;
        }
        char path[WAL_PATH_SIZE];
        wal_spare_path(number, path);
        const int err = device->files->remove(device->files->context, path);
        if (err != Q_OK) {
            return report_io_error(r, path, "remove", err);
        }
    }
    r->wal->spare_count = device->spare_count;
    return Q_OK;
}

static int prepare_directory(struct recovery *r)
{
    const struct files *files = r->wal->device.files;
    int err = files->make_directory(files->context, WAL_DIRECTORY);
    if (err == Q_OK) {
        err = files->sync_directory(files->context, "");
    }
    if (err == Q_OK) {
        err = files->list(files->context, WAL_DIRECTORY, visit_name, &r->listing);
    }
    return err == Q_OK ? Q_OK
                       : report_io_error(r, WAL_DIRECTORY, "make or list the directory", err);
}

int wal_recover(struct wal *wal, const struct wal_visitor *visitor, char *error, size_t error_size)
{
    struct recovery r = {.wal = wal, .visitor = visitor, .error = error, .error_size = error_size};
    int err = prepare_directory(&r);
    if (err == Q_OK && r.listing.segment_count > 0) {
        wal_history_load(wal, r.listing.segments[0], r.listing.spares, r.listing.spare_count);
    }
    if (err == Q_OK) {
        err = replay_all(&r);
    }
    if (err == Q_OK) {
        err = adopt_spares(&r);
    }
    if (err == Q_OK) {
        err = repair_end(&r);
    }
    wal->is_cut |= r.listing.is_cut;
    wal_reader_deinit(&r.reader);
    heap_free(r.listing.segments);
    heap_free(r.listing.spares);
    return err;
}
