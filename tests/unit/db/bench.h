/* A state machine on the memory engine, fed entry by entry. */
#ifndef Q_TESTS_UNIT_DB_BENCH_H
#define Q_TESTS_UNIT_DB_BENCH_H

#include "base/err.h"
#include "base/os/heap.h"
#include "db/machine/machine.h"
#include "harness/test.h"

#define MS0 UINT64_C(1700000000000)

struct bench {
    struct engine *engine;
    struct machine machine;
    struct buf reply;
    raft_index index;
    uint64_t ms;              /* Leader's wall clock; shard time is bound to it. */
    bool follows_version_3;   /* All requests do. */
    bool follows_version_4;   /* All requests do. */
    uint16_t cluster_version; /* For parsing command lines; 0 = the newest. */
    uint32_t bitmap_size_max; /* Likewise. */
};

static inline void bench_open(struct bench *bench)
{
    *bench = (struct bench){.engine = memory_engine_new(), .ms = MS0};
    REQUIRE(machine_init(&bench->machine, bench->engine, 1) == Q_OK);
}

static inline void bench_close(struct bench *bench)
{
    machine_deinit(&bench->machine);
    buf_deinit(&bench->reply);
    bench->engine->ops->close(bench->engine);
}

/* Applies without committing. */
static inline struct reply_item apply(struct bench *bench, const struct request *request)
{
    const size_t size = request_encoded_size(request);
    uint8_t *bytes = heap_alloc_raw(size);
    struct writer w = writer_of(bytes, size);
    request_encode(request, &w);
    REQUIRE(!w.failed);
    const struct raft_entry entry = {.term = 1,
                                     .hlc = (bench->ms << HLC_COUNTER_BITS) + ++bench->index,
                                     .kind = RAFT_ENTRY_COMMAND,
                                     .payload = bytes_of(bytes, size)};
    buf_clear(&bench->reply);
    REQUIRE(machine_apply(&bench->machine, bench->index, &entry, &bench->reply) == Q_OK);
    heap_free(bytes);
    struct reader r = reader_of(buf_bytes(&bench->reply));
    struct reply_item item = {0};
    REQUIRE(reply_read(&r, &item));
    return item;
}

static inline struct reply_item write_one(struct bench *bench, struct request request)
{
    request.follows_version_3 |= bench->follows_version_3;
    request.follows_version_4 |= bench->follows_version_4;
    const struct reply_item item = apply(bench, &request);
    REQUIRE(machine_commit(&bench->machine) == Q_OK);
    return item;
}

/* Switches the layout of cluster version 2 on. */
static inline void bench_use_trees(struct bench *bench)
{
    (void)write_one(bench, (struct request){.op = OP_TICK, .flags = REQUEST_USE_TREES});
}

static inline struct reply_item read_one(struct bench *bench, struct request request)
{
    request.follows_version_3 |= bench->follows_version_3;
    request.follows_version_4 |= bench->follows_version_4;
    buf_clear(&bench->reply);
    machine_read(&bench->machine, &request, &bench->reply);
    struct reader r = reader_of(buf_bytes(&bench->reply));
    struct reply_item item = {0};
    REQUIRE(reply_read(&r, &item));
    return item;
}

#define ARGS(...)                                                                                  \
    .args = (const struct bytes[]){__VA_ARGS__},                                                   \
    .arg_count = sizeof((const struct bytes[]){__VA_ARGS__}) / sizeof(struct bytes)
#define T(text) bytes_of_text(text)

static inline bool is_text(struct reply_item item, const char *text)
{
    return item.kind != REPLY_NIL && bytes_equal(item.bytes, T(text));
}

#endif
