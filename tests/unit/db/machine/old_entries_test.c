/* Logs of earlier releases replay to the very rows that their programs stored. Otherwise a replica
 * that applies an entry after an upgrade would differ from one that applied it before.
 * tests/fixtures/make_entries.py describes the files. */
#include "unit/db/bench.h"

#include <stdio.h>

#define FNV_BASIS        UINT64_C(0xcbf29ce484222325)
#define FNV_PRIME        UINT64_C(0x100000001b3)
#define META_FIELDS_SIZE 72
#define FILE_SIZE_MAX    ((size_t)1 << 20)
#define SHARDS           3

static uint64_t fnv(uint64_t hash, struct bytes bytes)
{
    for (size_t i = 0; i < bytes.size; i++) {
        hash = (hash ^ bytes.data[i]) * FNV_PRIME;
    }
    return hash;
}

static uint64_t hash_of_rows(struct engine *engine)
{
    const struct engine_ops *ops = engine->ops;
    struct engine_iterator *rows = ops->iterator_new(engine, NULL, T(""), T(""));
    uint64_t hash = FNV_BASIS;
    while (ops->iterator_next(rows)) {
        const struct bytes key = ops->iterator_key(rows);
        const struct bytes name =
            bytes_of(key.data + sizeof(group_id), key.size - sizeof(group_id));
        const struct bytes value = ops->iterator_value(rows);
        const bool is_meta = bytes_equal(name, bytes_of("\0applied", 8));
        hash = fnv(fnv(hash, name), is_meta ? bytes_of(value.data, META_FIELDS_SIZE) : value);
    }
    REQUIRE(ops->iterator_error(rows) == Q_OK);
    ops->iterator_free(rows);
    return hash;
}

/* Replays the next shard of the file in batches of that size, and appends its replies. */
static void replay_shard(struct reader *r, size_t batch_size, struct buf *replies)
{
    struct bench bench = {.engine = memory_engine_new()};
    REQUIRE(machine_init(&bench.machine, bench.engine, read_u32(r)) == Q_OK);
    const uint64_t stored_hash = read_u64(r);
    const raft_index last = read_u32(r);
    for (raft_index index = 1; index <= last; index++) {
        struct raft_entry entry = {0};
        entry.term = read_u64(r);
        entry.hlc = read_u64(r);
        entry.kind = read_u8(r);
        entry.payload = read_sized(r);
        REQUIRE(!r->failed);
        buf_clear(&bench.reply);
        REQUIRE(machine_apply(&bench.machine, index, &entry, &bench.reply) == Q_OK);
        buf_append(replies, buf_bytes(&bench.reply));
        if (index % batch_size == 0 || index == last) {
            REQUIRE(machine_commit(&bench.machine) == Q_OK);
        }
    }
    REQUIRE(hash_of_rows(bench.engine) == stored_hash);
    bench_close(&bench);
}

/* Checks the rows, and returns the hash of all replies. */
static uint64_t replay(const char *release, size_t batch_size)
{
    static uint8_t contents[FILE_SIZE_MAX];
    char path[64];
    (void)snprintf(path, sizeof path, "tests/fixtures/%s/entries.bin", release);
    FILE *file = fopen(path, "rbe");
    REQUIRE(file != NULL);
    const size_t size = fread(contents, 1, sizeof contents, file);
    REQUIRE(fclose(file) == 0 && size < sizeof contents);
    struct reader r = reader_of(bytes_of(contents, size));
    struct buf replies = {0};
    for (size_t i = 0; i < SHARDS; i++) {
        replay_shard(&r, batch_size, &replies);
    }
    const uint64_t hash = fnv(FNV_BASIS, buf_bytes(&replies));
    buf_deinit(&replies);
    return hash;
}

TEST(old_entries_have_their_old_results_in_batches_of_any_size)
{
    /* A log holds no replies, so their hashes come from the state machine of 0.7.0. */
    static const struct {
        const char *release;
        uint64_t replies_hash;
    } logs[] = {
        {"0.1.0", UINT64_C(0x5341c53a9248023f)}, {"0.2.0", UINT64_C(0xbb2560f8c3068651)},
        {"0.3.0", UINT64_C(0x44be175e5e9369d9)}, {"0.4.0", UINT64_C(0x47a26986e392a79b)},
        {"0.5.0", UINT64_C(0x0391b2019008f1f1)}, {"0.6.0", UINT64_C(0x0213c36eb7c1bea8)},
        {"0.7.0", UINT64_C(0xe2d181d0face8792)},
    };
    for (size_t i = 0; i < sizeof logs / sizeof logs[0]; i++) {
        const uint64_t hash = replay(logs[i].release, 1);
        print_message("%s: replies 0x%016llx\n", logs[i].release, (unsigned long long)hash);
        EXPECT(hash == logs[i].replies_hash);
        EXPECT(replay(logs[i].release, 7) == hash && replay(logs[i].release, 1000) == hash);
    }
}
