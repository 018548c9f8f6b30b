/* The second pass over a recovered log: visits only its entries, and verifies their checksums
 * again. */
#include "base/check.h"
#include "base/err.h"
#include "store/wal/internal.h"
#include "store/wal/reader.h"

#include <stdio.h>

struct replay {
    struct wal *wal;
    struct wal_reader reader;
    wal_entry_fn visit;
    void *context;
    bool is_stopped; /* `visit` has returned false. */
};

/* False when the batch is not what the first pass found there. */
static bool replay_batch(struct replay *replay, uint64_t *offset)
{
    struct wal_batch batch;
    if (wal_reader_batch(&replay->reader, *offset, &batch) != WAL_FOUND_BATCH) {
        return false;
    }
    uint64_t at = *offset + WAL_BATCH_HEADER_SIZE;
    const uint64_t end = at + batch.body_size;
    while (at < end && !replay->is_stopped) {
        struct wal_record record;
        if (!wal_reader_record(&replay->reader, &at, end, &record)) {
            return false;
        }
        replay->is_stopped =
            record.kind == WAL_RECORD_ENTRY && !replay->visit(replay->context, &record.entry);
    }
    *offset += wal_batch_size(batch.body_size);
    return true;
}

static int replay_segment(struct replay *replay, size_t place, const char *path)
{
    const struct wal_segment *segment = &replay->wal->segments[place];
    const struct files *files = replay->wal->device.files;
    const bool is_open = place + 1 == replay->wal->segment_count;
    struct file *file = replay->wal->device.file;
    int err = is_open ? Q_OK : files->open(files->context, path, false, &file);
    if (err != Q_OK) {
        return err;
    }
    wal_reader_start(&replay->reader, files, file, segment->number, segment->end);
    uint64_t offset = 0;
    while (offset < segment->end && err == Q_OK && !replay->is_stopped) {
        err = replay_batch(replay, &offset) ? Q_OK : Q_EIO;
    }
    if (!is_open) {
        files->close(files->context, file);
    }
    return err;
}

int wal_replay(struct wal *wal, wal_entry_fn visit, void *context, char *error, size_t error_size)
{
    Q_CHECK(!wal->in_flight && wal->syncs == 0);
    struct replay replay = {.wal = wal, .visit = visit, .context = context};
    int err = Q_OK;
    for (size_t i = 0; i < wal->segment_count && err == Q_OK && !replay.is_stopped; i++) {
        char path[WAL_PATH_SIZE];
        wal_segment_path(wal->segments[i].number, path);
        err = replay_segment(&replay, i, path);
        if (err != Q_OK) {
            (void)snprintf(error, error_size, "%s: cannot read it a second time: %s", path,
                           err_text(err));
        }
    }
    wal_reader_deinit(&replay.reader);
    return err;
}
