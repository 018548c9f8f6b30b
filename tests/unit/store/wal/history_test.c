/* store/wal/history: old entries are retained, survive a restart, and are read back as written. */
#include "base/prng.h"
#include "harness/fault_files.h"
#include "harness/seeds.h"
#include "harness/temporary_directory.h"
#include "harness/wal_seen.h"
#include "store/wal/history.h"
#include "store/wal/internal.h"
#include "store/wal/kept.h"

#define ENTRIES_MAX 4096

/* What a stream should hold. An entry's hlc is unique, and so identifies it. */
struct model {
    uint64_t first;
    uint64_t last;
    uint64_t released;
    uint64_t retained_after;
    uint64_t term;
    uint64_t terms[ENTRIES_MAX];
    hlc_time marks[ENTRIES_MAX];
};

static struct {
    struct temporary_directory directory;
    struct files *files;
    struct wal *wal;
    struct seen seen;
    struct model streams[3];
    hlc_time mark;
} rig;

static void open_again(void)
{
    wal_close(rig.wal);
    rig.wal = open_log(rig.files, &rig.seen);
    for (group_id id = 1; id <= 2; id++) {
        (void)wal_append_state(rig.wal, id, bytes_of_text("state"));
        wal_release(rig.wal, id, rig.streams[id].released);
        wal_retain(rig.wal, id, rig.streams[id].retained_after);
    }
}

static void start_on(struct files *files)
{
    memset(&rig, 0, sizeof rig);
    rig.files = files;
    for (group_id id = 1; id <= 2; id++) {
        rig.streams[id].first = 1;
        rig.streams[id].term = 1;
    }
    open_again();
}

static void start(void)
{
    struct temporary_directory directory;
    temporary_directory_prefer_memory();
    temporary_directory_make(&directory);
    start_on(os_files_new(directory.path));
    rig.directory = directory;
}

static void finish(void)
{
    wal_close(rig.wal);
    os_files_free(rig.files);
    temporary_directory_remove(&rig.directory);
}

static void sync_all(void)
{
    if (wal_has_pending(rig.wal)) {
        commit(rig.wal);
    }
}

static void add(group_id id, size_t size)
{
    static const uint8_t zeros[SEGMENT];
    struct model *stream = &rig.streams[id];
    const struct wal_entry entry = {.stream = id,
                                    .index = ++stream->last,
                                    .term = stream->term,
                                    .hlc = ++rig.mark,
                                    .payload = bytes_of(zeros, size)};
    REQUIRE(entry.index < ENTRIES_MAX);
    stream->terms[entry.index] = entry.term;
    stream->marks[entry.index] = entry.hlc;
    (void)wal_append_entry(rig.wal, &entry);
}

static void release(group_id id)
{
    sync_all();
    rig.streams[id].released = rig.streams[id].last;
    wal_release(rig.wal, id, rig.streams[id].last);
}

static void fill(size_t count)
{
    for (size_t i = 0; i < count; i++) {
        for (group_id id = 1; id <= 2; id++) {
            add(id, 900);
            release(id);
        }
    }
}

/* Compares what the cursor has read with the model, and returns the next index. */
static uint64_t check_records(struct wal_cursor *cursor, uint64_t next)
{
    const struct model *stream = &rig.streams[cursor->stream];
    for (struct bytes records = buf_bytes(&cursor->records); records.size > 0; next++) {
        const struct wal_entry entry = wal_take_entry(&records);
        REQUIRE(entry.index == next && entry.hlc == stream->marks[next]);
        REQUIRE(wal_history_term(rig.wal, cursor->stream, next) == stream->terms[next]);
    }
    buf_deinit(&cursor->records);
    return next;
}

