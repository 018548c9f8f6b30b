/* node/control/backup/collection_reader: a collection reads the same with and without its spool,
 * whatever happens to that, and a scattered one is read in stored order. */
#include "base/hash.h"
#include "db/types/dump.h"
#include "harness/temporary_directory.h"
#include "node/control/backup/collection_reader.h"
#include "unit/db/line.h"

#define ENTRIES 12000
#define KIB     ((uint64_t)1024)
#define AMPLE   (64 * KIB * KIB)

enum fault { FAULT_NONE, FAULT_OPEN, FAULT_WRITE, FAULT_READ, FAULT_DAMAGE };

struct scene {
    struct engine engine; /* First. It counts the reads of the bench's engine. */
    struct engine_ops ops;
    struct bench bench;
    struct temporary_directory directory;
    struct files *real;
    uint64_t last_number;
    size_t jump_count;
    enum fault fault;
    size_t file_calls;
    /* Of every `period` calls of the reader, it has no memory in the last tenth; 0 = in none. */
    size_t period;
};

struct outcome {
    uint64_t digest;
    size_t jump_count; /* Reads of the engine that were far from the one before. */
    size_t spool_size;
    size_t suspension_count;
};

static struct scene scene;

static int count_get(struct engine *engine, struct bytes key, struct engine_value *out_value)
{
    (void)engine;
    uint64_t id = 0;
    uint64_t number = 0;
    REQUIRE(storage_key_page_split(key, &id, &number));
    scene.jump_count += number - scene.last_number > 8;
    scene.last_number = number;
    return engine_get(scene.bench.engine, key, out_value);
}

static bool is_struck(enum fault fault)
{
    return scene.fault == fault && ++scene.file_calls % 5 == 0;
}

static int open_file(void *context, const char *path, bool create, struct file **out_file)
{
    return scene.fault == FAULT_OPEN ? Q_EIO : scene.real->open(context, path, create, out_file);
}

static int write_file(void *context, struct file *file, uint64_t offset, struct bytes bytes)
{
    return is_struck(FAULT_WRITE) ? Q_ENOSPC : scene.real->write(context, file, offset, bytes);
}

static int read_file(
    void *context, struct file *file, uint64_t offset, void *out, size_t size, size_t *out_read)
{
    const int err = scene.real->read(context, file, offset, out, size, out_read);
    ((uint8_t *)out)[size / 2] ^= (uint8_t)is_struck(FAULT_DAMAGE);
    return is_struck(FAULT_READ) ? Q_EIO : err;
}

static void note_file(void *context, const char *name)
{
    (void)name;
    *(bool *)context = true;
}

/* The command is `head`, the number of an entry, and `tail`. */
static void scene_open(const char *head, const char *tail)
{
    scene = (struct scene){.engine.ops = &scene.ops};
    bench_open(&scene.bench);
    bench_use_trees(&scene.bench);
    scene.bench.follows_version_3 = true;
    scene.ops = (struct engine_ops){.get = count_get,
                                    .value_release = scene.bench.engine->ops->value_release};
    temporary_directory_make(&scene.directory);
    scene.real = os_files_new(scene.directory.path);
    for (int i = 0; i < ENTRIES; i++) {
        char line[256];
        (void)snprintf(line, sizeof line, "%s %d %s", head, i, tail);
        (void)line_run(&scene.bench, line);
    }
}

static void scene_close(void)
{
    bool has_file = false;
    REQUIRE(scene.real->list(scene.real->context, "", note_file, &has_file) == Q_OK && !has_file);
    os_files_free(scene.real);
    temporary_directory_remove(&scene.directory);
    bench_close(&scene.bench);
}

static uint64_t grant(const struct collection_reader *reader, size_t call)
{
    const bool is_withheld = scene.period > 0 && call % scene.period >= scene.period / 10 * 9;
    return is_withheld ? 0 : collection_reader_memory(reader).wanted;
}

