/* store/wal/reader and wal_replay: batches and records around and above the size of the window. */
#include "harness/fault_files.h"
#include "harness/wal_seen.h"
#include "store/wal/reader.h"

#define FIRST_SEGMENT "wal/0000000000000028.seg"
#define PAYLOAD_MAX   (WAL_WINDOW_SIZE + 1000)

static const struct wal_options large = {.segment_size = 8 * WAL_WINDOW_SIZE, .seed = 40};

static struct fault_files disk;
static uint8_t noise[PAYLOAD_MAX + 256];
static size_t read_size_max;
static int (*real_read)(void *, struct file *, uint64_t, void *, size_t, size_t *);

static int measured_read(
    void *context, struct file *file, uint64_t offset, void *out, size_t size, size_t *out_read)
{
    read_size_max = size > read_size_max ? size : read_size_max;
    return real_read(context, file, offset, out, size, out_read);
}

static void make_disk(struct prng *prng, uint64_t seed)
{
    prng_init(prng, seed);
    for (size_t i = 0; i < sizeof noise; i++) {
        noise[i] = (uint8_t)(i * 31 + i / 251);
    }
    fault_files_init(&disk);
    real_read = disk.files.read;
    disk.files.read = measured_read;
    read_size_max = 0;
}

static int open_large(struct seen *seen, struct wal **out_wal)
{
    *seen = (struct seen){.states = 0};
    const struct wal_visitor visitor = {seen, see_entry, see_state, see_reset, see_forget};
    char error[400];
    return wal_open(&disk.files, &large, &visitor, out_wal, error, sizeof error);
}

/* The term of an entry is the size of its payload. */
static void append_noise(struct wal *wal, uint64_t index, size_t size)
{
    const struct wal_entry entry = {
        .stream = 1, .index = index, .term = size, .payload = bytes_of(noise + index % 256, size)};
    (void)wal_append_entry(wal, &entry);
}

static bool check_entry(void *context, const struct wal_entry *entry)
{
    uint64_t *count = context;
    REQUIRE(entry->index == ++*count);
    REQUIRE(bytes_equal(entry->payload, bytes_of(noise + entry->index % 256, entry->term)));
    return true;
}

TEST(both_passes_give_every_entry_whole_and_read_no_more_than_a_record_at_once)
{
    for (uint64_t seed = 0; seed < 4; seed++) {
        struct prng prng;
        struct seen seen;
        struct wal *wal = NULL;
        make_disk(&prng, seed);
        REQUIRE(open_large(&seen, &wal) == Q_OK);
        for (uint64_t index = 1; index <= 24; index++) {
            const size_t sizes[] = {0, 100, WAL_WINDOW_SIZE / 3, PAYLOAD_MAX};
            append_noise(wal, index, prng_between(&prng, 0, 1) + sizes[prng_below(&prng, 4)]);
            if (index == 24 || prng_chance(&prng, 1, 6)) {
                commit(wal);
            }
        }
        wal_close(wal);
        REQUIRE(open_large(&seen, &wal) == Q_OK);
        uint64_t count = 0;
        char error[400];
        EXPECT(wal_replay(wal, check_entry, &count, error, sizeof error) == Q_OK);
        EXPECT(count == 24 && seen.entries[1] == 24);
        EXPECT(read_size_max <= PAYLOAD_MAX + 1 + WAL_RECORD_HEADER_SIZE);
        wal_close(wal);
        fault_files_deinit(&disk);
    }
}

TEST(damage_anywhere_in_a_batch_larger_than_the_window_is_found_by_either_pass)
{
    struct prng prng;
    struct seen seen;
    struct wal *wal = NULL;
    make_disk(&prng, 1);
    REQUIRE(open_large(&seen, &wal) == Q_OK);
    for (uint64_t index = 1; index <= 4; index++) {
        append_noise(wal, index, WAL_WINDOW_SIZE);
        if (index >= 3) {
            commit(wal);
        }
    }
    wal_close(wal);
    for (size_t at = 1000; at < 3 * WAL_WINDOW_SIZE; at += WAL_WINDOW_SIZE) {
        REQUIRE(open_large(&seen, &wal) == Q_OK);
        fault_damage(&disk, FIRST_SEGMENT, at, 1);
        uint64_t count = 0;
        char error[400];
        EXPECT(wal_replay(wal, check_entry, &count, error, sizeof error) == Q_EIO && count == 0);
        EXPECT(strstr(error, FIRST_SEGMENT) != NULL);
        wal_close(wal);
        EXPECT(open_large(&seen, &wal) == Q_ECORRUPT);
        fault_damage(&disk, FIRST_SEGMENT, at, 1);
    }
    fault_files_deinit(&disk);
}

/* Else the rest of the log would be overwritten with zeros. */
TEST(a_read_that_fails_at_any_point_is_not_taken_for_the_end_of_the_log)
{
    struct prng prng;
    struct seen seen;
    struct wal *wal = NULL;
    make_disk(&prng, 1);
    REQUIRE(open_large(&seen, &wal) == Q_OK);
    for (uint64_t index = 1; index <= 2; index++) {
        append_noise(wal, index, PAYLOAD_MAX);
        commit(wal);
    }
    wal_close(wal);
    int result = Q_EIO;
    for (disk.fail_at = 1; result != Q_OK; disk.fail_at++) {
        disk.operations = 0;
        result = open_large(&seen, &wal);
        REQUIRE(result == Q_OK || result == Q_EIO);
    }
    EXPECT(seen.entries[1] == 2 && disk.fail_at > 10);
    wal_close(wal);
    fault_files_deinit(&disk);
}