/* Reads all that both streams ask to retain, sharing scans where it can. Returns their number. */
static size_t read_back(size_t size_max)
{
    sync_all();
    struct wal_cursor cursors[3] = {0};
    uint64_t next[3] = {0, rig.streams[1].retained_after + 1, rig.streams[2].retained_after + 1};
    for (size_t scans = 0;; scans++) {
        uint64_t segments[3] = {0, UINT64_MAX, UINT64_MAX};
        for (group_id id = 1; id <= 2; id++) {
            if (next[id] <= rig.streams[id].last) {
                REQUIRE(wal_cursor_seek(rig.wal, &cursors[id], id, next[id], rig.streams[id].last));
                segments[id] = cursors[id].segment;
            }
        }
        const group_id first = segments[1] <= segments[2] ? 1 : 2;
        if (segments[first] == UINT64_MAX) {
            return scans;
        }
        struct wal_scan scan = {.cursors = &cursors[first],
                                .cursor_count = segments[1] == segments[2] ? 2 : 1,
                                .size_max = size_max};
        wal_scan_begin(rig.wal, &scan);
        REQUIRE(wal_scan_run(&scan) == Q_OK && !wal_scan_is_stale(rig.wal, &scan));
        for (group_id id = 1; id <= 2; id++) {
            next[id] = check_records(&cursors[id], next[id]);
        }
    }
}

static void reset(group_id id, uint64_t index)
{
    struct model *stream = &rig.streams[id];
    (void)wal_append_reset(rig.wal, id);
    sync_all();
    stream->first = index + 1;
    stream->last = stream->released = stream->retained_after = index;
    wal_retain(rig.wal, id, index);
}

static void random_step(struct prng *prng)
{
    const group_id id = (group_id)prng_between(prng, 1, 2);
    struct model *stream = &rig.streams[id];
    const uint64_t choice = prng_below(prng, 100);
    if (choice < 60) {
        add(id, prng_below(prng, 1500));
    } else if (choice < 68) {
        stream->term++;
        stream->last = prng_between(prng, stream->released, stream->last);
        add(id, 10);
    } else if (choice < 82) {
        sync_all();
    } else if (choice < 92) {
        release(id);
    } else if (choice < 94) {
        stream->retained_after = prng_between(prng, stream->retained_after, stream->released);
        wal_retain(rig.wal, id, stream->retained_after);
        wal_history_trim(rig.wal, wal_history_wanted_size(rig.wal));
    } else if (choice < 95) {
        reset(id, prng_below(prng, stream->last + 3));
    } else if (choice < 98) {
        sync_all();
        open_again();
    } else {
        (void)read_back(prng_between(prng, 1, SEGMENT));
    }
    REQUIRE(wal_history_start(rig.wal, id) >= stream->first);
}

TEST(retained_entries_read_back_through_overwrites_resets_and_restarts)
{
    for (uint64_t seed = 0; seed < seeds_count(30, 1000); seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        start();
        for (int step = 0; step < 600; step++) {
            random_step(&prng);
        }
        add(1, 1);
        EXPECT(read_back(SEGMENT) > 0);
        finish();
    }
}

TEST(a_start_reads_no_retained_entry_and_one_scan_serves_all_streams)
{
    start();
    fill(200);
    open_again();
    EXPECT(rig.seen.entries[1] < 10);
    const struct wal_stats stats = wal_stats(rig.wal);
    EXPECT(read_back(2 * SEGMENT) <= stats.retained_bytes / (SEGMENT - 1024) + stats.segments);
    finish();
}

/* Retires several segments in one job, with a power cut at the job's `crash_at`th operation.
 * Returns whether the job ended before that. */
static bool retire_with_crash(uint64_t crash_at, enum fault_crash_mode mode)
{
    struct fault_files disk;
    fault_files_init(&disk);
    start_on(&disk.files);
    fill(20);
    for (int i = 0; i < 20; i++) {
        add(1, 900);
        sync_all();
    }
    release(1);
    (void)wal_append_state(rig.wal, 1, bytes_of_text("state"));
    const uint64_t retained_before = wal_stats(rig.wal).retained_bytes;
    disk.crash_at = disk.operations + crash_at;
    REQUIRE(wal_job_begin(rig.wal));
    int err = wal_job_write(rig.wal);
    err = err == Q_OK ? wal_job_sync(rig.wal) : err;
    wal_job_end(rig.wal, err);
    REQUIRE(err != Q_OK || wal_stats(rig.wal).retained_bytes > retained_before + SEGMENT);
    wal_close(rig.wal);
    rig.wal = NULL;

    struct prng prng;
    prng_init(&prng, crash_at);
    fault_crash(&disk, mode, &prng);
    open_again();
    REQUIRE(read_back(SEGMENT) > 0);
    fill(10);
    open_again();
    REQUIRE(read_back(SEGMENT) > 0);
    wal_close(rig.wal);
    fault_files_deinit(&disk);
    return err == Q_OK;
}