static struct outcome read_all(uint64_t memory_max, uint64_t disk_max, enum fault fault)
{
    struct files files = *scene.real;
    files.open = open_file;
    files.write = write_file;
    files.read = read_file;
    scene.fault = fault;
    scene.jump_count = 0;
    struct value value;
    REQUIRE(value_read(&scene.bench.machine, bytes_of_text("k"), &value) == Q_OK && value.exists);
    struct sort_limits limits = {&files, 64 * KIB, memory_max, disk_max, 0};
    struct collection_reader *reader =
        collection_reader_new(&scene.engine, 1, value.type, value.contents, &limits);
    struct collection *collection = collection_reader_collection(reader);
    struct dump dump = dump_begin(collection, type_of(value.type), 0);
    REQUIRE(dump.count >= ENTRIES);
    struct outcome outcome = {0};
    struct buf scratch = {0};
    for (uint64_t left = dump.count, call = 0; left > 0; call++) {
        const uint64_t held_before = collection_reader_memory(reader).held;
        limits.reserved = grant(reader, call);
        struct sort_step step;
        struct bytes bytes;
        if (collection_reader_prepare(reader, dump.index, &step) &&
            dump_next(&dump, &scratch, &bytes)) {
            outcome.digest = hash_bytes_seeded(bytes, outcome.digest);
            left--;
        }
        REQUIRE(collection->err == Q_OK);
        const struct sort_memory memory = collection_reader_memory(reader);
        REQUIRE(memory.wanted <= memory_max);
        REQUIRE(memory.held <= (limits.reserved > 0 ? limits.reserved : held_before));
        REQUIRE(limits.reserved > 0 || memory.held <= memory_max / 2);
        outcome.suspension_count += memory.wanted > 0 && memory.held < held_before;
        outcome.spool_size += step.spool_size;
    }
    outcome.jump_count = scene.jump_count;
    buf_deinit(&scratch);
    collection_reader_free(reader);
    value_release(&scene.bench.machine, &value);
    return outcome;
}

#define TEXT "0123456789012345678901234567890123456789012345678901234567890123456789012345678"

/* Returns whether a direct read of the collection is scattered. */
static bool check_scattered(const char *head)
{
    scene_open(head, TEXT);
    const struct outcome direct = read_all(AMPLE, 0, FAULT_NONE);
    REQUIRE(direct.spool_size == 0);
    for (uint64_t memory = KIB; memory <= 4 * KIB * KIB; memory *= 2) {
        const struct outcome sorted = read_all(memory, AMPLE, FAULT_NONE);
        REQUIRE(sorted.digest == direct.digest);
        REQUIRE(memory < 512 * KIB ||
                (sorted.spool_size > 0 && sorted.jump_count < direct.jump_count / 5));
    }
    const struct outcome sound = read_all(512 * KIB, AMPLE, FAULT_NONE);
    for (enum fault fault = FAULT_OPEN; fault <= FAULT_DAMAGE; fault++) {
        const struct outcome struck = read_all(512 * KIB, AMPLE, fault);
        REQUIRE(struck.digest == direct.digest && struck.jump_count > sound.jump_count);
    }
    scene_close();
    return direct.jump_count > 1000;
}

TEST(a_hash_is_read_in_stored_order_and_whole_at_any_limit_and_after_any_fault)
{
    EXPECT(check_scattered("HSET k"));
}

TEST(so_are_the_expiry_times_of_its_fields)
{
    EXPECT(check_scattered("HSETEX k EX 9999 FIELDS 1"));
}

TEST(a_sort_gives_its_memory_back_in_any_phase_and_goes_on_later)
{
    scene_open("HSETEX k EX 9999 FIELDS 1", TEXT);
    const struct outcome direct = read_all(AMPLE, 0, FAULT_NONE);
    for (scene.period = 10; scene.period <= 10000; scene.period *= 10) {
        const struct outcome sorted = read_all(512 * KIB, AMPLE, FAULT_NONE);
        EXPECT(sorted.digest == direct.digest && sorted.suspension_count > 0);
        EXPECT(scene.period < 1000 || sorted.jump_count < direct.jump_count / 2);
        EXPECT(read_all(512 * KIB, AMPLE, FAULT_WRITE).digest == direct.digest);
    }
    scene_close();
}

TEST(a_collection_that_was_filled_in_order_is_not_sorted)
{
    scene_open("RPUSH k", TEXT);
    EXPECT(read_all(512 * KIB, AMPLE, FAULT_NONE).spool_size == 0);
    scene_close();
}