TEST(a_crash_at_any_step_of_retiring_segments_keeps_all_retained_entries)
{
    for (int mode = 0; mode < FAULT_MODES; mode++) {
        uint64_t crash_at = 1;
        while (!retire_with_crash(crash_at, (enum fault_crash_mode)mode)) {
            crash_at++;
        }
        EXPECT(crash_at > 10);
    }
}

/* Leaves the retained segments as a full disk does. Returns their number. */
static size_t cut_trailers(void)
{
    const struct wal_history *history = &rig.wal->history;
    void *context = rig.files->context;
    for (size_t i = 0; i < history->count; i++) {
        char path[WAL_PATH_SIZE];
        struct file *file = NULL;
        (void)snprintf(path, sizeof path, "wal/spare-%u", (unsigned)history->segments[i].spare);
        REQUIRE(rig.files->open(context, path, false, &file) == Q_OK);
        REQUIRE(rig.files->truncate(context, file, history->segments[i].end) == Q_OK);
        rig.files->close(context, file);
    }
    return history->count;
}

TEST(a_start_deletes_retained_segments_that_have_no_trailer)
{
    start();
    fill(50);
    EXPECT(read_back(SEGMENT) > 10);
    EXPECT(cut_trailers() > 10);
    open_again();
    EXPECT(wal_stats(rig.wal).retained_bytes == 0 && wal_history_start(rig.wal, 1) > 40);
    finish();
}

TEST(trimming_drops_the_oldest_segments_and_makes_their_scans_stale)
{
    start();
    fill(100);
    struct wal_cursor cursor = {0};
    struct wal_scan scan = {.cursors = &cursor, .cursor_count = 1, .size_max = 1};
    REQUIRE(wal_cursor_seek(rig.wal, &cursor, 1, 1, 100));
    wal_scan_begin(rig.wal, &scan);
    const uint64_t size = wal_history_size_after(rig.wal, 1, 60);
    wal_history_trim(rig.wal, size);
    sync_all();
    EXPECT(wal_scan_run(&scan) == Q_ENOTFOUND && wal_scan_is_stale(rig.wal, &scan));
    EXPECT(wal_stats(rig.wal).retained_bytes == size);
    EXPECT(wal_history_start(rig.wal, 1) > 55 && wal_history_start(rig.wal, 1) <= 60);
    wal_retain(rig.wal, 1, WAL_INDEX_NONE);
    wal_retain(rig.wal, 2, WAL_INDEX_NONE);
    wal_history_trim(rig.wal, wal_history_wanted_size(rig.wal));
    fill(20);
    EXPECT(wal_stats(rig.wal).retained_bytes == 0);
    finish();
}

static void overwrite(const char *path, bool is_in_trailer)
{
    struct file *file = NULL;
    uint64_t size = 0;
    void *context = rig.files->context;
    REQUIRE(rig.files->open(context, path, false, &file) == Q_OK);
    REQUIRE(rig.files->size(context, file, &size) == Q_OK);
    REQUIRE(rig.files->write(context, file, is_in_trailer ? size - 40 : 500, bytes_of_text("x")) ==
            Q_OK);
    rig.files->close(context, file);
}

TEST(damage_in_a_retained_segment_is_found_and_does_not_prevent_a_start)
{
    start();
    fill(100);
    overwrite("wal/spare-0", false);
    struct wal_cursor cursor = {0};
    struct wal_scan scan = {.cursors = &cursor, .cursor_count = 1, .size_max = 1};
    REQUIRE(wal_cursor_seek(rig.wal, &cursor, 1, 1, 100));
    wal_scan_begin(rig.wal, &scan);
    EXPECT(wal_scan_run(&scan) == Q_ECORRUPT && buf_size(&cursor.records) == 0);
    overwrite("wal/spare-10", true);
    open_again();
    EXPECT(wal_history_start(rig.wal, 1) > 30 && wal_history_start(rig.wal, 1) < 50);
    finish();
}

TEST(the_floor_skips_whole_terms)
{
    start();
    for (uint64_t term = 1; term <= 3; term++) {
        rig.streams[1].term = term;
        fill(20);
    }
    EXPECT(wal_history_floor(rig.wal, 1, 55, 3) == 55);
    EXPECT(wal_history_floor(rig.wal, 1, 55, 2) == 40);
    EXPECT(wal_history_floor(rig.wal, 1, 55, 1) == 20);
    finish();
}

/* Keeps the stream's entries after `after`, and resets it to go on after `index`. `kept` gets the
 * marks of the entries that were not kept before. */
static void keep_and_reset(group_id id, uint64_t after, uint64_t index, hlc_time *kept)
{
    const struct model *stream = &rig.streams[id];
    sync_all();
    for (uint64_t at = after + 1; at <= stream->last; at++) {
        kept[at] = kept[at] == 0 && at >= stream->first ? stream->marks[at] : kept[at];
    }
    (void)wal_keep(rig.wal, id, after, stream->last);
    reset(id, index);
}

/* Reads with one cursor, as the log feed does. */
static void expect_kept(group_id id, const hlc_time *kept)
{
    struct wal_cursor cursor = {0};
    for (uint64_t next = 1; next < ENTRIES_MAX;) {
        REQUIRE(wal_kept_seek(rig.wal, &cursor, id, next) == (kept[next] != 0));
        if (kept[next] == 0) {
            next++;
            continue;
        }
        struct wal_scan scan = {.cursors = &cursor, .cursor_count = 1, .size_max = 1000};
        wal_scan_begin(rig.wal, &scan);
        REQUIRE(wal_scan_run(&scan) == Q_OK && buf_size(&cursor.records) > 0);
        for (struct bytes records = buf_bytes(&cursor.records); records.size > 0; next++) {
            const struct wal_entry entry = wal_take_entry(&records);
            REQUIRE(entry.index == next && entry.hlc == kept[next]);
        }
        buf_deinit(&cursor.records);
    }
}

static void restart_with_kept(void)
{
    struct buf index = {0};
    sync_all();
    wal_kept_write(rig.wal, &index);
    open_again();
    REQUIRE(wal_kept_read(rig.wal, buf_bytes(&index)));
    buf_deinit(&index);
}

TEST(kept_entries_of_overlapping_logs_read_back_through_resets_and_restarts)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        static hlc_time kept[3][ENTRIES_MAX];
        memset(kept, 0, sizeof kept);
        struct prng prng;
        prng_init(&prng, seed);
        start();
        for (int round = 0; round < 12; round++) {
            const group_id id = (group_id)prng_between(&prng, 1, 2);
            rig.streams[id].term++;
            for (uint64_t left = prng_below(&prng, 12); left > 0; left--) {
                add(id, prng_below(&prng, 600));
                release(id);
            }
            const uint64_t after = prng_below(&prng, rig.streams[id].last + 1);
            keep_and_reset(id, after, prng_below(&prng, 20), kept[id]);
            if (prng_chance(&prng, 1, 3)) {
                restart_with_kept();
            }
            expect_kept(id, kept[id]);
        }
        struct wal_kept_run run;
        EXPECT(wal_kept_from(rig.wal, 0, 0, &run));
        finish();
    }
}

TEST(kept_entries_hold_their_segments_until_they_are_dropped_or_trimmed)
{
    static hlc_time kept[ENTRIES_MAX];
    start();
    fill(20);
    keep_and_reset(1, 0, 100, kept);
    reset(2, 100);
    fill(20);
    wal_retain(rig.wal, 1, WAL_INDEX_NONE);
    wal_retain(rig.wal, 2, WAL_INDEX_NONE);
    const uint64_t size = wal_kept_size(rig.wal);
    REQUIRE(size > 0 && wal_history_wanted_size(rig.wal) == size);
    wal_history_trim(rig.wal, size);
    expect_kept(1, kept);
    struct buf index = {0};
    wal_kept_write(rig.wal, &index);
    wal_kept_drop(rig.wal, 1, 20);
    EXPECT(wal_history_wanted_size(rig.wal) == 0);
    EXPECT(!wal_kept_read(rig.wal, bytes_of(buf_bytes(&index).data, buf_size(&index) - 1)));
    REQUIRE(wal_kept_read(rig.wal, buf_bytes(&index)) && wal_kept_size(rig.wal) == size);
    wal_history_trim(rig.wal, 0);
    struct wal_kept_run run;
    EXPECT(!wal_kept_from(rig.wal, 0, 0, &run));
    EXPECT(wal_kept_read(rig.wal, buf_bytes(&index)) && !wal_kept_from(rig.wal, 0, 0, &run));
    buf_deinit(&index);
    finish();
}
